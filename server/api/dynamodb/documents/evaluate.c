/* Runs postfix code. NULL is a value that is absent, and also a condition that is false. */
#define _GNU_SOURCE /* memmem */
#include "server/api/dynamodb/documents/program.h"

#include "common/text/number.h"
#include "server/api/dynamodb/documents/number.h"

#include <stdlib.h>
#include <string.h>

const struct kv_dynamo_value *kv_dynamo_child(const struct kv_dynamo_value *parent,
                                              const struct kv_dynamo_step *step)
{
    if (step->name.size > 0) {
        return kv_dynamo_attribute(parent, step->name);
    }
    return parent->type == KV_DYNAMO_L && step->index < parent->count
               ? &parent->elements[step->index]
               : NULL;
}

const struct kv_dynamo_value *kv_dynamo_resolve(struct kv_dynamo_work *work,
                                                const struct kv_dynamo_value *item,
                                                struct kv_dynamo_path path)
{
    const struct kv_dynamo_value *value = item;

    for (const struct kv_dynamo_step *step = path.steps; value && step < path.steps + path.count;
         step++) {
        value = kv_dynamo_look(work, step->name.size) ? kv_dynamo_child(value, step) : NULL;
    }
    return value;
}

static const struct kv_dynamo_value *new_number(struct kv_dynamo_work *work, struct kv_slice text)
{
    return kv_dynamo_value_new(work, (struct kv_dynamo_value){.type = KV_DYNAMO_N, .bytes = text});
}

/* Tells whether the values have an order, and counts the look of comparing them. */
static bool may_compare(struct kv_dynamo_work *work,
                        const struct kv_dynamo_value *a,
                        const struct kv_dynamo_value *b)
{
    return a && b && a->type == b->type && kv_dynamo_is_ordered(a->type) &&
           kv_dynamo_look(work, a->bytes.size < b->bytes.size ? a->bytes.size : b->bytes.size);
}

/* ---------------------------------------------------------------- conditions */

static bool is_below(struct kv_dynamo_work *work,
                     const struct kv_dynamo_value *a,
                     const struct kv_dynamo_value *b)
{
    return may_compare(work, a, b) && kv_dynamo_compare_values(a, b) < 0;
}

static bool is_at_most(struct kv_dynamo_work *work,
                       const struct kv_dynamo_value *a,
                       const struct kv_dynamo_value *b)
{
    return may_compare(work, a, b) && kv_dynamo_compare_values(a, b) <= 0;
}

static bool contains(struct kv_dynamo_work *work,
                     const struct kv_dynamo_value *whole,
                     const struct kv_dynamo_value *part)
{
    if (whole->type == KV_DYNAMO_S || whole->type == KV_DYNAMO_B) {
        return part->type == whole->type && kv_dynamo_look(work, whole->bytes.size) &&
               memmem(whole->bytes.data, whole->bytes.size, part->bytes.data, part->bytes.size);
    }
    if (kv_dynamo_is_set(whole->type)) {
        return part->type == kv_dynamo_element_type(whole->type) &&
               kv_dynamo_look(work, part->bytes.size) &&
               bsearch(part, whole->elements, whole->count, sizeof *part, kv_dynamo_compare_values);
    }
    for (size_t i = 0; whole->type == KV_DYNAMO_L && i < whole->count && kv_dynamo_ok(work); i++) {
        if (kv_dynamo_values_equal(work, &whole->elements[i], part)) {
            return true;
        }
    }
    return false;
}

static bool is_true(struct kv_dynamo_work *work,
                    enum kv_dynamo_op op,
                    const struct kv_dynamo_value *const *operands,
                    size_t count)
{
    const struct kv_dynamo_value *a = operands[0], *b = operands[count - 1];

    switch (op) {
    case KV_DYNAMO_OP_EQ:
    case KV_DYNAMO_OP_IN:
        for (size_t i = 1; i < count; i++) {
            if (kv_dynamo_values_equal(work, a, operands[i])) {
                return true;
            }
        }
        return false;
    case KV_DYNAMO_OP_NE:
        return !kv_dynamo_values_equal(work, a, b);
    case KV_DYNAMO_OP_LT:
        return is_below(work, a, b);
    case KV_DYNAMO_OP_LE:
        return is_at_most(work, a, b);
    case KV_DYNAMO_OP_GT:
        return is_below(work, b, a);
    case KV_DYNAMO_OP_GE:
        return is_at_most(work, b, a);
    case KV_DYNAMO_OP_BETWEEN:
        return is_at_most(work, operands[1], a) && is_at_most(work, a, b);
    case KV_DYNAMO_OP_BEGINS_WITH:
        return may_compare(work, a, b) && a->type != KV_DYNAMO_N &&
               kv_slice_has_prefix(a->bytes, b->bytes);
    case KV_DYNAMO_OP_CONTAINS:
        return a && b && contains(work, a, b);
    case KV_DYNAMO_OP_HAS_TYPE:
        return a && kv_slice_equal(b->bytes, kv_slice_str(kv_dynamo_type_names[a->type]));
    case KV_DYNAMO_OP_AND:
        return a && b;
    case KV_DYNAMO_OP_OR:
        return a || b;
    case KV_DYNAMO_OP_EXISTS:
        return a;
    default: /* NOT, attribute_not_exists */
        return !a;
    }
}

static const struct kv_dynamo_value *size_of(struct kv_dynamo_work *work,
                                             const struct kv_dynamo_value *value)
{
    char text[KV_INT64_DIGITS_MAX];
    size_t size = 0;

    if (kv_dynamo_has_elements(value->type)) {
        size = value->count;
    } else if (value->type == KV_DYNAMO_B) {
        size = value->bytes.size;
    } else if (value->type == KV_DYNAMO_S && kv_dynamo_look(work, value->bytes.size)) {
        /* Amazon counts the code units of UTF-16. */
        for (size_t i = 0; i < value->bytes.size; i++) {
            size += ((value->bytes.data[i] & 0xc0) != 0x80) + (value->bytes.data[i] >= 0xf0);
        }
    } else {
        return NULL;
    }
    return new_number(
        work, kv_dynamo_copy(work, kv_slice_of(text, kv_int64_format((int64_t)size, text))));
}

/* ---------------------------------------------------------------- updates */

/* Returns room for the elements of both. It counts as a look, which bounds an update's memory. */
static struct kv_dynamo_value *new_elements(struct kv_dynamo_work *work,
                                            const struct kv_dynamo_value *a,
                                            const struct kv_dynamo_value *b)
{
    const size_t count = a->count + b->count;

    return kv_dynamo_look(work, count * sizeof *a) ? kv_dynamo_alloc(work, count, sizeof *a) : NULL;
}

static const struct kv_dynamo_value *join_lists(struct kv_dynamo_work *work,
                                                const struct kv_dynamo_value *a,
                                                const struct kv_dynamo_value *b)
{
    struct kv_dynamo_value *elements = new_elements(work, a, b);
    const struct kv_dynamo_value list = {
        .type = KV_DYNAMO_L, .elements = elements, .count = a->count + b->count};

    for (size_t i = 0; elements && i < list.count; i++) {
        elements[i] = i < a->count ? a->elements[i] : b->elements[i - a->count];
        kv_fiber_step();
    }
    return kv_dynamo_value_new(work, list);
}

/* Returns the union or the difference. An empty set is absent. */
static const struct kv_dynamo_value *merge_sets(struct kv_dynamo_work *work,
                                                const struct kv_dynamo_value *a,
                                                const struct kv_dynamo_value *b,
                                                bool is_union)
{
    struct kv_dynamo_value *elements = new_elements(work, a, b);
    struct kv_dynamo_value set = {.type = a->type, .elements = elements};

    for (size_t i = 0, j = 0; elements && kv_dynamo_ok(work) && (i < a->count || j < b->count);) {
        int order = (i == a->count) - (j == b->count);

        if (order == 0 && may_compare(work, &a->elements[i], &b->elements[j])) {
            order = kv_dynamo_compare_values(&a->elements[i], &b->elements[j]);
        }
        if (order < 0 || is_union) {
            elements[set.count++] = order < 0 ? a->elements[i] : b->elements[j];
        }
        i += order <= 0;
        j += order >= 0;
        kv_fiber_step();
    }
    return set.count > 0 ? kv_dynamo_value_new(work, set) : NULL;
}

/* Returns the result of +, -, list_append, ADD or DELETE. */
static const struct kv_dynamo_value *combine(struct kv_dynamo_work *work,
                                             enum kv_dynamo_op op,
                                             const struct kv_dynamo_value *a,
                                             const struct kv_dynamo_value *b)
{
    if (a->type == b->type) {
        if (a->type == KV_DYNAMO_L && op == KV_DYNAMO_OP_LIST_APPEND) {
            return join_lists(work, a, b);
        }
        if (a->type == KV_DYNAMO_N && op != KV_DYNAMO_OP_LIST_APPEND) {
            return new_number(
                work, kv_dynamo_number_sum(work, a->bytes, b->bytes, op == KV_DYNAMO_OP_MINUS));
        }
        if (op == KV_DYNAMO_OP_ADD || op == KV_DYNAMO_OP_DELETE) {
            return merge_sets(work, a, b, op == KV_DYNAMO_OP_ADD);
        }
    }
    kv_dynamo_refuse_exactly(work,
                             "An operand in the update expression has an incorrect data type");
    return NULL;
}

/* An absent operand makes the result absent. update.c refuses that for SET. */
static const struct kv_dynamo_value *compute(struct kv_dynamo_work *work,
                                             enum kv_dynamo_op op,
                                             const struct kv_dynamo_value *a,
                                             const struct kv_dynamo_value *b)
{
    switch (op) {
    case KV_DYNAMO_OP_SET:
        return b;
    case KV_DYNAMO_OP_REMOVE:
        return NULL;
    case KV_DYNAMO_OP_IF_NOT_EXISTS:
        return a ? a : b;
    case KV_DYNAMO_OP_ADD:
        return a ? combine(work, op, a, b) : b;
    default:
        return a && b ? combine(work, op, a, b) : NULL;
    }
}

/* ---------------------------------------------------------------- code */

const struct kv_dynamo_value *kv_dynamo_evaluate(struct kv_dynamo_work *work,
                                                 const struct kv_dynamo_instruction *last,
                                                 const struct kv_dynamo_value *item,
                                                 const struct kv_dynamo_value **stack)
{
    static const struct kv_dynamo_value truth = {.type = KV_DYNAMO_BOOL, .is_true = true};
    const struct kv_dynamo_instruction *first = last + 1 - last->span;
    const struct kv_dynamo_value **top = stack;

    for (const struct kv_dynamo_instruction *at = first; at <= last && kv_dynamo_look(work, 0);
         at++) {
        top -= at->n_operands;
        if (at->op == KV_DYNAMO_OP_VALUE) {
            *top = at->value;
        } else if (at->op == KV_DYNAMO_OP_PATH) {
            *top = kv_dynamo_resolve(work, item, at->path);
        } else if (at->op == KV_DYNAMO_OP_SIZE) {
            *top = *top ? size_of(work, *top) : NULL;
        } else if (at->op < KV_DYNAMO_OP_PLUS) {
            *top = is_true(work, at->op, top, at->n_operands) ? &truth : NULL;
        } else {
            *top = compute(work, at->op, top[0], top[at->n_operands - 1]);
        }
        top++;
    }
    return kv_dynamo_ok(work) ? stack[0] : NULL;
}

bool kv_dynamo_holds(struct kv_dynamo_work *work,
                     const struct kv_dynamo_program *condition,
                     const struct kv_dynamo_value *item)
{
    const struct kv_dynamo_value **stack;

    if (!condition) {
        return true;
    }
    stack = kv_dynamo_alloc(work, condition->height_max, sizeof *stack);
    return stack && kv_dynamo_evaluate(work, &condition->code[condition->n_code - 1], item, stack);
}
