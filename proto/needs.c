#include "proto/needs.h"

#include "proto/bytes.h"
#include "proto/commands.h"
#include "proto/keyspace.h"

#include <string.h>

enum { READ = KV_RIGHT_READ, WRITE = KV_RIGHT_WRITE, BOTH = READ | WRITE };

struct walk {
    kv_need_fn fn;
    void *arg;
    int status; /* the first that is not 0; later needs are skipped */
};

static void walk_request(struct walk *walk, const Kv__Request *request);

static void need(struct walk *walk, const struct kv_need *need)
{
    if (walk->status == 0) {
        walk->status = walk->fn(walk->arg, need);
    }
}

static void need_kind(struct walk *walk, enum kv_need_kind kind)
{
    need(walk, &(struct kv_need){.kind = kind});
}

static void need_key(struct walk *walk, ProtobufCBinaryData key, unsigned rights)
{
    need(walk,
         &(struct kv_need){.kind = KV_NEED_KEY, .rights = rights, .name = kv_slice_of_proto(key)});
}

static void need_keys(struct walk *walk, const ProtobufCBinaryData *keys, size_t n, unsigned rights)
{
    for (size_t i = 0; i < n && walk->status == 0; i++) {
        need_key(walk, keys[i], rights);
    }
}

static void need_range(struct walk *walk, const Kv__KeyRange *range, unsigned rights)
{
    bool is_key;

    /* A client routes requests that no server has validated. */
    if (!range) {
        return;
    }
    is_key = range->special == KV__KEY_RANGE__SPECIAL__NONE && range->end.len == 0;
    need(walk,
         &(struct kv_need){.kind = is_key ? KV_NEED_KEY : KV_NEED_KEYS,
                           .rights = rights,
                           .name = kv_slice_of_proto(range->start),
                           .range = range});
}

static void need_ranges(struct walk *walk, Kv__KeyRange *const *ranges, size_t n, unsigned rights)
{
    for (size_t i = 0; i < n && walk->status == 0; i++) {
        need_range(walk, ranges[i], rights);
    }
}

static void need_lease(struct walk *walk, int64_t lease_id)
{
    need(walk, &(struct kv_need){.kind = KV_NEED_LEASE, .lease_id = lease_id});
}

static void need_store(struct walk *walk, ProtobufCBinaryData store)
{
    if (store.len > 0) {
        need_key(walk, store, WRITE);
    }
}

/* ---------------------------------------------------------------- databases */

#define OF(number) KV_DATABASE_PREFIX number
/* clang-format off */
static const char prefixes[][KV_DATABASE_BYTES + 1] = {
    OF("\x1"), OF("\x2"), OF("\x3"), OF("\x4"), OF("\x5"), OF("\x6"), OF("\x7"), OF("\x8"),
    OF("\x9"), OF("\xa"), OF("\xb"), OF("\xc"), OF("\xd"), OF("\xe"), OF("\xf"),
};
/* clang-format on */
_Static_assert(sizeof prefixes / sizeof prefixes[0] == KV_REDIS_DATABASES - 1, "all but 0");

size_t kv_database_ranges(uint32_t database, Kv__KeyRange ret_ranges[KV_DATABASE_RANGES_MAX])
{
    if (database >= KV_REDIS_DATABASES) {
        return 0;
    }
    kv__key_range__init(&ret_ranges[0]);
    if (database > 0) {
        ret_ranges[0].start = kv_proto_of(prefixes[database - 1], KV_DATABASE_BYTES);
        ret_ranges[0].special = KV__KEY_RANGE__SPECIAL__PREFIX;
        return 1;
    }
    ret_ranges[0].start = kv_proto_of("\0", 1);
    ret_ranges[0].end = kv_proto_of(KV_DATABASE_PREFIX, KV_RESERVED_BYTES);
    kv__key_range__init(&ret_ranges[1]);
    ret_ranges[1].start = kv_proto_of_slice(kv_slice_str(KV_EMPTY_KEY));
    ret_ranges[1].special = KV__KEY_RANGE__SPECIAL__FROM_KEY;
    return 2;
}

/* ---------------------------------------------------------------- the rules OWN */

/* RUN checks the staged request itself. OPEN keeps a user who may not write from taking the room.
 */
static void needs_stage(struct walk *walk, const Kv__Request *request)
{
    if (request->stage->key.len > 0) {
        need_key(walk, request->stage->key, WRITE);
    }
}

static void needs_put(struct walk *walk, const Kv__Request *request)
{
    const Kv__Put *put = request->put;
    const bool reads = put->return_previous || put->condition_case == KV__PUT__CONDITION_IF_VALUE ||
                       put->condition_case == KV__PUT__CONDITION_IF_MOD_REVISION;

    need_key(walk, put->key, reads ? BOTH : WRITE);
    if (put->expiry_case == KV__PUT__EXPIRY_LEASE_ID) {
        need_lease(walk, put->lease_id);
    }
}

static void needs_get_many(struct walk *walk, const Kv__Request *request)
{
    need_keys(walk, request->get_many->keys, request->get_many->n_keys, READ);
}

static void needs_put_many(struct walk *walk, const Kv__Request *request)
{
    for (size_t i = 0; i < request->put_many->n_pairs && walk->status == 0; i++) {
        need_key(walk, request->put_many->pairs[i]->key, WRITE);
    }
}

static void needs_delete(struct walk *walk, const Kv__Request *request)
{
    const Kv__Delete *command = request->delete_;
    const unsigned rights = command->return_previous ? BOTH : WRITE;

    need_keys(walk, command->keys, command->n_keys, rights);
    need_ranges(walk, command->ranges, command->n_ranges, rights);
}

static void needs_exists(struct walk *walk, const Kv__Request *request)
{
    need_keys(walk, request->exists->keys, request->exists->n_keys, READ);
}

static void needs_count(struct walk *walk, const Kv__Request *request)
{
    need_range(walk, request->count->range, request->count->permitted_only ? 0 : READ);
}

static void needs_range(struct walk *walk, const Kv__Request *request)
{
    need_range(walk, request->range->range, request->range->permitted_only ? 0 : READ);
}

static void needs_rename(struct walk *walk, const Kv__Request *request)
{
    need_key(walk, request->rename->key, BOTH);
    need_key(walk, request->rename->to, WRITE);
}

static void needs_database_swap(struct walk *walk, const Kv__Request *request)
{
    Kv__KeyRange ranges[2 * KV_DATABASE_RANGES_MAX];
    size_t n = kv_database_ranges(request->database_swap->first, ranges);

    n += kv_database_ranges(request->database_swap->second, ranges + n);
    for (size_t i = 0; i < n; i++) {
        need_range(walk, &ranges[i], BOTH);
    }
}

static void needs_copy(struct walk *walk, const Kv__Request *request)
{
    need_key(walk, request->copy->key, READ);
    need_key(walk, request->copy->to, WRITE);
}

static void needs_touch(struct walk *walk, const Kv__Request *request)
{
    need_keys(walk, request->touch->keys, request->touch->n_keys, WRITE);
}

static void needs_expire(struct walk *walk, const Kv__Request *request)
{
    const Kv__Expire *expire = request->expire;

    need_key(walk, expire->key, expire->return_value ? BOTH : WRITE);
    if (expire->expiry_case == KV__EXPIRE__EXPIRY_LEASE_ID) {
        need_lease(walk, expire->lease_id);
    }
}

static void needs_key_random(struct walk *walk, const Kv__Request *request)
{
    need_ranges(walk, request->key_random->ranges, request->key_random->n_ranges, READ);
}

static void needs_list_pop(struct walk *walk, const Kv__Request *request)
{
    const struct kv_command_wait wait = kv_command_wait(request);

    need_keys(walk, wait.keys, wait.n_keys, BOTH);
}

static void needs_list_move(struct walk *walk, const Kv__Request *request)
{
    need_key(walk, request->list_move->key, BOTH);
    need_key(walk, request->list_move->to, WRITE);
}

static void needs_set_combine(struct walk *walk, const Kv__Request *request)
{
    need_keys(walk, request->set_combine->keys, request->set_combine->n_keys, READ);
    need_store(walk, request->set_combine->store);
}

static void needs_zset_add(struct walk *walk, const Kv__Request *request)
{
    need_key(walk, request->zset_add->key, request->zset_add->increment ? BOTH : WRITE);
}

static void needs_zset_range(struct walk *walk, const Kv__Request *request)
{
    need_key(walk, request->zset_range->key, READ);
    need_store(walk, request->zset_range->store);
}

static void needs_zset_pop(struct walk *walk, const Kv__Request *request)
{
    needs_list_pop(walk, request);
}

static void needs_zset_combine(struct walk *walk, const Kv__Request *request)
{
    need_keys(walk, request->zset_combine->keys, request->zset_combine->n_keys, READ);
    need_store(walk, request->zset_combine->store);
}

/* A pattern needs every key that it can name, so a refusal tells nothing of the elements. */
static void need_pattern(struct walk *walk, ProtobufCBinaryData pattern)
{
    const uint8_t *star = pattern.len > 0 ? memchr(pattern.data, '*', pattern.len) : NULL;
    Kv__KeyRange range = KV__KEY_RANGE__INIT;

    if (star) {
        range.start = (ProtobufCBinaryData){(size_t)(star - pattern.data), pattern.data};
        range.special =
            range.start.len > 0 ? KV__KEY_RANGE__SPECIAL__PREFIX : KV__KEY_RANGE__SPECIAL__ALL;
        need_range(walk, &range, READ);
    }
}

static void needs_sort(struct walk *walk, const Kv__Request *request)
{
    const Kv__Sort *sort = request->sort;

    need_key(walk, sort->key, READ);
    need_pattern(walk, sort->by);
    for (size_t i = 0; i < sort->n_get; i++) {
        need_pattern(walk, sort->get[i]);
    }
    need_store(walk, sort->store);
}

static void needs_stream_read(struct walk *walk, const Kv__Request *request)
{
    need_keys(walk, request->stream_read->keys, request->stream_read->n_keys, READ);
}

static void needs_group_read(struct walk *walk, const Kv__Request *request)
{
    need_keys(walk, request->group_read->keys, request->group_read->n_keys, BOTH);
}

static void needs_bit_combine(struct walk *walk, const Kv__Request *request)
{
    need_keys(walk, request->bit_combine->keys, request->bit_combine->n_keys, READ);
    need_key(walk, request->bit_combine->store, WRITE);
}

static void needs_hll_count(struct walk *walk, const Kv__Request *request)
{
    need_keys(walk, request->hll_count->keys, request->hll_count->n_keys, READ);
}

static void needs_hll_merge(struct walk *walk, const Kv__Request *request)
{
    need_key(walk, request->hll_merge->key, BOTH);
    need_keys(walk, request->hll_merge->sources, request->hll_merge->n_sources, READ);
}

static void needs_geo_search(struct walk *walk, const Kv__Request *request)
{
    need_key(walk, request->geo_search->key, READ);
    need_store(walk, request->geo_search->store);
}

/* Both branches count, so that a refusal does not tell which of them would run. Validation has
 * bounded the depth. */
static void needs_txn(struct walk *walk, const Kv__Request *request)
{
    const Kv__Txn *txn = request->txn;

    for (size_t i = 0; i < txn->n_compares; i++) {
        need_range(walk, txn->compares[i]->range, READ);
    }
    for (size_t i = 0; i < txn->n_then && walk->status == 0; i++) {
        walk_request(walk, txn->then[i]);
    }
    for (size_t i = 0; i < txn->n_otherwise; i++) {
        walk_request(walk, txn->otherwise[i]);
    }
}

/* The machine checks each call of a script by itself. The declared keys need no right: they are
 * named for rates and the audit log. The prefix of another database is not in the request. */
static void needs_script(struct walk *walk, const Kv__Request *request)
{
    const Kv__Script *script = request->script;

    need_kind(walk, KV_NEED_LOGIN);
    need_keys(walk, script->keys, script->database == 0 ? script->n_keys : 0, 0);
}

static void needs_script_read(struct walk *walk, const Kv__Request *request)
{
    needs_script(walk, request);
}

static void needs_digest(struct walk *walk, const Kv__Request *request)
{
    need_range(walk, request->digest->range, READ);
}

static void needs_lease_revoke(struct walk *walk, const Kv__Request *request)
{
    need_lease(walk, request->lease_revoke->lease_id);
}

static void needs_lease_info(struct walk *walk, const Kv__Request *request)
{
    need_lease(walk, request->lease_info->lease_id);
}

static void needs_watch(struct walk *walk, const Kv__Request *request)
{
    need_range(walk, request->watch->range, READ);
}

static void needs_publish(struct walk *walk, const Kv__Request *request)
{
    need(walk,
         &(struct kv_need){.kind = KV_NEED_TOPIC,
                           .rights = WRITE,
                           .name = kv_slice_of_proto(request->publish->topic)});
}

struct kv_need kv_need_of_topic(struct kv_slice topic, bool is_pattern)
{
    struct kv_need of_topic = {.kind = KV_NEED_TOPIC, .rights = READ, .name = topic};

    for (size_t i = 0; is_pattern && i < topic.size; i++) {
        if (topic.data[i] != '\0' && strchr("*?[\\", topic.data[i])) {
            of_topic.kind = KV_NEED_TOPICS;
            of_topic.name.size = i;
            break;
        }
    }
    return of_topic;
}

static void needs_subscribe(struct walk *walk, const Kv__Request *request)
{
    const struct kv_need of_topic =
        kv_need_of_topic(kv_slice_of_proto(request->subscribe->topic), request->subscribe->pattern);

    need(walk, &of_topic);
}

static void needs_topic_list(struct walk *walk, const Kv__Request *request)
{
    need(walk,
         &(struct kv_need){.kind = KV_NEED_TOPICS,
                           .rights = READ,
                           .name = kv_slice_of_proto(request->topic_list->prefix)});
}

/* Compares sizes, so that a field that is added to UserSet later needs root by itself. */
static bool sets_password_only(const Kv__UserSet *set)
{
    Kv__UserSet password = KV__USER_SET__INIT;

    password.name = set->name;
    password.if_present = set->if_present;
    password.secret_case = set->secret_case;
    password.remove_passwords = set->remove_passwords;
    password.n_remove_passwords = set->n_remove_passwords;
    password.add_passwords = set->add_passwords;
    password.n_add_passwords = set->n_add_passwords;
    switch (set->secret_case) {
    case KV__USER_SET__SECRET_VERIFIER:
        password.verifier = set->verifier;
        break;
    case KV__USER_SET__SECRET_PASSWORD:
    case KV__USER_SET__SECRET_PASSWORD_SHA256:
        password.password = set->password;
        break;
    default:
        if (set->secret_case || set->n_remove_passwords + set->n_add_passwords == 0) {
            return false;
        }
    }
    return kv__user_set__get_packed_size(&password) == kv__user_set__get_packed_size(set);
}

static void needs_user_set(struct walk *walk, const Kv__Request *request)
{
    const Kv__UserSet *set = request->user_set;

    need(walk,
         &(struct kv_need){.kind = sets_password_only(set) ? KV_NEED_PASSWORD : KV_NEED_ROOT,
                           .name = kv_slice_str(set->name)});
}

/* A prefix or policy gives up keys to which a role with `operate` may have no right. */
static void needs_config_set(struct walk *walk, const Kv__Request *request)
{
    const Kv__ConfigSet *set = request->config_set;
    const bool evicts =
        set->text.len > 0 || (set->value != 0 && strcmp(set->name, "maxmemory-policy") == 0);

    need_kind(walk, evicts ? KV_NEED_ROOT : KV_NEED_OPERATE);
}

/* A raised revision cannot be lowered again. */
static void needs_compact(struct walk *walk, const Kv__Request *request)
{
    need_kind(walk, request->compact->raises ? KV_NEED_ROOT : KV_NEED_OPERATE);
}

/* The counts of a slot can tell that a key exists, and its size. */
static void needs_shard_get(struct walk *walk, const Kv__Request *request)
{
    need_kind(walk, request->shard_get->with_counts ? KV_NEED_OPERATE : KV_NEED_LOGIN);
}

/* ---------------------------------------------------------------- the table */

#define RULE_READS(name) need_key(walk, request->name->key, READ)
#define RULE_WRITES(name) need_key(walk, request->name->key, WRITE)
#define RULE_BOTH(name) need_key(walk, request->name->key, BOTH)
#define RULE_OWN(name) needs_##name(walk, request)
#define RULE_LOGIN(name) need_kind(walk, KV_NEED_LOGIN)
#define RULE_OPERATE(name) need_kind(walk, KV_NEED_OPERATE)
#define RULE_ROOT(name) need_kind(walk, KV_NEED_ROOT)
#define RULE_LINK(name) need_kind(walk, KV_NEED_LOGIN) /* and kv_command_needs_link() */
#define RULE_NOTHING(name) (void)0

static void walk_request(struct walk *walk, const Kv__Request *request)
{
    switch (request->command_case) {
#define ROW(name, tag, effect, flags, rule) \
    case KV__REQUEST__COMMAND_##tag:        \
        RULE_##rule(name);                  \
        return;
        KV_COMMAND_MAP(ROW) /* NOLINT(bugprone-branch-clone) */
#undef ROW
    case KV__REQUEST__COMMAND__NOT_SET:
    case _KV__REQUEST__COMMAND__CASE_IS_INT_SIZE:
        break;
    }
    need_kind(walk, KV_NEED_ROOT);
}

int kv_command_needs(const Kv__Request *request, kv_need_fn fn, void *arg)
{
    struct walk walk = {fn, arg, 0};

    walk_request(&walk, request);
    return walk.status;
}

enum rule {
    IS_ROOT,
    IS_NOTHING,
    IS_READS,
    IS_WRITES,
    IS_BOTH,
    IS_OWN,
    IS_LOGIN,
    IS_OPERATE,
    IS_LINK
};

static enum rule rule_of(const Kv__Request *request)
{
    static const uint8_t rules[] = {
#define ROW(name, tag, effect, flags, rule) [KV__REQUEST__COMMAND_##tag] = IS_##rule,
        KV_COMMAND_MAP(ROW)
#undef ROW
    };
    const size_t tag = (size_t)request->command_case;

    return tag < sizeof rules ? (enum rule)rules[tag] : IS_ROOT;
}

bool kv_command_needs_login(const Kv__Request *request)
{
    return rule_of(request) != IS_NOTHING;
}

bool kv_command_needs_link(const Kv__Request *request)
{
    return rule_of(request) == IS_LINK;
}
