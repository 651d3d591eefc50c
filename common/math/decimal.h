/* Decimal numbers as text, such as -1.5 or 2e3. Sums are exact to 17 decimal places up to 10^20,
 * and doubles beyond. So 0.1 + 0.2 is 0.3, and every kind of processor gives the same digits. Pure.
 */
#ifndef KV_COMMON_DECIMAL_H
#define KV_COMMON_DECIMAL_H

#include "common/bytes.h"
#include "common/status.h"

#include <stdbool.h>

enum { KV_DECIMAL_BYTES = 336 }; /* the largest double with 17 places, its sign, and a zero byte */

bool kv_decimal_is_valid(struct kv_slice text);
/* Writes the sum without an exponent or trailing zeros, and returns its size. KV_NOT_A_NUMBER,
 * KV_OVERFLOW. */
int kv_decimal_sum(struct kv_slice a, struct kv_slice b, char sum[KV_DECIMAL_BYTES]) KV_MUST_CHECK;

/* Reads a number as strtod() does in the locale "C", and rounds it correctly, ties to even.
 * Versions of glibc differ in subnormal numbers (its bug 30220). Sets no errno, and gives a NaN no
 * payload. ret_end may be NULL. Takes time in proportion to the text. */
double kv_decimal_read(const char *text, char **ret_end);
/* The function that reads the numbers in a command's words on this thread: kv_decimal_read(),
 * except while a script of a machine version before 11 runs. That must see what strtod() gives. */
extern _Thread_local double (*kv_decimal_reader)(const char *text, char **ret_end);

#endif
