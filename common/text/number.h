/* Whole numbers as text, in the one form that kvd writes: digits without zeros in front, and a `-`
 * before those below 0. Pure. */
#ifndef KV_COMMON_NUMBER_H
#define KV_COMMON_NUMBER_H

#include "common/bytes.h"

#include <stdbool.h>

enum { KV_INT64_DIGITS_MAX = 20 }; /* with the sign */

/* False: the text is not what kv_int64_format() writes of any number. */
bool kv_int64_parse(struct kv_slice text, int64_t *ret_value);
/* Returns the size; no zero byte follows. */
size_t kv_int64_format(int64_t value, char text[KV_INT64_DIGITS_MAX]);

/* Returns the value of a hexadecimal digit of either case; -1 for another byte. */
static inline int kv_hex_digit(uint8_t c)
{
    if (c >= '0' && c <= '9') {
        return c - '0';
    }
    return (c | 0x20) >= 'a' && (c | 0x20) <= 'f' ? (c | 0x20) - 'a' + 10 : -1;
}

#endif
