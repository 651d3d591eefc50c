/* Answers that may leave in pieces (common/memory/pieces.h). */
#include "proto/redis/command.h"

enum kv_pieces_use kv_redis_pieces_use(const struct kv_redis_call *call)
{
    static const struct {
        void (*render)(const struct kv_redis_call *, const Kv__Reply *, struct kv_redis_out *);
        enum kv_pieces_use use;
    } uses[] = {
        {kv_redis_render_value, KV_PIECES_STRINGS},
        {kv_redis_render_getex, KV_PIECES_STRINGS},
        {kv_redis_render_getrange, KV_PIECES_STRINGS},
        {kv_redis_render_mget, KV_PIECES_STRINGS},
        {kv_redis_render_hmget, KV_PIECES_STRINGS},
        {kv_redis_render_hgetall, KV_PIECES_PAGES},
        {kv_redis_render_hkeys, KV_PIECES_PAGES},
        {kv_redis_render_hvals, KV_PIECES_PAGES},
        {kv_redis_render_lrange, KV_PIECES_PAGES},
        {kv_redis_render_smembers, KV_PIECES_PAGES},
        {kv_redis_render_zrange, KV_PIECES_PAGES},
        {kv_redis_render_xrange, KV_PIECES_PAGES},
        {kv_redis_render_keys, KV_PIECES_PAGES},
        {kv_redis_render_slot_keys, KV_PIECES_PAGES},
    };

    /* The connection looks at these answers, or drops them. */
    if (call->is_silent || call->step || call->is_lesson) {
        return KV_PIECES_NONE;
    }
    for (size_t i = 0; i < sizeof uses / sizeof uses[0]; i++) {
        if (call->command->render == uses[i].render) {
            return uses[i].use;
        }
    }
    return KV_PIECES_BYTES;
}
