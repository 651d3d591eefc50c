#include "common/math/decimal.h"

#include "common/assert.h"
#include "common/text/number.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

/* ---------------------------------------------------------------- from text to a double */

enum {
    /* The middle of two doubles has at most 768 digits. Later ones only say "a little more". */
    DIGITS_KEPT = 800,
    LIMBS_MAX = 44,        /* these digits, or the power of 5 that divides them, and one more */
    LIMB_DIGITS = 19,      /* 10^19 < 2^64 */
    LIMB_FIVES = 27,       /* 5^27 < 2^64 */
    TENS_EXACT = 22,       /* a double holds 10^22 */
    TENS_ABOVE_ALL = 309,  /* 10^309 rounds to infinity, ... */
    TENS_BELOW_ALL = -324, /* ... and 10^-324 to 0 */
    FRACTION_BITS = 52,
    TWOS_MAX = 1023,        /* the highest bit of the largest double, ... */
    TWOS_NORMAL_MIN = -1022 /* ... and of the least one with all its bits */
};

__extension__ typedef unsigned __int128 two_limbs;

_Thread_local double (*kv_decimal_reader)(const char *text, char **ret_end) = kv_decimal_read;

/* A natural number. The lowest limb comes first, and the last one is not 0. */
struct big {
    size_t n;
    uint64_t limbs[LIMBS_MAX];
};

static void multiply_add(struct big *big, uint64_t factor, uint64_t carry)
{
    for (size_t i = 0; i < big->n; i++) {
        const two_limbs sum = (two_limbs)big->limbs[i] * factor + carry;

        big->limbs[i] = (uint64_t)sum;
        carry = (uint64_t)(sum >> 64);
    }
    if (carry > 0) {
        KV_ASSERT(big->n < LIMBS_MAX);
        big->limbs[big->n++] = carry;
    }
}

static uint64_t power_of(uint64_t base, int64_t exponent)
{
    uint64_t power = 1;

    for (; exponent > 0; exponent /= 2, base *= base) {
        power *= exponent % 2 ? base : 1;
    }
    return power;
}

static void multiply_by_fives(struct big *big, int64_t n)
{
    for (; n > 0; n -= LIMB_FIVES) {
        multiply_add(big, power_of(5, n < LIMB_FIVES ? n : LIMB_FIVES), 0);
    }
}

static int64_t bits_of(const struct big *big)
{
    return 64 * (int64_t)big->n - __builtin_clzll(big->limbs[big->n - 1]);
}

/* Shifts left until the number has so many bits. Returns the shift. */
static int64_t widen(struct big *big, int64_t n_bits)
{
    const int64_t shift = n_bits - bits_of(big);
    const size_t n_limbs = (size_t)shift / 64;

    multiply_add(big, UINT64_C(1) << shift % 64, 0);
    KV_ASSERT(big->n + n_limbs <= LIMBS_MAX);
    memmove(big->limbs + n_limbs, big->limbs, big->n * sizeof *big->limbs);
    memset(big->limbs, 0, n_limbs * sizeof *big->limbs);
    big->n += n_limbs;
    return shift;
}

/* Returns the sign of a - b * factor, where a has one limb more than b. */
static int compare_with_product(const struct big *a, const struct big *b, uint64_t factor)
{
    uint64_t carry = 0;
    int order = 0;

    for (size_t i = 0; i < a->n; i++) {
        const two_limbs sum = (two_limbs)(i < b->n ? b->limbs[i] : 0) * factor + carry;

        if (a->limbs[i] != (uint64_t)sum) {
            order = a->limbs[i] > (uint64_t)sum ? 1 : -1;
        }
        carry = (uint64_t)(sum >> 64);
    }
    return order;
}

/* Rounds bits * 2^twos. With is_more the number is a little larger, and `bits` has more of them
 * than a double. */
static double round_bits(uint64_t bits, int64_t twos, bool is_more)
{
    const int n_zeros = bits > 0 ? __builtin_clzll(bits) : 0;
    const int64_t highest = twos + 63 - n_zeros;
    const int64_t n_lacking = highest < TWOS_NORMAL_MIN ? TWOS_NORMAL_MIN - highest : 0;
    const int64_t n_dropped = 63 - FRACTION_BITS + n_lacking;
    const uint64_t half = UINT64_C(1) << 63;
    two_limbs parts;
    uint64_t kept, dropped;
    double number;

    if (bits == 0 || n_dropped > 64) {
        return 0;
    }
    if (highest > TWOS_MAX) {
        return INFINITY;
    }
    parts = (two_limbs)(bits << n_zeros) << (64 - n_dropped);
    kept = (uint64_t)(parts >> 64);
    dropped = (uint64_t)parts;
    kept += dropped > half || (dropped == half && (is_more || kept % 2 == 1));
    /* The leading bit adds 1 to the exponent, and a carry of the rounding one more. */
    kept += (uint64_t)(highest + n_lacking - TWOS_NORMAL_MIN) << FRACTION_BITS;
    memcpy(&number, &kept, sizeof number);
    return number;
}

/* Rounds digits * 10^tens, as a quotient of two integers. One step of Knuth's algorithm D (TAOCP
 * 4.3.1) gives its first 63 or 64 bits: the estimate is at most 2 too large. */
static double round_quotient(struct big *digits, int64_t tens, bool is_more)
{
    struct big divisor = {1, {1}};
    int64_t twos = tens;
    uint64_t quotient;
    size_t n;
    int order;

    multiply_by_fives(tens > 0 ? digits : &divisor, tens > 0 ? tens : -tens);
    n = digits->n > divisor.n ? digits->n : divisor.n;
    twos += widen(&divisor, 64 * (int64_t)n);
    twos -= widen(digits, 64 * (int64_t)n + 63);
    quotient = (uint64_t)(((two_limbs)digits->limbs[n] << 64 | digits->limbs[n - 1]) /
                          divisor.limbs[n - 1]);
    while ((order = compare_with_product(digits, &divisor, quotient)) < 0) {
        quotient--;
    }
    return round_bits(quotient, twos, is_more || order > 0);
}

static int digit_of(char c, int base)
{
    const int digit = kv_hex_digit((uint8_t)c);

    return digit < base ? digit : -1;
}

static bool has_digits(const char *text, int base)
{
    return digit_of(text[text[0] == '.'], base) >= 0;
}

/* The digits of a number: `big` times a power of their base. */
struct mantissa {
    struct big big;
    int64_t n_digits; /* of `big` */
    int64_t exponent;
    bool is_more; /* a digit after those is not 0 */
};

/* Reads digits with at most one point, and keeps the first n_kept after leading zeros. */
static void read_mantissa(const char **at, int base, int n_kept, struct mantissa *ret_mantissa)
{
    const int limb_digits = base == 10 ? LIMB_DIGITS : 15;
    uint64_t limb = 0, factor = 1;
    bool has_point = false;

    ret_mantissa->big.n = 0;
    ret_mantissa->n_digits = ret_mantissa->exponent = 0;
    ret_mantissa->is_more = false;
    for (;; ++*at) {
        const int digit = digit_of(**at, base);

        if (digit < 0 && (**at != '.' || has_point)) {
            break;
        }
        if (digit < 0) {
            has_point = true;
        } else if (ret_mantissa->n_digits == n_kept) {
            ret_mantissa->is_more |= digit > 0;
            ret_mantissa->exponent += !has_point;
        } else if (ret_mantissa->n_digits == 0 && digit == 0) {
            ret_mantissa->exponent -= has_point;
        } else {
            ret_mantissa->exponent -= has_point;
            limb = limb * (uint64_t)base + (uint64_t)digit;
            factor *= (uint64_t)base;
            if (++ret_mantissa->n_digits % limb_digits == 0) {
                multiply_add(&ret_mantissa->big, factor, limb);
                limb = 0;
                factor = 1;
            }
        }
    }
    multiply_add(&ret_mantissa->big, factor, limb);
}

/* Reads the letter, a sign and digits. Returns 0 if they are not there. */
static int64_t read_exponent(const char **at, char letter)
{
    const int64_t beyond_all_texts = INT64_C(1) << 48;
    const char *sign = *at + 1;
    int64_t exponent = 0;

    if ((**at | 0x20) != letter || digit_of(sign[*sign == '-' || *sign == '+'], 10) < 0) {
        return 0;
    }
    for (*at = sign + (*sign == '-' || *sign == '+'); digit_of(**at, 10) >= 0; ++*at) {
        exponent = exponent < beyond_all_texts ? 10 * exponent + (**at - '0') : exponent;
    }
    return *sign == '-' ? -exponent : exponent;
}

static double read_hexadecimal(const char **at)
{
    struct mantissa mantissa;

    read_mantissa(at, 16, 16, &mantissa);
    return round_bits(mantissa.big.n > 0 ? mantissa.big.limbs[0] : 0,
                      4 * mantissa.exponent + read_exponent(at, 'p'),
                      mantissa.is_more);
}

static double read_decimal(const char **at)
{
    static const double powers[TENS_EXACT + 1] = {1e0,  1e1,  1e2,  1e3,  1e4,  1e5,  1e6,  1e7,
                                                  1e8,  1e9,  1e10, 1e11, 1e12, 1e13, 1e14, 1e15,
                                                  1e16, 1e17, 1e18, 1e19, 1e20, 1e21, 1e22};
    struct mantissa mantissa;
    int64_t tens;

    read_mantissa(at, 10, DIGITS_KEPT, &mantissa);
    tens = mantissa.exponent + read_exponent(at, 'e');
    if (mantissa.big.n == 0 || tens + mantissa.n_digits <= TENS_BELOW_ALL) {
        return 0;
    }
    if (tens + mantissa.n_digits > TENS_ABOVE_ALL) {
        return INFINITY;
    }
    /* Both operands are exact, so the one operation rounds correctly (Clinger, 1990). */
    if (bits_of(&mantissa.big) <= FRACTION_BITS + 1 && tens >= -TENS_EXACT && tens <= TENS_EXACT) {
        const double digits = (double)mantissa.big.limbs[0];

        return tens < 0 ? digits / powers[-tens] : digits * powers[tens];
    }
    return round_quotient(&mantissa.big, tens, mantissa.is_more);
}

/* Returns the size of the "(letters)" that may follow "nan". */
static size_t size_of_payload(const char *text)
{
    size_t size = 1;

    if (text[0] != '(') {
        return 0;
    }
    while (digit_of(text[size], 10) >= 0 || text[size] == '_' ||
           ((text[size] | 0x20) >= 'a' && (text[size] | 0x20) <= 'z')) {
        size++;
    }
    return text[size] == ')' ? size + 1 : 0;
}

double kv_decimal_read(const char *text, char **ret_end)
{
    const char *at = text;
    bool is_negative;
    double number = 0;

    while (*at == ' ' || (*at >= '\t' && *at <= '\r')) {
        at++;
    }
    is_negative = *at == '-';
    at += is_negative || *at == '+';
    if (at[0] == '0' && (at[1] | 0x20) == 'x' && has_digits(at + 2, 16)) {
        at += 2;
        number = read_hexadecimal(&at);
    } else if (has_digits(at, 10)) {
        number = read_decimal(&at);
    } else if (strncasecmp(at, "inf", 3) == 0) {
        at += strncasecmp(at, "infinity", 8) == 0 ? 8 : 3;
        number = INFINITY;
    } else if (strncasecmp(at, "nan", 3) == 0) {
        at += 3 + size_of_payload(at + 3);
        number = NAN;
    } else {
        at = text;
        is_negative = false;
    }
    if (ret_end) {
        *ret_end = (char *)(uintptr_t)at;
    }
    return is_negative ? -number : number;
}

/* ---------------------------------------------------------------- sums */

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

/* Takes a text that kv_decimal_read() has accepted. False: the number has too many digits. */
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
    ret_decimal->value = kv_decimal_read(text, &end);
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
