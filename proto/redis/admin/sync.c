/* REPLCONF and SYNC, as far as `redis-cli --rdb` uses them. The connection sends the file
 * (server/api/redis/resp_sync.c). A replica is refused, because no writes would follow the file. */
#include "proto/redis/command.h"
#include "proto/redis/shards.h"

void kv_redis_translate_replconf(struct kv_redis_call *call)
{
    struct kv_redis_replconf wanted = call->client->replconf;

    if (call->n_words % 2 == 0) {
        kv_redis_syntax_error(call);
        return;
    }
    for (uint32_t i = 1; i < call->n_words; i += 2) {
        if (kv_redis_is(call, i, "capa")) {
            wanted.takes_mark |= kv_redis_is(call, i + 1, "eof");
        } else if (kv_redis_is(call, i, "rdb-only")) {
            wanted.only_file = kv_redis_is(call, i + 1, "1");
        } else if (kv_redis_is(call, i, "rdb-filter-only") &&
                   kv_redis_is(call, i + 1, "functions")) {
            wanted.only_functions = true;
        } else {
            kv_redis_translate_replicaof(call);
            return;
        }
    }
    call->client->replconf = wanted;
    kv_redis_write_text(call->out, "OK");
}

bool kv_redis_is_sync(const struct kv_redis_call *call)
{
    return kv_redis_has_trait(call->command, KV_REDIS_TRANSFERS_RDB);
}

/* The request needs what the file needs: the right to read all keys. */
void kv_redis_translate_sync(struct kv_redis_call *call)
{
    Kv__KeyRange *all = kv_redis_alloc(call, sizeof *all);
    Kv__Range *range =
        all ? kv_redis_ask(call, KV__REQUEST__COMMAND_RANGE, &kv__range__descriptor) : NULL;

    if (range) {
        kv__key_range__init(all);
        all->special = KV__KEY_RANGE__SPECIAL__ALL;
        all->served_slots = kv_redis_is_sharded(call);
        range->range = all;
        range->keys_only = true;
        range->limit = 1;
    }
}

/* Answers a SYNC for which the connection sends no file. */
void kv_redis_render_sync(const struct kv_redis_call *call,
                          const Kv__Reply *reply,
                          struct kv_redis_out *out)
{
    (void)call;
    (void)reply;
    kv_redis_write_error(out,
                         "ERR kvd replicates by itself. SYNC only gives an RDB file, to an idle "
                         "client that has sent REPLCONF capa eof rdb-only 1");
}
