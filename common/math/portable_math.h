/* Elementary functions that give the same bits on every node. The last bit of the host's libm
 * depends on its version and on the processor, so the state machine must not call it.
 *
 * These functions use only operations whose result IEEE 754 defines: + - * /, sqrt, floor, fmod,
 * frexp and ldexp. Callers may use those directly; the build forbids fused multiply-add.
 *
 * The error is below one unit in the last place. Nearly all results are correctly rounded, and a
 * result that a double can represent is exact. Infinities, zeros and NaN are treated as in C11,
 * annex F. The sign of a NaN is unspecified. Angles are in radians. Pure. */
#ifndef KV_COMMON_PORTABLE_MATH_H
#define KV_COMMON_PORTABLE_MATH_H

#define KV_PI 3.14159265358979323846

double kv_sin(double x);
double kv_cos(double x);
double kv_tan(double x);
double kv_asin(double x);
double kv_acos(double x);
double kv_atan(double x);
double kv_atan2(double y, double x);
double kv_sinh(double x);
double kv_cosh(double x);
double kv_tanh(double x);
double kv_exp(double x);
/* Returns the natural logarithm. */
double kv_ln(double x);
double kv_log10(double x);
double kv_pow(double x, double y);

#endif
