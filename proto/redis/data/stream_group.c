/* Consumer groups of streams. XREADGROUP is in stream.c, with XREAD. */
#include "proto/redis/data/stream.h"

#include <inttypes.h>

#define NO_KEY                                                                                   \
    "ERR The XGROUP subcommand requires the key to exist. Note that for CREATE you may want to " \
    "use the MKSTREAM option to create an empty stream automatically."

enum {
    AUTOCLAIM_COUNT_DEFAULT = 100,
    /* In call->options of XPENDING: the count is 0, so only the group is looked for. */
    LISTS_NOTHING = 1,
};
/* Redis refuses a greater COUNT of XAUTOCLAIM. */
#define AUTOCLAIM_COUNT_MAX (INT64_MAX / 16)

/* ---------------------------------------------------------------- xgroup */

/* The options of CREATE and SETID. False: answered. */
static bool read_group_options(struct kv_redis_call *call, Kv__GroupSet *set)
{
    const bool creates = set->action == KV__GROUP_ACTION__GROUP_CREATE;
    int64_t n_read = -1;

    for (uint32_t i = 5; i < call->n_words; i++) {
        if (creates && kv_redis_is(call, i, "mkstream")) {
            set->create_stream = true;
        } else if (i + 1 == call->n_words || !kv_redis_is(call, i, "entriesread")) {
            kv_redis_subcommand_error(call, "XGROUP");
            return false;
        } else if (!kv_redis_integer(call, ++i, &n_read)) {
            return false;
        } else if (n_read < -1) {
            kv_redis_write_error(call->out, "ERR value for ENTRIESREAD must be positive or -1");
            return false;
        }
    }
    if (call->n_words > (creates ? 8 : 7)) {
        kv_redis_subcommand_error(call, "XGROUP");
        return false;
    }
    if (n_read >= 0) {
        set->set_entries_read_case = KV__GROUP_SET__SET_ENTRIES_READ_ENTRIES_READ;
        set->entries_read = (uint64_t)n_read;
    }
    set->at_end = kv_redis_is(call, 4, "$");
    if (!set->at_end) {
        set->last_id = kv_redis_id(call, 4, creates ? KV_REDIS_ID_PLAIN : KV_REDIS_ID_OR_END);
    }
    return set->at_end || set->last_id;
}

/* create, setid, destroy */
void kv_redis_translate_xgroup(struct kv_redis_call *call)
{
    Kv__GroupSet set = KV__GROUP_SET__INIT;

    set.group = kv_redis_bytes(call, 3);
    set.action = kv_redis_is_variant(call, KV_REDIS_CREATES) ? KV__GROUP_ACTION__GROUP_CREATE
                 : kv_redis_is_variant(call, KV_REDIS_SETS)  ? KV__GROUP_ACTION__GROUP_MOVE
                                                             : KV__GROUP_ACTION__GROUP_DESTROY;
    if ((set.action == KV__GROUP_ACTION__GROUP_DESTROY || read_group_options(call, &set)) &&
        kv_redis_stream_key(call, 2, &set.key)) {
        kv_redis_ask_with(call, KV__REQUEST__COMMAND_GROUP_SET, &set.base);
    }
}

/* createconsumer, delconsumer */
void kv_redis_translate_xconsumer(struct kv_redis_call *call)
{
    Kv__GroupConsumer consumer = KV__GROUP_CONSUMER__INIT;

    consumer.group = kv_redis_bytes(call, 3);
    consumer.consumer = kv_redis_bytes(call, 4);
    consumer.remove = kv_redis_is_variant(call, KV_REDIS_DELETES);
    if (kv_redis_stream_key(call, 2, &consumer.key)) {
        kv_redis_ask_with(call, KV__REQUEST__COMMAND_GROUP_CONSUMER, &consumer.base);
    }
}

void kv_redis_render_xgroup(const struct kv_redis_call *call,
                            const Kv__Reply *reply,
                            struct kv_redis_out *out)
{
    if (reply->code == KV__CODE__EXISTS) {
        kv_redis_write_error(out, "BUSYGROUP Consumer Group name already exists");
    } else if (reply->code != KV__CODE__OK) {
        kv_redis_write_missing(call, reply, NO_KEY, out);
    } else if (reply->result_case == KV__REPLY__RESULT_GROUP_CONSUMER) {
        kv_redis_write_integer(out, (int64_t)reply->group_consumer->count);
    } else if (kv_redis_is_variant(call, KV_REDIS_DELETES)) {
        kv_redis_write_integer(out, reply->group_set->done);
    } else {
        kv_redis_write_text(out, "OK");
    }
}

/* ---------------------------------------------------------------- xack */

void kv_redis_translate_xack(struct kv_redis_call *call)
{
    Kv__GroupAck ack = KV__GROUP_ACK__INIT;

    ack.group = kv_redis_bytes(call, 2);
    ack.n_ids = call->n_words - 3;
    ack.ids = kv_redis_ids(call, 3, ack.n_ids);
    if (ack.ids && kv_redis_stream_key(call, 1, &ack.key)) {
        kv_redis_ask_with(call, KV__REQUEST__COMMAND_GROUP_ACK, &ack.base);
    }
}

/* ---------------------------------------------------------------- xclaim, xautoclaim */

/* Reads key, group, consumer and the least idle time. False: answered. */
static bool begin_claim(struct kv_redis_call *call, const char *name, Kv__GroupClaim *claim)
{
    int64_t idle_ms;

    if (!kv_int64_parse(call->words[4], &idle_ms)) {
        kv_redis_write_error(call->out, "ERR Invalid min-idle-time argument for %s", name);
        return false;
    }
    claim->min_idle_ms = idle_ms > 0 ? (uint64_t)idle_ms : 0;
    claim->group = kv_redis_bytes(call, 2);
    claim->consumer = kv_redis_bytes(call, 3);
    return kv_redis_stream_key(call, 1, &claim->key);
}

static bool
read_claim_number(struct kv_redis_call *call, uint32_t word, const char *name, int64_t *ret)
{
    if (kv_int64_parse(call->words[word], ret)) {
        return true;
    }
    kv_redis_write_error(call->out, "ERR Invalid %s option argument for XCLAIM", name);
    return false;
}

/* Reads the option at *word, which is moved to its value. False: answered. */
static bool read_claim_option(struct kv_redis_call *call, uint32_t *word, Kv__GroupClaim *claim)
{
    const struct kv_slice option = call->words[*word];
    const bool has_value = *word + 1 < call->n_words;
    int64_t deliveries;

    if (kv_redis_word_is(option, "force")) {
        claim->force = true;
    } else if (kv_redis_word_is(option, "justid")) {
        claim->ids_only = true;
    } else if (has_value && kv_redis_word_is(option, "idle")) {
        claim->delivered_case = KV__GROUP_CLAIM__DELIVERED_IDLE_MS;
        return read_claim_number(call, ++*word, "IDLE", &claim->idle_ms);
    } else if (has_value && kv_redis_word_is(option, "time")) {
        claim->delivered_case = KV__GROUP_CLAIM__DELIVERED_DELIVERED_MS;
        return read_claim_number(call, ++*word, "TIME", &claim->delivered_ms);
    } else if (has_value && kv_redis_word_is(option, "lastid")) {
        claim->last_id = kv_redis_id(call, ++*word, KV_REDIS_ID_PLAIN);
        return claim->last_id;
    } else if (has_value && kv_redis_word_is(option, "retrycount")) {
        if (!read_claim_number(call, ++*word, "RETRYCOUNT", &deliveries)) {
            return false;
        }
        claim->set_deliveries_case = deliveries < 0 ? KV__GROUP_CLAIM__SET_DELIVERIES__NOT_SET
                                                    : KV__GROUP_CLAIM__SET_DELIVERIES_DELIVERIES;
        claim->deliveries = deliveries < 0 ? 0 : (uint64_t)deliveries;
    } else {
        kv_redis_write_error(call->out,
                             "ERR Unrecognized XCLAIM option '%.*s'",
                             (int)(option.size < 128 ? option.size : 128),
                             option.size > 0 ? (const char *)option.data : "");
        return false;
    }
    return true;
}

void kv_redis_translate_xclaim(struct kv_redis_call *call)
{
    Kv__GroupClaim claim = KV__GROUP_CLAIM__INIT;
    uint32_t word = 5;

    if (!begin_claim(call, "XCLAIM", &claim)) {
        return;
    }
    while (word < call->n_words && kv_redis_is_id(call, word)) {
        word++;
    }
    claim.n_ids = word - 5;
    for (; word < call->n_words; word++) {
        if (!read_claim_option(call, &word, &claim)) {
            return;
        }
    }
    claim.ids = kv_redis_ids(call, 5, claim.n_ids);
    if (claim.ids) {
        kv_redis_ask_with(call, KV__REQUEST__COMMAND_GROUP_CLAIM, &claim.base);
    }
}

void kv_redis_translate_xautoclaim(struct kv_redis_call *call)
{
    Kv__GroupClaim claim = KV__GROUP_CLAIM__INIT;
    int64_t count = AUTOCLAIM_COUNT_DEFAULT;

    if (!begin_claim(call, "XAUTOCLAIM", &claim)) {
        return;
    }
    claim.start = kv_redis_id(call, 5, KV_REDIS_ID_MIN);
    if (!claim.start) {
        return;
    }
    for (uint32_t i = 6; i < call->n_words; i++) {
        if (kv_redis_is(call, i, "justid")) {
            claim.ids_only = true;
        } else if (i + 1 == call->n_words || !kv_redis_is(call, i, "count")) {
            kv_redis_syntax_error(call);
            return;
        } else if (!kv_int64_parse(call->words[++i], &count) || count < 1 ||
                   count > AUTOCLAIM_COUNT_MAX) {
            kv_redis_write_error(call->out, "ERR COUNT must be > 0");
            return;
        }
    }
    claim.scan = (uint64_t)count;
    kv_redis_ask_with(call, KV__REQUEST__COMMAND_GROUP_CLAIM, &claim.base);
}

static void write_claimed(const Kv__GroupClaim *claim,
                          const Kv__GroupClaimResult *result,
                          struct kv_redis_out *out)
{
    if (!claim->ids_only) {
        kv_redis_write_entries(out, result->entries, result->n_entries);
        return;
    }
    kv_redis_write_array(out, result->n_entries);
    for (size_t i = 0; i < result->n_entries; i++) {
        kv_redis_write_id(out, result->entries[i]->id);
    }
}

/* xclaim, xautoclaim */
void kv_redis_render_xclaim(const struct kv_redis_call *call,
                            const Kv__Reply *reply,
                            struct kv_redis_out *out)
{
    const Kv__GroupClaimResult *result = reply->group_claim;

    if (reply->code != KV__CODE__OK) {
        kv_redis_write_no_group(out, call->words[1], call->words[2], "");
        return;
    }
    if (call->request->group_claim->scan == 0) {
        write_claimed(call->request->group_claim, result, out);
        return;
    }
    kv_redis_write_array(out, 3);
    kv_redis_write_id(out, result->next);
    write_claimed(call->request->group_claim, result, out);
    kv_redis_write_array(out, result->n_deleted);
    for (size_t i = 0; i < result->n_deleted; i++) {
        kv_redis_write_id(out, result->deleted[i]);
    }
}

/* ---------------------------------------------------------------- xpending */

/* "[IDLE ms] start end count [consumer]". False: answered. */
static bool read_pending_range(struct kv_redis_call *call, Kv__GroupPending *pending)
{
    const bool has_idle = kv_redis_is(call, 3, "idle");
    const uint32_t first = has_idle ? 5 : 3;
    int64_t idle_ms = 0;
    int64_t count;

    if (call->n_words < 6 || call->n_words > 9) {
        kv_redis_syntax_error(call);
        return false;
    }
    if (has_idle && !kv_redis_integer(call, 4, &idle_ms)) {
        return false;
    }
    if (call->n_words < first + 3) {
        kv_redis_syntax_error(call);
        return false;
    }
    if (!kv_redis_integer(call, first + 2, &count)) {
        return false;
    }
    pending->min_idle_ms = idle_ms > 0 ? (uint64_t)idle_ms : 0;
    pending->limit = count > 0 ? (uint64_t)count : 1;
    call->options = count > 0 ? 0 : LISTS_NOTHING;
    if (call->n_words > first + 3) {
        pending->of_consumer_case = KV__GROUP_PENDING__OF_CONSUMER_CONSUMER;
        pending->consumer = kv_redis_bytes(call, first + 3);
    }
    pending->min = kv_redis_id(call, first, KV_REDIS_ID_MIN);
    pending->max = pending->min ? kv_redis_id(call, first + 1, KV_REDIS_ID_MAX) : NULL;
    return pending->max;
}

void kv_redis_translate_xpending(struct kv_redis_call *call)
{
    Kv__GroupPending pending;

    kv__group_pending__init(&pending);
    pending.group = kv_redis_bytes(call, 2);
    pending.summary = call->n_words == 3;
    if ((pending.summary || read_pending_range(call, &pending)) &&
        kv_redis_stream_key(call, 1, &pending.key)) {
        kv_redis_ask_with(call, KV__REQUEST__COMMAND_GROUP_PENDING, &pending.base);
    }
}

static void write_summary(const Kv__GroupPendingResult *result, struct kv_redis_out *out)
{
    kv_redis_write_array(out, 4);
    kv_redis_write_integer(out, (int64_t)result->count);
    if (result->count == 0) {
        kv_redis_write_nil(out);
        kv_redis_write_nil(out);
        kv_redis_write_nil_array(out);
        return;
    }
    kv_redis_write_id(out, result->min);
    kv_redis_write_id(out, result->max);
    kv_redis_write_array(out, result->n_consumers);
    for (size_t i = 0; i < result->n_consumers; i++) {
        kv_redis_write_array(out, 2);
        kv_redis_write_bytes(out, result->consumers[i]->name);
        kv_redis_write_digits(out, (int64_t)result->consumers[i]->pending_count);
    }
}

static void write_pending(const Kv__GroupPendingResult *result, struct kv_redis_out *out)
{
    if (result->next) {
        /* A client would take a short answer for the end of the range. */
        kv_redis_write_error(out,
                             "ERR the range has more pending entries than one command looks at: "
                             "end it before %" PRIu64 "-%" PRIu64 ", and continue there",
                             result->next->ms,
                             result->next->sequence);
        return;
    }
    kv_redis_write_array(out, result->n_pending);
    for (size_t i = 0; i < result->n_pending; i++) {
        const Kv__StreamPending *pending = result->pending[i];

        kv_redis_write_array(out, 4);
        kv_redis_write_id(out, pending->id);
        kv_redis_write_bytes(out, pending->consumer);
        kv_redis_write_idle(out, result->now_ms, pending->delivered_ms);
        kv_redis_write_integer(out, (int64_t)pending->deliveries);
    }
}

void kv_redis_render_xpending(const struct kv_redis_call *call,
                              const Kv__Reply *reply,
                              struct kv_redis_out *out)
{
    if (reply->code != KV__CODE__OK) {
        kv_redis_write_no_group(out, call->words[1], call->words[2], "");
    } else if (call->n_words == 3) {
        write_summary(reply->group_pending, out);
    } else if (call->options == LISTS_NOTHING) {
        kv_redis_write_array(out, 0);
    } else {
        write_pending(reply->group_pending, out);
    }
}

/* ---------------------------------------------------------------- xdelex, xackdel */

bool kv_redis_references(const struct kv_redis_call *call,
                         uint32_t word,
                         Kv__StreamReferences *ret_references)
{
    static const char *const names[] = {"keepref", "delref", "acked"};

    for (size_t i = 0;
         i < sizeof names / sizeof names[0] && !kv_redis_is_before(call, KV_REDIS_8_VERSION);
         i++) {
        if (kv_redis_is(call, word, names[i])) {
            *ret_references = (Kv__StreamReferences)i;
            return true;
        }
    }
    return false;
}

/* Reads the number in this word, and the ids after it. False: answered. */
static bool read_counted_ids(struct kv_redis_call *call, uint32_t word, Kv__StreamDelete *command)
{
    int64_t n;

    if (!kv_int64_parse(call->words[word], &n) || n < 1) {
        kv_redis_write_error(call->out, "ERR Number of IDs must be a positive integer");
        return false;
    }
    if (n > call->n_words - word - 1) {
        kv_redis_write_error(call->out,
                             "ERR The `numids` parameter must match the number of arguments");
        return false;
    }
    command->n_ids = (size_t)n;
    command->ids = kv_redis_ids(call, word + 1, command->n_ids);
    return command->ids;
}

/* key [group] [KEEPREF | DELREF | ACKED] IDS n id ... */
void kv_redis_translate_xdelex(struct kv_redis_call *call)
{
    Kv__StreamDelete command = KV__STREAM_DELETE__INIT;
    bool has_references = false;
    uint32_t i = 2;

    command.each = true;
    if (kv_redis_is_variant(call, KV_REDIS_OF_GROUP)) {
        command.ack = true;
        command.group = kv_redis_bytes(call, i++);
    }
    for (; i < call->n_words; i++) {
        if (!has_references && kv_redis_references(call, i, &command.references)) {
            has_references = true;
        } else if (i + 1 == call->n_words || !kv_redis_is(call, i, "ids")) {
            kv_redis_syntax_error(call);
            return;
        } else if (read_counted_ids(call, i + 1, &command)) {
            i += 1 + (uint32_t)command.n_ids;
        } else {
            return;
        }
    }
    if (kv_redis_stream_key(call, 1, &command.key)) {
        kv_redis_ask_with(call, KV__REQUEST__COMMAND_STREAM_DELETE, &command.base);
    }
}

void kv_redis_render_xdelex(const struct kv_redis_call *call,
                            const Kv__Reply *reply,
                            struct kv_redis_out *out)
{
    (void)call;
    kv_redis_write_array(out, reply->stream_delete->n_outcomes);
    for (size_t i = 0; i < reply->stream_delete->n_outcomes; i++) {
        kv_redis_write_integer(out, reply->stream_delete->outcomes[i]);
    }
}
