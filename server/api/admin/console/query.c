#include "server/api/admin/console/query.h"

#include "common/text/base64.h"
#include "server/api/admin/console/limits.h"
#include "server/net/http/http_parse.h"

#include <string.h>

/* A query that is being made. */
struct making {
    struct kv_console_query *query;
    struct kv_slice parameters;
    struct kv_console_scope scope;
    size_t start_size;
    struct kv_error *error;
};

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

static int take_key(struct making *making, ProtobufCBinaryData *ret_key)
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
        if (text.data[i] < '0' || text.data[i] > '9' || number >= INT64_MAX / 10) {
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

/* Takes the key of a write, and the revision at which the page has shown it. */
static int take_version(struct making *making, ProtobufCBinaryData *ret_key, int64_t *ret_revision)
{
    const int status = take_number(making, "revision", ret_revision);

    if (status == 0 && *ret_revision == 0) {
        return kv_error_set(making->error, KV_INVALID, "the parameter revision is missing");
    }
    return status ? status : take_key(making, ret_key);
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
    int64_t limit = 0;
    int status = make_keys(making);

    status = status ? status : take_number(making, "limit", &limit);
    making->query->range.limit = limit > 0 && limit < KV_CONSOLE_SEARCH_KEYS_MAX
                                     ? (uint64_t)limit
                                     : KV_CONSOLE_SEARCH_KEYS_MAX;
    making->query->form = KV_CONSOLE_MATCHES;
    return status ? status : take_pattern(making);
}

static int make_key(struct making *making)
{
    return take_key(making, &begin_range(making->query)->range->start);
}

static int make_versions(struct making *making)
{
    Kv__KeyHistory *history = &making->query->key_history;
    int status;

    kv__key_history__init(history);
    history->descending = true;
    history->limit = KV_CONSOLE_VERSIONS_MAX;
    making->query->request.key_history = history;
    status = take_key(making, &history->key);
    return status ? status : take_number(making, "revision", &history->to_revision);
}

/* Only the value changes: the expiry, the lease and the flags of memcached stay. */
static int make_edit(struct making *making)
{
    Kv__Put *put = &making->query->put;

    kv__put__init(put);
    put->expiry_case = KV__PUT__EXPIRY_KEEP;
    put->keep = true;
    put->keep_flags = UINT64_MAX;
    put->only_string = true;
    put->condition_case = KV__PUT__CONDITION_IF_MOD_REVISION;
    making->query->request.put = put;
    return take_version(making, &put->key, &put->if_mod_revision);
}

/* Delete has no condition of its own. */
static int make_delete(struct making *making)
{
    struct kv_console_query *query = making->query;
    struct kv_console_deletion *deletion = &query->deletion;

    kv__compare__init(&deletion->revision);
    deletion->revision.range = &query->keys;
    deletion->revision.comparison = KV__COMPARISON__COMPARE_EQUAL;
    deletion->type = deletion->revision;
    deletion->revision.operand_case = KV__COMPARE__OPERAND_MOD_REVISION;
    deletion->type.operand_case = KV__COMPARE__OPERAND_TYPE;
    deletion->type.type = KV__TYPE__TYPE_STRING;
    deletion->compares[0] = &deletion->revision;
    deletion->compares[1] = &deletion->type;

    kv__delete__init(&deletion->command);
    deletion->command.n_keys = 1;
    deletion->command.keys = &query->keys.start;
    kv__request__init(&deletion->operation);
    deletion->operation.command_case = KV__REQUEST__COMMAND_DELETE;
    deletion->operation.delete_ = &deletion->command;
    deletion->then = &deletion->operation;

    kv__txn__init(&deletion->txn);
    deletion->txn.n_compares = 2;
    deletion->txn.compares = deletion->compares;
    deletion->txn.n_then = 1;
    deletion->txn.then = &deletion->then;
    query->request.txn = &deletion->txn;
    return take_version(making, &query->keys.start, &deletion->revision.mod_revision);
}

static int make_hash(struct making *making)
{
    Kv__HashScan *scan = &making->query->hash_scan;

    kv__hash_scan__init(scan);
    scan->limit = KV_CONSOLE_ROWS_MAX;
    making->query->request.hash_scan = scan;
    return take_key(making, &scan->key);
}

static int make_list(struct making *making)
{
    Kv__ListRange *range = &making->query->list_range;

    kv__list_range__init(range);
    range->last = KV_CONSOLE_ROWS_MAX - 1;
    making->query->request.list_range = range;
    return take_key(making, &range->key);
}

static int make_set(struct making *making)
{
    Kv__SetMembers *members = &making->query->set_members;

    kv__set_members__init(members);
    members->limit = KV_CONSOLE_ROWS_MAX;
    making->query->request.set_members = members;
    return take_key(making, &members->key);
}

static int make_zset(struct making *making)
{
    struct kv_console_query *query = making->query;

    kv__zset_span__ranks__init(&query->ranks);
    query->ranks.last = KV_CONSOLE_ROWS_MAX - 1;
    kv__zset_span__init(&query->span);
    query->span.span_case = KV__ZSET_SPAN__SPAN_RANKS;
    query->span.ranks = &query->ranks;
    kv__zset_range__init(&query->zset_range);
    query->zset_range.span = &query->span;
    query->request.zset_range = &query->zset_range;
    return take_key(making, &query->zset_range.key);
}

/* The newest entries. */
static int make_stream(struct making *making)
{
    Kv__StreamRange *range = &making->query->stream_range;

    kv__stream_range__init(range);
    range->descending = true;
    range->limit = KV_CONSOLE_ROWS_MAX;
    making->query->request.stream_range = range;
    return take_key(making, &range->key);
}

static int make_groups(struct making *making)
{
    Kv__StreamInfo *info = &making->query->stream_info;

    kv__stream_info__init(info);
    info->detail = KV__STREAM_DETAIL__INFO_GROUPS;
    making->query->request.stream_info = info;
    return take_key(making, &info->key);
}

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

int kv_console_query_make(struct kv_slice name,
                          struct kv_slice parameters,
                          struct kv_console_scope scope,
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
        {"delete", KV__REQUEST__COMMAND_TXN, make_delete},
        {"hash", KV__REQUEST__COMMAND_HASH_SCAN, make_hash},
        {"list", KV__REQUEST__COMMAND_LIST_RANGE, make_list},
        {"set", KV__REQUEST__COMMAND_SET_MEMBERS, make_set},
        {"zset", KV__REQUEST__COMMAND_ZSET_RANGE, make_zset},
        {"stream", KV__REQUEST__COMMAND_STREAM_RANGE, make_stream},
        {"groups", KV__REQUEST__COMMAND_STREAM_INFO, make_groups},
        {"watch", KV__REQUEST__COMMAND_WATCH, make_watch},
        {"prefixes", KV__REQUEST__COMMAND_WATCH, make_prefixes},
    };
    struct making making = {ret_query, parameters, scope, 0, ret_error};

    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        if (kv_slice_equal(name, kv_slice_str(rows[i].name))) {
            kv__request__init(&ret_query->request);
            kv__key_range__init(&ret_query->keys);
            ret_query->request.command_case = rows[i].command;
            ret_query->form = KV_CONSOLE_REPLY;
            return rows[i].make(&making);
        }
    }
    return kv_error_set(ret_error, KV_NOT_FOUND, "the console has no such endpoint");
}
