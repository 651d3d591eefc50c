#include "server/net/activity/keys.h"

#include "common/math/min_max.h"
#include "proto/bytes.h"
#include "proto/keyspace.h"
#include "proto/needs.h"

#include <string.h>

/* ---------------------------------------------------------------- the walk */

/* A walk reads about so many operations. Each one may miss the cache, and a MULTI can have a
 * million, which would take 300 ms of one turn. */
enum { OPERATIONS_MAX = 2048 };

struct walk {
    void (*fn)(void *arg, const struct kv_named_key *named);
    void *arg;
    size_t n;
    size_t times; /* the number of operations that the present one represents */
};

static void visit(struct walk *walk, const struct kv_named_key *named)
{
    walk->n += walk->times;
    for (size_t i = 0; walk->fn && i < walk->times; i++) {
        walk->fn(walk->arg, named);
    }
}

/* etcd's clients send a prefix as the range up to the next one. */
static bool ends_prefix(struct kv_slice start, struct kv_slice end)
{
    return start.size > 0 && start.size == end.size &&
           memcmp(start.data, end.data, start.size - 1) == 0 &&
           start.data[start.size - 1] + 1 == end.data[end.size - 1];
}

/* Database 0 of Redis has two ranges (kv_database_ranges), which show as the empty prefix. */
static void visit_range(struct walk *walk, const Kv__KeyRange *range, struct kv_named_key named)
{
    const struct kv_slice end = kv_slice_of_proto(range->end);
    const bool is_from_first =
        named.key.size == 0 || kv_slice_equal(named.key, kv_slice_of("\0", 1));

    if (walk->n > 0 && kv_keyspace_is_empty_key(named.key)) {
        return;
    }
    if (is_from_first &&
        (end.size == 0 ||
         kv_slice_equal(end, kv_slice_of(KV_DATABASE_PREFIX, KV_RESERVED_BYTES)))) {
        named.key.size = 0;
        named.is_prefix = true;
    } else if (range->special == KV__KEY_RANGE__SPECIAL__PREFIX || ends_prefix(named.key, end)) {
        named.is_prefix = true;
    } else {
        named.is_range = true;
        named.end = end;
    }
    visit(walk, &named);
}

static int visit_need(void *arg, const struct kv_need *need)
{
    const struct kv_named_key named = {.key = need->name,
                                       .is_prefix = need->kind == KV_NEED_TOPICS,
                                       .is_topic = need->kind == KV_NEED_TOPIC ||
                                                   need->kind == KV_NEED_TOPICS,
                                       .is_written = need->rights & KV_RIGHT_WRITE};

    if (need->kind == KV_NEED_KEYS) {
        visit_range(arg, need->range, named);
    } else if (need->kind == KV_NEED_KEY || named.is_topic) {
        visit(arg, &named);
    }
    return 0;
}

/* A script declares its keys without their database, and without a right. */
static void walk_script(struct walk *walk, const Kv__Request *request)
{
    const Kv__Script *script = request->script;
    const bool may_write =
        request->command_case == KV__REQUEST__COMMAND_SCRIPT && !script->read_only;
    uint8_t whole[KV_DATABASE_BYTES + 2 * KV_SHOWN_KEY_BYTES] = KV_DATABASE_PREFIX;

    whole[KV_DATABASE_BYTES - 1] = (uint8_t)script->database;
    for (size_t i = 0; i < script->n_keys; i++) {
        struct kv_slice key = kv_slice_of_proto(script->keys[i]);

        if (script->database != 0) {
            const size_t size = kv_min_size(key.size, sizeof whole - KV_DATABASE_BYTES);

            memcpy(whole + KV_DATABASE_BYTES, size > 0 ? key.data : whole, size);
            key = kv_slice_of(whole, KV_DATABASE_BYTES + size);
        }
        visit(walk, &(struct kv_named_key){.key = key, .is_written = may_write});
    }
}

/* Validation has bounded the depth of transactions. budget: operations to read, at least 1. */
static void walk_request(struct walk *walk, const Kv__Request *request, size_t budget)
{
    const Kv__Request__CommandCase command = request->command_case;
    const size_t n = command == KV__REQUEST__COMMAND_TXN ? request->txn->n_then : 0;
    /* An odd step meets both commands of a repeated pair. */
    const size_t step = n > budget ? ((n + budget - 1) / budget) | 1 : 1;
    const size_t n_before = walk->n, times = walk->times;

    if (command == KV__REQUEST__COMMAND_SCRIPT || command == KV__REQUEST__COMMAND_SCRIPT_READ) {
        walk_script(walk, request);
        return;
    }
    for (size_t i = 0; i < n; i += step) {
        walk->times = times * kv_min_size(step, n - i);
        walk_request(walk, request->txn->then[i], kv_max_size(budget / n, 1));
    }
    walk->times = times;
    if (walk->n == n_before && step == 1) {
        (void)kv_command_needs(request, visit_need, walk);
    }
}

size_t kv_named_keys_walk(const Kv__Request *request,
                          void (*fn)(void *arg, const struct kv_named_key *named),
                          void *arg)
{
    struct walk walk = {.fn = fn, .arg = arg, .times = 1};

    walk_request(&walk, request, OPERATIONS_MAX);
    return walk.n;
}

/* ---------------------------------------------------------------- the first name */

static uint8_t copy_name(uint8_t *to, struct kv_slice name, bool *is_cut)
{
    const size_t size = kv_min_size(name.size, KV_SHOWN_KEY_BYTES);

    if (name.data) {
        memcpy(to, name.data, size);
    }
    *is_cut |= size < name.size;
    return (uint8_t)size;
}

static void take_first(void *arg, const struct kv_named_key *named)
{
    struct kv_named_keys *keys = arg;

    if (keys->n++ > 0) {
        return;
    }
    keys->is_topic = named->is_topic;
    keys->is_prefix = named->is_prefix;
    keys->is_range = named->is_range;
    keys->is_cut = false;
    keys->key_size = copy_name(keys->key, named->key, &keys->is_cut);
    keys->end_size = copy_name(keys->end, named->end, &keys->is_cut);
}

void kv_named_keys_find(const Kv__Request *request, struct kv_named_keys *ret_keys)
{
    ret_keys->n = ret_keys->key_size = 0;
    (void)kv_named_keys_walk(request, take_first, ret_keys);
}

Kv__KeyShown kv_named_keys_show(const struct kv_named_keys *keys)
{
    Kv__KeyShown shown = KV__KEY_SHOWN__INIT;

    shown.key = kv_proto_of(keys->key, keys->key_size);
    shown.end = kv_proto_of(keys->end, keys->end_size);
    shown.is_prefix = keys->is_prefix;
    shown.is_range = keys->is_range;
    shown.is_topic = keys->is_topic;
    shown.is_cut = keys->is_cut;
    return shown;
}
