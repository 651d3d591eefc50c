/* ConsumedCapacity, by Amazon's rules. kvd limits nothing by it, but clients pace themselves. */
#include "server/api/dynamodb/operations/catalog.h"

void kv_dynamo_capacity_begin(struct kv_dynamo_task *task)
{
    static const char *const words[] = {"NONE", "TOTAL", "INDEXES", NULL};

    task->capacity =
        kv_dynamo_word(&task->work, kv_dynamo_find(task->request, "ReturnConsumedCapacity"), words);
}

uint32_t kv_dynamo_units(uint64_t bytes, unsigned unit_bytes)
{
    return bytes > 0 ? (uint32_t)((bytes + unit_bytes - 1) / unit_bytes) : 1;
}

static void write_units(struct kv_json_writer *out, uint32_t halves, const char *second_name)
{
    kv_json_put_format(out, "CapacityUnits", "%u.%u", halves / 2, halves % 2 * 5);
    if (second_name) {
        kv_json_put_format(out, second_name, "%u.%u", halves / 2, halves % 2 * 5);
    }
}

static void write_indexes(struct kv_json_writer *out,
                          const struct kv_dynamo_use *use,
                          bool is_local,
                          const char *second_name)
{
    size_t n = 0;

    for (size_t i = 0; i < use->table->n_indexes; i++) {
        const struct kv_dynamo_index *index = &use->table->indexes[i];

        if (index->is_local != is_local || use->index_halves[index->number] == 0) {
            continue;
        }
        if (n++ == 0) {
            kv_json_begin_object(out, kv_dynamo_index_lists[is_local]);
        }
        kv_json_put_name(out, index->name);
        kv_json_begin_object(out, NULL);
        write_units(out, use->index_halves[index->number], second_name);
        kv_json_end_object(out);
    }
    if (n > 0) {
        kv_json_end_object(out);
    }
}

static void write_tables(struct kv_dynamo_task *task, const char *name, const char *second_name)
{
    struct kv_json_writer *out = &task->out;

    KV_DLIST_FOR_EACH (use, &task->uses, struct kv_dynamo_use, link) {
        uint32_t total = use->halves;

        for (size_t i = 0; i < KV_DYNAMO_INDEXES_MAX; i++) {
            total += use->index_halves[i];
        }
        kv_json_begin_object(out, name);
        kv_json_put_text(out, "TableName", use->label);
        write_units(out, total, second_name);
        if (task->capacity == KV_DYNAMO_BY_INDEX) {
            kv_json_begin_object(out, "Table");
            write_units(out, use->halves, second_name);
            kv_json_end_object(out);
            write_indexes(out, use, false, second_name);
            write_indexes(out, use, true, second_name);
        }
        kv_json_end_object(out);
    }
}

void kv_dynamo_capacity_write(struct kv_dynamo_task *task)
{
    if (task->capacity != KV_DYNAMO_NO_CAPACITY) {
        write_tables(task, "ConsumedCapacity", NULL);
    }
}

void kv_dynamo_capacities_write(struct kv_dynamo_task *task, const char *second_name)
{
    if (task->capacity != KV_DYNAMO_NO_CAPACITY) {
        kv_json_begin_array(&task->out, "ConsumedCapacity");
        write_tables(task, NULL, second_name);
        kv_json_end_array(&task->out);
    }
}
