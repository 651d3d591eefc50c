#include "common/decimal.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum {
    PLACES = 17,
    EXACT_DIGITS = 20 + PLACES, /* the sum of two such numbers fits 127 bits */
    EXPONENT_MAX = 100000,      /* beyond every double */
};

__extension__ typedef __int128 units; /* of the last place */

struct decimal {
    double value;
    bool is_exact; /* `exact` holds the number, rounded to the last place */
    units exact;
};

/* Takes a text that strtod() has accepted. False: the number has too many digits. */
static bool read_exact(const char *text, units *ret_exact)
{
    const char *digits = text + strspn(text, "+-");
    const char *end = digits + strcspn(digits, "eE");
    const long exponent = *end ? strtol(end + 1, NULL, 10) : 0;
    units exact = 0;
    int n_digits = 0;
    long n_left;

    if (exponent > EXPONENT_MAX || exponent < -EXPONENT_MAX) {
        return false;
    }
    n_left = (long)strcspn(digits, ".eE") + exponent + PLACES;
    for (; n_left >= 0 && (digits < end || exact > 0); n_left--) {
        int digit;

        digits += *digits == '.';
        digit = digits < end ? *digits++ - '0' : 0;
        exact = n_left > 0 ? 10 * exact + digit : exact + (digit >= 5);
        if (n_left > 0 && exact > 0 && ++n_digits > EXACT_DIGITS) {
            return false;
        }
    }
    *ret_exact = text[0] == '-' ? -exact : exact;
    return true;
}

static bool parse(struct kv_slice bytes, struct decimal *ret_decimal)
{
    char text[KV_DECIMAL_BYTES];
    char *end;

    if (bytes.size == 0 || bytes.size >= sizeof text) {
        return false;
    }
    memcpy(text, bytes.data, bytes.size);
    text[bytes.size] = '\0';
    ret_decimal->value = strtod(text, &end);
    if (end != text + bytes.size || strspn(text, "0123456789+-.eE") != bytes.size ||
        isinf(ret_decimal->value)) {
        return false;
    }
    ret_decimal->is_exact = read_exact(text, &ret_decimal->exact);
    return true;
}

bool kv_decimal_is_valid(struct kv_slice text)
{
    struct decimal decimal;

    return parse(text, &decimal);
}

/* Writes all places, and returns the size. */
static int format_exact(units exact, char text[KV_DECIMAL_BYTES])
{
    units rest = exact < 0 ? -exact : exact;
    int at = KV_DECIMAL_BYTES;

    for (int n = 0; n <= PLACES || rest > 0; n++, rest /= 10) {
        if (n == PLACES) {
            text[--at] = '.';
        }
        text[--at] = (char)('0' + (int)(rest % 10));
    }
    if (exact < 0) {
        text[--at] = '-';
    }
    memmove(text, text + at, (size_t)(KV_DECIMAL_BYTES - at));
    return KV_DECIMAL_BYTES - at;
}

int kv_decimal_sum(struct kv_slice a, struct kv_slice b, char sum[KV_DECIMAL_BYTES])
{
    struct decimal x = {0}, y = {0};
    int size;

    if (!parse(a, &x) || !parse(b, &y)) {
        return KV_NOT_A_NUMBER;
    }
    if (isinf(x.value + y.value)) {
        return KV_OVERFLOW;
    }
    size = x.is_exact && y.is_exact
               ? format_exact(x.exact + y.exact, sum)
               : snprintf(sum, KV_DECIMAL_BYTES, "%.*f", PLACES, x.value + y.value);
    while (sum[size - 1] == '0') {
        size--;
    }
    return size - (sum[size - 1] == '.');
}
