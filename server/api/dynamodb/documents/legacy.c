/* Translates the parameters that are older than expressions. Their names are never paths. */
#include "server/api/dynamodb/documents/program.h"

enum comparison {
    EQ,
    NE,
    IN,
    LE,
    LT,
    GE,
    GT,
    BETWEEN,
    NOT_NULL,
    IS_NULL,
    CONTAINS,
    NOT_CONTAINS,
    BEGINS_WITH
};

static const char *const comparison_names[] = {"EQ",
                                               "NE",
                                               "IN",
                                               "LE",
                                               "LT",
                                               "GE",
                                               "GT",
                                               "BETWEEN",
                                               "NOT_NULL",
                                               "NULL",
                                               "CONTAINS",
                                               "NOT_CONTAINS",
                                               "BEGINS_WITH",
                                               NULL};

static const struct {
    enum kv_dynamo_op op;
    uint32_t values_min, values_max;
} comparisons[] = {
    [EQ] = {KV_DYNAMO_OP_EQ, 1, 1},
    [NE] = {KV_DYNAMO_OP_NE, 1, 1},
    [IN] = {KV_DYNAMO_OP_IN, 1, KV_DYNAMO_IN_OPERANDS_MAX},
    [LE] = {KV_DYNAMO_OP_LE, 1, 1},
    [LT] = {KV_DYNAMO_OP_LT, 1, 1},
    [GE] = {KV_DYNAMO_OP_GE, 1, 1},
    [GT] = {KV_DYNAMO_OP_GT, 1, 1},
    [BETWEEN] = {KV_DYNAMO_OP_BETWEEN, 2, 2},
    [NOT_NULL] = {KV_DYNAMO_OP_EXISTS, 0, 0},
    [IS_NULL] = {KV_DYNAMO_OP_NOT_EXISTS, 0, 0},
    [CONTAINS] = {KV_DYNAMO_OP_CONTAINS, 1, 1},
    [NOT_CONTAINS] = {KV_DYNAMO_OP_CONTAINS, 1, 1},
    [BEGINS_WITH] = {KV_DYNAMO_OP_BEGINS_WITH, 1, 1},
};

static void refuse(struct kv_dynamo_builder *builder, struct kv_slice name, const char *problem)
{
    kv_dynamo_invalid(builder, "%s; attribute: %.*s", problem, KV_DYNAMO_SHOW(name));
}

static void emit_attribute(struct kv_dynamo_builder *builder, struct kv_slice name)
{
    struct kv_dynamo_step *step = kv_dynamo_alloc(builder->work, 1, sizeof *step);

    if (name.size == 0 || name.size > KV_DYNAMO_ATTRIBUTE_NAME_BYTES_MAX) {
        refuse(builder, name, "An attribute name must have 1 to 65535 bytes");
    } else if (step) {
        *step = (struct kv_dynamo_step){.name = name};
        kv_dynamo_emit_path(builder, (struct kv_dynamo_path){step, 1});
    }
}

/* ---------------------------------------------------------------- conditions */

static void emit_comparison(struct kv_dynamo_builder *builder,
                            struct kv_slice name,
                            enum comparison comparison,
                            struct kv_dynamo_list values)
{
    const struct kv_dynamo_value *previous = NULL;

    if (values.count < comparisons[comparison].values_min ||
        values.count > comparisons[comparison].values_max) {
        refuse(builder, name, "Invalid number of argument(s) for the ComparisonOperator");
    }
    emit_attribute(builder, name);
    for (size_t i = 0; i < values.count; i++) {
        const struct kv_dynamo_value *value =
            kv_dynamo_value_read(builder->work, &values.at[i], name);

        if (!value) {
            return;
        }
        if (comparison != EQ && comparison != NE && kv_dynamo_has_elements(value->type)) {
            refuse(builder, name, "The ComparisonOperator is not valid for a set, list or map");
        } else if (previous && previous->type != value->type) {
            refuse(builder, name, "The values of AttributeValueList must be of the same type");
        }
        kv_dynamo_emit_value(builder, value);
        previous = value;
    }
    kv_dynamo_emit(builder, comparisons[comparison].op, 1 + values.count);
    /* Unlike NOT contains(), it is false for an absent attribute. */
    if (comparison == NOT_CONTAINS) {
        kv_dynamo_emit(builder, KV_DYNAMO_OP_NOT, 1);
        emit_attribute(builder, name);
        kv_dynamo_emit(builder, KV_DYNAMO_OP_EXISTS, 1);
        kv_dynamo_emit(builder, KV_DYNAMO_OP_AND, 2);
    }
}

/* Only a member of Expected may have Value and Exists. */
static void emit_condition(struct kv_dynamo_builder *builder,
                           const struct kv_dynamo_json *member,
                           bool is_expected)
{
    struct kv_dynamo_work *work = builder->work;
    const struct kv_dynamo_list fields = kv_dynamo_object(work, member);
    const struct kv_dynamo_json *comparison = kv_dynamo_find(fields, "ComparisonOperator");
    const struct kv_dynamo_json *list = kv_dynamo_find(fields, "AttributeValueList");
    const struct kv_dynamo_json *value = is_expected ? kv_dynamo_find(fields, "Value") : NULL;
    const struct kv_dynamo_json *exists = is_expected ? kv_dynamo_find(fields, "Exists") : NULL;
    const bool must_exist = !exists || kv_dynamo_flag(work, exists);
    const struct kv_dynamo_list values =
        value ? (struct kv_dynamo_list){value, 1, true}
              : kv_dynamo_array(work, list, KV_DYNAMO_FROM_TO(0, KV_DYNAMO_IN_OPERANDS_MAX));

    if (value && list) {
        refuse(builder, member->name, "Value and AttributeValueList cannot be used together");
    } else if (comparison && exists) {
        refuse(builder, member->name, "Exists and ComparisonOperator cannot be used together");
    } else if (comparison) {
        emit_comparison(
            builder, member->name, kv_dynamo_word(work, comparison, comparison_names), values);
    } else if (list || !is_expected) {
        refuse(builder, member->name, "ComparisonOperator must be provided");
    } else if (must_exist && !value) {
        refuse(builder, member->name, "Value must be provided unless Exists is false");
    } else if (!must_exist && value) {
        refuse(builder, member->name, "Value cannot be used when Exists is false");
    } else {
        emit_comparison(builder, member->name, must_exist ? EQ : IS_NULL, values);
    }
}

static void emit_conditions(struct kv_dynamo_builder *builder,
                            const struct kv_dynamo_json *json,
                            enum kv_dynamo_op joiner)
{
    const struct kv_dynamo_list members = kv_dynamo_object(builder->work, json);
    const bool is_expected = kv_slice_equal(json->name, kv_slice_str("Expected"));

    for (size_t i = 0; i < members.count && kv_dynamo_ok(builder->work); i++) {
        emit_condition(builder, &members.at[i], is_expected);
        if (i > 0) {
            kv_dynamo_emit(builder, joiner, 2);
        }
    }
}

/* ---------------------------------------------------------------- updates and projections */

/* Emits list_append(if_not_exists(name, []), list). */
static void emit_appended(struct kv_dynamo_builder *builder,
                          struct kv_slice name,
                          const struct kv_dynamo_value *list)
{
    static const struct kv_dynamo_value empty = {.type = KV_DYNAMO_L};

    emit_attribute(builder, name);
    kv_dynamo_emit_value(builder, &empty);
    kv_dynamo_emit(builder, KV_DYNAMO_OP_IF_NOT_EXISTS, 2);
    kv_dynamo_emit_value(builder, list);
    kv_dynamo_emit(builder, KV_DYNAMO_OP_LIST_APPEND, 2);
}

static void emit_update(struct kv_dynamo_builder *builder, const struct kv_dynamo_json *member)
{
    static const char *const actions[] = {"PUT", "ADD", "DELETE", NULL};
    static const enum kv_dynamo_op ops[] = {
        KV_DYNAMO_OP_SET, KV_DYNAMO_OP_ADD, KV_DYNAMO_OP_DELETE};
    struct kv_dynamo_work *work = builder->work;
    const struct kv_dynamo_list fields = kv_dynamo_object(work, member);
    const enum kv_dynamo_op op =
        ops[kv_dynamo_word(work, kv_dynamo_find(fields, "Action"), actions)];
    const struct kv_dynamo_value *value =
        kv_dynamo_value_read(work, kv_dynamo_find(fields, "Value"), member->name);

    emit_attribute(builder, member->name);
    if (!value && op == KV_DYNAMO_OP_DELETE) {
        kv_dynamo_emit(builder, KV_DYNAMO_OP_REMOVE, 1);
    } else if (!value) {
        refuse(builder, member->name, "Only DELETE action is allowed without a Value");
    } else if (op == KV_DYNAMO_OP_ADD && value->type == KV_DYNAMO_L) {
        emit_appended(builder, member->name, value);
        kv_dynamo_emit(builder, KV_DYNAMO_OP_SET, 2);
    } else {
        kv_dynamo_emit_value(builder, value);
        kv_dynamo_emit(builder, op, 2);
    }
}

static void emit_updates(struct kv_dynamo_builder *builder, const struct kv_dynamo_json *json)
{
    const struct kv_dynamo_list members = kv_dynamo_object(builder->work, json);

    for (size_t i = 0; i < members.count && kv_dynamo_ok(builder->work); i++) {
        emit_update(builder, &members.at[i]);
    }
}

static void emit_projection(struct kv_dynamo_builder *builder, const struct kv_dynamo_json *json)
{
    const struct kv_dynamo_list names =
        kv_dynamo_array(builder->work, json, KV_DYNAMO_FROM_TO(1, INT64_MAX));

    for (size_t i = 0; i < names.count && kv_dynamo_ok(builder->work); i++) {
        emit_attribute(builder, kv_dynamo_string(builder->work, &names.at[i], KV_DYNAMO_ANY));
    }
}

void kv_dynamo_parse_legacy(struct kv_dynamo_builder *builder,
                            const struct kv_dynamo_json *json,
                            enum kv_dynamo_op joiner)
{
    if (builder->program.kind == KV_DYNAMO_PROGRAM_CONDITION) {
        emit_conditions(builder, json, joiner);
    } else if (builder->program.kind == KV_DYNAMO_PROGRAM_UPDATE) {
        emit_updates(builder, json);
    } else {
        emit_projection(builder, json);
    }
}
