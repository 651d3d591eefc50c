/* The operations on one table as a whole. */
#include "server/api/dynamodb/operations/jobs.h"
#include "server/api/dynamodb/streams/stream.h"

#include <inttypes.h>

enum { SAMPLE_ITEMS = 100, UUID_BYTES = 37 };

/* Finds the table of a parameter, with its current definition. */
static struct kv_dynamo_use *open_table(struct kv_dynamo_task *task, const char *parameter)
{
    struct kv_dynamo_work *work = &task->work;
    struct kv_dynamo_use *use = kv_dynamo_use_any(
        task, kv_dynamo_table_name(work, kv_dynamo_need(work, task->request, parameter)));

    if (!use || !kv_dynamo_confirm(task)) {
        return NULL;
    }
    use->minds_job = true;
    return use;
}

/* Returns a copy of the definition. Takes NULL. */
static struct kv_dynamo_table *begin_change(struct kv_dynamo_task *task,
                                            const struct kv_dynamo_use *use)
{
    if (use && use->table->job == KV_DYNAMO_DROP_TABLE) {
        kv_dynamo_fail(&task->work,
                       KV_DYNAMO_IN_USE,
                       "Table %.*s is being deleted",
                       KV_DYNAMO_SHOW(use->table->name));
    }
    return use ? kv_dynamo_table_copy(task, use->table) : NULL;
}

static void commit(struct kv_dynamo_task *task, const struct kv_dynamo_table *table)
{
    struct kv_dynamo_txn txn = {.task = task};

    kv_dynamo_txn_define(&txn, table);
    kv_dynamo_txn_run(&txn);
}

/* Counts the items and entries. Estimates their sizes from the first items, which are in the order
 * of their hashes. */
static struct kv_dynamo_facts gather_facts(struct kv_dynamo_task *task,
                                           const struct kv_dynamo_table *table)
{
    struct kv_dynamo_work *work = &task->work;
    struct kv_dynamo_facts facts = {.region = task->region};
    struct kv_dynamo_piece sample = {
        .span = kv_dynamo_span_of(work, (struct kv_dynamo_order){.table = table}),
        .limit = SAMPLE_ITEMS};
    const struct kv_dynamo_value *items[SAMPLE_ITEMS] = {0};
    struct kv_dynamo_txn txn = {.task = task};

    for (size_t i = 0; i < table->n_indexes; i++) {
        kv_dynamo_txn_count(
            &txn, kv_dynamo_span_of(work, (struct kv_dynamo_order){table, &table->indexes[i]}));
    }
    kv_dynamo_txn_count(&txn, sample.span);
    if (!kv_dynamo_txn_run(&txn)) {
        return facts;
    }
    /* An item beyond reply-limit must not keep its table from being deleted. */
    if (!kv_dynamo_read_piece(task, &sample) && work->error == KV_DYNAMO_VALIDATION) {
        work->error = KV_DYNAMO_OK;
    }
    for (size_t j = 0; j < sample.found.count; j++) {
        items[j] = kv_dynamo_stored_if_valid(work, table, &sample.found.rows[j]);
    }
    for (size_t i = 0; i <= table->n_indexes; i++) {
        const struct kv_dynamo_order order = {table,
                                              i < table->n_indexes ? &table->indexes[i] : NULL};
        struct kv_dynamo_size *size =
            order.index ? &facts.indexes[order.index->number] : &facts.table;
        uint64_t bytes = 0;

        for (size_t j = 0; j < sample.found.count; j++) {
            bytes += kv_dynamo_item_bytes(kv_dynamo_projected(work, order, items[j]));
        }
        size->count = txn.results[i].count;
        size->bytes = sample.found.count > 0 ? bytes * size->count / sample.found.count : 0;
    }
    return facts;
}

/* ---------------------------------------------------------------- tables */

static struct kv_slice new_uuid(struct kv_dynamo_task *task)
{
    const uint64_t a = kv_dynamo_random(task), b = kv_dynamo_random(task);
    char text[UUID_BYTES];

    (void)snprintf(text,
                   sizeof text,
                   "%08" PRIx64 "-%04" PRIx64 "-4%03" PRIx64 "-8%03" PRIx64 "-%012" PRIx64,
                   a >> 32,
                   a >> 16 & 0xffff,
                   a & 0xfff,
                   b & 0xfff,
                   b >> 16);
    return kv_dynamo_copy(&task->work, kv_slice_str(text));
}

static void refuse_taken_name(struct kv_dynamo_task *task, const struct kv_dynamo_table *table)
{
    struct kv_dynamo_use *use = open_table(task, "TableName");

    if (use && use->table->job == KV_DYNAMO_DROP_TABLE) {
        kv_dynamo_again(task, KV_DYNAMO_IN_USE, "A table of this name is still being deleted");
    } else if (use) {
        kv_dynamo_fail(&task->work,
                       KV_DYNAMO_IN_USE,
                       "Table already exists: %.*s",
                       KV_DYNAMO_SHOW(table->name));
    } else if (task->work.error == KV_DYNAMO_NOT_FOUND) {
        task->work.error = KV_DYNAMO_OK;
        kv_dynamo_again(task, KV_DYNAMO_IN_USE, "A table of this name has just been deleted");
    }
}

void kv_dynamo_create_table(struct kv_dynamo_task *task)
{
    struct kv_dynamo_work *work = &task->work;
    struct kv_dynamo_table *table = kv_dynamo_table_new(work, task->request);
    struct kv_dynamo_txn txn = {.task = task}, if_free = {.task = task}, create = {.task = task};
    struct kv_dynamo_span all, streams;

    if (!table || (table->key = kv_dynamo_definition_key(task, table->name)).size == 0) {
        return;
    }
    table->id = new_uuid(task);
    table->created_ms = (int64_t)kv_dynamo_unix_ms(task);
    if (table->stream.is_open) {
        kv_dynamo_txn_open_stream(&create, table);
    }
    kv_dynamo_txn_define(&create, table);
    /* Streams of an earlier table may still be there. */
    all = kv_dynamo_prefixed(work, kv_dynamo_table_prefix(table));
    streams = kv_dynamo_streams_span(task, table->name);
    kv_dynamo_txn_if_empty(&if_free, (struct kv_dynamo_span){all.start, streams.start});
    kv_dynamo_txn_if_empty(&if_free, (struct kv_dynamo_span){streams.end, all.end});
    kv_dynamo_txn_nest(&if_free, &create, NULL);
    kv_dynamo_txn_if_unchanged(&txn, table->key, 0);
    kv_dynamo_txn_nest(&txn, &if_free, NULL);
    kv_dynamo_txn_count(&txn, (struct kv_dynamo_span){.start = table->key});
    if (!kv_dynamo_txn_run(&txn)) {
        refuse_taken_name(task, table);
    } else if (txn.results[1].count > 0) {
        kv_dynamo_table_describe(&task->out,
                                 "TableDescription",
                                 table,
                                 &(struct kv_dynamo_facts){.region = task->region});
    } else if (txn.results[0].has_succeeded) {
        task->has_written = false;
        kv_dynamo_again(
            task, KV_DYNAMO_THROTTLING, "An earlier stream has the same label: try again");
    } else {
        task->has_written = false;
        kv_dynamo_fail(
            work,
            KV_DYNAMO_IN_USE,
            "Keys that belong to no table begin with %.*s: delete them, or choose another name",
            KV_DYNAMO_SHOW(kv_dynamo_table_prefix(table)));
    }
}

void kv_dynamo_describe_table(struct kv_dynamo_task *task)
{
    const struct kv_dynamo_use *use = open_table(task, "TableName");

    if (use) {
        const struct kv_dynamo_facts facts = gather_facts(task, use->table);

        kv_dynamo_table_describe(&task->out, "Table", use->table, &facts);
    }
}

void kv_dynamo_update_table(struct kv_dynamo_task *task)
{
    struct kv_dynamo_use *use = open_table(task, "TableName");
    struct kv_dynamo_table *table = begin_change(task, use);
    struct kv_dynamo_facts facts;
    struct kv_dynamo_txn txn = {.task = task};
    bool has_job;

    if (!table) {
        return;
    }
    facts = gather_facts(task, table);
    has_job = kv_dynamo_table_update(&task->work, table, task->request);
    if (table->is_on_demand && !use->table->is_on_demand) {
        table->on_demand_ms = (int64_t)kv_dynamo_unix_ms(task);
    }
    if (table->stream.is_open && !use->table->stream.is_open) {
        kv_dynamo_txn_open_stream(&txn, table);
    } else if (!table->stream.is_open && use->table->stream.is_open) {
        kv_dynamo_txn_close_stream(&txn, table);
    }
    if (!has_job) {
        kv_dynamo_txn_define(&txn, table);
        kv_dynamo_commit_definition(&txn);
    } else if (kv_dynamo_begin_job(&txn, use, table)) {
        kv_dynamo_end_job(table);
    }
    kv_dynamo_table_describe(&task->out, "TableDescription", table, &facts);
}

void kv_dynamo_delete_table(struct kv_dynamo_task *task)
{
    struct kv_dynamo_use *use = open_table(task, "TableName");
    struct kv_dynamo_table *table = use ? kv_dynamo_table_copy(task, use->table) : NULL;
    struct kv_dynamo_facts facts;
    struct kv_dynamo_txn txn = {.task = task};

    if (!table) {
        return;
    }
    if (table->is_protected) {
        kv_dynamo_refuse(
            &task->work,
            "Table %.*s has deletion protection: set DeletionProtectionEnabled to false first",
            KV_DYNAMO_SHOW(table->name));
    }
    facts = gather_facts(task, table);
    table->job = KV_DYNAMO_DROP_TABLE;
    if (table->stream.is_open) {
        table->stream.is_open = false;
        kv_dynamo_txn_close_stream(&txn, table);
    }
    kv_dynamo_begin_job(&txn, use, table);
    kv_dynamo_table_describe(&task->out, "TableDescription", table, &facts);
}

/* Gives the default quotas of an account at Amazon. kvd enforces no throughput. */
void kv_dynamo_describe_limits(struct kv_dynamo_task *task)
{
    enum { ACCOUNT_UNITS = 80000, TABLE_UNITS = 40000 };

    kv_json_put_uint(&task->out, "AccountMaxReadCapacityUnits", ACCOUNT_UNITS);
    kv_json_put_uint(&task->out, "AccountMaxWriteCapacityUnits", ACCOUNT_UNITS);
    kv_json_put_uint(&task->out, "TableMaxReadCapacityUnits", TABLE_UNITS);
    kv_json_put_uint(&task->out, "TableMaxWriteCapacityUnits", TABLE_UNITS);
}

/* ---------------------------------------------------------------- recovery */

static const struct kv_dynamo_use *open_for_backups(struct kv_dynamo_task *task)
{
    const struct kv_dynamo_use *use = open_table(task, "TableName");

    if (task->work.error == KV_DYNAMO_NOT_FOUND) {
        task->work.error = KV_DYNAMO_TABLE_NOT_FOUND;
    }
    return use;
}

void kv_dynamo_update_backups(struct kv_dynamo_task *task)
{
    struct kv_dynamo_work *work = &task->work;
    const uint8_t days = kv_dynamo_read_recovery(
        work, kv_dynamo_need(work, task->request, "PointInTimeRecoverySpecification"));
    struct kv_dynamo_table *table = begin_change(task, open_for_backups(task));

    if (table) {
        table->recovery_days = days;
        commit(task, table);
        kv_dynamo_recovery_describe(&task->out, table);
    }
}

void kv_dynamo_describe_backups(struct kv_dynamo_task *task)
{
    const struct kv_dynamo_use *use = open_for_backups(task);

    if (use) {
        kv_dynamo_recovery_describe(&task->out, use->table);
    }
}

/* ---------------------------------------------------------------- TTL */

void kv_dynamo_update_ttl(struct kv_dynamo_task *task)
{
    struct kv_dynamo_work *work = &task->work;
    const struct kv_dynamo_list wish =
        kv_dynamo_object(work, kv_dynamo_need(work, task->request, "TimeToLiveSpecification"));
    const bool enables = kv_dynamo_flag(work, kv_dynamo_need(work, wish, "Enabled"));
    const struct kv_slice name = kv_dynamo_string(work,
                                                  kv_dynamo_need(work, wish, "AttributeName"),
                                                  KV_DYNAMO_FROM_TO(1, KV_DYNAMO_NAME_BYTES_MAX));
    struct kv_dynamo_use *use = open_table(task, "TableName");
    struct kv_dynamo_table *table = begin_change(task, use);

    if (!table) {
        return;
    }
    kv_dynamo_end_job(table);
    if (table->ttl_attribute.size > 0 && !kv_slice_equal(table->ttl_attribute, name)) {
        kv_dynamo_refuse(work,
                         "TimeToLive is active on a different AttributeName: %.*s",
                         KV_DYNAMO_SHOW(table->ttl_attribute));
    } else if (enables == (table->ttl_attribute.size > 0)) {
        kv_dynamo_refuse(work, "TimeToLive is already %s", enables ? "enabled" : "disabled");
    }
    table->ttl_attribute = name;
    table->job = enables ? KV_DYNAMO_START_TTL : KV_DYNAMO_STOP_TTL;
    kv_dynamo_begin_job(&(struct kv_dynamo_txn){.task = task}, use, table);
    kv_json_begin_object(&task->out, "TimeToLiveSpecification");
    kv_json_put_bool(&task->out, "Enabled", enables);
    kv_json_put_text(&task->out, "AttributeName", name);
    kv_json_end_object(&task->out);
}

static const char *ttl_status(const struct kv_dynamo_table *table)
{
    if (table->job == KV_DYNAMO_START_TTL || table->job == KV_DYNAMO_STOP_TTL) {
        return table->job == KV_DYNAMO_START_TTL ? "ENABLING" : "DISABLING";
    }
    return table->ttl_attribute.size > 0 ? "ENABLED" : "DISABLED";
}

void kv_dynamo_describe_ttl(struct kv_dynamo_task *task)
{
    const struct kv_dynamo_use *use = open_table(task, "TableName");

    if (use) {
        kv_json_begin_object(&task->out, "TimeToLiveDescription");
        kv_json_put_string(&task->out, "TimeToLiveStatus", ttl_status(use->table));
        if (use->table->ttl_attribute.size > 0) {
            kv_json_put_text(&task->out, "AttributeName", use->table->ttl_attribute);
        }
        kv_json_end_object(&task->out);
    }
}

/* ---------------------------------------------------------------- tags */

static const struct kv_dynamo_use *open_resource(struct kv_dynamo_task *task)
{
    const struct kv_slice arn = kv_dynamo_string(
        &task->work, kv_dynamo_need(&task->work, task->request, "ResourceArn"), KV_DYNAMO_ANY);

    if (!kv_slice_has_prefix(arn, kv_slice_str("arn:"))) {
        kv_dynamo_refuse(&task->work,
                         "Invalid ResourceArn '%.*s': give the TableArn of DescribeTable",
                         KV_DYNAMO_SHOW(arn));
    }
    return open_table(task, "ResourceArn");
}

void kv_dynamo_tag(struct kv_dynamo_task *task)
{
    struct kv_dynamo_table *table = begin_change(task, open_resource(task));

    if (table) {
        const struct kv_dynamo_json *tags = kv_dynamo_need(&task->work, task->request, "Tags");

        if (task->work.is_strict) {
            kv_dynamo_array(&task->work, tags, KV_DYNAMO_FROM_TO(1, KV_DYNAMO_TAGS_MAX));
        }
        kv_dynamo_add_tags(&task->work, table, tags);
        commit(task, table);
    }
}

void kv_dynamo_untag(struct kv_dynamo_task *task)
{
    struct kv_dynamo_table *table = begin_change(task, open_resource(task));

    if (table) {
        kv_dynamo_remove_tags(
            &task->work, table, kv_dynamo_need(&task->work, task->request, "TagKeys"));
        commit(task, table);
    }
}

void kv_dynamo_list_tags(struct kv_dynamo_task *task)
{
    const struct kv_dynamo_use *use = open_resource(task);

    if (use) {
        kv_dynamo_tags_write(&task->out, use->table);
    }
}
