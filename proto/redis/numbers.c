/* Numbers as redis reads and prints them. */
#include "proto/redis/command.h"

#include "common/math/decimal.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

/* Clients in Go write scores without an exponent: the greatest has 309 digits. */
enum { NUMBER_BYTES_MAX = 255, SCORE_BYTES_MAX = 1100 };

/* Reads digits with at most one point. The digits and the power of ten are exact doubles, so their
 * quotient is rounded correctly. False: the word has another form. */
static bool parse_short(struct kv_slice word, double *ret_value)
{
    enum { EXACT_DIGITS = 15 };
    const bool is_negative = word.size > 0 && word.data[0] == '-';
    size_t point = 0;
    int64_t digits = 0;
    double scale = is_negative ? -1 : 1;

    if (word.size <= is_negative || word.size > EXACT_DIGITS) {
        return false;
    }
    for (size_t at = is_negative; at < word.size; at++) {
        const unsigned digit = (unsigned)word.data[at] - '0';

        if (digit <= 9) {
            digits = digits * 10 + digit;
        } else if (word.data[at] == '.' && point == 0 && at > is_negative) {
            point = at;
        } else {
            return false;
        }
    }
    for (size_t at = point + 1; point > 0 && at < word.size; at++) {
        scale *= 10;
    }
    *ret_value = (double)digits / scale;
    return true;
}

static bool parse(struct kv_slice word, size_t bytes_max, double *ret_value)
{
    char text[SCORE_BYTES_MAX + 1];
    char *end;
    double value;

    if (parse_short(word, ret_value)) {
        return true;
    }
    if (word.size == 0 || word.size > bytes_max || word.data[0] == ' ' ||
        (word.data[0] >= '\t' && word.data[0] <= '\r')) {
        return false;
    }
    memcpy(text, word.data, word.size);
    text[word.size] = '\0';
    value = kv_decimal_reader(text, &end);
    if (end != text + word.size || isnan(value)) {
        return false;
    }
    /* Out of range, which is not what was written. */
    if (isinf(value) && !strpbrk(text, "iI")) {
        return false;
    }
    *ret_value = value;
    return true;
}

bool kv_redis_parse_double(struct kv_slice word, double *ret_value)
{
    return parse(word, NUMBER_BYTES_MAX, ret_value);
}

bool kv_redis_parse_score(const struct kv_redis_call *call, struct kv_slice word, double *ret_value)
{
    return parse(word,
                 kv_redis_is_before(call, KV_REDIS_8_VERSION) ? NUMBER_BYTES_MAX : SCORE_BYTES_MAX,
                 ret_value);
}

size_t kv_redis_format_double(char text[KV_REDIS_DOUBLE_BYTES], double value)
{
    int size = 0;

    if (isnan(value) || isinf(value)) {
        return (size_t)snprintf(text,
                                KV_REDIS_DOUBLE_BYTES,
                                "%s",
                                isnan(value) ? "nan"
                                : value > 0  ? "inf"
                                             : "-inf");
    }
    if (value > -1e15 && value < 1e15 && value == (double)(int64_t)value &&
        (value != 0 || !signbit(value))) {
        const size_t length = kv_int64_format((int64_t)value, text);

        text[length] = '\0';
        return length;
    }
    for (int digits = 15; digits <= 17; digits++) {
        size = snprintf(text, KV_REDIS_DOUBLE_BYTES, "%.*g", digits, value);
        if (kv_decimal_read(text, NULL) == value) {
            break;
        }
    }
    return (size_t)size;
}

size_t kv_redis_format_score(const struct kv_redis_out *out,
                             char text[KV_REDIS_DOUBLE_BYTES],
                             double value)
{
    if (!out->is_before_redis_8 && value != 0 && fabs(value) <= 0x1p62 &&
        value == (double)(int64_t)value) {
        const size_t length = kv_int64_format((int64_t)value, text);

        text[length] = '\0';
        return length;
    }
    return kv_redis_format_double(text, value);
}
