/* Finds what a WHERE says about keys, in disjunctive normal form. Any other condition counts as
 * true here, and is left to the program. */
#include "server/api/dynamodb/partiql/statement.h"

#include "server/api/dynamodb/documents/program.h"

static const struct kv_partiql_cover all_keys;

struct finder {
    struct kv_dynamo_work *work;
    const struct kv_dynamo_schema *schema;
    size_t n_combined; /* the terms of all results of AND */
};

size_t kv_partiql_position(const struct kv_dynamo_schema *schema, struct kv_slice name)
{
    size_t position = 0;

    while (position < schema->count && !kv_slice_equal(schema->at[position].name, name)) {
        position++;
    }
    return position;
}

bool kv_partiql_fixes(const struct kv_partiql_cover *cover, size_t count)
{
    return (~cover->fixed & ((1U << count) - 1)) == 0;
}

const struct kv_partiql_term *kv_partiql_equality(const struct kv_partiql_branch *branch,
                                                  size_t position)
{
    const struct kv_partiql_term *term = branch->terms;

    while (term && (term->position != position || term->condition.relation != KV_DYNAMO_EQ)) {
        term = term->next;
    }
    return term;
}

/* Adds a branch that has copies of the terms `copied`, and then the terms `shared`. */
static void add_branch(struct kv_dynamo_work *work,
                       struct kv_partiql_cover *cover,
                       const struct kv_partiql_term *copied,
                       const struct kv_partiql_term *shared)
{
    struct kv_partiql_branch *branch = kv_dynamo_alloc(work, 1, sizeof *branch);

    if (!branch) {
        return;
    }
    *branch = (struct kv_partiql_branch){.terms = shared};
    for (struct kv_partiql_term *term; copied && (term = kv_dynamo_alloc(work, 1, sizeof *term));
         copied = copied->next) {
        *term = *copied;
        term->next = branch->terms;
        branch->terms = term;
    }
    *(cover->last ? &cover->last->next : &cover->first) = branch;
    cover->last = branch;
    cover->n_branches++;
}

/* Reads IN as a term without a value, if it compares one top-level attribute with values. */
static bool term_of_in(const struct kv_dynamo_instruction *in, struct kv_dynamo_key_term *ret_term)
{
    const struct kv_dynamo_instruction *attribute = in - in->n_operands;

    for (const struct kv_dynamo_instruction *value = attribute + 1; value < in; value++) {
        if (value->op != KV_DYNAMO_OP_VALUE) {
            return false;
        }
    }
    if (attribute->op != KV_DYNAMO_OP_PATH || attribute->path.count > 1) {
        return false;
    }
    *ret_term =
        (struct kv_dynamo_key_term){.name = attribute->path.steps->name, .relation = KV_DYNAMO_EQ};
    return true;
}

static struct kv_partiql_cover cover_test(const struct finder *finder,
                                          const struct kv_dynamo_instruction *test)
{
    const bool is_in = test->op == KV_DYNAMO_OP_IN;
    struct kv_partiql_cover cover = {.n_terms = is_in ? test->n_operands - 1 : 1, .is_exact = true};
    struct kv_partiql_term term = {0};

    if (is_in ? !term_of_in(test, &term.condition)
              : test->op > KV_DYNAMO_OP_BEGINS_WITH ||
                    !kv_dynamo_key_term_of(test, &term.condition)) {
        return all_keys;
    }
    term.position = kv_partiql_position(finder->schema, term.condition.name);
    if (term.position == finder->schema->count) {
        return all_keys;
    }
    cover.fixed = term.condition.relation == KV_DYNAMO_EQ ? 1U << term.position : 0;
    for (size_t i = cover.n_terms; i > 0; i--) {
        term.condition.value = is_in ? (test - i)->value : term.condition.value;
        add_branch(finder->work, &cover, &term, NULL);
    }
    return cover;
}

static struct kv_partiql_cover cover_or(const struct kv_partiql_cover *a,
                                        const struct kv_partiql_cover *b)
{
    if (!a->first || !b->first) {
        return all_keys;
    }
    a->last->next = b->first;
    return (struct kv_partiql_cover){.first = a->first,
                                     .last = b->last,
                                     .n_branches = a->n_branches + b->n_branches,
                                     .n_terms = a->n_terms + b->n_terms,
                                     .fixed = a->fixed & b->fixed,
                                     .is_exact = a->is_exact && b->is_exact};
}

static struct kv_partiql_cover
cover_and(struct finder *finder, const struct kv_partiql_cover *a, const struct kv_partiql_cover *b)
{
    struct kv_partiql_cover cover = {.n_terms =
                                         a->n_terms * b->n_branches + b->n_terms * a->n_branches,
                                     .fixed = a->fixed | b->fixed,
                                     .is_exact = a->is_exact && b->is_exact};

    /* Each side alone is a cover too. */
    if (cover.n_terms == 0 || finder->n_combined + cover.n_terms > KV_DYNAMO_COMBINED_TERMS_MAX) {
        cover = !b->first || kv_partiql_fixes(a, finder->schema->n_partition) ? *a : *b;
        cover.is_exact = false;
        return cover;
    }
    finder->n_combined += cover.n_terms;
    for (const struct kv_partiql_branch *left = a->first; left; left = left->next) {
        for (const struct kv_partiql_branch *right = b->first; right; right = right->next) {
            add_branch(finder->work, &cover, right->terms, left->terms);
        }
    }
    return cover;
}

struct kv_partiql_cover kv_partiql_cover_of(struct kv_dynamo_work *work,
                                            const struct kv_dynamo_schema *schema,
                                            const struct kv_dynamo_program *where)
{
    struct finder finder = {.work = work, .schema = schema};
    struct kv_partiql_cover *stack =
        where ? kv_dynamo_alloc(work, where->height_max, sizeof *stack) : NULL;
    size_t n = 0;

    for (size_t i = 0; stack && i < where->n_code; i++) {
        const enum kv_dynamo_op op = where->code[i].op;

        if (op == KV_DYNAMO_OP_AND || op == KV_DYNAMO_OP_OR) {
            n--;
            stack[n - 1] = op == KV_DYNAMO_OP_AND ? cover_and(&finder, &stack[n - 1], &stack[n])
                                                  : cover_or(&stack[n - 1], &stack[n]);
        } else if (op == KV_DYNAMO_OP_NOT) {
            stack[n - 1] = all_keys;
        } else if (op < KV_DYNAMO_OP_SIZE) {
            stack[n++] = cover_test(&finder, &where->code[i]);
        }
    }
    return stack && kv_dynamo_ok(work) ? *stack : all_keys;
}

struct kv_partiql_point kv_partiql_point_of(struct kv_dynamo_work *work,
                                            const struct kv_dynamo_schema *schema,
                                            const struct kv_partiql_cover *cover)
{
    struct kv_dynamo_value *key = cover->n_branches == 1 && kv_partiql_fixes(cover, schema->count)
                                      ? kv_dynamo_alloc(work, 1 + schema->count, sizeof *key)
                                      : NULL;

    if (!key) {
        return (struct kv_partiql_point){0};
    }
    *key =
        (struct kv_dynamo_value){.type = KV_DYNAMO_M, .elements = key + 1, .count = schema->count};
    for (const struct kv_partiql_term *term = cover->first->terms; term; term = term->next) {
        if (term->condition.relation == KV_DYNAMO_EQ) {
            key[1 + term->position] = *term->condition.value;
            key[1 + term->position].name = term->condition.name;
        }
    }
    kv_dynamo_sort(key + 1, schema->count, sizeof *key, kv_dynamo_compare_names);
    return (struct kv_partiql_point){key, !cover->is_exact || cover->n_terms > schema->count};
}
