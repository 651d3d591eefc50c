/* Turns the cover of a SELECT into disjoint spans, in the order of its ORDER BY. */
#include "server/api/dynamodb/partiql/statement.h"

#include "server/api/dynamodb/documents/value.h"

enum { STRICT_PARTITIONS_MAX = 50 };

struct planner {
    struct kv_dynamo_work *work;
    struct kv_dynamo_order order;
    const struct kv_dynamo_schema *schema;
    const struct kv_partiql_cover *cover;
    bool is_exact; /* the spans have only items that the WHERE accepts */
    /* For each attribute of the partition key; then for the whole sort key. */
    bool is_descending[KV_DYNAMO_KEY_PARTS_MAX + 1];
};

/* A span in one partition. */
struct range {
    struct kv_dynamo_span span;
    const struct kv_partiql_branch *branch;
    const struct planner *planner;
};

/* ---------------------------------------------------------------- ORDER BY */

static int
compare_at(const struct kv_partiql_branch *a, const struct kv_partiql_branch *b, size_t position)
{
    return kv_dynamo_compare_values(kv_partiql_equality(a, position)->condition.value,
                                    kv_partiql_equality(b, position)->condition.value);
}

/* Tells whether all results have the same value at this position. */
static bool is_constant(const struct kv_partiql_cover *cover, size_t position)
{
    bool is_same = cover->fixed & 1U << position;

    for (const struct kv_partiql_branch *branch = cover->first; is_same && branch;
         branch = branch->next) {
        is_same = compare_at(cover->first, branch, position) == 0;
    }
    return is_same;
}

/* Nothing sorts items, so ORDER BY must follow the key. It may skip constant attributes. */
static void apply_orderings(struct planner *planner, const struct kv_partiql_statement *statement)
{
    const struct kv_dynamo_schema *schema = planner->schema;
    unsigned settled = 0; /* positions whose direction changes nothing */
    bool has_sort_direction = false;

    for (size_t i = 0; statement->n_orderings > 0 && i < schema->count; i++) {
        settled |= is_constant(planner->cover, i) ? 1U << i : 0;
    }
    for (size_t i = 0; i < statement->n_orderings; i++) {
        const struct kv_partiql_ordering *by = &statement->orderings[i];
        const size_t position = kv_partiql_position(schema, by->name);
        const size_t next = (size_t)__builtin_ctz(~settled);
        const size_t slot = position < schema->n_partition ? position : schema->n_partition;

        if (position == schema->count) {
            kv_dynamo_refuse(planner->work,
                             "Attribute %.*s in ORDER BY clause must be part of the primary key",
                             KV_DYNAMO_SHOW(by->name));
        } else if (settled & 1U << position) {
            continue;
        } else if (position != next) {
            kv_dynamo_refuse(
                planner->work,
                "ORDER BY must have %.*s before %.*s, because WHERE allows several values of it",
                KV_DYNAMO_SHOW(schema->at[next].name),
                KV_DYNAMO_SHOW(by->name));
        } else if (has_sort_direction && planner->is_descending[slot] != by->is_descending) {
            kv_dynamo_refuse(
                planner->work,
                "ORDER BY must have one direction for the whole sort key; attribute: %.*s",
                KV_DYNAMO_SHOW(by->name));
        }
        planner->is_descending[slot] = by->is_descending;
        has_sort_direction = slot == schema->n_partition;
        settled |= 1U << position;
    }
}

/* ---------------------------------------------------------------- ranges */

static void intersect(struct kv_dynamo_span *span, struct kv_dynamo_span other)
{
    if (kv_slice_compare(other.start, span->start) > 0) {
        span->start = other.start;
    }
    if (kv_slice_compare(other.end, span->end) < 0) {
        span->end = other.end;
    }
}

/* Takes the equalities from the left of the key, and all terms on the attribute after these. */
static struct kv_dynamo_span span_of(struct planner *planner,
                                     const struct kv_partiql_branch *branch)
{
    struct kv_dynamo_key_term terms[KV_DYNAMO_KEY_ATTRIBUTES_MAX];
    const struct kv_partiql_term *term;
    struct kv_dynamo_span span;
    size_t n = 0;

    for (; (term = kv_partiql_equality(branch, n)); n++) {
        terms[n] = term->condition;
    }
    span = kv_dynamo_key_condition(planner->work, planner->order, terms, n);
    for (term = branch->terms; term; term = term->next) {
        if (term->position == n) {
            terms[n] = term->condition;
            intersect(&span, kv_dynamo_key_condition(planner->work, planner->order, terms, n + 1));
        } else if (term->position > n || term != kv_partiql_equality(branch, term->position)) {
            kv_dynamo_check_key(
                planner->work, planner->order, term->position, term->condition.value);
            planner->is_exact = false;
        }
    }
    return span;
}

static int compare_starts(const void *a, const void *b)
{
    const struct range *left = a, *right = b;

    kv_fiber_step_by(left->span.start.size / KV_FIBER_STEP_BYTES);
    return kv_slice_compare(left->span.start, right->span.start);
}

static int compare_partitions(const struct range *a, const struct range *b)
{
    int order = 0;

    for (size_t i = 0; order == 0 && i < a->planner->schema->n_partition; i++) {
        order = a->planner->is_descending[i] ? compare_at(b->branch, a->branch, i)
                                             : compare_at(a->branch, b->branch, i);
    }
    return order;
}

static int compare_ranges(const void *a, const void *b)
{
    const struct planner *planner = ((const struct range *)a)->planner;
    const int order = compare_partitions(a, b);

    if (order != 0) {
        return order;
    }
    return planner->is_descending[planner->schema->n_partition] ? compare_starts(b, a)
                                                                : compare_starts(a, b);
}

/* Joins the ranges that overlap, and returns how many are left. */
static size_t merge(const struct planner *planner, struct range *ranges, size_t count)
{
    size_t n = 0;

    kv_dynamo_sort(ranges, count, sizeof *ranges, compare_starts);
    for (size_t i = 0; i < count; i++) {
        if (n == 0 || kv_slice_compare(ranges[i].span.start, ranges[n - 1].span.end) >= 0) {
            ranges[n++] = ranges[i];
        } else if (kv_slice_compare(ranges[i].span.end, ranges[n - 1].span.end) > 0) {
            ranges[n - 1].span.end = ranges[i].span.end;
        }
    }
    if (n < count && planner->is_exact && planner->work->is_strict) {
        kv_dynamo_refuse(planner->work,
                         "Overlapping conditions with range keys are not supported in where clause "
                         "(dynamodb-strict)");
    }
    return n;
}

static void check_strictly(const struct planner *planner,
                           const struct kv_dynamo_program *where,
                           const struct range *ranges,
                           size_t count)
{
    const struct kv_slice *name;
    size_t n_partitions = 1;

    for (size_t i = 1; i < count; i++) {
        n_partitions += compare_partitions(&ranges[i - 1], &ranges[i]) != 0;
    }
    if (n_partitions > STRICT_PARTITIONS_MAX) {
        kv_dynamo_refuse(
            planner->work,
            "WHERE has more than %d values for the partition key %.*s (dynamodb-strict)",
            STRICT_PARTITIONS_MAX,
            KV_DYNAMO_SHOW(planner->schema->at[0].name));
    }
    for (size_t i = 0; (name = kv_dynamo_path_root(where, i)); i++) {
        if (!kv_dynamo_is_projected(planner->order, *name)) {
            kv_dynamo_refuse(
                planner->work,
                "The index does not project the filter attribute %.*s (dynamodb-strict)",
                KV_DYNAMO_SHOW(*name));
        }
    }
}

/* Returns the number of spans, which is at most that of the branches. */
static size_t plan_queries(struct planner *planner,
                           const struct kv_partiql_statement *statement,
                           struct kv_dynamo_span *ret_spans)
{
    struct kv_dynamo_work *work = planner->work;
    struct range *ranges = kv_dynamo_alloc(work, planner->cover->n_branches, sizeof *ranges);
    size_t count = 0;

    for (const struct kv_partiql_branch *branch = planner->cover->first;
         branch && kv_dynamo_ok(work);
         branch = branch->next) {
        const struct kv_dynamo_span span = span_of(planner, branch);

        if (kv_slice_compare(span.start, span.end) < 0) {
            ranges[count++] = (struct range){span, branch, planner};
        }
    }
    /* Only values of the right types can be compared. */
    if (!kv_dynamo_ok(work)) {
        return 0;
    }
    apply_orderings(planner, statement);
    count = merge(planner, ranges, count);
    kv_dynamo_sort(ranges, count, sizeof *ranges, compare_ranges);
    if (work->is_strict) {
        check_strictly(planner, statement->where, ranges, count);
    }
    for (size_t i = 0; i < count; i++) {
        ret_spans[i] = ranges[i].span;
    }
    return count;
}

bool kv_partiql_plan(struct kv_dynamo_work *work,
                     const struct kv_partiql_statement *statement,
                     const struct kv_partiql_cover *cover,
                     struct kv_dynamo_selection *selection)
{
    const struct kv_dynamo_schema *schema = kv_dynamo_schema_of(selection->order);
    const bool is_scan = !kv_partiql_fixes(cover, schema->n_partition);
    struct planner planner = {.work = work,
                              .order = selection->order,
                              .schema = schema,
                              .cover = cover,
                              .is_exact = cover->is_exact && !is_scan};
    struct kv_dynamo_span *spans =
        kv_dynamo_alloc(work, is_scan ? 1 : cover->n_branches, sizeof *spans);

    if (!spans) {
        return false;
    }
    if (work->is_strict && (schema->n_partition > 1 || schema->count > 2)) {
        return kv_dynamo_refuse(work,
                                "PartiQL cannot read the index %.*s, whose key has several "
                                "attributes: use Query (dynamodb-strict)",
                                KV_DYNAMO_SHOW(statement->index));
    }
    if (is_scan && statement->n_orderings > 0) {
        return kv_dynamo_refuse(
            work,
            "ORDER BY needs a WHERE clause with = or IN for the partition key %.*s",
            KV_DYNAMO_SHOW(schema->at[__builtin_ctz(~cover->fixed)].name));
    }
    if (is_scan) {
        *spans = kv_dynamo_span_of(work, selection->order);
    }
    selection->spans = spans;
    selection->n_spans = is_scan ? 1 : plan_queries(&planner, statement, spans);
    selection->is_descending = planner.is_descending[schema->n_partition];
    selection->filter = planner.is_exact ? NULL : statement->where;
    selection->projection = statement->projection;
    return kv_dynamo_ok(work);
}
