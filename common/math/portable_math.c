/* Each function reduces its argument, sums a Taylor series in about 70 bits, and rounds once.
 * The arithmetic on pairs is from T. J. Dekker, "A floating-point technique for extending the
 * available precision" (1971). A change of any result here needs a new machine version. */
#include "common/math/portable_math.h"

#include <float.h>
#include <math.h>
#include <stdbool.h>
#include <stdint.h>

_Static_assert(FLT_EVAL_METHOD == 0 && DBL_MANT_DIG == 53, "each operation rounds to a double");

/* The number high + low. `high` is the double that is nearest to it. */
struct pair {
    double high;
    double low;
};

static const struct pair one = {1, 0};
static const struct pair half_pi = {0x1.921fb54442d18p+0, 0x1.1a62633145c07p-54};
static const struct pair ln_2 = {0x1.62e42fefa39efp-1, 0x1.abc9e3b39803fp-56};
static const struct pair log10_e = {0x1.bcb7b1526e50ep-2, 0x1.95355baaafad3p-57};
/* 1 / n! */
static const struct pair inverse_factorials[] = {
    {0x1p+0, 0},
    {0x1p+0, 0},
    {0x1p-1, 0},
    {0x1.5555555555555p-3, 0x1.5555555555555p-57},
    {0x1.5555555555555p-5, 0x1.5555555555555p-59},
    {0x1.1111111111111p-7, 0x1.1111111111111p-63},
    {0x1.6c16c16c16c17p-10, -0x1.f49f49f49f49fp-65},
    {0x1.a01a01a01a01ap-13, 0x1.a01a01a01a01ap-73},
    {0x1.a01a01a01a01ap-16, 0x1.a01a01a01a01ap-76},
    {0x1.71de3a556c734p-19, -0x1.c154f8ddc6cp-73},
    {0x1.27e4fb7789f5cp-22, 0x1.cbbc05b4fa99ap-76},
    {0x1.ae64567f544e4p-26, -0x1.c062e06d1f209p-80},
    {0x1.1eed8eff8d898p-29, -0x1.2aec959e14c06p-83},
    {0x1.6124613a86d09p-33, 0x1.f28e0cc748ebep-87},
    {0x1.93974a8c07c9dp-37, 0x1.05d6f8a2efd1fp-92},
    {0x1.ae7f3e733b81fp-41, 0x1.1d8656b0ee8cbp-97},
    {0x1.ae7f3e733b81fp-45, 0x1.1d8656b0ee8cbp-101},
    {0x1.952c77030ad4ap-49, 0x1.ac981465ddc6cp-103},
    {0x1.6827863b97d97p-53, 0x1.eec01221a8b0bp-107},
    {0x1.2f49b46814157p-57, 0x1.2650f61dbdcb4p-112},
    {0x1.e542ba4020225p-62, 0x1.ea72b4afe3c2fp-120},
    {0x1.71b8ef6dcf572p-66, -0x1.d043ae40c4647p-120},
};
/* 1 / (2n + 1) */
static const struct pair inverse_odds[] = {
    {0x1p+0, 0},
    {0x1.5555555555555p-2, 0x1.5555555555555p-56},
    {0x1.999999999999ap-3, -0x1.999999999999ap-57},
    {0x1.2492492492492p-3, 0x1.2492492492492p-57},
    {0x1.c71c71c71c71cp-4, 0x1.c71c71c71c71cp-58},
    {0x1.745d1745d1746p-4, -0x1.745d1745d1746p-59},
    {0x1.3b13b13b13b14p-4, -0x1.3b13b13b13b14p-58},
    {0x1.1111111111111p-4, 0x1.1111111111111p-60},
    {0x1.e1e1e1e1e1e1ep-5, 0x1.e1e1e1e1e1e1ep-61},
    {0x1.af286bca1af28p-5, 0x1.af286bca1af28p-59},
    {0x1.8618618618618p-5, 0x1.8618618618618p-59},
    {0x1.642c8590b2164p-5, 0x1.642c8590b2164p-60},
    {0x1.47ae147ae147bp-5, -0x1.eb851eb851eb8p-61},
    {0x1.2f684bda12f68p-5, 0x1.2f684bda12f68p-59},
    {0x1.1a7b9611a7b96p-5, 0x1.1a7b9611a7b96p-61},
    {0x1.0842108421084p-5, 0x1.0842108421084p-60},
};
/* atan(n / 4) */
static const struct pair quarter_angles[] = {
    {0, 0},
    {0x1.f5b75f92c80ddp-3, 0x1.8ab6e3cf7afbdp-57},
    {0x1.dac670561bb4fp-2, 0x1.a2b7f222f65e2p-56},
    {0x1.4978fa3269ee1p-1, 0x1.2419a87f2a458p-56},
    {0x1.921fb54442d18p-1, 0x1.1a62633145c07p-55},
};
/* 2 / pi in binary. The point is after the first word. */
static const uint64_t two_over_pi[] = {0,
                                       0xa2f9836e4e441529,
                                       0xfc2757d1f534ddc0,
                                       0xdb6295993c439041,
                                       0xfe5163abdebbc561,
                                       0xb7246e3a424dd2e0,
                                       0x06492eea09d1921c,
                                       0xfe1deb1cb129a73e,
                                       0xe88235f52ebb4484,
                                       0xe99c7026b45f7e41,
                                       0x3991d639835339f4,
                                       0x9c845f8bbdf9283b,
                                       0x1ff897ffde05980f,
                                       0xef2f118b5a0a6d1f,
                                       0x6d367ecf27cb09b7,
                                       0x4f463f669e5fea2d,
                                       0x7527bac7ebe5f17b,
                                       0x3d0739f78a5292ea,
                                       0x6bfb5fb11f8d5d08,
                                       0x56033046fc7b6bab};

/* Below this size the odd functions round to their argument. */
#define TINY 0x1p-28
/* Beyond this size exp() is 0 or infinite. */
#define EXPONENT_MAX 746.0

static struct pair pair_of(double x)
{
    return (struct pair){x, 0};
}

static struct pair negated(struct pair a)
{
    return (struct pair){-a.high, -a.low};
}

static struct pair scaled(struct pair a, int exponent)
{
    return (struct pair){ldexp(a.high, exponent), ldexp(a.low, exponent)};
}

static struct pair exact_sum(double a, double b)
{
    double sum = a + b;
    double of_b = sum - a;

    return (struct pair){sum, (a - (sum - of_b)) + (b - of_b)};
}

/* Returns the first 26 bits. */
static double upper_half(double x)
{
    double spread = x * (0x1p27 + 1);

    return spread - (spread - x);
}

static struct pair exact_product(double a, double b)
{
    double a1 = upper_half(a);
    double b1 = upper_half(b);
    double a2 = a - a1;
    double b2 = b - b1;
    double product = a * b;

    return (struct pair){product, ((a1 * b1 - product) + a1 * b2 + a2 * b1) + a2 * b2};
}

static struct pair add(struct pair a, struct pair b)
{
    struct pair sum = exact_sum(a.high, b.high);

    return exact_sum(sum.high, sum.low + (a.low + b.low));
}

static struct pair subtract(struct pair a, struct pair b)
{
    return add(a, negated(b));
}

static struct pair multiply(struct pair a, struct pair b)
{
    struct pair product = exact_product(a.high, b.high);

    return exact_sum(product.high, product.low + (a.high * b.low + a.low * b.high));
}

static struct pair divide(struct pair a, struct pair b)
{
    double quotient = a.high / b.high;
    struct pair rest = subtract(a, multiply(b, pair_of(quotient)));

    return exact_sum(quotient, rest.high / b.high);
}

static struct pair square_root(struct pair a)
{
    double root = sqrt(a.high);

    if (root == 0) {
        return a;
    }
    return exact_sum(root, subtract(a, exact_product(root, root)).high / (2 * root));
}

/* A polynomial. The first terms need pairs; doubles suffice for the small later ones. */
struct series {
    const struct pair *coefficients;
    long stride;
    long n_terms;
    long n_precise;
};

static const struct series exp_series = {inverse_factorials, 1, 18, 7};
static const struct series cos_series = {inverse_factorials, 2, 11, 4};
static const struct series sin_series = {inverse_factorials + 1, 2, 11, 4};
static const struct series atanh_series = {inverse_odds, 1, 16, 5};

static struct pair evaluate(const struct series *series, struct pair x)
{
    struct pair sum = {0, 0};
    long n = series->n_terms;

    while (n > series->n_precise) {
        sum.high = sum.high * x.high + series->coefficients[--n * series->stride].high;
    }
    while (n > 0) {
        sum = add(multiply(sum, x), series->coefficients[--n * series->stride]);
    }
    return sum;
}

/* Returns the 64 bits of 2 / pi that begin `position` bits into the table. */
static uint64_t two_over_pi_at(int position)
{
    const uint64_t *word = &two_over_pi[position / 64];
    int shift = position % 64;

    return shift == 0 ? word[0] : word[0] << shift | word[1] >> (64 - shift);
}

/* Returns x - n * pi / 2 for the nearest n, and n modulo 4. x is finite and not negative. The bits
 * of 2 / pi that only add whole turns are skipped (Payne and Hanek, 1983). */
static struct pair reduce_angle(double x, unsigned *ret_quadrant)
{
    __extension__ unsigned __int128 carry = 0;
    uint64_t words[3]; /* x * 2 / pi modulo 4, in units of 2^-190; the least word first */
    struct pair fraction = {0, 0};
    double unit = 0x1p-190;
    uint64_t mantissa;
    int exponent;
    bool is_negative;

    *ret_quadrant = 0;
    if (x <= half_pi.high / 2) {
        return pair_of(x);
    }
    mantissa = (uint64_t)(frexp(x, &exponent) * 0x1p53);
    for (int i = 0; i < 3; i++) {
        carry += __extension__(unsigned __int128) mantissa *
                 two_over_pi_at(64 + (exponent - 53) - 2 + 64 * (2 - i));
        words[i] = (uint64_t)carry;
        carry >>= 64;
    }
    is_negative = (words[2] >> 61 & 1) != 0;
    *ret_quadrant = (unsigned)((words[2] >> 62) + is_negative) % 4;
    for (int i = 0; i < 3; i++) {
        uint64_t word = (is_negative ? ~words[i] : words[i]) & (UINT64_MAX >> (i == 2 ? 2 : 0));

        fraction =
            add(fraction, exact_sum((double)(word >> 32) * 0x1p32 * unit, (uint32_t)word * unit));
        unit *= 0x1p64;
    }
    return multiply(is_negative ? negated(fraction) : fraction, half_pi);
}

/* Returns sin(angle + quadrant * pi / 2) for an angle of at most pi / 4. */
static struct pair sine(struct pair angle, unsigned quadrant)
{
    struct pair square = negated(multiply(angle, angle));
    struct pair result = quadrant % 2 == 0 ? multiply(angle, evaluate(&sin_series, square))
                                           : evaluate(&cos_series, square);

    return quadrant % 4 < 2 ? result : negated(result);
}

/* Sums x + terms[0] x^3 + ... + terms[3] x^9 in doubles, for a small x. False: the sum is so near
 * the middle of two doubles that pairs might round it otherwise. The errors of both ways are below
 * 2^-66 of x. */
static bool sum_small_odd(double x, const double terms[4], double *ret_sum)
{
    const double s = x * x, margin = x * 0x1p-62;
    const double rest = x * s * (terms[0] + s * (terms[1] + s * (terms[2] + s * terms[3])));

    if (fabs(x) > 0x1p-7 || x + (rest - margin) != x + (rest + margin)) {
        return false;
    }
    *ret_sum = x + rest;
    return true;
}

double kv_sin(double x)
{
    static const double terms[] = {-1.0 / 6, 1.0 / 120, -1.0 / 5040, 1.0 / 362880};
    double sum;
    unsigned quadrant;
    struct pair angle;

    if (!isfinite(x) || fabs(x) < TINY) {
        return isfinite(x) ? x : NAN;
    }
    if (sum_small_odd(x, terms, &sum)) {
        return sum;
    }
    angle = reduce_angle(fabs(x), &quadrant);
    return sine(angle, x < 0 ? quadrant + 2 : quadrant).high;
}

double kv_cos(double x)
{
    unsigned quadrant;
    struct pair angle;

    if (!isfinite(x)) {
        return NAN;
    }
    angle = reduce_angle(fabs(x), &quadrant);
    return sine(angle, quadrant + 1).high;
}

double kv_tan(double x)
{
    unsigned quadrant;
    struct pair angle;

    if (!isfinite(x) || fabs(x) < TINY) {
        return isfinite(x) ? x : NAN;
    }
    angle = reduce_angle(fabs(x), &quadrant);
    return divide(sine(angle, x < 0 ? quadrant + 2 : quadrant), sine(angle, quadrant + 1)).high;
}

/* Returns atan(t) for t from 0 to 1. */
static struct pair small_arc_tangent(struct pair t)
{
    int nearest = (int)(t.high * 4 + 0.5);
    struct pair base = pair_of(nearest / 4.0);
    struct pair rest = divide(subtract(t, base), add(one, multiply(t, base)));

    return add(quarter_angles[nearest],
               multiply(rest, evaluate(&atanh_series, negated(multiply(rest, rest)))));
}

/* Returns the angle of the point (x, y), or of (-x, y). x and y are from 0 to 1, not both 0. */
static double angle_of(struct pair y, struct pair x, bool is_mirrored)
{
    struct pair angle = y.high <= x.high ? small_arc_tangent(divide(y, x))
                                         : subtract(half_pi, small_arc_tangent(divide(x, y)));

    return is_mirrored ? subtract(scaled(half_pi, 1), angle).high : angle.high;
}

double kv_atan2(double y, double x)
{
    double height = fabs(y);
    double width = fabs(x);
    int exponent;

    if (isnan(x) || isnan(y)) {
        return NAN;
    }
    if (isinf(x) || isinf(y)) {
        height = isinf(y) ? 1 : 0;
        width = isinf(x) ? 1 : 0;
    } else if (y == 0) {
        width = 1;
    }
    if (!signbit(x) && height < width * 0x1p-60) {
        return copysign(height / width, y);
    }
    (void)frexp(height > width ? height : width, &exponent);
    return copysign(angle_of(pair_of(ldexp(height, -exponent)),
                             pair_of(ldexp(width, -exponent)),
                             signbit(x) != 0),
                    y);
}

double kv_atan(double x)
{
    return kv_atan2(x, 1);
}

/* Returns sqrt(1 - x * x). */
static struct pair other_side(double x)
{
    return square_root(multiply(exact_sum(1, -x), exact_sum(1, x)));
}

double kv_asin(double x)
{
    static const double terms[] = {1.0 / 6, 3.0 / 40, 5.0 / 112, 35.0 / 1152};
    double sum;

    if (!(fabs(x) <= 1) || fabs(x) < TINY) {
        return fabs(x) < TINY ? x : NAN;
    }
    return sum_small_odd(x, terms, &sum)
               ? sum
               : copysign(angle_of(pair_of(fabs(x)), other_side(x), false), x);
}

double kv_acos(double x)
{
    return fabs(x) <= 1 ? angle_of(other_side(x), pair_of(fabs(x)), x < 0) : NAN;
}

/* Returns exp(x) / 2^ret_exponent, which is near 1. The size of x is at most EXPONENT_MAX. */
static struct pair exponential(struct pair x, int *ret_exponent)
{
    double exponent = floor(x.high / ln_2.high + 0.5);

    *ret_exponent = (int)exponent;
    return evaluate(&exp_series, subtract(x, multiply(ln_2, pair_of(exponent))));
}

static double rounded_exponential(struct pair x)
{
    int exponent;
    struct pair result = exponential(x, &exponent);

    return ldexp(result.high, exponent);
}

double kv_exp(double x)
{
    if (!(fabs(x) <= EXPONENT_MAX)) {
        return x < 0 ? 0 : x * INFINITY;
    }
    return rounded_exponential(pair_of(x));
}

/* Returns (exp(x) + sign * exp(-x)) / 2^ret_exponent for x from 0 to EXPONENT_MAX. */
static struct pair hyperbolic(double x, double sign, int *ret_exponent)
{
    struct pair rising = exponential(pair_of(x), ret_exponent);

    if (sign < 0 && *ret_exponent == 0) { /* the difference would cancel */
        return multiply(pair_of(2 * x), evaluate(&sin_series, exact_product(x, x)));
    }
    return add(rising, scaled(divide(pair_of(sign), rising), -2 * *ret_exponent));
}

double kv_sinh(double x)
{
    int exponent;
    struct pair twice;

    if (!(fabs(x) <= EXPONENT_MAX) || fabs(x) < TINY) {
        return fabs(x) < TINY ? x : x * INFINITY;
    }
    twice = hyperbolic(fabs(x), -1, &exponent);
    return copysign(ldexp(twice.high, exponent - 1), x);
}

double kv_cosh(double x)
{
    int exponent;
    struct pair twice;

    if (!(fabs(x) <= EXPONENT_MAX)) {
        return fabs(x) * INFINITY;
    }
    twice = hyperbolic(fabs(x), 1, &exponent);
    return ldexp(twice.high, exponent - 1);
}

double kv_tanh(double x)
{
    int exponent;
    struct pair difference;

    if (isnan(x) || fabs(x) < TINY) {
        return x;
    }
    if (fabs(x) > 20) {
        return copysign(1, x);
    }
    difference = hyperbolic(fabs(x), -1, &exponent);
    return copysign(divide(difference, hyperbolic(fabs(x), 1, &exponent)).high, x);
}

/* Returns ln(x) for a finite x above 0, by ln(m) = 2 atanh((m - 1) / (m + 1)). */
static struct pair logarithm(double x)
{
    int exponent;
    double mantissa = frexp(x, &exponent);
    struct pair ratio;

    if (mantissa * mantissa < 0.5) {
        mantissa *= 2;
        exponent--;
    }
    ratio = divide(pair_of(mantissa - 1), exact_sum(mantissa, 1));
    return add(multiply(ln_2, pair_of(exponent)),
               multiply(add(ratio, ratio), evaluate(&atanh_series, multiply(ratio, ratio))));
}

static double scaled_logarithm(double x, struct pair factor)
{
    if (x == 0) {
        return -INFINITY;
    }
    if (x < 0 || !isfinite(x)) {
        return x > 0 ? x : NAN;
    }
    return multiply(logarithm(x), factor).high;
}

double kv_ln(double x)
{
    return scaled_logarithm(x, one);
}

double kv_log10(double x)
{
    return scaled_logarithm(x, log10_e);
}

/* Returns x^n by squaring. This is faster than a logarithm, and rounds exact ties to even. */
static double whole_power(double x, unsigned n)
{
    struct pair result = one;
    struct pair square = pair_of(x);

    for (; n > 1; n /= 2) {
        if (n % 2 == 1) {
            result = multiply(result, square);
        }
        square = multiply(square, square);
    }
    return multiply(result, square).high;
}

/* Returns x^y for an x that is not negative. */
static double power(double x, double y)
{
    double extreme = (x > 1) == (y > 0) ? INFINITY : 0;
    struct pair ln_x;

    if (x == 1) {
        return 1;
    }
    if (x == 0 || isinf(x)) {
        return extreme;
    }
    if (y >= 1 && y <= 64 && y == floor(y) && x > 0x1p-14 && x < 0x1p14) {
        return whole_power(x, (unsigned)y);
    }
    ln_x = logarithm(x);
    if (fabs(ln_x.high * y) > EXPONENT_MAX) {
        return extreme;
    }
    return rounded_exponential(multiply(ln_x, pair_of(y)));
}

double kv_pow(double x, double y)
{
    if (x == 1 || y == 0) {
        return 1;
    }
    if (isnan(x) || isnan(y) || (x < 0 && isfinite(x) && y != floor(y))) {
        return NAN;
    }
    if (signbit(x) && isfinite(y) && fabs(fmod(y, 2)) == 1) {
        return -power(-x, y);
    }
    return power(fabs(x), y);
}
