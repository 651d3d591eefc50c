#include "server/api/dynamodb/documents/number.h"

#include "common/assert.h"

#include <string.h>

/* A digit at place p is worth 10^p. */
enum {
    DIGITS_MAX = 38,
    EXPONENT_MIN = -130,
    EXPONENT_MAX = 125,
    PLACE_MIN = EXPONENT_MIN - DIGITS_MAX + 1,
    PLACE_MAX = EXPONENT_MAX + 1,   /* the carry of a sum */
    TEXT_BYTES_MAX = 3 - PLACE_MIN, /* "-0." and a fraction */
};
enum { KEY_NEGATIVE = 1, KEY_ZERO, KEY_POSITIVE };

_Static_assert(KV_DYNAMO_NUMBER_KEY_BYTES_MAX == 3 + DIGITS_MAX / 2, "a key holds all digits");
_Static_assert(EXPONENT_MAX - EXPONENT_MIN <= UINT8_MAX, "a byte holds the exponent");

/* A number, which may be beyond the limits. */
struct decimal {
    bool is_negative;
    int64_t exponent;   /* the place of the first digit */
    int64_t n_digits;   /* from the first to the last that is not 0 */
    int64_t n_appended; /* the same with the zeros that follow */
    uint8_t digits[DIGITS_MAX];
};

static void append_digit(struct decimal *number, int digit)
{
    if (digit == 0 && number->n_digits == 0) {
        number->exponent--;
        return;
    }
    if (number->n_appended < DIGITS_MAX) {
        number->digits[number->n_appended] = (uint8_t)digit;
    }
    number->n_appended++;
    if (digit != 0) {
        number->n_digits = number->n_appended;
    }
}

static int digit_at(const struct decimal *number, int64_t place)
{
    const int64_t index = number->exponent - place;

    return index >= 0 && index < number->n_digits ? number->digits[index] : 0;
}

static int64_t last_place(const struct decimal *number)
{
    return number->exponent - number->n_digits + 1;
}

/* ---------------------------------------------------------------- text */

static bool take(struct kv_slice *text, uint8_t c)
{
    if (text->size == 0 || text->data[0] != c) {
        return false;
    }
    *text = kv_slice_after(*text, 1);
    return true;
}

/* Returns whether the sign is a minus. */
static bool take_sign(struct kv_slice *text)
{
    return !take(text, '+') && take(text, '-');
}

static bool begins_with_digit(struct kv_slice text)
{
    return text.size > 0 && text.data[0] >= '0' && text.data[0] <= '9';
}

static int64_t take_digits(struct kv_slice *text, struct decimal *number)
{
    int64_t count = 0;

    for (; begins_with_digit(*text); *text = kv_slice_after(*text, 1), count++) {
        append_digit(number, text->data[0] - '0');
    }
    return count;
}

static bool take_exponent(struct kv_slice *text, struct decimal *number)
{
    const bool is_negative = take_sign(text);
    const bool has_digits = begins_with_digit(*text);
    int64_t exponent = 0;

    for (; begins_with_digit(*text); *text = kv_slice_after(*text, 1)) {
        /* No text has enough zeros to make up for a larger exponent. */
        if (exponent < INT32_MAX) {
            exponent = exponent * 10 + text->data[0] - '0';
        }
    }
    number->exponent += is_negative ? -exponent : exponent;
    return has_digits;
}

/* The number is all zeros before the call. */
static bool parse(struct kv_slice text, struct decimal *number)
{
    int64_t count;

    number->is_negative = take_sign(&text);
    count = take_digits(&text, number);
    number->exponent += count - 1;
    if (take(&text, '.')) {
        count += take_digits(&text, number);
    }
    if ((take(&text, 'e') || take(&text, 'E')) && !take_exponent(&text, number)) {
        return false;
    }
    return count > 0 && text.size == 0;
}

static struct decimal decimal_of(struct kv_slice normal)
{
    struct decimal number = {0};
    const bool is_number = parse(normal, &number);

    KV_ASSERT(is_number && number.n_digits <= DIGITS_MAX);
    return number;
}

static const char *broken_limit(const struct decimal *number)
{
    if (number->n_digits > DIGITS_MAX) {
        return "Attempting to store more than 38 significant digits in a Number";
    }
    if (number->exponent > EXPONENT_MAX) {
        return "Number overflow. Attempting to store a number with magnitude larger than supported "
               "range";
    }
    if (number->exponent < EXPONENT_MIN) {
        return "Number underflow. Attempting to store a number with magnitude smaller than "
               "supported range";
    }
    return NULL;
}

/* Checks the limits, and returns the normal text. It borrows `likely` if that is the same. */
static struct kv_slice
format(struct kv_dynamo_work *work, const struct decimal *number, struct kv_slice likely)
{
    const char *problem = broken_limit(number);
    const int64_t first = number->exponent > 0 ? number->exponent : 0;
    const int64_t last = last_place(number) < 0 ? last_place(number) : 0;
    uint8_t text[TEXT_BYTES_MAX];
    struct kv_slice normal = {text, 0};

    if (number->n_digits == 0) {
        return kv_slice_str("0");
    }
    if (problem) {
        kv_dynamo_refuse_exactly(work, "%s", problem);
        return (struct kv_slice){0};
    }
    if (number->is_negative) {
        text[normal.size++] = '-';
    }
    for (int64_t place = first; place >= last; place--) {
        if (place == -1) {
            text[normal.size++] = '.';
        }
        text[normal.size++] = (uint8_t)('0' + digit_at(number, place));
    }
    return kv_slice_equal(normal, likely) ? likely : kv_dynamo_copy(work, normal);
}

struct kv_slice kv_dynamo_number_read(struct kv_dynamo_work *work, struct kv_slice text)
{
    struct decimal number = {0};

    if (!parse(text, &number)) {
        kv_dynamo_refuse_exactly(work,
                                 "The parameter cannot be converted to a numeric value: %.*s",
                                 KV_DYNAMO_SHOW(text));
        return (struct kv_slice){0};
    }
    return format(work, &number, text);
}

/* ---------------------------------------------------------------- arithmetic */

static size_t whole_digits(struct kv_slice magnitude)
{
    const uint8_t *point = memchr(magnitude.data, '.', magnitude.size);

    return point ? (size_t)(point - magnitude.data) : magnitude.size;
}

static int compare_magnitudes(struct kv_slice a, struct kv_slice b)
{
    int longer;

    take(&a, '-');
    take(&b, '-');
    longer = (int)whole_digits(a) - (int)whole_digits(b);
    return longer != 0 ? longer : kv_slice_compare(a, b);
}

int kv_dynamo_number_compare(struct kv_slice a, struct kv_slice b)
{
    if (a.data[0] == '-') {
        return b.data[0] == '-' ? compare_magnitudes(b, a) : -1;
    }
    return b.data[0] == '-' ? 1 : compare_magnitudes(a, b);
}

/* The magnitude of `small` is at most that of `large`. */
static struct decimal add(const struct decimal *large, const struct decimal *small)
{
    const int sign = large->is_negative == small->is_negative ? 1 : -1;
    const int64_t last =
        last_place(large) < last_place(small) ? last_place(large) : last_place(small);
    struct decimal sum = {.is_negative = large->is_negative, .exponent = large->exponent + 1};
    uint8_t digits[PLACE_MAX - PLACE_MIN + 1];
    size_t count = 0;
    int carry = 0;

    for (int64_t place = last; place <= sum.exponent; place++) {
        const int digit = digit_at(large, place) + sign * digit_at(small, place) + carry;

        carry = digit < 0 ? -1 : digit / 10;
        digits[count++] = (uint8_t)(digit - 10 * carry);
    }
    while (count > 0) {
        append_digit(&sum, digits[--count]);
    }
    return sum;
}

struct kv_slice kv_dynamo_number_sum(struct kv_dynamo_work *work,
                                     struct kv_slice a,
                                     struct kv_slice b,
                                     bool subtracts)
{
    const struct decimal left = decimal_of(a);
    struct decimal right = decimal_of(b);
    struct decimal sum;

    right.is_negative ^= subtracts;
    sum = compare_magnitudes(a, b) >= 0 ? add(&left, &right) : add(&right, &left);
    return format(work, &sum, a);
}

/* ---------------------------------------------------------------- other forms */

/* Amazon counts an exponent, a minus, and digits of base 100 that are aligned with the point. */
size_t kv_dynamo_number_bytes(struct kv_slice number)
{
    const struct decimal decimal = decimal_of(number);
    const bool begins_in_pair = decimal.exponent % 2 == 0;

    return 1 + decimal.is_negative + (size_t)(begins_in_pair + decimal.n_digits + 1) / 2;
}

size_t kv_dynamo_number_key(struct kv_slice number, uint8_t *ret_key)
{
    const struct decimal decimal = decimal_of(number);
    const uint8_t mask = decimal.is_negative ? 0xff : 0;
    size_t size = 0;

    if (decimal.n_digits == 0) {
        ret_key[size++] = KEY_ZERO;
        return size;
    }
    ret_key[size++] = decimal.is_negative ? KEY_NEGATIVE : KEY_POSITIVE;
    ret_key[size++] = (uint8_t)((decimal.exponent - EXPONENT_MIN) ^ mask);
    for (int64_t i = 0; i < decimal.n_digits; i += 2) {
        ret_key[size++] = (uint8_t)((10 * decimal.digits[i] + decimal.digits[i + 1] + 1) ^ mask);
    }
    ret_key[size++] = mask;
    return size;
}

int64_t kv_dynamo_number_thousandths(struct kv_slice number)
{
    const struct decimal decimal = decimal_of(number);
    int64_t result = 0;

    for (int64_t place = decimal.exponent; place >= -3; place--) {
        const int digit = digit_at(&decimal, place);

        result = result > (INT64_MAX - digit) / 10 ? INT64_MAX : result * 10 + digit;
    }
    return decimal.is_negative ? -result : result;
}
