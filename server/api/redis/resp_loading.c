/* Commands that arrive while the node reads its log and its snapshot (server/loading.h).
 *
 * A command that Redis refuses while it loads gets LOADING. Clients expect that of no other one:
 * ioredis fails its queued commands after such a reply to AUTH or INFO. So the others are answered
 * if they need nothing of the node, and wait for it otherwise. */
#include "proto/redis/row.h"
#include "server/api/redis/resp_conn.h"

static bool word_is(const struct kv_redis_words *words, uint32_t i, const char *name)
{
    return i < words->n && kv_redis_word_is(words->words[i], name);
}

/* Tells whether clients send the command when they connect, and the thread can answer it alone. */
static bool is_greeting(const struct kv_redis_words *words)
{
    if (word_is(words, 0, "hello")) {
        return words->n <= 2 || (words->n == 4 && word_is(words, 2, "setname"));
    }
    if (word_is(words, 0, "client")) {
        return word_is(words, 1, "setinfo") || word_is(words, 1, "setname") ||
               word_is(words, 1, "id") || word_is(words, 1, "maint_notifications");
    }
    return word_is(words, 0, "info") || word_is(words, 0, "select") || word_is(words, 0, "echo");
}

enum kv_resp_loading kv_resp_judge_loading(struct resp_conn *resp,
                                           const struct kv_redis_words *words)
{
    const struct kv_redis_command *command = kv_redis_command_find(words->words[0]);

    if (word_is(words, 0, "quit") ||
        (!resp->client.users.are_loading && (!command || is_greeting(words)))) {
        return KV_RESP_RUNS;
    }
    if (command && !kv_redis_has_flag(command, KV_REDIS_FLAG_LOADING) &&
        (!kv_redis_has_parts(command) || word_is(words, 0, "cluster"))) {
        return KV_RESP_REFUSED;
    }
    resp->pipeline.awaits_tick = true;
    /* The time that a client from outside of open-to has for its login begins after the wait. */
    resp->conn.opened_ms = uv_now(resp->conn.thread->loop);
    return KV_RESP_WAITS;
}
