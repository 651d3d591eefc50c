/* The keys of a database: walks through them, how many there are, and all of them deleted. */
#include "common/fiber.h"
#include "proto/bytes.h"
#include "proto/eviction.h"
#include "proto/gates.h"
#include "proto/needs.h"
#include "proto/redis/access.h"
#include "proto/redis/data/elements.h"
#include "proto/redis/glob.h"
#include "proto/redis/host.h"
#include "proto/redis/shards.h"

#include <string.h>

enum { SPANS_MAX = KV_DATABASE_RANGES_MAX, COUNT_DEFAULT = 10 };
/* Counting the rest costs as much as several keys. So a SCAN that keeps up does it at few steps. */
enum { STEPS_PER_REST = 8 };

/* On a shard, all keys are those of the slots that it serves. No transaction can ask for them. */
static bool may_list_slots(const struct kv_redis_call *call)
{
    return kv_redis_is_sharded(call) && !call->client->runs_exec;
}

/* The other databases lie in the home slot. */
static bool lists_slots(const struct kv_redis_call *call)
{
    return may_list_slots(call) && call->database == 0;
}

/* The ranges with all keys of the client's database that begin so. 0: no memory, answered. */
static size_t find_spans(struct kv_redis_call *call, struct kv_slice prefix, Kv__KeyRange **spans)
{
    Kv__KeyRange *ranges = kv_redis_alloc(call, SPANS_MAX * sizeof *ranges);

    if (!ranges) {
        return 0;
    }
    for (size_t i = 0; i < SPANS_MAX; i++) {
        kv__key_range__init(&ranges[i]);
        spans[i] = &ranges[i];
    }
    if (call->database > 0 || (prefix.size > 0 && prefix.data[0] != 0xff)) {
        ranges[0].special = KV__KEY_RANGE__SPECIAL__PREFIX;
        ranges[0].start = kv_redis_key_in(call, call->database, prefix);
        ranges[0].served_slots = lists_slots(call);
        return ranges[0].start.data ? 1 : 0;
    }
    (void)kv_database_ranges(0, ranges);
    ranges[0].served_slots = ranges[1].served_slots = lists_slots(call);
    return SPANS_MAX;
}

/* Makes the request of one command for each span: itself, or a transaction. */
static void *ask_each(struct kv_redis_call *call,
                      size_t n,
                      Kv__Request__CommandCase command,
                      const ProtobufCMessageDescriptor *message,
                      void *commands[SPANS_MAX])
{
    Kv__Txn *txn;

    if (n < 2) {
        commands[0] = kv_redis_ask(call, command, message);
        return commands[0];
    }
    txn = kv_redis_ask(call, KV__REQUEST__COMMAND_TXN, &kv__txn__descriptor);
    if (txn) {
        txn->is_group = txn->each_alone = lists_slots(call);
    }
    for (size_t i = 0; txn && i < n; i++) {
        commands[i] = kv_redis_add_operation(call, txn, n, command, message);
        if (!commands[i]) {
            return NULL;
        }
    }
    return txn;
}

/* Older machines do not know permitted_only, and have no other mode. */
static bool asks_permitted_only(const struct kv_redis_call *call)
{
    return call->client->users.mode != KV__AUTH_MODE__AUTH_OFF;
}

/* What the spans have answered. */
static const Kv__Reply *reply_of(const Kv__Reply *reply, size_t span)
{
    if (reply->result_case == KV__REPLY__RESULT_TXN) {
        return span < reply->txn->n_replies ? reply->txn->replies[span] : NULL;
    }
    return span == 0 ? reply : NULL;
}

/* In a group each span fails alone. False: the error is written. */
static bool
check_spans(const struct kv_redis_call *call, const Kv__Reply *reply, struct kv_redis_out *out)
{
    for (size_t i = 0; reply_of(reply, i); i++) {
        if (reply_of(reply, i)->code != KV__CODE__OK) {
            kv_redis_write_failure(call, reply_of(reply, i), out);
            return false;
        }
    }
    return true;
}

/* ---------------------------------------------------------------- scan, keys */

static bool is_wanted(const struct kv_redis_call *call,
                      struct kv_redis_matcher *matcher,
                      const Kv__KeyValue *kv)
{
    const struct kv_redis_filter *filter = call->memo;
    const bool is_json =
        kv->type == KV__TYPE__TYPE_STRING && kv->flags == KV_JSON_MARK && filter->knows_json;
    const char *type = filter->has_type ? kv_redis_type_name(kv->type, is_json) : NULL;

    kv_fiber_step();
    return kv_redis_matcher_accepts(matcher, kv_redis_name_of(call, kv->key)) &&
           (!filter->has_slot || kv_slot_hash(kv_redis_name_of(call, kv->key)) == filter->slot) &&
           (!type || (kv_redis_is_before(call, KV_REDIS_8_VERSION)
                          ? kv_slice_equal(filter->type, kv_slice_str(type))
                          : kv_redis_word_is(filter->type, is_json ? "rejson-rl" : type)));
}

/* Keys behind `cursor`, or all. */
static void ask_keys(struct kv_redis_call *call, ProtobufCBinaryData cursor)
{
    const struct kv_redis_filter *filter = call->memo;
    const struct kv_slice prefix =
        kv_slice_of(filter->pattern.data, kv_redis_glob_prefix(filter->pattern));
    Kv__KeyRange *spans[SPANS_MAX];
    void *ranges[SPANS_MAX] = {0};
    const size_t n = find_spans(call, prefix, spans);
    const struct kv_redis_walk *walk = &filter->walk;

    if (n == 0 || !ask_each(call, n, KV__REQUEST__COMMAND_RANGE, &kv__range__descriptor, ranges)) {
        return;
    }
    for (size_t i = 0; i < n; i++) {
        Kv__Range *range = ranges[i];

        range->range = spans[i];
        range->keys_only = true;
        range->permitted_only = asks_permitted_only(call);
        range->limit = kv_redis_walk_page(walk, filter->limit);
        range->with_rest =
            walk->has_progress && (walk->n_doublings > 0 || walk->n_steps % STEPS_PER_REST == 1);
        range->cursor = cursor;
        range->glob = filter->glob;
    }
    if (filter->glob && call->database > 0) {
        filter->glob->offset = (uint32_t)(spans[0]->start.len - prefix.size);
    }
}

/* A place among the keys of all spans. */
struct place {
    const Kv__RangeResult *const *results;
    size_t span, at;
};

/* NULL: there is none. */
static const Kv__KeyValue *
next_wanted(const struct kv_redis_call *call, struct kv_redis_matcher *matcher, struct place *place)
{
    for (; place->span < SPANS_MAX && place->results[place->span]; place->span++, place->at = 0) {
        const Kv__RangeResult *result = place->results[place->span];

        while (place->at < result->n_kvs) {
            const Kv__KeyValue *kv = result->kvs[place->at++];

            if (is_wanted(call, matcher, kv)) {
                return kv;
            }
        }
    }
    return NULL;
}

static size_t count_keys(const struct kv_redis_call *call, const Kv__RangeResult *const *results)
{
    struct place place = {.results = results};
    struct kv_redis_matcher matcher;
    size_t n = 0;

    kv_redis_begin_matching(call, &matcher);
    while (next_wanted(call, &matcher, &place)) {
        n++;
    }
    return n;
}

/* The answer begins with the number of keys, so those beyond KEPT_MAX are matched twice. */
static void write_keys(const struct kv_redis_call *call,
                       const Kv__RangeResult *const *results,
                       size_t most,
                       struct kv_redis_out *out)
{
    enum { KEPT_MAX = 1024 };
    const Kv__KeyValue *kept[KEPT_MAX], *kv;
    struct place place = {.results = results}, rest = place;
    struct kv_redis_matcher matcher;
    size_t n = 0;

    kv_redis_begin_matching(call, &matcher);
    for (; n < most && (kv = next_wanted(call, &matcher, &place)); n++) {
        if (n < KEPT_MAX) {
            kept[n] = kv;
            rest = place;
        }
    }
    kv_redis_write_array(out, n);
    for (size_t i = 0; i < n && (kv = i < KEPT_MAX ? kept[i] : next_wanted(call, &matcher, &rest));
         i++) {
        kv_fiber_step();
        kv_redis_write_bulk(out, kv_redis_name_of(call, kv->key));
    }
}

/* Those that go on from one to the next. Returns the one that is not at its end; NULL: all are. */
static const Kv__RangeResult *gather(const Kv__Reply *reply, const Kv__RangeResult **results)
{
    for (size_t i = 0; i < SPANS_MAX && reply_of(reply, i); i++) {
        results[i] = reply_of(reply, i)->range;
        if (results[i]->more) {
            return results[i];
        }
    }
    return NULL;
}

/* Tells whether a pattern or type counts. Scripts of older machine versions ignore an empty one. */
static bool is_filter(const struct kv_redis_call *call, uint32_t word)
{
    enum { EMPTY_FILTER_VERSION = 12 };

    return call->words[word].size > 0 || !kv_redis_is_before(call, EMPTY_FILTER_VERSION);
}

static bool asks_names_only(const struct kv_redis_call *call, uint32_t word)
{
    return !kv_redis_is_before(call, KV_REDIS_8_VERSION) &&
           ((kv_redis_is_variant(call, KV_REDIS_OF_HASH) && kv_redis_is(call, word, "novalues")) ||
            (kv_redis_is_variant(call, KV_REDIS_OF_ZSET) && kv_redis_is(call, word, "noscores")));
}

static bool
read_scan_options(struct kv_redis_call *call, uint32_t first, struct kv_redis_filter *filter)
{
    const bool is_of_keys = call->command->keys == KV_REDIS_KEYS_NONE;
    int64_t limit = COUNT_DEFAULT;

    for (uint32_t i = first; i < call->n_words; i++) {
        const bool has_value = i + 1 < call->n_words;

        if (has_value && kv_redis_is(call, i, "count")) {
            if (!kv_redis_integer(call, ++i, &limit)) {
                return false;
            }
        } else if (has_value && kv_redis_is(call, i, "match")) {
            filter->pattern = call->words[++i];
            filter->has_pattern = is_filter(call, i);
        } else if (has_value && is_of_keys && kv_redis_is(call, i, "type")) {
            filter->type = call->words[++i];
            filter->has_type = is_filter(call, i);
            filter->knows_json =
                !call->client->lacks_json && !kv_redis_is_before(call, KV_JSON_VERSION);
        } else if (asks_names_only(call, i)) {
            filter->names_only = true;
        } else {
            limit = 0;
        }
        if (limit < 1) {
            kv_redis_syntax_error(call);
            return false;
        }
    }
    filter->limit = (uint64_t)limit;
    return kv_redis_check_pattern(call, filter->pattern);
}

bool kv_redis_begin_walk(struct kv_redis_call *call, uint32_t word, ProtobufCBinaryData *ret_cursor)
{
    struct kv_redis_filter *filter = kv_redis_alloc(call, sizeof *filter);

    if (!filter) {
        return false;
    }
    *filter = (struct kv_redis_filter){0};
    call->memo = filter;
    return kv_redis_find_cursor(call, word, &filter->walk, ret_cursor) &&
           read_scan_options(call, word + 1, filter);
}

void kv_redis_translate_scan(struct kv_redis_call *call)
{
    ProtobufCBinaryData cursor = {0};

    if (kv_redis_begin_walk(call, 1, &cursor)) {
        ask_keys(call, cursor);
    }
}

void kv_redis_render_scan(const struct kv_redis_call *call,
                          const Kv__Reply *reply,
                          struct kv_redis_out *out)
{
    const Kv__RangeResult *results[SPANS_MAX] = {0};
    const struct kv_redis_filter *filter = call->memo;
    struct kv_redis_page_end end = {.count = filter->limit};
    const Kv__RangeResult *last;

    if (!check_spans(call, reply, out)) {
        return;
    }
    last = gather(reply, results);
    if (last) {
        end.name = last->cursor;
        end.rest = last->rest;
    }
    if (kv_redis_write_cursor(call, &filter->walk, end, out)) {
        write_keys(call, results, SIZE_MAX, out);
    }
}

/* KEYS alone is read in pages, and matched while it is rendered. Within a script or a transaction
 * it is one reply, so the state machine must leave the other keys out. */
static bool asks_for_matches(const struct kv_redis_call *call)
{
    return call->host->is_of_machine
               ? call->version >= KV_SINCE_LARGE_SCRIPTS
               : call->client->runs_exec && call->client->machine_version >= KV_SINCE_LARGE_SCRIPTS;
}

/* False: no memory, which is answered. */
static bool hand_over_pattern(struct kv_redis_call *call, struct kv_redis_filter *filter)
{
    filter->glob = kv_redis_alloc(call, sizeof *filter->glob);
    if (filter->glob) {
        kv__key_glob__init(filter->glob);
        filter->glob->text = kv_proto_of_slice(filter->pattern);
        filter->has_pattern = false;
    }
    return filter->glob != NULL;
}

void kv_redis_translate_keys(struct kv_redis_call *call)
{
    struct kv_redis_filter *filter = kv_redis_alloc(call, sizeof *filter);

    if (filter && kv_redis_check_pattern(call, call->words[1])) {
        *filter =
            (struct kv_redis_filter){.pattern = call->words[1], .has_pattern = is_filter(call, 1)};
        if (filter->has_pattern && asks_for_matches(call) && !hand_over_pattern(call, filter)) {
            return;
        }
        call->memo = filter;
        ask_keys(call, (ProtobufCBinaryData){0});
    }
}

void kv_redis_render_keys(const struct kv_redis_call *call,
                          const Kv__Reply *reply,
                          struct kv_redis_out *out)
{
    const Kv__RangeResult *results[SPANS_MAX] = {0};

    if (!check_spans(call, reply, out)) {
        return;
    }
    if (gather(reply, results)) {
        kv_redis_write_error(out, "ERR there are too many keys for one answer: use SCAN");
    } else {
        write_keys(call, results, SIZE_MAX, out);
    }
}

/* Lets a shard count or list the keys of one slot. */
static void ask_slot(struct kv_redis_call *call, struct kv_redis_filter *filter, bool lists)
{
    struct kv_slot_set *set = kv_redis_alloc(call, sizeof *set);

    if (!set || !kv_redis_route_slot_keys(call)) {
        return;
    }
    *set = (struct kv_slot_set){0};
    kv_slot_set_add(set, (unsigned)filter->slot);
    if (lists) {
        filter->limit = call->options > 0 ? call->options : 1;
        ask_keys(call, (ProtobufCBinaryData){0});
    } else {
        kv_redis_translate_dbsize(call);
    }
    for (size_t i = 0; call->request && i < SPANS_MAX; i++) {
        const Kv__Request *operation = call->request->txn->then[i];
        Kv__KeyRange *span = lists ? operation->range->range : operation->count->range;

        span->served_slots = false;
        span->slots = kv_slot_set_field(set);
    }
}

/* cluster|countkeysinslot, cluster|getkeysinslot. Without shards all keys are read. */
void kv_redis_translate_slot_keys(struct kv_redis_call *call)
{
    struct kv_redis_filter *filter = kv_redis_alloc(call, sizeof *filter);
    const bool lists = call->n_words > 3;
    int64_t slot, most = 0;

    if (!filter || !kv_redis_integer(call, 2, &slot) ||
        (lists && !kv_redis_integer(call, 3, &most))) {
        return;
    }
    if (slot < 0 || slot >= KV_SLOTS || most < 0) {
        kv_redis_write_error(call->out, "ERR Invalid slot%s", lists ? " or number of keys" : "");
        return;
    }
    *filter = (struct kv_redis_filter){.has_slot = true, .slot = slot};
    call->memo = filter;
    call->options = most < UINT32_MAX ? (uint32_t)most : UINT32_MAX;
    if (lists_slots(call)) {
        ask_slot(call, filter, lists);
    } else {
        ask_keys(call, (ProtobufCBinaryData){0});
    }
}

void kv_redis_render_slot_keys(const struct kv_redis_call *call,
                               const Kv__Reply *reply,
                               struct kv_redis_out *out)
{
    const Kv__RangeResult *results[SPANS_MAX] = {0};
    const struct kv_redis_filter *filter = call->memo;
    bool lacks_keys;

    if (!check_spans(call, reply, out)) {
        return;
    }
    if (reply_of(reply, 0)->result_case == KV__REPLY__RESULT_COUNT) {
        kv_redis_render_dbsize(call, reply, out);
        return;
    }
    lacks_keys =
        gather(reply, results) && (filter->limit == 0 || count_keys(call, results) < call->options);
    if (!kv_redis_is_whole(lacks_keys, "SCAN", out)) {
        return;
    }
    if (call->n_words > 3) {
        write_keys(call, results, call->options - (out->pieces ? out->pieces->n_items : 0), out);
    } else {
        kv_redis_write_total(out, count_keys(call, results));
    }
}

/* Narrows a range to a span; each has an end, or is FROM_KEY. False: nothing is left. */
static bool narrow(Kv__KeyRange *range, const Kv__KeyRange *span)
{
    if (kv_slice_compare(kv_slice_of_proto(range->start), kv_slice_of_proto(span->start)) < 0) {
        range->start = span->start;
    }
    if (span->end.len > 0 &&
        (range->end.len == 0 ||
         kv_slice_compare(kv_slice_of_proto(span->end), kv_slice_of_proto(range->end)) < 0)) {
        range->end = span->end;
        range->special = KV__KEY_RANGE__SPECIAL__NONE;
    }
    return range->end.len == 0 ||
           kv_slice_compare(kv_slice_of_proto(range->start), kv_slice_of_proto(range->end)) < 0;
}

/* Copies a range whose bytes are borrowed. NULL: no memory, which is answered. */
static Kv__KeyRange *copy_range(struct kv_redis_call *call, const Kv__KeyRange *range)
{
    Kv__KeyRange *copy = kv_redis_alloc(call, sizeof *copy + range->start.len + range->end.len);

    if (copy) {
        *copy = *range;
        copy->start.data = memcpy(copy + 1, range->start.data, range->start.len);
    }
    if (copy && range->end.len > 0) {
        copy->end.data =
            memcpy(copy->start.data + range->start.len, range->end.data, range->end.len);
    }
    return copy;
}

/* Replaces the spans of the database by the parts of them that the user may read. */
static void keep_readable(struct kv_redis_call *call, Kv__KeyRandom *command)
{
    const struct kv_redis_user *user = &call->client->user;
    Kv__KeyRange *const *spans = command->ranges;
    const size_t n_spans = command->n_ranges;
    Kv__KeyRange range;
    size_t n = 0;

    if (call->database > 0) {
        spans[0]->end = kv_redis_key_in(call, call->database + 1, kv_slice_of(NULL, 0));
    }
    while (call->host->readable_at(user, n, &range)) {
        n++;
    }
    command->ranges = call->request ? kv_redis_alloc(call, (n + 1) * sizeof(void *)) : NULL;
    command->n_ranges = 0;
    for (size_t i = 0; call->request && i < n * n_spans; i++) {
        if (call->host->readable_at(user, i / n_spans, &range) &&
            narrow(&range, spans[i % n_spans])) {
            range.served_slots = lists_slots(call);
            command->ranges[command->n_ranges++] = copy_range(call, &range);
        }
    }
    if (call->request && command->n_ranges == 0) {
        call->request = NULL;
        kv_redis_write_nil(call->out);
    }
}

void kv_redis_translate_randomkey(struct kv_redis_call *call)
{
    Kv__KeyRandom *command =
        kv_redis_ask(call, KV__REQUEST__COMMAND_KEY_RANDOM, &kv__key_random__descriptor);
    Kv__KeyRange **spans = command ? kv_redis_alloc(call, SPANS_MAX * sizeof *spans) : NULL;

    if (spans) {
        command->ranges = spans;
        command->n_ranges = find_spans(call, kv_slice_of(NULL, 0), spans);
    }
    if (spans && call->request && !kv_redis_reads_all(call->client)) {
        keep_readable(call, command);
    }
}

void kv_redis_render_randomkey(const struct kv_redis_call *call,
                               const Kv__Reply *reply,
                               struct kv_redis_out *out)
{
    if (reply->key_random->n_elements > 0) {
        kv_redis_write_bulk(out, kv_redis_name_of(call, reply->key_random->elements[0]));
    } else {
        kv_redis_write_nil(out);
    }
}

/* ---------------------------------------------------------------- dbsize, flushdb, flushall */

void kv_redis_translate_dbsize(struct kv_redis_call *call)
{
    Kv__KeyRange *spans[SPANS_MAX];
    void *counts[SPANS_MAX] = {0};
    const size_t n = find_spans(call, kv_slice_of(NULL, 0), spans);

    if (n > 0 && ask_each(call, n, KV__REQUEST__COMMAND_COUNT, &kv__count__descriptor, counts)) {
        for (size_t i = 0; i < n; i++) {
            ((Kv__Count *)counts[i])->range = spans[i];
            ((Kv__Count *)counts[i])->permitted_only = asks_permitted_only(call);
        }
    }
}

void kv_redis_render_dbsize(const struct kv_redis_call *call,
                            const Kv__Reply *reply,
                            struct kv_redis_out *out)
{
    uint64_t n = 0;

    if (!check_spans(call, reply, out)) {
        return;
    }
    for (size_t i = 0; reply_of(reply, i); i++) {
        n += reply_of(reply, i)->count->count;
    }
    kv_redis_write_integer(out, (int64_t)n);
}

/* A large deletion is gradual, and further requests ask for its end. A deletion that is too large
 * for one command, and cannot be gradual, is repeated in pieces. */
struct kv_redis_flush {
    uint64_t next_limit; /* of the next piece; 0: there is none */
    bool is_in_progress;
    uint32_t n_pieces;
    bool has_deleted;
};

bool kv_redis_plan_piece(const struct kv_redis_call *call, const Kv__Reply *reply)
{
    const uint64_t limit = call->request->delete_->limit;
    const bool is_full =
        reply->result_case == KV__REPLY__RESULT_DELETE && reply->delete_->deleted == limit;
    uint64_t next = is_full ? limit : 0;

    call->flush->is_in_progress =
        reply->result_case == KV__REPLY__RESULT_DELETE && reply->delete_->in_progress;
    if (reply->code == KV__CODE__TOO_LARGE) {
        next = limit == 0 ? KV_REDIS_FLUSH_PIECE_KEYS : limit / 2;
    }
    call->flush->has_deleted |= reply->code == KV__CODE__OK;
    call->flush->next_limit = call->flush->n_pieces < KV_REDIS_FLUSH_PIECES_MAX ? next : 0;
    return call->flush->next_limit == next;
}

bool kv_redis_flush_has_deleted(const struct kv_redis_call *call)
{
    return call->flush && call->flush->has_deleted;
}

bool kv_redis_has_piece(const struct kv_redis_call *call)
{
    return call->flush && (call->flush->next_limit > 0 || call->flush->is_in_progress);
}

void kv_redis_begin_piece(const struct kv_redis_call *call)
{
    call->request->delete_->limit = call->flush->next_limit;
    call->request->delete_->only_asks = call->flush->is_in_progress;
    call->request->session = NULL;
    call->flush->n_pieces += !call->flush->is_in_progress;
    call->flush->next_limit = 0;
    call->flush->is_in_progress = false;
}

/* flushall: every database. */
void kv_redis_translate_flush(struct kv_redis_call *call)
{
    const bool is_all = kv_redis_is_variant(call, KV_REDIS_ALL_DATABASES);
    Kv__KeyRange **spans;
    Kv__Delete *command;

    if (call->n_words > 2 ||
        (call->n_words == 2 && !kv_redis_is(call, 1, "async") && !kv_redis_is(call, 1, "sync"))) {
        kv_redis_syntax_error(call);
        return;
    }
    command = kv_redis_ask(call, KV__REQUEST__COMMAND_DELETE, &kv__delete__descriptor);
    spans = command ? kv_redis_alloc(call, SPANS_MAX * sizeof *spans) : NULL;
    call->flush = spans ? kv_redis_alloc(call, sizeof *call->flush) : NULL;
    if (!call->flush) {
        return;
    }
    *call->flush = (struct kv_redis_flush){0};
    call->is_lesson = true;
    /* For a client of the Redis port, Request.by_redis says the same. */
    command->keep_protected = call->version >= KV_PROTECT_VERSION || call->client->keeps_protected;
    command->gradual = !call->version && call->client->machine_version >= KV_SINCE_LEAN_DELETIONS;
    command->ranges = spans;
    command->n_ranges = find_spans(call, kv_slice_of(NULL, 0), spans);
    if (is_all && command->n_ranges > 0) {
        kv__key_range__init(spans[0]);
        spans[0]->special = KV__KEY_RANGE__SPECIAL__ALL;
        spans[0]->served_slots = may_list_slots(call);
        command->n_ranges = 1;
    }
}
