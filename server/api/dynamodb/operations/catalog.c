#include "server/api/dynamodb/operations/catalog.h"

#include "common/fiber.h"
#include "server/api/dynamodb/operations/keys.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

enum {
    CACHED_BYTES_MAX = 4 * 1024 * 1024,     /* of a thread: about 400 usual tables */
    DEFINITION_BYTES_MAX = 2 * 1024 * 1024, /* parsed: the largest has less than this */
    CHUNK_BYTES = 1024,
    JOB_CHECK_NS = 1000000000,
};

struct kv_dynamo_cached {
    struct kv_arena arena;
    const struct kv_dynamo_table *table;
    size_t n_holders; /* the cache, and tasks */
    /* For tasks that have only read, and for those that have written. So readers without the right
     * to take a job over cannot keep writers from it. */
    uint64_t job_check_ns[2];
    struct kv_dlink link;
};

/* ---------------------------------------------------------------- the cache */

static struct kv_dlist *chain_of(struct kv_dynamo_service *service, struct kv_slice name)
{
    return &service->definitions[XXH3_64bits(name.data, name.size) % KV_DYNAMO_CHAINS];
}

static struct kv_dynamo_cached *find(struct kv_dynamo_service *service, struct kv_slice name)
{
    KV_DLIST_FOR_EACH (cached, chain_of(service, name), struct kv_dynamo_cached, link) {
        if (kv_slice_equal(cached->table->name, name)) {
            return cached;
        }
    }
    return NULL;
}

static void release(struct kv_dynamo_cached *cached)
{
    if (--cached->n_holders == 0) {
        kv_arena_deinit(&cached->arena);
        free(cached);
    }
}

static void evict(struct kv_dynamo_service *service, struct kv_dynamo_cached *cached)
{
    if (cached && kv_dlink_is_linked(&cached->link)) {
        kv_dlist_remove(chain_of(service, cached->table->name), &cached->link);
        service->definition_bytes -= cached->arena.used_bytes;
        release(cached);
    }
}

static void evict_until(struct kv_dynamo_service *service, size_t bytes, size_t chain)
{
    for (; service->definition_bytes > bytes; chain++) {
        KV_DLIST_FOR_EACH_SAFE (cached,
                                &service->definitions[chain % KV_DYNAMO_CHAINS],
                                struct kv_dynamo_cached,
                                link) {
            evict(service, cached);
        }
    }
}

void kv_dynamo_catalog_clear(struct kv_dynamo_service *service)
{
    evict_until(service, 0, 0);
}

static struct kv_dynamo_cached *
parse(struct kv_dynamo_task *task, struct kv_slice name, const struct kv_dynamo_row *row)
{
    /* No pause, since only this stack knows the memory. */
    const unsigned steps = kv_fiber_allow(0);
    struct kv_dynamo_work work = {0};
    struct kv_dynamo_cached *cached;
    struct kv_dynamo_table *table;

    kv_arena_init_small(&work.arena, DEFINITION_BYTES_MAX, CHUNK_BYTES);
    table = kv_dynamo_table_read(&work, kv_dynamo_copy(&work, row->value));
    if (table) {
        if (!kv_slice_equal(table->name, name)) {
            kv_dynamo_refuse(&work, "It has the TableName %.*s", KV_DYNAMO_SHOW(table->name));
        }
        table->key = kv_dynamo_copy(&work, row->key);
        table->revision = row->revision;
    }
    (void)kv_fiber_allow(steps);
    cached = table && kv_dynamo_ok(&work) ? malloc(sizeof *cached) : NULL;
    if (cached) {
        *cached = (struct kv_dynamo_cached){.arena = work.arena, .table = table, .n_holders = 1};
        return cached;
    }
    kv_dynamo_fail_memory(&work);
    kv_dynamo_fail(&task->work,
                   KV_DYNAMO_INTERNAL,
                   "The key %.*s holds no valid definition of a table: restore or delete it. %s",
                   KV_DYNAMO_SHOW(row->key),
                   work.message);
    kv_arena_deinit(&work.arena);
    return NULL;
}

static struct kv_dynamo_cached *load(struct kv_dynamo_task *task, struct kv_slice name)
{
    struct kv_dynamo_service *service = task->service;
    struct kv_dynamo_txn txn = {.task = task};
    struct kv_dynamo_cached *cached;

    kv_dynamo_txn_get(&txn, kv_dynamo_definition_key(task, name));
    if (!kv_dynamo_txn_run(&txn) || txn.results->count == 0) {
        kv_dynamo_fail(&task->work,
                       KV_DYNAMO_NOT_FOUND,
                       "Requested resource not found: Table: %.*s not found",
                       KV_DYNAMO_SHOW(name));
        return NULL;
    }
    cached = find(service, name);
    if (cached && cached->table->revision == txn.results->rows->revision) {
        return cached;
    }
    evict(service, cached);
    cached = parse(task, name, txn.results->rows);
    if (cached) {
        evict_until(
            service, CACHED_BYTES_MAX - cached->arena.used_bytes, task->id % KV_DYNAMO_CHAINS);
        kv_dlist_prepend(chain_of(service, name), &cached->link);
        service->definition_bytes += cached->arena.used_bytes;
    }
    return cached;
}

/* ---------------------------------------------------------------- the tables of a task */

struct kv_dynamo_use *kv_dynamo_use_any(struct kv_dynamo_task *task, struct kv_slice name)
{
    struct kv_dynamo_use *use;

    KV_DLIST_FOR_EACH (known, &task->uses, struct kv_dynamo_use, link) {
        if (kv_dynamo_ok(&task->work) && kv_slice_equal(known->table->name, name)) {
            return known;
        }
    }
    use = kv_dynamo_alloc(&task->work, 1, sizeof *use);
    if (!use) {
        return NULL;
    }
    *use = (struct kv_dynamo_use){.cached = find(task->service, name)};
    if (!use->cached) {
        use->cached = load(task, name);
        use->is_confirmed = true;
    }
    if (!use->cached) {
        return NULL;
    }
    use->cached->n_holders++;
    use->table = use->cached->table;
    task->table_bytes += use->cached->arena.used_bytes;
    kv_dlist_append(&task->uses, &use->link);
    return use;
}

static struct kv_dynamo_use *use_live(struct kv_dynamo_task *task,
                                      const struct kv_dynamo_json *name)
{
    struct kv_dynamo_use *use = kv_dynamo_use_any(task, kv_dynamo_table_name(&task->work, name));

    /* Amazon does not name the table to a request for items. */
    if (use ? use->table->job == KV_DYNAMO_DROP_TABLE : task->work.error == KV_DYNAMO_NOT_FOUND) {
        task->work.error = KV_DYNAMO_OK;
        kv_dynamo_fail(&task->work, KV_DYNAMO_NOT_FOUND, "Requested resource not found");
        return NULL;
    }
    if (use) {
        use->label = name->text;
    }
    return use;
}

struct kv_dynamo_use *kv_dynamo_use_table(struct kv_dynamo_task *task, struct kv_dynamo_list object)
{
    return use_live(task, kv_dynamo_need(&task->work, object, "TableName"));
}

struct kv_dynamo_use *kv_dynamo_use_member(struct kv_dynamo_task *task,
                                           const struct kv_dynamo_json *member)
{
    return use_live(task,
                    &(struct kv_dynamo_json){.kind = KV_JSON_STRING,
                                             .name = kv_slice_str("TableName in RequestItems"),
                                             .text = member->name});
}

void kv_dynamo_release_tables(struct kv_dynamo_task *task)
{
    KV_DLIST_FOR_EACH (use, &task->uses, struct kv_dynamo_use, link) {
        release(use->cached);
    }
    task->uses = (struct kv_dlist){0};
    task->table_bytes = 0;
}

bool kv_dynamo_note_comparison(struct kv_dynamo_task *task, bool are_current)
{
    KV_DLIST_FOR_EACH (use, &task->uses, struct kv_dynamo_use, link) {
        use->is_confirmed = are_current;
        if (!are_current) {
            evict(task->service, use->cached);
        }
    }
    return are_current || kv_dynamo_again(task,
                                          KV_DYNAMO_THROTTLING,
                                          "The table's definition has changed: try again");
}

bool kv_dynamo_confirm(struct kv_dynamo_task *task)
{
    KV_DLIST_FOR_EACH (use, &task->uses, struct kv_dynamo_use, link) {
        if (!use->is_confirmed) {
            return kv_dynamo_txn_run(&(struct kv_dynamo_txn){.task = task});
        }
    }
    return kv_dynamo_ok(&task->work);
}

void kv_dynamo_confirm_refusal(struct kv_dynamo_task *task)
{
    const enum kv_dynamo_error error = task->work.error;

    if (error == KV_DYNAMO_VALIDATION || error == KV_DYNAMO_SERIALIZATION ||
        error == KV_DYNAMO_NOT_FOUND) {
        /* The message stays unless another error replaces it. */
        task->work.error = KV_DYNAMO_OK;
        if (kv_dynamo_confirm(task)) {
            task->work.error = error;
        }
    }
}

bool kv_dynamo_find_job(struct kv_dynamo_task *task, char ret_name[KV_DYNAMO_NAME_BYTES_MAX + 1])
{
    KV_DLIST_FOR_EACH (use, &task->uses, struct kv_dynamo_use, link) {
        uint64_t *check_ns = &use->cached->job_check_ns[task->has_written];

        if (use->has_new_job || (use->table->job != KV_DYNAMO_NO_JOB && use->is_confirmed &&
                                 (use->minds_job || kv_dynamo_now_ns(task) >= *check_ns))) {
            *check_ns = kv_dynamo_now_ns(task) + JOB_CHECK_NS;
            memcpy(ret_name, use->table->name.data, use->table->name.size);
            ret_name[use->table->name.size] = '\0';
            return true;
        }
    }
    return false;
}
