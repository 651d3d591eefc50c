/* Which texts are documents of the module type ReJSON-RL. A server refuses a whole file for one
 * document that it cannot parse. */
#include "common/fiber.h"
#include "common/json/document.h"
#include "common/text/json_read.h"
#include "proto/redis/rdb/internal.h"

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
            (token.kind == KV_JSON_NUMBER && !kv_json_fits_double(token.text))) {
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
