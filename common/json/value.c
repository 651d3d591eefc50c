/* The type, the content and the order of values. */
#include "common/json/document.h"

#include "common/math/decimal.h"
#include "common/text/json_read.h"
#include "common/text/number.h"

#include <float.h>
#include <string.h>

enum {
    SHORT_NUMBER_BYTES = 400, /* any double that is written without an exponent */
    REAL_STEPS = 50,
    /* More digits, or an exponent, may need long arithmetic. */
    EXACT_NUMBER_BYTES = 16,
    LONG_REAL_STEPS = 400,
    DIGIT_STEPS = 4,
    COMPARE_STEPS = 16,
};

uint8_t kv_json_kind(const struct kv_json *json, size_t value)
{
    const uint8_t c = json->text.data[value];

    return c == '-' || (c >= '0' && c <= '9') ? '0' : c == 'f' ? 't' : c;
}

/* Redis keeps integers of 64 bits, with or without a sign. */
static bool is_integer(struct kv_slice number)
{
    const struct kv_slice greatest = kv_slice_str("18446744073709551615");
    int64_t integer;

    for (size_t i = 0; i < number.size; i++) {
        if (i == greatest.size || number.data[i] < '0' || number.data[i] > '9') {
            return kv_int64_parse(number, &integer);
        }
    }
    return number.size < greatest.size || kv_slice_compare(number, greatest) <= 0;
}

const char *kv_json_type_name(const struct kv_json *json, size_t value)
{
    switch (kv_json_kind(json, value)) {
    case '{':
        return "object";
    case '[':
        return "array";
    case '"':
        return "string";
    case 't':
        return "boolean";
    case 'n':
        return "null";
    default:
        return is_integer(kv_json_value(json, value)) ? "integer" : "number";
    }
}

/* Returns the exponent that follows the "e" at `at`, or 0 at the end. A huge one is cut. */
static int64_t exponent_of(struct kv_slice number, size_t at)
{
    int64_t sign = 1, exponent = 0;

    while (++at < number.size && exponent <= INT32_MAX) {
        if (number.data[at] == '-') {
            sign = -1;
        } else if (number.data[at] != '+') {
            exponent = 10 * exponent + (number.data[at] - '0');
        }
    }
    return sign * exponent;
}

bool kv_json_fits_double(struct kv_slice number)
{
    const char *most = "17976931348623157";
    int64_t power = -1; /* of the first digit */
    bool is_fraction = false;
    size_t at = number.data[0] == '-';
    int order = 0;

    for (; at < number.size && (number.data[at] | 0x20) != 'e'; at++) {
        is_fraction |= number.data[at] == '.';
        power += !is_fraction;
        if (order == 0 && *most && number.data[at] != '.') {
            order = number.data[at] - *most++;
        }
    }
    power += exponent_of(number, at);
    return power < DBL_MAX_10_EXP || (power == DBL_MAX_10_EXP && order <= 0);
}

struct kv_json_number kv_json_number(struct kv_json_work *work, struct kv_slice text)
{
    char small[SHORT_NUMBER_BYTES], *copy;
    int64_t integer;

    if (kv_int64_parse(text, &integer)) {
        return (struct kv_json_number){true, integer, (double)integer};
    }
    copy = text.size < sizeof small ? small : kv_json_alloc(work, text.size + 1);
    if (!copy || !kv_json_spend(work, REAL_STEPS + DIGIT_STEPS * text.size)) {
        return (struct kv_json_number){0};
    }
    memcpy(copy, text.data, text.size);
    copy[text.size] = '\0';
    if (text.size > EXACT_NUMBER_BYTES || strpbrk(copy, "eE")) {
        kv_json_spend(work, LONG_REAL_STEPS);
    }
    return (struct kv_json_number){.real = kv_decimal_read(copy, NULL)};
}

/* Takes a byte of a string's content; -1: the string ends. Each escape stands for one byte. */
static int take_byte(const struct kv_json *json, size_t *at)
{
    const uint8_t *p = json->text.data + *at;
    struct kv_json_token escape;
    uint8_t byte[4];

    if (!kv_json_spend(json->work, 1) || *p == '"') {
        return -1;
    }
    if (*p != '\\') {
        ++*at;
        return *p;
    }
    escape = (struct kv_json_token){.has_escapes = true, .text = {p, p[1] == 'u' ? 6 : 2}};
    *at += escape.text.size;
    (void)kv_json_unescape(&escape, byte);
    return byte[0];
}

size_t kv_json_length(const struct kv_json *json, size_t value)
{
    const uint8_t *p = json->text.data + value + 1;
    const uint8_t *end = json->text.data + kv_json_string_end(json, value) - 1;
    size_t length = (size_t)(end - p);

    while ((p = memchr(p, '\\', (size_t)(end - p))) && kv_json_spend(json->work, COMPARE_STEPS)) {
        length -= p[1] == 'u' ? 5 : 1;
        p += 2;
    }
    return length;
}

#define ORDER(a, b) ((a) < (b) ? KV_JSON_LESS : (a) > (b) ? KV_JSON_GREATER : KV_JSON_EQUAL)

enum kv_json_order
kv_json_order(const struct kv_json *a, size_t in_a, const struct kv_json *b, size_t in_b)
{
    const uint8_t kind = kv_json_kind(a, in_a);
    int of_a, of_b;

    if (!kv_json_spend(a->work, COMPARE_STEPS) || kind != kv_json_kind(b, in_b) ||
        kv_json_opens(kind)) {
        return KV_JSON_UNORDERED;
    }
    if (kind == '0') {
        const struct kv_json_number x = kv_json_number(a->work, kv_json_value(a, in_a));
        const struct kv_json_number y = kv_json_number(b->work, kv_json_value(b, in_b));

        return x.is_integer && y.is_integer ? ORDER(x.integer, y.integer) : ORDER(x.real, y.real);
    }
    /* The first letters order false and true. */
    of_a = a->text.data[in_a++];
    of_b = b->text.data[in_b++];
    while (kind == '"' && of_a == of_b && of_a >= 0) {
        of_a = take_byte(a, &in_a);
        of_b = take_byte(b, &in_b);
    }
    return ORDER(of_a, of_b);
}

/* KV_JSON_DEPTH_MAX bounds the recursion. */
static bool
has_equal_items(const struct kv_json *a, size_t in_a, const struct kv_json *b, size_t in_b)
{
    size_t item = kv_json_first(a, in_a), other = kv_json_first(b, in_b);

    for (; item != 0 && other != 0; item = kv_json_after(a, item, 1)) {
        size_t value = item, partner = other;

        if (a->text.data[in_a] == '{') {
            const struct kv_slice name = kv_json_span(a, item, kv_json_string_end(a, item));

            if (!kv_slice_has_prefix(kv_slice_after(b->text, other), name) &&
                (partner = kv_json_member(b, in_b, name)) == 0) {
                return false;
            }
            value += name.size + 1;
            partner += name.size + 1;
        }
        if (!kv_json_equal(a, value, b, partner)) {
            return false;
        }
        other = kv_json_after(b, other, 1);
    }
    return item == 0 && other == 0;
}

bool kv_json_equal(const struct kv_json *a, size_t in_a, const struct kv_json *b, size_t in_b)
{
    const uint8_t kind = kv_json_kind(a, in_a);

    if (kv_json_opens(kind)) {
        return kind == kv_json_kind(b, in_b) && kv_json_spend(a->work, COMPARE_STEPS) &&
               has_equal_items(a, in_a, b, in_b);
    }
    return kv_json_order(a, in_a, b, in_b) == KV_JSON_EQUAL &&
           (kind != '0' ||
            is_integer(kv_json_value(a, in_a)) == is_integer(kv_json_value(b, in_b)));
}
