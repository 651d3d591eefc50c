/* Which texts are documents of the module type ReJSON-RL. A server refuses a whole file for one
 * document that it cannot parse. */
#include "common/fiber.h"
#include "common/json/work.h"
#include "common/text/json_read.h"
#include "proto/redis/rdb/internal.h"

#include <float.h>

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

/* Judges by the digits as they are written, because Valkey refuses even 0e999. */
static bool fits_double(struct kv_slice number)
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

bool kv_rdb_is_document(struct kv_slice text)
{
    struct kv_json_reader reader = {
        .text = text, .depth_max = KV_JSON_DEPTH_MAX, .values_max = SIZE_MAX};

    if (text.size > KV_VALUE_BYTES_MAX) {
        return false;
    }
    do {
        const struct kv_json_token token = kv_json_next(&reader);

        kv_fiber_step();
        if (token.kind == KV_JSON_FAULT ||
            (token.kind == KV_JSON_NUMBER && !fits_double(token.text))) {
            return false;
        }
    } while (reader.depth > 0);
    return kv_json_at_end(&reader);
}

bool kv_rdb_is_binary_document(struct kv_slice payload)
{
    struct kv_rdb_reader reader;
    struct kv_error error;
    uint64_t id;

    kv_rdb_reader_init(&reader, payload);
    reader.version = KV_RDB_REDIS_8_8;
    id = kv_rdb_get_type(&reader) == KV_RDB_MODULE ? kv_rdb_get_length(&reader) : 0;
    return kv_rdb_reader_end(&reader, &error) == 0 && kv_rdb_is_json_id(id) &&
           id != KV_RDB_JSON_TEXT_ID;
}
