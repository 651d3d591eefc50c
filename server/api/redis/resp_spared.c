/* A client that sends LRANGE and DEL at once cannot know that the LRANGE will meet a limit. So the
 * keys of such a read are *spared*: the connection refuses the writes that would remove their data.
 *
 * state      spared.n  ends when
 * usual      0         a read meets a limit, and further commands have arrived
 * sparing    above 0   all commands that have arrived are sent or refused
 *
 * A command that the client sends after it has got all answers is therefore never refused. */
#include "common/crc32c.h"
#include "common/json/path.h"
#include "proto/redis/command.h"
#include "server/api/redis/resp_conn.h"
#include "server/machine/commands/answer.h"

#include <string.h>

enum {
    REMOVES = KV_REDIS_KEY_OW | KV_REDIS_KEY_RM | KV_REDIS_KEY_UPDATE | KV_REDIS_KEY_DELETE,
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

static void add_keys(struct resp_spared *spared, const struct kv_redis_call *call)
{
    struct kv_redis_key_words keys;

    if (!call->has_run || !kv_redis_has_flag(call->command, KV_REDIS_FLAG_READONLY)) {
        return;
    }
    keys = kv_redis_key_words(call->command, call->words, call->n_words);
    for (uint32_t i = 0; i < keys.n && spared->n <= KV_RESP_SPARED_MAX; i++) {
        const uint32_t hash = hash_of(call, kv_redis_key_word(&keys, i));

        if (!has(spared, hash)) {
            spared->hashes[spared->n++ % KV_RESP_SPARED_MAX] = hash;
        }
    }
}

void kv_resp_spare(struct resp_conn *resp, const struct kv_redis_call *call)
{
    if (!call->meets_limit && !call->part_meets_limit) {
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
    bool is_refused = call->group || removes(&resp->spared, call);

    for (uint32_t i = 0; i < call->n_parts && !is_refused; i++) {
        is_refused = removes(&resp->spared, call->parts[i]);
    }
    if (is_refused && verdict->cls == KV_COMMAND_WRITE) {
        verdict->status = kv_error_set(&verdict->error,
                                       KV_TOO_LARGE,
                                       "the command was not done: a read of its key before it in "
                                       "the pipeline has met a limit; read the key in parts");
    }
}
