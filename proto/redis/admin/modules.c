#include "proto/redis/admin/modules.h"

#include <string.h>

/* A name that ends with a dot is a prefix. */
static const struct {
    const char *feature;
    const char *names[14];
} lacking[] = {
    {"search indexes", {"ft."}},
    {"Bloom filters", {"bf."}},
    {"cuckoo filters", {"cf."}},
    {"sketches", {"cms.", "tdigest.", "topk."}},
    {"time series", {"ts."}},
    /* clang-format off */
    {"vector sets", {"vadd", "vcard", "vdim", "vemb", "vgetattr", "vinfo", "vismember", "vlinks",
                     "vrandmember", "vrange", "vrem", "vsetattr", "vsim"}},
    /* clang-format on */
};

const char *kv_redis_lacking_feature(struct kv_slice command)
{
    const uint8_t *dot = command.size > 0 ? memchr(command.data, '.', command.size) : NULL;

    command.size = dot ? (size_t)(dot + 1 - command.data) : command.size;
    for (size_t i = 0; i < sizeof lacking / sizeof lacking[0]; i++) {
        for (const char *const *name = lacking[i].names; *name; name++) {
            if (kv_redis_word_is(command, *name)) {
                return lacking[i].feature;
            }
        }
    }
    return NULL;
}

void kv_redis_translate_modules(struct kv_redis_call *call)
{
    const bool is_named = kv_redis_names_json_module(call->client);
    struct kv_redis_out *out = call->out;

    kv_redis_write_array(out, is_named);
    if (!is_named) {
        return;
    }
    kv_redis_write_map(out, 4);
    kv_redis_write_string(out, "name");
    kv_redis_write_string(out, KV_REDIS_JSON_MODULE);
    kv_redis_write_string(out, "ver");
    kv_redis_write_integer(out, KV_REDIS_JSON_MODULE_VERSION);
    kv_redis_write_string(out, "path");
    kv_redis_write_string(out, "");
    kv_redis_write_string(out, "args");
    kv_redis_write_array(out, 0);
}
