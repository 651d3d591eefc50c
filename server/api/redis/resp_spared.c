/* A client that sends LRANGE and DEL at once cannot know that the LRANGE will meet a limit. So the
 * keys of such a read are *spared*: the connection refuses the writes that would remove their data.
 *
 * state      spared.n  ends when
 * usual      0         a read meets a limit, and further commands have arrived
 * sparing    above 0   all commands that have arrived are sent or refused
 *
 * A command that the client sends after it has got all answers is therefore never refused.
 *
 * A write waits for the reads before it, but not for the writes. Some writes *fetch* a key: they
 * return or copy its data, as LPOP and COPY do. A write that discards data of such a key waits for
 * them too, and the key is spared if they meet a limit.
 *
 * After a WATCH that meets a limit, a pipelined EXEC would write without its guard. It is refused
 * in the same way. */
#include "common/crc32c.h"
#include "common/inline.h"
#include "common/json/path.h"
#include "proto/redis/command.h"
#include "server/api/redis/resp_conn.h"
#include "server/machine/commands/answer.h"

#include <string.h>

enum {
    REMOVES = KV_REDIS_KEY_OW | KV_REDIS_KEY_RM | KV_REDIS_KEY_UPDATE | KV_REDIS_KEY_DELETE,
    SEARCHED_PARTS_MAX =
        16384, /* a longer MULTI counts as one that fetches and discards all keys */
};

/* Validation has bounded the depth of this recursion by KV_TXN_DEPTH_MAX. */
static bool has_refusal(const Kv__Reply *reply)
{
    for (size_t i = 0; reply->result_case == KV__REPLY__RESULT_TXN && i < reply->txn->n_replies;
         i++) {
        if (has_refusal(reply->txn->replies[i])) {
            return true;
        }
    }
    return reply->code == KV__CODE__TOO_LARGE ||
           (reply->hint && (strcmp(reply->hint->limit, "answer-bytes") == 0 ||
                            strcmp(reply->hint->json_error, KV_JSON_DEEP_FILTER_ERROR) == 0));
}

bool kv_resp_withholds(const Kv__Request *request, const Kv__Reply *reply)
{
    return has_refusal(reply) || kv_reply_is_cut(request, reply);
}

static uint32_t hash_of(const struct kv_redis_call *call, uint32_t word)
{
    return kv_crc32c(call->words[word].data, call->words[word].size, call->database);
}

static bool has(const struct resp_spared *spared, uint32_t hash)
{
    for (uint32_t i = 0; i < spared->n && i < KV_RESP_SPARED_MAX; i++) {
        if (spared->hashes[i] == hash) {
            return true;
        }
    }
    return spared->n > KV_RESP_SPARED_MAX;
}

/* Tells whether a command that changes its key also returns a value of any size. */
static bool returns_value(const struct kv_redis_call *call)
{
    const struct kv_redis_command *command = call->command;

    return command->translate == kv_redis_translate_getex ||
           command->translate == kv_redis_translate_getset ||
           command->translate == kv_redis_translate_hgetex ||
           kv_redis_has_trait(command, KV_REDIS_RUNS_SCRIPT);
}

static bool fetches(const struct kv_redis_call *call, bool is_first)
{
    const uint32_t flags = kv_redis_spec_flags(call->command, is_first);

    if (call->command->translate == kv_redis_translate_set) {
        return call->request && call->request->command_case == KV__REQUEST__COMMAND_PUT &&
               call->request->put->return_previous;
    }
    return kv_redis_has_flag(call->command, KV_REDIS_FLAG_READONLY) ||
           (flags & KV_REDIS_KEY_ACCESS && (!(flags & KV_REDIS_KEY_UPDATE) || returns_value(call)));
}

static void add_keys(struct resp_spared *spared, const struct kv_redis_call *call)
{
    struct kv_redis_key_words keys;

    if (!call->has_run) {
        return;
    }
    keys = kv_redis_key_words(call->command, call->words, call->n_words);
    for (uint32_t i = 0; i < keys.n && spared->n <= KV_RESP_SPARED_MAX; i++) {
        const uint32_t hash = hash_of(call, kv_redis_key_word(&keys, i));

        if (fetches(call, i == 0) && !has(spared, hash)) {
            spared->hashes[spared->n++ % KV_RESP_SPARED_MAX] = hash;
        }
    }
}

void kv_resp_spare(struct resp_conn *resp, const struct kv_redis_call *call)
{
    if (!call->meets_limit && !call->part_meets_limit) {
        return;
    }
    if (call->has_run && call->command->translate == kv_redis_translate_watch) {
        resp->lacks_watch = true;
        return;
    }
    add_keys(&resp->spared, call);
    /* The last part is NULL if its translation has lacked memory. */
    for (uint32_t i = 0; i < call->n_parts && call->parts[i]; i++) {
        add_keys(&resp->spared, call->parts[i]);
    }
}

static bool removes(const struct resp_spared *spared, const struct kv_redis_call *call)
{
    struct kv_redis_key_words keys;

    if (!call->request) {
        return false;
    }
    keys = kv_redis_key_words(call->command, call->words, call->n_words);
    for (uint32_t i = 0; i < keys.n; i++) {
        if (has(spared, hash_of(call, kv_redis_key_word(&keys, i))) &&
            (kv_redis_key_flags(call, call->command, i == 0) & REMOVES)) {
            return true;
        }
    }
    return call->flush != NULL;
}

void kv_resp_check_spared(struct resp_conn *resp, const struct kv_redis_call *call)
{
    struct kv_decoded_request *verdict = &resp->pipeline.decoded;
    /* The commands of a refused group go one by one. */
    bool is_refused = resp->spared.n > 0 && (call->group || removes(&resp->spared, call));

    if (resp->lacks_watch && call->n_parts > 0 && verdict->cls == KV_COMMAND_WRITE) {
        verdict->status = kv_error_set(&verdict->error,
                                       KV_TOO_LARGE,
                                       "the transaction was not done: its WATCH has met a limit; "
                                       "watch fewer keys");
        return;
    }
    for (uint32_t i = 0; i < call->n_parts && resp->spared.n > 0 && !is_refused; i++) {
        is_refused = removes(&resp->spared, call->parts[i]);
    }
    if (is_refused && verdict->cls == KV_COMMAND_WRITE) {
        verdict->status = kv_error_set(&verdict->error,
                                       KV_TOO_LARGE,
                                       "the command was not done: an earlier use of its key in "
                                       "the pipeline has met a limit; read the key in parts");
    }
}

/* ---------------------------------------------------------------- writes that fetch */

KV_INLINE bool kv_resp_may_fetch_much(const struct kv_redis_call *call)
{
    const struct kv_redis_command *command = call->command;
    const uint32_t stated = command->first_key | command->other_keys;

    if (stated != 0 && !(stated & KV_REDIS_KEY_ACCESS)) {
        return call->n_words > 3 && command->translate == kv_redis_translate_set &&
               fetches(call, true);
    }
    if (kv_redis_has_flag(command, KV_REDIS_FLAG_FAST) &&
        (kv_redis_has_flag(command, KV_REDIS_FLAG_READONLY) || call->n_words == 2)) {
        return command->translate == kv_redis_translate_get ||
               command->translate == kv_redis_translate_getdel || returns_value(call);
    }
    return stated != 0 || fetches(call, true);
}

/* Tells whether the command removes data of a listed key without returning it. */
static bool discards(const struct resp_spared *fetched, const struct kv_redis_call *call)
{
    const uint32_t stated = call->command->first_key | call->command->other_keys;
    const bool may_discard =
        stated & (KV_REDIS_KEY_OW | KV_REDIS_KEY_RM) ||
        (stated & (KV_REDIS_KEY_DELETE | KV_REDIS_KEY_ACCESS)) == KV_REDIS_KEY_DELETE;

    return (may_discard || call->flush) && removes(fetched, call);
}

static bool discards_any(const struct resp_spared *fetched, const struct kv_redis_call *call)
{
    bool found = !call->group && call->n_parts == 0 && discards(fetched, call);

    for (uint32_t i = 0; call->group && i < call->group->n && !found; i++) {
        found = discards(fetched, call->group->members[i].call);
    }
    for (uint32_t i = 0; i < call->n_parts && !found; i++) {
        found = call->parts[i]->request && discards(fetched, call->parts[i]);
    }
    return found;
}

bool kv_resp_waits_for_fetch(struct resp_conn *resp, const struct kv_redis_call *call)
{
    struct resp_spared *fetched = &resp->fetched;

    if (resp->pipeline.n_writes == 0) {
        fetched->n = 0;
    } else if (fetched->n > 0 &&
               (call->n_parts > SEARCHED_PARTS_MAX || discards_any(fetched, call))) {
        return true;
    }
    if (call->n_parts > SEARCHED_PARTS_MAX) {
        fetched->n = KV_RESP_SPARED_MAX + 1;
        return false;
    }
    /* Nothing follows a group before its answer. */
    if (call->n_parts == 0 && kv_resp_may_fetch_much(call) && !call->group) {
        add_keys(fetched, call);
    }
    for (uint32_t i = 0; i < call->n_parts && fetched->n <= KV_RESP_SPARED_MAX; i++) {
        if (call->parts[i]->request && kv_resp_may_fetch_much(call->parts[i])) {
            add_keys(fetched, call->parts[i]);
        }
    }
    return false;
}
