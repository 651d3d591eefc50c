/* The operations of kv.proto that the commands are made of. */
#include "common/assert.h"
#include "common/math/min_max.h"
#include "proto/bytes.h"
#include "server/api/memcached/commands/command.h"

#include <string.h>

/* A larger exptime is a Unix time. */
enum { RELATIVE_MAX_S = 30 * 24 * 60 * 60 };

/* ---------------------------------------------------------------- memory */

/* Leaves the words uncleared: this runs for each command. */
void kv_memcached_step_init(struct kv_memcached_step *step,
                            const struct kv_memcached_host *host,
                            struct kv_arena *arena,
                            struct kv_memcached_call *call)
{
    step->host = host;
    step->arena = arena;
    step->call = call;
    step->is_incomplete = step->lacks_memory = false;
    step->parts = step->parts_end = NULL;
}

bool kv_memcached_begin(struct kv_memcached_step *step,
                        const struct kv_memcached_host *host,
                        struct kv_arena *arena)
{
    struct kv_memcached_call *call = kv_arena_alloc(arena, sizeof *call);

    if (call) {
        *call = (struct kv_memcached_call){.name = "unknown", .prefix_bytes = host->prefix.size};
        kv_memcached_step_init(step, host, arena, call);
    }
    return call != NULL;
}

void *kv_memcached_alloc(struct kv_memcached_step *step, size_t size)
{
    void *memory = kv_arena_alloc(step->arena, size > 0 ? size : 1);

    step->lacks_memory |= !memory;
    return memory;
}

bool kv_memcached_copy(struct kv_memcached_step *step, struct kv_slice *bytes)
{
    uint8_t *copy = kv_memcached_alloc(step, bytes->size);

    if (copy && bytes->size > 0) {
        memcpy(copy, bytes->data, bytes->size);
    }
    bytes->data = copy;
    return copy != NULL;
}

bool kv_memcached_name(struct kv_memcached_step *step, struct kv_slice key, struct kv_slice *ret)
{
    const struct kv_slice prefix = step->host->prefix;
    uint8_t *name = kv_memcached_alloc(step, prefix.size + key.size);

    if (name) {
        memcpy(name, prefix.data, prefix.size);
        memcpy(name + prefix.size, key.data, key.size);
        *ret = (struct kv_slice){name, prefix.size + key.size};
    }
    return name != NULL;
}

bool kv_memcached_reserve(struct kv_memcached_step *step, uint32_t n_parts)
{
    step->parts = kv_memcached_alloc(step, n_parts * sizeof *step->parts);
    step->parts_end = step->parts ? step->parts + n_parts : NULL;
    step->call->n_operations = n_parts;
    return step->parts != NULL;
}

static union kv_memcached_part *take_part(struct kv_memcached_step *step)
{
    KV_ASSERT(step->parts != step->parts_end);
    return step->parts++;
}

static union kv_memcached_part *begin_operation(struct kv_memcached_step *step,
                                                Kv__Request__CommandCase command)
{
    union kv_memcached_part *part = take_part(step);

    part->request = (Kv__Request)KV__REQUEST__INIT;
    part->request.command_case = command;
    return part;
}

void kv_memcached_ask(struct kv_memcached_step *step,
                      Kv__Request *request,
                      kv_memcached_render_fn render)
{
    step->call->action = KV_MEMCACHED_ASK;
    step->call->request = request;
    step->call->render = render;
}

/* ---------------------------------------------------------------- expiry */

static struct kv_memcached_life life_for(const struct kv_memcached_host *host, uint64_t ttl_ms)
{
    ttl_ms = kv_min_u64(ttl_ms, host->ttl_max_ms);
    return (struct kv_memcached_life){.ttl_ms = ttl_ms, .seconds = (int64_t)(ttl_ms + 999) / 1000};
}

/* A cache may drop an item early, so a time beyond ttl-max is no error. */
struct kv_memcached_life kv_memcached_life_of(const struct kv_memcached_host *host, int64_t exptime)
{
    const uint64_t now_s = host->unix_ms / 1000;
    uint64_t left_s;

    if (exptime <= 0) {
        return exptime == 0 ? (struct kv_memcached_life){.seconds = -1}
                            : (struct kv_memcached_life){.until_ms = 1};
    }
    if (exptime <= RELATIVE_MAX_S) {
        return life_for(host, (uint64_t)exptime * 1000);
    }
    left_s = (uint64_t)exptime > now_s ? (uint64_t)exptime - now_s : 0;
    if (left_s > host->ttl_max_ms / 1000 && (now_s > 0 || exptime > UINT32_MAX)) {
        return life_for(host, host->ttl_max_ms);
    }
    return (struct kv_memcached_life){.until_ms = (uint64_t)exptime * 1000,
                                      .seconds = (int64_t)left_s};
}

/* ---------------------------------------------------------------- operations */

Kv__Request *kv_memcached_get(struct kv_memcached_step *step, struct kv_slice key)
{
    union kv_memcached_part *part = begin_operation(step, KV__REQUEST__COMMAND_GET);

    part->get = (Kv__Get)KV__GET__INIT;
    part->get.key = kv_proto_of_slice(key);
    part->request.get = &part->get;
    return &part->request;
}

Kv__Request *kv_memcached_ttl(struct kv_memcached_step *step, struct kv_slice key)
{
    union kv_memcached_part *part = begin_operation(step, KV__REQUEST__COMMAND_TTL);

    kv__ttl__init(&part->ttl);
    part->ttl.key = kv_proto_of_slice(key);
    part->request.ttl = &part->ttl;
    return &part->request;
}

Kv__Request *kv_memcached_exists(struct kv_memcached_step *step, struct kv_slice key)
{
    union kv_memcached_part *part = begin_operation(step, KV__REQUEST__COMMAND_EXISTS);

    kv__exists__init(&part->exists);
    part->key = kv_proto_of_slice(key);
    part->exists.keys = &part->key;
    part->exists.n_keys = 1;
    part->request.exists = &part->exists;
    return &part->request;
}

Kv__Request *kv_memcached_delete(struct kv_memcached_step *step, struct kv_slice key)
{
    union kv_memcached_part *part = begin_operation(step, KV__REQUEST__COMMAND_DELETE);

    kv__delete__init(&part->delete_);
    part->key = kv_proto_of_slice(key);
    part->delete_.keys = &part->key;
    part->delete_.n_keys = 1;
    part->request.delete_ = &part->delete_;
    return &part->request;
}

Kv__Request *kv_memcached_expire(struct kv_memcached_step *step,
                                 struct kv_slice key,
                                 const struct kv_memcached_life *life)
{
    union kv_memcached_part *part = begin_operation(step, KV__REQUEST__COMMAND_EXPIRE);
    Kv__Expire *expire = &part->expire;

    kv__expire__init(expire);
    expire->key = kv_proto_of_slice(key);
    if (life->ttl_ms > 0) {
        expire->expiry_case = KV__EXPIRE__EXPIRY_TTL_MS;
        expire->ttl_ms = life->ttl_ms;
    } else if (life->until_ms > 0) {
        expire->expiry_case = KV__EXPIRE__EXPIRY_UNTIL_MS;
        expire->until_ms = life->until_ms;
    } else {
        expire->expiry_case = KV__EXPIRE__EXPIRY_PERSIST;
        expire->persist = true;
    }
    part->request.expire = expire;
    return &part->request;
}

Kv__Request *
kv_memcached_fetch(struct kv_memcached_step *step, struct kv_slice key, int64_t exptime)
{
    struct kv_memcached_life life;
    Kv__Request *request;

    if (step->call->kind != KV_MEMCACHED_TOUCH) {
        return kv_memcached_get(step, key);
    }
    life = kv_memcached_life_of(step->host, exptime);
    request = kv_memcached_expire(step, key, &life);
    request->expire->return_value = true;
    return request;
}

const Kv__KeyValue *
kv_memcached_fetched(struct kv_memcached_call *call, const Kv__Reply *reply, uint64_t *ret_cas)
{
    const bool is_touch = reply->result_case == KV__REPLY__RESULT_EXPIRE;
    const Kv__KeyValue *kv;

    call->finds[reply->code == KV__CODE__OK ? KV_MEMCACHED_HIT : KV_MEMCACHED_MISS]++;
    if (reply->code != KV__CODE__OK) {
        return NULL;
    }
    kv = is_touch ? reply->expire->kv : reply->get->kv;
    *ret_cas = (uint64_t)(is_touch && reply->expire->done ? reply->revision : kv->mod_revision);
    return kv;
}

Kv__Request *kv_memcached_put(struct kv_memcached_step *step,
                              struct kv_slice value,
                              uint64_t flags,
                              const struct kv_memcached_life *life)
{
    union kv_memcached_part *part = begin_operation(step, KV__REQUEST__COMMAND_PUT);
    Kv__Put *put = &part->put;

    kv__put__init(put);
    put->key = kv_proto_of_slice(step->call->key);
    put->value = kv_proto_of_slice(value);
    put->flags = flags;
    if (!life) {
        put->expiry_case = KV__PUT__EXPIRY_KEEP;
        put->keep = true;
    } else if (life->ttl_ms > 0) {
        put->expiry_case = KV__PUT__EXPIRY_TTL_MS;
        put->ttl_ms = life->ttl_ms;
    } else if (life->until_ms > 0) {
        put->expiry_case = KV__PUT__EXPIRY_UNTIL_MS;
        put->until_ms = life->until_ms;
    }
    part->request.put = put;
    return &part->request;
}

Kv__Request *kv_memcached_mark(struct kv_memcached_step *step,
                               uint64_t kept_flags,
                               uint64_t flags,
                               const struct kv_memcached_life *life)
{
    Kv__Request *request = kv_memcached_put(step, kv_slice_of(NULL, 0), flags, life);

    request->put->keep_value = true;
    request->put->keep_flags = kept_flags;
    return request;
}

static Kv__Request *append(struct kv_memcached_step *step, struct kv_slice value, bool front)
{
    union kv_memcached_part *part = begin_operation(step, KV__REQUEST__COMMAND_APPEND);

    kv__append__init(&part->append);
    part->append.key = kv_proto_of_slice(step->call->key);
    part->append.value = kv_proto_of_slice(value);
    part->append.front = front;
    part->append.if_present = true;
    part->request.append = &part->append;
    return &part->request;
}

Kv__Request *kv_memcached_store(struct kv_memcached_step *step,
                                enum kv_memcached_mode mode,
                                struct kv_slice value,
                                uint64_t flags,
                                const struct kv_memcached_life *life)
{
    Kv__Request *request;

    if (mode == KV_MEMCACHED_MODE_APPEND || mode == KV_MEMCACHED_MODE_PREPEND) {
        /* An Append of nothing would leave the cas id as it is. */
        return value.size > 0 ? append(step, value, mode == KV_MEMCACHED_MODE_PREPEND)
                              : kv_memcached_mark(step, UINT64_MAX, 0, NULL);
    }
    request = kv_memcached_put(step, value, flags, life);
    if (mode == KV_MEMCACHED_MODE_ADD) {
        request->put->condition_case = KV__PUT__CONDITION_IF_ABSENT;
        request->put->if_absent = true;
    } else if (mode == KV_MEMCACHED_MODE_REPLACE) {
        request->put->condition_case = KV__PUT__CONDITION_IF_PRESENT;
        request->put->if_present = true;
    }
    return request;
}

Kv__Request *kv_memcached_add(struct kv_memcached_step *step, uint64_t delta)
{
    union kv_memcached_part *part = begin_operation(step, KV__REQUEST__COMMAND_COUNTER_ADD);
    Kv__CounterAdd *add = &part->add;

    kv__counter_add__init(add);
    add->key = kv_proto_of_slice(step->call->key);
    add->if_present = true;
    if (step->call->kind == KV_MEMCACHED_DECR) {
        add->unsigned_delta_case = KV__COUNTER_ADD__UNSIGNED_DELTA_DECREMENT;
        add->decrement = delta;
    } else {
        add->unsigned_delta_case = KV__COUNTER_ADD__UNSIGNED_DELTA_INCREMENT;
        add->increment = delta;
    }
    part->request.counter_add = add;
    return &part->request;
}

/* ---------------------------------------------------------------- transactions */

Kv__Request *kv_memcached_txn(struct kv_memcached_step *step)
{
    union kv_memcached_part *part = begin_operation(step, KV__REQUEST__COMMAND_TXN);

    kv__txn__init(&part->txn);
    part->txn.compares = part->compares;
    part->txn.then = part->then;
    part->txn.otherwise = part->otherwise;
    part->request.txn = &part->txn;
    return &part->request;
}

void kv_memcached_then(Kv__Request *txn, Kv__Request *operation)
{
    txn->txn->then[txn->txn->n_then++] = operation;
}

void kv_memcached_otherwise(Kv__Request *txn, Kv__Request *operation)
{
    txn->txn->otherwise[txn->txn->n_otherwise++] = operation;
}

static Kv__Compare *add_compare(struct kv_memcached_step *step,
                                Kv__Request *txn,
                                Kv__Compare__OperandCase operand,
                                Kv__Comparison comparison)
{
    union kv_memcached_part *part = take_part(step);

    kv__compare__init(&part->compare);
    kv__key_range__init(&part->range);
    part->range.start = kv_proto_of_slice(step->call->key);
    part->compare.range = &part->range;
    part->compare.operand_case = operand;
    part->compare.comparison = comparison;
    txn->txn->compares[txn->txn->n_compares++] = &part->compare;
    return &part->compare;
}

void kv_memcached_if_exists(struct kv_memcached_step *step, Kv__Request *txn, bool exists)
{
    add_compare(step, txn, KV__COMPARE__OPERAND_EXISTS, KV__COMPARISON__COMPARE_EQUAL)->exists =
        exists;
}

/* The cas id is the revision of the last change. No item has one of INT64_MAX or more. */
void kv_memcached_if_cas(struct kv_memcached_step *step,
                         Kv__Request *txn,
                         Kv__Comparison comparison,
                         uint64_t cas)
{
    add_compare(step, txn, KV__COMPARE__OPERAND_MOD_REVISION, comparison)->mod_revision =
        cas < INT64_MAX ? (int64_t)cas : INT64_MAX;
}

void kv_memcached_if_flags(struct kv_memcached_step *step,
                           Kv__Request *txn,
                           Kv__Comparison comparison,
                           uint64_t flags)
{
    add_compare(step, txn, KV__COMPARE__OPERAND_FLAGS, comparison)->flags = flags;
}

Kv__Request *
kv_memcached_guard(struct kv_memcached_step *step, Kv__Request *operation, uint64_t cas)
{
    Kv__Request *txn = kv_memcached_txn(step);

    kv_memcached_if_exists(step, txn, true);
    kv_memcached_if_cas(step, txn, KV__COMPARISON__COMPARE_EQUAL, cas);
    kv_memcached_then(txn, operation);
    kv_memcached_otherwise(txn, kv_memcached_exists(step, step->call->key));
    return txn;
}

enum kv_memcached_find kv_memcached_find_of(const Kv__Reply *reply)
{
    while (reply->result_case == KV__REPLY__RESULT_TXN) {
        reply = reply->txn->replies[0];
    }
    if (reply->result_case == KV__REPLY__RESULT_EXISTS) {
        return reply->exists->count > 0 ? KV_MEMCACHED_CONFLICT : KV_MEMCACHED_MISS;
    }
    if (reply->result_case == KV__REPLY__RESULT_DELETE) {
        return reply->delete_->deleted > 0 ? KV_MEMCACHED_HIT : KV_MEMCACHED_MISS;
    }
    return reply->code == KV__CODE__OK ? KV_MEMCACHED_HIT : KV_MEMCACHED_MISS;
}
