#include "proto/redis/admin/commandlog.h"

#include "proto/redis/command.h"

enum { DEFAULT_COUNT = 10 };

/* Finds the log that the command names. False: answered. */
static bool find_log(struct kv_redis_call *call, enum kv_redis_log_kind *ret_kind)
{
    static const char *const names[KV_REDIS_LOGS] = {"slow", "large-request", "large-reply"};

    for (unsigned i = 0; i < KV_REDIS_LOGS; i++) {
        if (kv_redis_is(call, 0, "slowlog") || kv_redis_is(call, call->n_words - 1, names[i])) {
            *ret_kind = i;
            return true;
        }
    }
    kv_redis_write_error(
        call->out, "ERR type should be one of the following: slow, large-request, large-reply");
    return false;
}

/* The logs of a host that has none are empty. */
static void use_log(struct kv_redis_call *call, struct kv_redis_log_use use)
{
    if (call->host->use_log) {
        call->host->use_log(call, use);
    } else if (use.action == KV_REDIS_LOG_GET) {
        kv_redis_write_array(call->out, 0);
    } else if (use.action == KV_REDIS_LOG_LEN) {
        kv_redis_write_integer(call->out, 0);
    } else {
        kv_redis_write_text(call->out, "OK");
    }
}

void kv_redis_translate_slowlog_get(struct kv_redis_call *call)
{
    struct kv_redis_log_use use = {.action = KV_REDIS_LOG_GET, .n = DEFAULT_COUNT};

    if (kv_redis_is(call, 0, "slowlog") && call->n_words > 3) {
        kv_redis_write_error(call->out, "ERR wrong number of arguments for 'slowlog|get' command");
        return;
    }
    if (!find_log(call, &use.kind) || (call->n_words > 2 && !kv_redis_integer(call, 2, &use.n))) {
        return;
    }
    if (use.n < -1) {
        kv_redis_write_error(call->out, "ERR count should be greater than or equal to -1");
        return;
    }
    use_log(call, use);
}

void kv_redis_translate_slowlog_len(struct kv_redis_call *call)
{
    struct kv_redis_log_use use = {.action = KV_REDIS_LOG_LEN};

    if (find_log(call, &use.kind)) {
        use_log(call, use);
    }
}

void kv_redis_translate_slowlog_reset(struct kv_redis_call *call)
{
    struct kv_redis_log_use use = {.action = KV_REDIS_LOG_RESET};

    if (find_log(call, &use.kind)) {
        use_log(call, use);
    }
}
