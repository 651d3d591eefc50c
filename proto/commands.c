#include "proto/commands.h"

#include "common/assert.h"
#include "common/inline.h"
#include "common/limits.h"

#include <stddef.h>
#include <stdint.h>

enum effect {
    ABSENT, /* not in kv.proto */
    READ,
    WRITE,
    WRITE_IF_STORED,
    WRITE_IF_WAITS,
    WRITE_OR_DRY,
    READ_OR_STREAM,
    TXN,
    SUBSCRIPTION,
    NODE,
    NODE_STREAM,
};

static const struct row {
    uint8_t effect; /* enum effect */
    uint8_t flags;
} rows[] = {
#define ROW(name, tag, effect, flags, rule) [KV__REQUEST__COMMAND_##tag] = {effect, flags},
    KV_COMMAND_MAP(ROW)
#undef ROW
};

/* Never called. It does not compile when kv.proto has a command without a row: there is no default,
 * and this warning is an error in every build. */
#pragma GCC diagnostic push
#pragma GCC diagnostic error "-Wswitch"
__attribute__((unused)) static void check_rows(Kv__Request__CommandCase command)
{
    switch (command) {
#define ROW(name, tag, ...) case KV__REQUEST__COMMAND_##tag:
        KV_COMMAND_MAP(ROW)
#undef ROW
    case KV__REQUEST__COMMAND__NOT_SET:
    case _KV__REQUEST__COMMAND__CASE_IS_INT_SIZE:
        break;
    }
}
#pragma GCC diagnostic pop

static const struct row *row_of(const Kv__Request *request)
{
    size_t tag = (size_t)request->command_case;

    return &rows[tag < sizeof rows / sizeof rows[0] ? tag : 0];
}

static bool is_stored(const Kv__Request *request)
{
    if (request->command_case == KV__REQUEST__COMMAND_SET_COMBINE) {
        return request->set_combine->store.len > 0;
    }
    if (request->command_case == KV__REQUEST__COMMAND_SORT) {
        return request->sort->store.len > 0;
    }
    if (request->command_case == KV__REQUEST__COMMAND_ZSET_RANGE) {
        return request->zset_range->store.len > 0;
    }
    if (request->command_case == KV__REQUEST__COMMAND_GEO_SEARCH) {
        return request->geo_search->store.len > 0;
    }
    KV_ASSERT(request->command_case == KV__REQUEST__COMMAND_ZSET_COMBINE);
    return request->zset_combine->store.len > 0;
}

/* ---------------------------------------------------------------- transactions */

struct question {
    bool (*is_one)(const Kv__Request *operation);
    unsigned depth_max; /* of transactions within each other; this bounds the recursion */
    bool deeper;        /* the answer for what is deeper, which servers refuse */
};

static bool
any_in(Kv__Request *const *operations, size_t n, unsigned depth, const struct question *question);

/* Is an operation of either branch one, at any depth? */
static bool any_operation(const Kv__Txn *txn, unsigned depth, const struct question *question)
{
    if (depth > question->depth_max) {
        return question->deeper;
    }
    return any_in(txn->then, txn->n_then, depth, question) ||
           any_in(txn->otherwise, txn->n_otherwise, depth, question);
}

static bool
any_in(Kv__Request *const *operations, size_t n, unsigned depth, const struct question *question)
{
    for (size_t i = 0; i < n; i++) {
        if (operations[i]->command_case == KV__REQUEST__COMMAND_TXN
                ? any_operation(operations[i]->txn, depth + 1, question)
                : question->is_one(operations[i])) {
            return true;
        }
    }
    return false;
}

static bool is_any(const Kv__Request *request, const struct question *question)
{
    return request->command_case == KV__REQUEST__COMMAND_TXN
               ? any_operation(request->txn, 1, question)
               : question->is_one(request);
}

/* ---------------------------------------------------------------- the answers */

static KV_APART enum kv_command_class classify(const Kv__Request *request)
{
    switch ((enum effect)row_of(request)->effect) {
    case READ:
        return KV_COMMAND_READ;
    case WRITE:
        return KV_COMMAND_WRITE;
    case WRITE_IF_STORED:
        return is_stored(request) ? KV_COMMAND_WRITE : KV_COMMAND_READ;
    case WRITE_IF_WAITS:
        return kv_command_waits(request) ? KV_COMMAND_WRITE : KV_COMMAND_READ;
    case WRITE_OR_DRY:
        return request->user_set->dry_run ? KV_COMMAND_READ : KV_COMMAND_WRITE;
    case READ_OR_STREAM:
        return request->range->stream ? KV_COMMAND_STREAM : KV_COMMAND_READ;
    case TXN:
        return kv_command_writes(request) ? KV_COMMAND_WRITE : KV_COMMAND_READ;
    case SUBSCRIPTION:
        return KV_COMMAND_SUBSCRIBE;
    case NODE:
        return KV_COMMAND_NODE;
    case NODE_STREAM:
        return KV_COMMAND_STREAM;
    case ABSENT:
        break;
    }
    return request->command_case == KV__REQUEST__COMMAND__NOT_SET ? KV_COMMAND_NONE
                                                                  : KV_COMMAND_UNSUPPORTED;
}

KV_INLINE enum kv_command_class kv_command_classify(const Kv__Request *request)
{
    const enum effect effect = row_of(request)->effect;

    return effect == WRITE  ? KV_COMMAND_WRITE
           : effect == READ ? KV_COMMAND_READ
                            : classify(request);
}

unsigned kv_command_flags(const Kv__Request *request)
{
    return row_of(request)->flags;
}

static bool is_write(const Kv__Request *request)
{
    return kv_command_classify(request) == KV_COMMAND_WRITE;
}

bool kv_command_writes(const Kv__Request *request)
{
    return request->command_case == KV__REQUEST__COMMAND_TXN
               ? any_operation(
                     request->txn, 1, &(struct question){is_write, KV_TXN_DEPTH_MAX, false})
               : is_write(request);
}

static struct kv_command_wait
wait_for(Kv__Type type, uint64_t block_ms, const ProtobufCBinaryData *keys, size_t n_keys)
{
    return (struct kv_command_wait){
        .block_ms = block_ms, .keys = keys, .n_keys = n_keys, .type = type};
}

KV_INLINE struct kv_command_wait kv_command_wait(const Kv__Request *request)
{
    const Kv__ListPop *list_pop = request->list_pop;
    const Kv__ZSetPop *zset_pop = request->zset_pop;
    const Kv__StreamRead *read = request->stream_read;
    const Kv__GroupRead *group_read = request->group_read;
    struct kv_command_wait wait;

    switch (request->command_case) {
    case KV__REQUEST__COMMAND_LIST_POP:
        return wait_for(KV__TYPE__TYPE_LIST,
                        list_pop->block_ms,
                        list_pop->n_keys > 0 ? list_pop->keys : &list_pop->key,
                        list_pop->n_keys > 0 ? list_pop->n_keys : 1);
    case KV__REQUEST__COMMAND_ZSET_POP:
        return wait_for(KV__TYPE__TYPE_ZSET,
                        zset_pop->block_ms,
                        zset_pop->n_keys > 0 ? zset_pop->keys : &zset_pop->key,
                        zset_pop->n_keys > 0 ? zset_pop->n_keys : 1);
    case KV__REQUEST__COMMAND_LIST_MOVE:
        return wait_for(
            KV__TYPE__TYPE_LIST, request->list_move->block_ms, &request->list_move->key, 1);
    case KV__REQUEST__COMMAND_STREAM_READ:
        wait = wait_for(KV__TYPE__TYPE_STREAM, read->block_ms, read->keys, read->n_keys);
        wait.positions = read->positions;
        wait.n_positions = read->n_positions;
        return wait;
    case KV__REQUEST__COMMAND_GROUP_READ:
        wait = wait_for(
            KV__TYPE__TYPE_STREAM, group_read->block_ms, group_read->keys, group_read->n_keys);
        wait.group = &group_read->group;
        wait.positions = group_read->positions;
        wait.n_positions = group_read->n_positions;
        return wait;
    default:
        return (struct kv_command_wait){0};
    }
}

KV_INLINE uint64_t *kv_command_block_ms(const Kv__Request *request)
{
    /* Each request asks this eight times, and the most frequent commands have lower tags. */
    if (request->command_case < KV__REQUEST__COMMAND_LIST_POP) {
        return NULL;
    }
    switch (request->command_case) {
    case KV__REQUEST__COMMAND_LIST_POP:
        return &request->list_pop->block_ms;
    case KV__REQUEST__COMMAND_ZSET_POP:
        return &request->zset_pop->block_ms;
    case KV__REQUEST__COMMAND_LIST_MOVE:
        return &request->list_move->block_ms;
    case KV__REQUEST__COMMAND_STREAM_READ:
        return &request->stream_read->block_ms;
    case KV__REQUEST__COMMAND_GROUP_READ:
        return &request->group_read->block_ms;
    default:
        return NULL;
    }
}

KV_INLINE bool kv_command_waits(const Kv__Request *request)
{
    const uint64_t *block_ms = kv_command_block_ms(request);

    return block_ms && *block_ms > 0;
}

void kv_command_wait_not(Kv__Request *request)
{
    uint64_t *block_ms = kv_command_block_ms(request);

    if (block_ms) {
        *block_ms = 0;
    }
}

size_t kv_user_set_passwords(const Kv__UserSet *set, Kv__Password ret[KV_SET_PASSWORDS_MAX])
{
    size_t n = 0;

    kv__password__init(&ret[0]);
    if (set->secret_case == KV__USER_SET__SECRET_VERIFIER) {
        ret[n].secret_case = KV__PASSWORD__SECRET_VERIFIER;
        ret[n++].verifier = set->verifier;
    } else if (set->secret_case == KV__USER_SET__SECRET_PASSWORD) {
        ret[n].secret_case = KV__PASSWORD__SECRET_PLAIN;
        ret[n++].plain = set->password;
    } else if (set->secret_case == KV__USER_SET__SECRET_PASSWORD_SHA256) {
        ret[n].secret_case = KV__PASSWORD__SECRET_SHA256;
        ret[n++].sha256 = set->password_sha256;
    }
    for (size_t i = 0; i < set->n_remove_passwords && i < KV_USER_PASSWORDS_MAX; i++) {
        ret[n++] = *set->remove_passwords[i];
    }
    for (size_t i = 0; i < set->n_add_passwords && i < KV_USER_PASSWORDS_MAX; i++) {
        ret[n++] = *set->add_passwords[i];
    }
    return n;
}

static KV_APART bool names_password(const Kv__UserSet *set)
{
    Kv__Password passwords[KV_SET_PASSWORDS_MAX];

    for (size_t i = kv_user_set_passwords(set, passwords); i > 0; i--) {
        if (kv_password_needs_hash(&passwords[i - 1])) {
            return true;
        }
    }
    return false;
}

bool kv_command_has_password(const Kv__Request *request)
{
    return request->command_case == KV__REQUEST__COMMAND_USER_SET &&
           names_password(request->user_set);
}

static bool may_grow(const Kv__Request *request)
{
    if (request->command_case == KV__REQUEST__COMMAND_JSON_EDIT) {
        return request->json_edit->n_values > 0 ||
               request->json_edit->operation == KV__JSON_EDIT__OPERATION__TOGGLE;
    }
    return kv_command_flags(request) & KV_GROWS && is_write(request);
}

bool kv_command_counts_in_pieces(const Kv__Request *request)
{
    const Kv__Range *range = request->range;

    if (request->command_case != KV__REQUEST__COMMAND_RANGE) {
        return request->command_case == KV__REQUEST__COMMAND_COUNT;
    }
    return range->count_only &&
           (!range->with_total ||
            (!range->limit && !range->min_mod_revision && !range->max_mod_revision &&
             !range->min_create_revision && !range->max_create_revision));
}

bool kv_command_grows(const Kv__Request *request)
{
    return is_any(request, &(struct question){may_grow, KV_TXN_DEPTH_MAX, false});
}

static bool is_once_only(const Kv__Request *request)
{
    enum kv_command_class cls = kv_command_classify(request);

    return cls != KV_COMMAND_READ && !kv_command_is_stream(cls) &&
           !(kv_command_flags(request) & KV_REPEATABLE);
}

bool kv_command_is_repeatable(const Kv__Request *request)
{
    /* Deeper than servers accept today: a later one may accept more. */
    return !is_any(request, &(struct question){is_once_only, 2 * KV_TXN_DEPTH_MAX, true});
}
