/* The portable functions beside the host's libm, which is accurate but not the same everywhere. */
#include "common/math/portable_math.h"

#include <float.h>
#include <math.h>
#include <setjmp.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include <cmocka.h>

enum { N_SAMPLES = 4000 };

static const struct {
    const char *name;
    double (*ours)(double);
    long double (*precise)(long double);
} unary[] = {
    {"sin", kv_sin, sinl},
    {"cos", kv_cos, cosl},
    {"tan", kv_tan, tanl},
    {"asin", kv_asin, asinl},
    {"acos", kv_acos, acosl},
    {"atan", kv_atan, atanl},
    {"sinh", kv_sinh, sinhl},
    {"cosh", kv_cosh, coshl},
    {"tanh", kv_tanh, tanhl},
    {"exp", kv_exp, expl},
    {"ln", kv_ln, logl},
    {"log10", kv_log10, log10l},
};
enum { N_UNARY = sizeof unary / sizeof unary[0] };

/* The last is the double that is nearest to a multiple of pi / 2. */
static const double edges[] = {0,
                               0.5,
                               1,
                               2,
                               3,
                               709.7,
                               710.4,
                               745,
                               KV_PI,
                               KV_PI / 2,
                               KV_PI / 4,
                               DBL_TRUE_MIN,
                               DBL_MIN,
                               DBL_MAX,
                               INFINITY,
                               NAN,
                               0x1.6ac5b262ca1ffp+849};
enum { N_EDGES = 2 * (sizeof edges / sizeof edges[0]) };

/* Returns the edges with both signs, then numbers of moderate and of any size. */
static double sample(unsigned n)
{
    uint64_t bits = (n + 1) * UINT64_C(0x9e3779b97f4a7c15);
    double size;

    bits = (bits ^ bits >> 31) * UINT64_C(0xbf58476d1ce4e5b9);
    size = n < N_EDGES ? edges[n / 2]
                       : ldexp((double)(bits >> 11) * 0x1p-53,
                               n % 3 == 0 ? (int)(bits % 2048) - 1024 : (int)(bits % 16) - 6);
    return n % 2 == 0 ? size : -size;
}

static void expect_near(const char *name, double x, double y, double ours, long double precise)
{
    double rounded = (double)precise;
    bool is_near = ours == rounded && !signbit(ours) == !signbit(rounded);

    if (isnan(rounded)) {
        is_near = isnan(ours);
    } else if (ours != rounded && isfinite(rounded)) {
        long double unit = fabs(rounded) - nextafter(fabs(rounded), -1);

        is_near = fabsl(ours - precise) <= unit * (fabs(rounded) < DBL_MIN ? 1 : 0.51L);
    }
    if (!is_near) {
        fail_msg("%s(%a, %a) is %a, not %La", name, x, y, ours, precise);
    }
}

static void results_are_rounded_to_the_nearest(void **state)
{
    (void)state;
    for (unsigned n = 0; n < N_SAMPLES; n++) {
        double x = sample(n);

        for (int i = 0; i < N_UNARY; i++) {
            expect_near(unary[i].name, x, 0, unary[i].ours(x), unary[i].precise(x));
        }
    }
    for (unsigned n = 0; n < 150 * 150; n++) {
        double x = sample(n / 150);
        double y = sample(n % 150);

        expect_near("pow", x, y, kv_pow(x, y), powl(x, y));
        expect_near("atan2", x, y, kv_atan2(x, y), atan2l(x, y));
    }
}

static void powers_of_two_and_ten_are_exact(void **state)
{
    (void)state;
    for (int n = -1074; n <= 1023; n++) {
        assert_true(kv_pow(2, n) == ldexp(1, n));
    }
    for (int n = -307; n <= 308; n++) {
        char text[16];

        snprintf(text, sizeof text, "1e%d", n);
        assert_true(kv_pow(10, n) == strtod(text, NULL));
        assert_true(kv_log10(strtod(text, NULL)) == n);
    }
    assert_true(kv_pow(1 << 20, 0.25) == 32);
}

static uint64_t mixed(uint64_t hash, double value)
{
    uint64_t bits = 0;

    if (!isnan(value)) {
        memcpy(&bits, &value, sizeof bits);
    }
    return (hash ^ hash >> 29 ^ bits) * UINT64_C(0x100000001b3);
}

/* Logs that were written with these results must replay with them, on every processor. */
static void results_never_change(void **state)
{
    uint64_t hash = 0;

    (void)state;
    for (unsigned n = 0; n < N_SAMPLES; n++) {
        for (int i = 0; i < N_UNARY; i++) {
            hash = mixed(hash, unary[i].ours(sample(n)));
        }
        hash = mixed(hash, kv_pow(sample(n), sample(n + 1)));
        hash = mixed(hash, kv_atan2(sample(n), sample(n + 1)));
    }
    assert_int_equal(hash, UINT64_C(0x6919393b08ad6742));
}

/* The hash is that of the sums in pairs, which small angles mostly skip. */
static void small_angles_never_change(void **state)
{
    uint64_t hash = 0;

    (void)state;
    for (unsigned n = N_EDGES; n < 1000000; n++) {
        int exponent;
        const double x = ldexp(frexp(sample(n), &exponent), n % 4 ? -7 : -(int)(n % 29));

        hash = mixed(mixed(hash, kv_sin(x)), kv_asin(x));
    }
    assert_int_equal(hash, UINT64_C(0x86b1b4fadfd2b092));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(results_are_rounded_to_the_nearest),
        cmocka_unit_test(powers_of_two_and_ten_are_exact),
        cmocka_unit_test(results_never_change),
        cmocka_unit_test(small_angles_never_change),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
