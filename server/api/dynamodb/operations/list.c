/* ListTables jumps from one table's keys to the next. Their order is not quite that of the names:
 * "log-1/" comes before "log/". So a name first has its beginnings looked up that '-' or '.'
 * follows. */
#include "server/api/dynamodb/operations/keys.h"

#include <string.h>

enum {
    PAGE_NAMES = 100,
    JUMPS_MAX = 10000, /* of one page; only keys of no table need so many */
};

struct listing {
    struct kv_dynamo_task *task;
    struct kv_slice seen; /* all names up to this one */
    struct kv_slice last; /* in the response */
    int64_t room;
    bool has_more;
};

static void add_names(struct listing *listing, struct kv_slice name)
{
    struct kv_dynamo_txn txn = {.task = listing->task};
    uint8_t sizes[KV_DYNAMO_NAME_BYTES_MAX] = {0};

    for (size_t size = 1; size <= name.size; size++) {
        const struct kv_slice part = kv_slice_of(name.data, size);

        if ((size == name.size || name.data[size] < '/') && kv_dynamo_is_name(part) &&
            kv_slice_compare(part, listing->seen) > 0) {
            sizes[txn.n_operations] = (uint8_t)size;
            kv_dynamo_txn_first(
                &txn,
                (struct kv_dynamo_span){.start = kv_dynamo_definition_key(listing->task, part)});
            listing->seen = part;
        }
    }
    if (txn.n_operations == 0 || !kv_dynamo_txn_run(&txn)) {
        return;
    }
    for (size_t i = 0; i < txn.n_operations; i++) {
        if (txn.results[i].count > 0 && listing->room == 0) {
            listing->has_more = true;
        } else if (txn.results[i].count > 0) {
            listing->room--;
            listing->last = kv_slice_of(name.data, sizes[i]);
            kv_json_put_text(&listing->task->out, NULL, listing->last);
        }
    }
}

/* Lists the table of this key, and returns where the next one may begin. */
static struct kv_slice visit(struct listing *listing, struct kv_slice key)
{
    struct kv_dynamo_work *work = &listing->task->work;
    struct kv_slice name = kv_slice_after(key, listing->task->service->options.prefix.size);
    const uint8_t *slash = memchr(name.data, '/', name.size);

    if (!slash) {
        return kv_dynamo_resume_key(work, key);
    }
    name.size = (size_t)(slash - name.data);
    if (kv_dynamo_is_name(name)) {
        add_names(listing, name);
    }
    return kv_dynamo_prefixed(work, kv_slice_of(key.data, (size_t)(slash - key.data) + 1)).end;
}

void kv_dynamo_list_tables(struct kv_dynamo_task *task)
{
    struct kv_dynamo_work *work = &task->work;
    const struct kv_slice prefix = task->service->options.prefix;
    const int64_t limit = kv_dynamo_integer(
        work, kv_dynamo_find(task->request, "Limit"), KV_DYNAMO_FROM_TO(1, PAGE_NAMES));
    struct listing listing = {
        .task = task,
        .seen = kv_dynamo_name(work, kv_dynamo_find(task->request, "ExclusiveStartTableName")),
        .room = limit > 0 ? limit : PAGE_NAMES};
    /* '-' and 'z' are the least and the greatest character of a name. */
    struct kv_dynamo_span span = {
        kv_dynamo_join(work, kv_dynamo_join(work, prefix, listing.seen), kv_slice_str("-")),
        kv_dynamo_join(work, prefix, kv_slice_str("{"))};

    kv_json_begin_array(&task->out, "TableNames");
    for (unsigned n = 0; !listing.has_more && kv_slice_compare(span.start, span.end) < 0; n++) {
        struct kv_dynamo_txn txn = {.task = task};

        if (n == JUMPS_MAX) {
            kv_dynamo_refuse(work,
                             "Too many keys that begin with '%.*s' belong to no table: set another "
                             "dynamodb-prefix",
                             KV_DYNAMO_SHOW(prefix));
        }
        kv_dynamo_txn_first(&txn, span);
        if (!kv_dynamo_txn_run(&txn) || txn.results->count == 0) {
            break;
        }
        span.start = visit(&listing, txn.results->rows->key);
    }
    kv_json_end_array(&task->out);
    if (listing.has_more) {
        kv_json_put_text(&task->out, "LastEvaluatedTableName", listing.last);
    }
}
