/* Numbers as redis reads and prints them. */
#include "proto/redis/redis.h"

#include "common/math/decimal.h"

#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

bool kv_redis_parse_double(struct kv_slice word, double *ret_value)
{
    char text[256];
    char *end;
    double value;

    /* No number needs more; one that does is none to redis either. */
    if (word.size == 0 || word.size >= sizeof text || word.data[0] == ' ' ||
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
    if (!out->is_released && value != 0 && fabs(value) <= 0x1p62 &&
        value == (double)(int64_t)value) {
        const size_t length = kv_int64_format((int64_t)value, text);

        text[length] = '\0';
        return length;
    }
    return kv_redis_format_double(text, value);
}
