#include "server/api/admin/console/query.h"

#include "common/text/base64.h"
#include "common/text/number.h"
#include "proto/bytes.h"
#include "server/api/admin/console/making.h"
#include "server/net/http/http_parse.h"

#include <stdckdint.h>
#include <string.h>

/* Above each number of 18 digits. A page beyond such an index still fits 64 bits. */
static constexpr int64_t NUMBER_MAX = 1000000000000000000;

/* ---------------------------------------------------------------- parameters */

/* Appends the bytes of a parameter to query->start. An absent parameter has none. */
static int take_bytes(struct making *making, const char *name)
{
    const struct kv_slice text = kv_http_parameter(making->parameters, name);
    size_t size;

    if (making->start_size + text.size * 6 / 8 > KV_LONG_KEY_BYTES_MAX) {
        return kv_error_set(making->error,
                            KV_INVALID,
                            "the parameter %s is too long: a key has at most %u bytes",
                            name,
                            KV_LONG_KEY_BYTES_MAX);
    }
    if (!kv_base64_decode(text, KV_BASE64_URL, making->query->start + making->start_size, &size)) {
        return kv_error_set(
            making->error, KV_INVALID, "the parameter %s is not base64url without padding", name);
    }
    making->start_size += size;
    return 0;
}

static ProtobufCBinaryData start_of(const struct making *making)
{
    return (ProtobufCBinaryData){making->start_size, making->query->start};
}

int kv_console_take_key(struct making *making, ProtobufCBinaryData *ret_key)
{
    const int status = take_bytes(making, "key");

    if (status == 0 && making->start_size == 0) {
        return kv_error_set(making->error, KV_INVALID, "the parameter key is missing");
    }
    *ret_key = start_of(making);
    return status;
}

static int take_prefix(struct making *making)
{
    const int status = take_bytes(making, "prefix");

    making->query->keys.start = start_of(making);
    making->query->keys.special = KV__KEY_RANGE__SPECIAL__PREFIX;
    making->query->keys.served_slots = making->scope.has_shards;
    return status;
}

/* An absent parameter is 0. */
static int take_number(struct making *making, const char *name, int64_t *ret_number)
{
    const struct kv_slice text = kv_http_parameter(making->parameters, name);
    int64_t number = 0;

    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9' || number >= NUMBER_MAX / 10) {
            return kv_error_set(making->error,
                                KV_INVALID,
                                "the parameter %s is no %s: use at most 18 digits",
                                name,
                                name);
        }
        number = number * 10 + (text.data[i] - '0');
    }
    *ret_number = number;
    return 0;
}

int kv_console_take_version(struct making *making,
                            ProtobufCBinaryData *ret_key,
                            int64_t *ret_revision)
{
    const int status = take_number(making, "revision", ret_revision);

    if (status == 0 && *ret_revision == 0) {
        return kv_error_set(making->error, KV_INVALID, "the parameter revision is missing");
    }
    return status ? status : kv_console_take_key(making, ret_key);
}

int kv_console_take_signed(struct making *making, const char *name, int64_t *ret_number)
{
    const struct kv_slice text = kv_http_parameter(making->parameters, name);

    *ret_number = 0;
    if (text.size > 0 && !kv_int64_parse(text, ret_number)) {
        return kv_error_set(
            making->error, KV_INVALID, "the parameter %s is no whole number of 64 bits", name);
    }
    return 0;
}

int kv_console_take_unsigned(struct making *making, const char *name, uint64_t *ret_number)
{
    const struct kv_slice text = kv_http_parameter(making->parameters, name);
    uint64_t number = 0;

    for (size_t i = 0; i < text.size; i++) {
        if (text.data[i] < '0' || text.data[i] > '9' || ckd_mul(&number, number, 10) ||
            ckd_add(&number, number, text.data[i] - '0')) {
            return kv_error_set(
                making->error, KV_INVALID, "the parameter %s is no number below 2^64", name);
        }
    }
    *ret_number = number;
    return 0;
}

int kv_console_take_id(struct making *making, Kv__StreamId *ret_id)
{
    int status;

    kv__stream_id__init(ret_id);
    status = kv_console_take_unsigned(making, "ms", &ret_id->ms);
    return status ? status : kv_console_take_unsigned(making, "sequence", &ret_id->sequence);
}

/* An absent limit is the highest one. */
static int take_limit(struct making *making, int64_t most, uint64_t *ret_limit)
{
    int64_t limit = 0;
    const int status = take_number(making, "limit", &limit);

    *ret_limit = (uint64_t)(limit > 0 && limit < most ? limit : most);
    return status;
}

static int lack_memory(struct making *making)
{
    return kv_error_set(making->error, KV_BUSY, "the server has no memory for a request");
}

bool kv_console_next_part(struct kv_slice *body, struct kv_slice *ret_part)
{
    if (body->size < sizeof(uint32_t) || kv_get_u32(body->data) > body->size - sizeof(uint32_t)) {
        return false;
    }
    *ret_part = kv_slice_of(body->data + sizeof(uint32_t), kv_get_u32(body->data));
    *body = kv_slice_after(*body, sizeof(uint32_t) + ret_part->size);
    return true;
}

int kv_console_take_parts(struct making *making, size_t n_least, size_t n_most)
{
    struct kv_console_query *query = making->query;
    struct kv_slice rest = making->body;
    struct kv_slice part;

    query->n_parts = 0;
    query->parts = kv_arena_alloc(making->arena, n_most * sizeof *query->parts);
    if (!query->parts) {
        return lack_memory(making);
    }
    while (query->n_parts < n_most && kv_console_next_part(&rest, &part)) {
        query->parts[query->n_parts++] = kv_proto_of_slice(part);
    }
    if (rest.size > 0 || query->n_parts < n_least) {
        return kv_error_set(making->error,
                            KV_INVALID,
                            "the body must have %zu to %zu parts, each after its size",
                            n_least,
                            n_most);
    }
    return 0;
}

static int take_pattern(struct making *making)
{
    const struct kv_slice text = kv_http_parameter(making->parameters, "pattern");
    struct kv_console_query *query = making->query;

    if (text.size * 6 / 8 > sizeof query->pattern) {
        return kv_error_set(making->error,
                            KV_INVALID,
                            "the pattern is too long: it has at most %zu bytes",
                            sizeof query->pattern);
    }
    if (!kv_base64_decode(text, KV_BASE64_URL, query->pattern, &query->pattern_size)) {
        return kv_error_set(
            making->error, KV_INVALID, "the parameter pattern is not base64url without padding");
    }
    return 0;
}

/* ---------------------------------------------------------------- commands */

static int make_status(struct making *making)
{
    kv__status__init(&making->query->status);
    making->query->request.status = &making->query->status;
    return 0;
}

static int make_history(struct making *making)
{
    making->query->form = KV_CONSOLE_HISTORY;
    return make_status(making);
}

static int make_members(struct making *making)
{
    making->query->form = KV_CONSOLE_VITALS;
    kv__member_list__init(&making->query->member_list);
    making->query->request.member_list = &making->query->member_list;
    return 0;
}

/* A node without a leader still shows its map. */
static int make_shards(struct making *making)
{
    making->query->form = KV_CONSOLE_SHARDS;
    kv__shard_get__init(&making->query->shard_get);
    making->query->request.shard_get = &making->query->shard_get;
    making->query->request.serializable = true;
    return 0;
}

static Kv__Range *begin_range(struct kv_console_query *query)
{
    kv__range__init(&query->range);
    query->range.range = &query->keys;
    query->request.range = &query->range;
    return &query->range;
}

/* Ends the range at the first key after those with the prefix, which query->start begins with. */
static void end_after_prefix(struct kv_console_query *query, size_t prefix_size)
{
    while (prefix_size > 0 && query->start[prefix_size - 1] == UINT8_MAX) {
        prefix_size--;
    }
    if (prefix_size == 0) {
        query->keys.special = KV__KEY_RANGE__SPECIAL__FROM_KEY;
        return;
    }
    memcpy(query->end, query->start, prefix_size);
    query->end[prefix_size - 1]++;
    query->keys.end = (ProtobufCBinaryData){prefix_size, query->end};
    query->keys.special = KV__KEY_RANGE__SPECIAL__NONE;
}

/* `from` is the rest of the first key after the prefix: two whole keys would not fit a head. */
static int make_keys(struct making *making)
{
    Kv__Range *range = begin_range(making->query);
    int status = take_prefix(making);
    const size_t prefix_size = making->start_size;

    range->limit = KV_CONSOLE_ROWS_MAX;
    range->keys_only = true;
    range->permitted_only = making->scope.has_users;
    status = status ? status : take_bytes(making, "from");
    if (making->start_size > prefix_size) {
        making->query->keys.start = start_of(making);
        end_after_prefix(making->query, prefix_size);
    }
    return status;
}

static int make_search(struct making *making)
{
    int status = make_keys(making);

    status = status ? status
                    : take_limit(making, KV_CONSOLE_SEARCH_KEYS_MAX, &making->query->range.limit);
    making->query->form = KV_CONSOLE_MATCHES;
    return status ? status : take_pattern(making);
}

static int make_key(struct making *making)
{
    return kv_console_take_key(making, &begin_range(making->query)->range->start);
}

static int make_versions(struct making *making)
{
    Kv__KeyHistory *history = &making->query->key_history;
    int status;

    kv__key_history__init(history);
    history->descending = true;
    history->limit = KV_CONSOLE_VERSIONS_MAX;
    making->query->request.key_history = history;
    status = kv_console_take_key(making, &history->key);
    return status ? status : take_number(making, "revision", &history->to_revision);
}

/* Only the value changes: the expiry, the lease and the flags of memcached stay. */
static int make_edit(struct making *making)
{
    Kv__Put *put = &making->query->put;

    kv__put__init(put);
    put->value = kv_proto_of_slice(making->body);
    put->expiry_case = KV__PUT__EXPIRY_KEEP;
    put->keep = true;
    put->keep_flags = UINT64_MAX;
    put->only_string = true;
    put->condition_case = KV__PUT__CONDITION_IF_MOD_REVISION;
    making->query->request.put = put;
    return kv_console_take_version(making, &put->key, &put->if_mod_revision);
}

/* ---------------------------------------------------------------- collections */

/* Takes a body of one part, or of none. */
static int take_cursor(struct making *making, ProtobufCBinaryData *ret_cursor)
{
    const int status = kv_console_take_parts(making, 0, 1);

    if (status == 0 && making->query->n_parts > 0) {
        *ret_cursor = making->query->parts[0];
    }
    return status;
}

static int make_hash(struct making *making)
{
    Kv__HashScan *scan = &making->query->hash_scan;
    int status;

    kv__hash_scan__init(scan);
    scan->limit = KV_CONSOLE_ROWS_MAX;
    making->query->request.hash_scan = scan;
    status = kv_console_take_key(making, &scan->key);
    return status ? status : take_cursor(making, &scan->cursor);
}

static int make_field(struct making *making)
{
    Kv__HashGet *get = &making->query->hash_get;
    const int status = kv_console_take_parts(making, 1, 1);

    kv__hash_get__init(get);
    get->n_fields = 1;
    get->fields = making->query->parts;
    making->query->form = KV_CONSOLE_EDITED;
    making->query->request.hash_get = get;
    return status ? status : kv_console_take_key(making, &get->key);
}

/* Takes the position of a page's first row. */
static int take_page(struct making *making, int64_t *ret_first, int64_t *ret_last)
{
    const int status = take_number(making, "index", ret_first);

    *ret_last = *ret_first + KV_CONSOLE_ROWS_MAX - 1;
    return status;
}

static int make_list(struct making *making)
{
    Kv__ListRange *range = &making->query->list_range;
    int status;

    kv__list_range__init(range);
    making->query->request.list_range = range;
    status = take_page(making, &range->first, &range->last);
    return status ? status : kv_console_take_key(making, &range->key);
}

static int make_element(struct making *making)
{
    Kv__ListIndex *command = &making->query->list_index;
    int status;

    kv__list_index__init(command);
    making->query->form = KV_CONSOLE_EDITED;
    making->query->request.list_index = command;
    status = kv_console_take_signed(making, "index", &command->index);
    return status ? status : kv_console_take_key(making, &command->key);
}

static int make_set(struct making *making)
{
    Kv__SetMembers *members = &making->query->set_members;
    int status;

    kv__set_members__init(members);
    members->limit = KV_CONSOLE_ROWS_MAX;
    making->query->request.set_members = members;
    status = kv_console_take_key(making, &members->key);
    return status ? status : take_cursor(making, &members->cursor);
}

static int make_zset(struct making *making)
{
    struct kv_console_query *query = making->query;
    int status;

    kv__zset_span__ranks__init(&query->ranks);
    kv__zset_span__init(&query->span);
    query->span.span_case = KV__ZSET_SPAN__SPAN_RANKS;
    query->span.ranks = &query->ranks;
    kv__zset_range__init(&query->zset_range);
    query->zset_range.span = &query->span;
    query->request.zset_range = &query->zset_range;
    status = take_page(making, &query->ranks.first, &query->ranks.last);
    return status ? status : kv_console_take_key(making, &query->zset_range.key);
}

/* The entries from an id on, or else from the newest or the oldest one. An entry beyond the page
 * tells that there are more. */
static int make_stream(struct making *making)
{
    struct kv_console_query *query = making->query;
    Kv__StreamRange *range = &query->stream_range;
    const int status = kv_console_take_id(making, &query->id);

    kv__stream_range__init(range);
    range->descending = kv_http_parameter(making->parameters, "ascending").size == 0;
    range->limit = KV_CONSOLE_ROWS_MAX + 1;
    if (kv_http_parameter(making->parameters, "ms").size > 0) {
        *(range->descending ? &range->max : &range->min) = &query->id;
    }
    query->request.stream_range = range;
    return status ? status : kv_console_take_key(making, &range->key);
}

/* An operation of a transaction that reads once for each part of the body. */
struct read {
    Kv__Request request;
    union {
        Kv__HashNames hash_names;
        Kv__SetMembers set_members;
        Kv__KeySize key_size;
    };
};

static int
make_reads(struct making *making,
           size_t n_most,
           void (*fill)(struct read *read, ProtobufCBinaryData key, ProtobufCBinaryData part))
{
    struct kv_console_query *query = making->query;
    const int status = kv_console_take_parts(making, 1, n_most);
    struct read *reads;

    if (status != 0) {
        return status;
    }
    kv__txn__init(&query->reads);
    reads = kv_arena_alloc(making->arena, query->n_parts * sizeof *reads);
    query->reads.then = kv_arena_alloc(making->arena, query->n_parts * sizeof(Kv__Request *));
    if (!reads || !query->reads.then) {
        return lack_memory(making);
    }
    for (size_t i = 0; i < query->n_parts; i++) {
        kv__request__init(&reads[i].request);
        fill(&reads[i], query->keys.start, query->parts[i]);
        query->reads.then[query->reads.n_then++] = &reads[i].request;
    }
    query->request.txn = &query->reads;
    return 0;
}

static void fill_hash_probe(struct read *read, ProtobufCBinaryData key, ProtobufCBinaryData cursor)
{
    kv__hash_names__init(&read->hash_names);
    read->hash_names.key = key;
    read->hash_names.cursor = cursor;
    read->hash_names.limit = KV_CONSOLE_ROWS_MAX;
    read->request.command_case = KV__REQUEST__COMMAND_HASH_NAMES;
    read->request.hash_names = &read->hash_names;
}

static void fill_set_probe(struct read *read, ProtobufCBinaryData key, ProtobufCBinaryData cursor)
{
    kv__set_members__init(&read->set_members);
    read->set_members.key = key;
    read->set_members.cursor = cursor;
    read->set_members.limit = KV_CONSOLE_ROWS_MAX;
    read->request.command_case = KV__REQUEST__COMMAND_SET_MEMBERS;
    read->request.set_members = &read->set_members;
}

/* Tells for each cursor where its page ends. Hashes and sets are read only forward, so the page
 * searches with these probes for the cursor of an earlier page. */
static int make_probes(struct making *making)
{
    const bool is_set =
        kv_slice_equal(kv_http_parameter(making->parameters, "type"), kv_slice_str("set"));
    const int status = kv_console_take_key(making, &making->query->keys.start);

    making->query->form = KV_CONSOLE_CURSORS;
    return status ? status
                  : make_reads(
                        making, KV_CONSOLE_PROBES_MAX, is_set ? fill_set_probe : fill_hash_probe);
}

static int make_groups(struct making *making)
{
    Kv__StreamInfo *info = &making->query->stream_info;

    kv__stream_info__init(info);
    info->detail = KV__STREAM_DETAIL__INFO_GROUPS;
    making->query->request.stream_info = info;
    return kv_console_take_key(making, &info->key);
}

/* ---------------------------------------------------------------- memory */

static int make_scan(struct making *making)
{
    const int status = make_keys(making);

    making->query->form = KV_CONSOLE_SCAN;
    return status ? status
                  : take_limit(making, KV_CONSOLE_SCAN_KEYS_MAX, &making->query->range.limit);
}

static void fill_size(struct read *read, ProtobufCBinaryData, ProtobufCBinaryData key)
{
    kv__key_size__init(&read->key_size);
    read->key_size.key = key;
    read->request.command_case = KV__REQUEST__COMMAND_KEY_SIZE;
    read->request.key_size = &read->key_size;
}

static int make_sizes(struct making *making)
{
    const int status = make_reads(making, KV_CONSOLE_SCAN_KEYS_MAX, fill_size);

    making->query->form = KV_CONSOLE_SCAN;
    making->query->reads.each_alone = true; /* a key may have been deleted since it was listed */
    making->query->reads.is_group = making->scope.has_shards;
    return status;
}

/* ---------------------------------------------------------------- leases and locks */

static int make_leases(struct making *making)
{
    Kv__LeaseList *list = &making->query->lease_list;

    kv__lease_list__init(list);
    list->limit = KV_CONSOLE_LEASES_MAX;
    making->query->request.lease_list = list;
    return kv_console_take_signed(making, "after", &list->after_id);
}

static int make_lease(struct making *making)
{
    Kv__LeaseInfo *info = &making->query->lease_info;
    int status;

    kv__lease_info__init(info);
    info->with_keys = true;
    making->query->request.lease_info = info;
    status = kv_console_take_signed(making, "id", &info->lease_id);
    status = status ? status : take_limit(making, KV_CONSOLE_ROWS_MAX, &info->limit);
    return status ? status : take_cursor(making, &info->cursor);
}

/* The oldest keys of a prefix, in the order of a lock's queue. */
static int make_queue(struct making *making)
{
    Kv__Range *range = begin_range(making->query);

    range->limit = KV_CONSOLE_ROWS_MAX;
    range->order_by = KV__RANGE_ORDER__ORDER_CREATE;
    range->with_total = true;
    making->query->form = KV_CONSOLE_BRIEF;
    return take_prefix(making);
}

/* ---------------------------------------------------------------- watches */

static Kv__Watch *begin_watch(struct kv_console_query *query)
{
    kv__watch__init(&query->watch);
    query->watch.range = &query->keys;
    query->watch.credit = KV_CONSOLE_CREDIT_BYTES;
    query->request.watch = &query->watch;
    return &query->watch;
}

static int make_watch(struct making *making)
{
    Kv__Watch *watch = begin_watch(making->query);
    const int status = take_prefix(making);

    watch->progress_ms = watch->require_leader_ms = KV_CONSOLE_POLL_MS;
    making->query->request.deadline_ms = KV_CONSOLE_POLL_MS + KV_DEADLINE_DEFAULT_MS;
    return status ? status : take_number(making, "revision", &watch->start_revision);
}

static int make_prefixes(struct making *making)
{
    begin_watch(making->query)->keys_only = true;
    making->query->keys.special = KV__KEY_RANGE__SPECIAL__ALL;
    making->query->keys.served_slots = making->scope.has_shards;
    making->query->request.deadline_ms = KV_CONSOLE_SAMPLE_MS;
    making->query->form = KV_CONSOLE_PREFIXES;
    return 0;
}

int kv_console_query_make(const struct kv_console_input *input,
                          struct kv_arena *arena,
                          struct kv_console_query *ret_query,
                          struct kv_error *ret_error)
{
    static const struct {
        const char *name;
        Kv__Request__CommandCase command;
        int (*make)(struct making *making);
    } rows[] = {
        {"status", KV__REQUEST__COMMAND_STATUS, make_status},
        {"history", KV__REQUEST__COMMAND_STATUS, make_history},
        {"members", KV__REQUEST__COMMAND_MEMBER_LIST, make_members},
        {"shards", KV__REQUEST__COMMAND_SHARD_GET, make_shards},
        {"keys", KV__REQUEST__COMMAND_RANGE, make_keys},
        {"key", KV__REQUEST__COMMAND_RANGE, make_key},
        {"search", KV__REQUEST__COMMAND_RANGE, make_search},
        {"versions", KV__REQUEST__COMMAND_KEY_HISTORY, make_versions},
        {"edit", KV__REQUEST__COMMAND_PUT, make_edit},
        {"create", KV__REQUEST__COMMAND_TXN, kv_console_make_create},
        {"add", KV__REQUEST__COMMAND_TXN, kv_console_make_add},
        {"replace", KV__REQUEST__COMMAND_TXN, kv_console_make_replace},
        {"remove", KV__REQUEST__COMMAND_TXN, kv_console_make_remove},
        {"delete", KV__REQUEST__COMMAND_TXN, kv_console_make_delete},
        {"field", KV__REQUEST__COMMAND_HASH_GET, make_field},
        {"element", KV__REQUEST__COMMAND_LIST_INDEX, make_element},
        {"probes", KV__REQUEST__COMMAND_TXN, make_probes},
        {"scan", KV__REQUEST__COMMAND_RANGE, make_scan},
        {"sizes", KV__REQUEST__COMMAND_TXN, make_sizes},
        {"leases", KV__REQUEST__COMMAND_LEASE_LIST, make_leases},
        {"lease", KV__REQUEST__COMMAND_LEASE_INFO, make_lease},
        {"queue", KV__REQUEST__COMMAND_RANGE, make_queue},
        {"hash", KV__REQUEST__COMMAND_HASH_SCAN, make_hash},
        {"list", KV__REQUEST__COMMAND_LIST_RANGE, make_list},
        {"set", KV__REQUEST__COMMAND_SET_MEMBERS, make_set},
        {"zset", KV__REQUEST__COMMAND_ZSET_RANGE, make_zset},
        {"stream", KV__REQUEST__COMMAND_STREAM_RANGE, make_stream},
        {"groups", KV__REQUEST__COMMAND_STREAM_INFO, make_groups},
        {"activity", KV__REQUEST__COMMAND_ACTIVITY, kv_console_make_activity},
        {"kill", KV__REQUEST__COMMAND_ACTIVITY, kv_console_make_kill},
        {"watch", KV__REQUEST__COMMAND_WATCH, make_watch},
        {"prefixes", KV__REQUEST__COMMAND_WATCH, make_prefixes},
    };
    struct making making = {
        ret_query, input->parameters, input->body, arena, input->scope, 0, ret_error};

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        if (kv_slice_equal(input->name, kv_slice_str(rows[i].name))) {
            kv__request__init(&ret_query->request);
            kv__key_range__init(&ret_query->keys);
            ret_query->request.command_case = rows[i].command;
            ret_query->form = KV_CONSOLE_REPLY;
            return rows[i].make(&making);
        }
    }
    return kv_error_set(ret_error, KV_NOT_FOUND, "the console has no such endpoint");
}
