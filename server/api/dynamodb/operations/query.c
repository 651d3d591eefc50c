/* Query, Scan and the pages of SELECT. A page is read in pieces, all at the revision of the first.
 */
#include "common/math/min_max.h"
#include "server/api/dynamodb/operations/items.h"

#include <string.h>

enum {
    FIRST_PIECE_KEYS = 16,
    PIECE_KEYS_MAX = 1000,
    SEGMENTS_MAX = 1000000,
    /* In one page. Entries without an item are left only by another protocol. */
    SKIPPED_MAX = 100000,
};

enum select { ALL_ATTRIBUTES, ALL_PROJECTED_ATTRIBUTES, SPECIFIC_ATTRIBUTES, COUNT };

struct page {
    struct kv_dynamo_task *task;
    struct kv_dynamo_use *use;
    struct kv_dynamo_order order;
    struct kv_dynamo_expressions expressions;
    enum select select;
    enum kv_dynamo_weight weight;
    uint64_t limit;
    struct kv_dynamo_piece piece;

    uint64_t n_scanned, n_matched, n_skipped;
    uint64_t bytes; /* by Amazon's count */
    uint64_t stored_bytes, looked_bytes;
    const struct kv_dynamo_value *last; /* the item that has filled the page */
    struct kv_slice last_key;           /* in the order of the page */
};

/* ---------------------------------------------------------------- the request */

uint64_t kv_dynamo_read_limit(struct kv_dynamo_task *task)
{
    const int64_t limit = kv_dynamo_integer(
        &task->work, kv_dynamo_find(task->request, "Limit"), KV_DYNAMO_FROM_TO(1, INT64_MAX));

    return limit > 0 ? (uint64_t)limit : UINT64_MAX;
}

struct kv_dynamo_order kv_dynamo_read_order(struct kv_dynamo_work *work,
                                            const struct kv_dynamo_table *table,
                                            const struct kv_dynamo_json *index_name)
{
    const struct kv_slice name = kv_dynamo_name(work, index_name);
    const struct kv_dynamo_index *index = kv_dynamo_find_index(table, name);
    const enum kv_dynamo_job job = index ? kv_dynamo_job_of(table, index) : KV_DYNAMO_NO_JOB;

    if (job == KV_DYNAMO_FILL_INDEX) {
        kv_dynamo_refuse(work,
                         "Cannot read from backfilling global secondary index: %.*s",
                         KV_DYNAMO_SHOW(name));
    } else if (name.size > 0 && (!index || job == KV_DYNAMO_DROP_INDEX)) {
        kv_dynamo_refuse(
            work, "The table does not have the specified index: %.*s", KV_DYNAMO_SHOW(name));
    }
    return (struct kv_dynamo_order){table, index};
}

/* Reads the member Select, which may be NULL, and checks what the page asks of its index. */
static void read_select(struct page *page, const struct kv_dynamo_json *json)
{
    static const char *const words[] = {
        "ALL_ATTRIBUTES", "ALL_PROJECTED_ATTRIBUTES", "SPECIFIC_ATTRIBUTES", "COUNT", NULL};
    struct kv_dynamo_work *work = &page->task->work;
    const struct kv_dynamo_program *projection = page->expressions.projection;
    const struct kv_dynamo_index *index = page->order.index;
    const bool is_global = index && !index->is_local;
    const enum select implied = projection ? SPECIFIC_ATTRIBUTES : ALL_PROJECTED_ATTRIBUTES;
    const struct kv_slice *name;

    page->select = json ? kv_dynamo_word(work, json, words) : implied;
    if ((page->select == SPECIFIC_ATTRIBUTES) != (projection != NULL)) {
        kv_dynamo_refuse(work,
                         "Select %s %s a ProjectionExpression or AttributesToGet",
                         words[page->select],
                         projection ? "cannot have" : "needs");
    } else if (json && page->select == ALL_PROJECTED_ATTRIBUTES && !index) {
        kv_dynamo_refuse(work, "Select ALL_PROJECTED_ATTRIBUTES needs an IndexName");
    } else if (page->select == ALL_ATTRIBUTES && is_global && index->projection != KV_DYNAMO_ALL) {
        kv_dynamo_refuse(work,
                         "Select ALL_ATTRIBUTES: the global secondary index %.*s does not project "
                         "all attributes",
                         KV_DYNAMO_SHOW(index->name));
    }
    if (work->is_strict && is_global && page->weight == KV_DYNAMO_CONSISTENT) {
        kv_dynamo_refuse(work,
                         "Consistent reads are not supported on global secondary indexes: read "
                         "%.*s without ConsistentRead",
                         KV_DYNAMO_SHOW(index->name));
    }
    for (size_t i = 0; is_global && (name = kv_dynamo_path_root(projection, i)); i++) {
        if (!kv_dynamo_is_projected(page->order, *name)) {
            kv_dynamo_refuse(work,
                             "The global secondary index %.*s does not project %.*s",
                             KV_DYNAMO_SHOW(index->name),
                             KV_DYNAMO_SHOW(*name));
            return;
        }
    }
}

static bool begin_page(struct page *page, unsigned takes)
{
    struct kv_dynamo_task *task = page->task;
    struct kv_dynamo_work *work = &task->work;

    page->limit = kv_dynamo_read_limit(task);
    page->weight = kv_dynamo_read_weight(work, task->request);
    kv_dynamo_capacity_begin(task);
    kv_dynamo_compile(work, task->request, takes | KV_DYNAMO_TAKES_PROJECTION, &page->expressions);
    page->use = kv_dynamo_use_table(task, task->request);
    if (!page->use) {
        return false;
    }
    page->order =
        kv_dynamo_read_order(work, page->use->table, kv_dynamo_find(task->request, "IndexName"));
    read_select(page, kv_dynamo_find(task->request, "Select"));
    return kv_dynamo_ok(work);
}

/* Leaves only what follows this key. The new bound is copied to `room`, of KV_KEY_BYTES_MAX. */
static void pass(struct page *page, struct kv_slice key, uint8_t *room)
{
    struct kv_dynamo_piece *piece = &page->piece;
    const struct kv_slice bound =
        piece->is_descending ? kv_slice_of(key.data, kv_min_size(key.size, KV_KEY_BYTES_MAX))
                             : kv_dynamo_resume_key(&page->task->work, key);

    if (kv_dynamo_ok(&page->task->work)) {
        *(piece->is_descending ? &piece->span.end : &piece->span.start) =
            kv_slice_of(memcpy(room, bound.data, bound.size), bound.size);
    }
}

static void apply_start_key(struct page *page, uint8_t *room)
{
    struct kv_dynamo_work *work = &page->task->work;
    const struct kv_dynamo_value *start =
        kv_dynamo_item(work, kv_dynamo_find(page->task->request, "ExclusiveStartKey"));
    struct kv_slice key;

    if (!start) {
        return;
    }
    key = kv_dynamo_exact_key(work, page->order, start);
    if (kv_slice_compare(key, page->piece.span.start) < 0 ||
        kv_slice_compare(key, page->piece.span.end) >= 0) {
        kv_dynamo_refuse(work, "It is outside of the key condition or the Segment");
    }
    if (kv_dynamo_is_key_mismatch(work)) {
        work->error = KV_DYNAMO_OK;
        kv_dynamo_refuse_exactly(work, "The provided starting key is invalid");
    } else if (work->error == KV_DYNAMO_VALIDATION && !work->is_exact) {
        memcpy(room, work->message, sizeof work->message);
        work->error = KV_DYNAMO_OK;
        kv_dynamo_refuse(work,
                         "The provided starting key is invalid (ExclusiveStartKey): %s",
                         (const char *)room);
    }
    pass(page, key, room);
}

/* ---------------------------------------------------------------- the page */

static bool is_open(const struct page *page)
{
    return !page->last && kv_dynamo_ok(&page->task->work);
}

static void take_item(struct page *page, const struct kv_dynamo_value *item, struct kv_slice text)
{
    struct kv_dynamo_work *work = &page->task->work;
    const struct kv_dynamo_value *projected = kv_dynamo_projected(work, page->order, item);
    const struct kv_dynamo_value *visible =
        page->order.index && page->order.index->is_local ? item : projected;

    work->looked_bytes = 0;
    if (projected && kv_dynamo_holds(work, page->expressions.condition, visible)) {
        const struct kv_dynamo_value *shown =
            page->select == ALL_PROJECTED_ATTRIBUTES
                ? projected
                : kv_dynamo_project(work, page->expressions.projection, visible);

        page->n_matched++;
        if (page->select != COUNT && shown == item) {
            kv_dynamo_put_stored(page->task, NULL, text);
        } else if (page->select != COUNT) {
            kv_dynamo_put_item(page->task, NULL, shown);
        }
    }
    page->bytes += kv_dynamo_item_bytes(page->select == ALL_ATTRIBUTES ? item : projected);
    page->looked_bytes += work->looked_bytes;
    if (++page->n_scanned == page->limit || page->bytes >= KV_DYNAMO_PAGE_BYTES_MAX ||
        page->stored_bytes + page->looked_bytes >= KV_DYNAMO_LOOKED_BYTES_MAX) {
        page->last = item;
    }
}

/* entry: the key that has led to the row, if the page is of an index. */
static void take_row(struct page *page, const struct kv_dynamo_row *row, struct kv_slice entry)
{
    struct kv_dynamo_work *work = &page->task->work;
    const struct kv_arena mark = work->arena;
    const struct kv_dynamo_value *item = kv_dynamo_stored(work, page->order.table, row);

    page->stored_bytes += row->key.size + row->value.size;
    if (item && (!page->order.index ||
                 kv_slice_equal(kv_dynamo_entry_key(work, page->order, item, row->key), entry))) {
        take_item(page, item, row->value);
        page->last_key = page->order.index ? entry : row->key;
    } else if (++page->n_skipped == SKIPPED_MAX) {
        kv_dynamo_fail(
            work,
            KV_DYNAMO_INTERNAL,
            "The index has too many entries without an item: delete it, and create it again");
    }
    if (!page->last) {
        kv_arena_rewind(&work->arena, &mark);
    }
}

/* Takes the items of the first entries of the piece, and returns how many entries that were. */
static size_t take_entries(struct page *page)
{
    struct kv_dynamo_work *work = &page->task->work;
    const struct kv_dynamo_row *entries = page->piece.found.rows;
    const struct kv_slice items =
        kv_dynamo_span_of(work, (struct kv_dynamo_order){.table = page->order.table}).start;
    size_t count = 0;

    while (count < page->piece.found.count && entries[count].value.size <= KV_KEY_BYTES_MAX &&
           kv_slice_has_prefix(entries[count].value, items)) {
        count++;
    }
    if (count == 0) {
        take_row(page, &(struct kv_dynamo_row){0}, entries->key);
        return 1;
    }
    for (; kv_dynamo_ok(work); count = (count + 3) / 4) {
        struct kv_dynamo_txn txn = {.task = page->task,
                                    .at_revision = page->piece.revision,
                                    .reply_limit = count > 1 ? KV_DYNAMO_PIECE_BYTES : 0};

        kv_dynamo_txn_follow(&txn, entries, count);
        if (kv_dynamo_txn_run(&txn)) {
            for (size_t i = 0; i < count && is_open(page); i++) {
                struct kv_dynamo_row row = txn.results->rows[i];

                row.key = entries[i].value;
                take_row(page, &row, entries[i].key);
            }
            break;
        }
    }
    return count;
}

/* Aims at a quarter of the largest piece, by the average so far. */
static uint64_t next_limit(const struct page *page)
{
    const uint64_t n_rows = page->n_scanned + page->n_skipped;
    const uint64_t fitting =
        n_rows == 0 ? FIRST_PIECE_KEYS
                    : 1 + KV_DYNAMO_PIECE_BYTES / 4 * n_rows / (page->stored_bytes + 1);

    return kv_min_u64(kv_min_u64(fitting, PIECE_KEYS_MAX), page->limit - page->n_scanned);
}

static void read_pieces(struct page *page, uint8_t *room)
{
    struct kv_dynamo_work *work = &page->task->work;
    struct kv_dynamo_piece *piece = &page->piece;
    const struct kv_arena mark = work->arena;

    while (is_open(page) && !kv_dynamo_is_empty(piece->span)) {
        size_t n = 0;

        kv_arena_rewind(&work->arena, &mark);
        piece->limit = next_limit(page);
        if (!kv_dynamo_read_piece(page->task, piece) || piece->found.count == 0) {
            return;
        }
        if (page->order.index) {
            n = take_entries(page);
        }
        for (; !page->order.index && n < piece->found.count && is_open(page); n++) {
            take_row(page, &piece->found.rows[n], kv_slice_str(""));
        }
        if (!is_open(page) || (n == piece->found.count && !piece->found.has_more)) {
            return;
        }
        pass(page, piece->found.rows[n - 1].key, room);
    }
}

/* Reads the span of the piece, and counts its capacity. */
static void read_span(struct page *page, uint8_t *room)
{
    const struct kv_dynamo_index *index = page->order.index;
    const struct kv_arena mark = page->task->work.arena;
    const uint64_t bytes_before = page->bytes;

    read_pieces(page, room);
    *(index ? &page->use->index_halves[index->number] : &page->use->halves) +=
        page->weight * kv_dynamo_units(page->bytes - bytes_before, KV_DYNAMO_READ_UNIT_BYTES);
    if (!page->last) {
        kv_arena_rewind(&page->task->work.arena, &mark);
    }
}

static void write_last(const struct page *page)
{
    if (page->last) {
        kv_dynamo_put_item(page->task,
                           "LastEvaluatedKey",
                           kv_dynamo_keys_of(&page->task->work, page->order, page->last));
    }
}

static void write_page(struct page *page)
{
    struct kv_dynamo_task *task = page->task;
    uint8_t *room = kv_dynamo_alloc(&task->work, KV_KEY_BYTES_MAX, 1);

    if (!room) {
        return;
    }
    apply_start_key(page, room);
    if (page->select != COUNT) {
        kv_json_begin_array(&task->out, "Items");
    }
    read_span(page, room);
    kv_dynamo_confirm(task); /* an empty span needs no read */
    if (page->select != COUNT) {
        kv_json_end_array(&task->out);
    }
    kv_json_put_uint(&task->out, "Count", page->n_matched);
    kv_json_put_uint(&task->out, "ScannedCount", page->n_scanned);
    write_last(page);
    kv_dynamo_capacity_write(task);
}

void kv_dynamo_query(struct kv_dynamo_task *task)
{
    const struct kv_dynamo_json *forward = kv_dynamo_find(task->request, "ScanIndexForward");
    struct page page = {.task = task,
                        .piece.is_descending = forward && !kv_dynamo_flag(&task->work, forward)};
    const struct kv_slice *name;

    if (!begin_page(&page, KV_DYNAMO_TAKES_QUERY)) {
        return;
    }
    if (task->work.is_strict && !page.order.index && page.order.table->schema.count == 1) {
        page.limit = UINT64_MAX; /* so that the only item gives no LastEvaluatedKey */
        if (kv_dynamo_find(task->request, "ExclusiveStartKey")) {
            kv_dynamo_refuse(
                &task->work,
                "A Query of a table without a sort key cannot have an ExclusiveStartKey");
        }
    }
    page.piece.span = kv_dynamo_key_condition(
        &task->work, page.order, page.expressions.key_terms, page.expressions.n_key_terms);
    for (size_t i = 0; (name = kv_dynamo_path_root(page.expressions.condition, i)); i++) {
        if (kv_dynamo_is_key(kv_dynamo_schema_of(page.order), *name)) {
            kv_dynamo_refuse(&task->work,
                             "The FilterExpression or QueryFilter has the key attribute %.*s: move "
                             "it to the key condition",
                             KV_DYNAMO_SHOW(*name));
        }
    }
    write_page(&page);
}

void kv_dynamo_scan(struct kv_dynamo_task *task)
{
    struct kv_dynamo_work *work = &task->work;
    struct page page = {.task = task};
    int64_t segment = 0, count = 1;

    if (kv_dynamo_find(task->request, "Segment") ||
        kv_dynamo_find(task->request, "TotalSegments")) {
        count = kv_dynamo_integer(work,
                                  kv_dynamo_need(work, task->request, "TotalSegments"),
                                  KV_DYNAMO_FROM_TO(1, SEGMENTS_MAX));
        segment = kv_dynamo_integer(
            work, kv_dynamo_need(work, task->request, "Segment"), KV_DYNAMO_FROM_TO(0, count - 1));
    }
    if (begin_page(&page, KV_DYNAMO_TAKES_SCAN)) {
        page.piece.span = kv_dynamo_segment(work, page.order, (uint64_t)segment, (uint64_t)count);
        write_page(&page);
    }
}

struct kv_slice kv_dynamo_put_selection(struct kv_dynamo_task *task,
                                        const struct kv_dynamo_selection *selection)
{
    struct page page = {
        .task = task,
        .use = selection->use,
        .order = selection->order,
        .expressions = {.condition = selection->filter, .projection = selection->projection},
        .piece.is_descending = selection->is_descending};
    uint8_t *room = kv_dynamo_alloc(&task->work, KV_KEY_BYTES_MAX, 1);
    size_t n = 0;

    page.limit = kv_dynamo_read_limit(task);
    page.weight = kv_dynamo_read_weight(&task->work, task->request);
    read_select(&page, NULL);
    kv_json_begin_array(&task->out, "Items");
    for (; n < selection->n_spans && is_open(&page); n++) {
        page.piece.span = selection->spans[n];
        if (n == 0 && selection->after.size > 0) {
            pass(&page, selection->after, room);
        }
        if (!kv_dynamo_is_empty(page.piece.span)) {
            read_span(&page, room);
        }
    }
    kv_dynamo_confirm(task);
    kv_json_end_array(&task->out);
    /* Unlike a Query, a SELECT ends with the page that has its last possible key. */
    if (page.last && n == selection->n_spans) {
        pass(&page, page.last_key, room);
        page.last = !kv_dynamo_is_empty(page.piece.span) ? page.last : NULL;
    }
    write_last(&page);
    return page.last ? page.last_key : kv_slice_of(NULL, 0);
}
