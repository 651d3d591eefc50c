/* Finds the expressions and legacy parameters of a request, and checks how they go together. */
#include "server/api/dynamodb/documents/expression.h"

#include "server/api/dynamodb/documents/program.h"

#include <string.h>

/* With dynamodb-strict: of all placeholders, with their names and values. */
enum { PLACEHOLDERS_BYTES_MAX = 2 * 1024 * 1024 };

enum role { KEY, CONDITION, UPDATE, PROJECTION, ROLE_COUNT };

static const struct parameter {
    unsigned takes;
    enum role role;
    const char *expression, *legacy;
} parameters[] = {
    {KV_DYNAMO_TAKES_UPDATE, UPDATE, "UpdateExpression", "AttributeUpdates"},
    {KV_DYNAMO_TAKES_CONDITION, CONDITION, "ConditionExpression", "Expected"},
    {KV_DYNAMO_TAKES_QUERY, KEY, "KeyConditionExpression", "KeyConditions"},
    {KV_DYNAMO_TAKES_QUERY, CONDITION, "FilterExpression", "QueryFilter"},
    {KV_DYNAMO_TAKES_SCAN, CONDITION, "FilterExpression", "ScanFilter"},
    {KV_DYNAMO_TAKES_PROJECTION, PROJECTION, "ProjectionExpression", "AttributesToGet"},
};

struct compiler {
    struct kv_dynamo_work *work;
    struct kv_dynamo_list request;
    struct kv_dynamo_placeholders names, values;
    const char *expression, *legacy; /* a parameter of each sort that the request has, or NULL */
};

/* ---------------------------------------------------------------- placeholders */

static const struct kv_dynamo_value *read_names(struct kv_dynamo_work *work,
                                                const struct kv_dynamo_json *json)
{
    const struct kv_dynamo_bounds bounds = {1, KV_DYNAMO_ATTRIBUTE_NAME_BYTES_MAX};
    const struct kv_dynamo_list members = kv_dynamo_object(work, json);
    struct kv_dynamo_value *names =
        json ? kv_dynamo_alloc(work, members.count, sizeof *names) : NULL;

    if (!names) {
        return NULL;
    }
    for (size_t i = 0; i < members.count; i++) {
        names[i] =
            (struct kv_dynamo_value){.type = KV_DYNAMO_S,
                                     .name = members.at[i].name,
                                     .bytes = kv_dynamo_string(work, &members.at[i], bounds)};
        kv_fiber_step();
    }
    /* A placeholder that is defined twice is refused later, as unused. */
    kv_dynamo_sort(names, members.count, sizeof *names, kv_dynamo_compare_names);
    return kv_dynamo_value_new(
        work,
        (struct kv_dynamo_value){.type = KV_DYNAMO_M, .elements = names, .count = members.count});
}

static struct kv_dynamo_placeholders read_placeholders(const struct compiler *compiler,
                                                       bool are_names)
{
    struct kv_dynamo_work *work = compiler->work;
    const char *parameter = are_names ? "ExpressionAttributeNames" : "ExpressionAttributeValues";
    const struct kv_dynamo_json *json = kv_dynamo_find(compiler->request, parameter);
    const struct kv_dynamo_value *map =
        are_names ? read_names(work, json) : kv_dynamo_item(work, json);
    bool *is_used = map ? kv_dynamo_alloc(work, map->count, sizeof *is_used) : NULL;

    if (!is_used) {
        return (struct kv_dynamo_placeholders){0};
    }
    if (map->count == 0) {
        kv_dynamo_refuse(work, "%s must not be empty", parameter);
    }
    memset(is_used, 0, map->count * sizeof *is_used);
    return (struct kv_dynamo_placeholders){parameter, map, is_used};
}

static void check_used(const struct compiler *compiler,
                       const struct kv_dynamo_placeholders *placeholders)
{
    const struct kv_dynamo_value *map = placeholders->map;

    if (map && !compiler->expression) {
        kv_dynamo_refuse(compiler->work,
                         "%s can only be specified when using expressions",
                         placeholders->parameter);
    }
    for (size_t i = 0; map && i < map->count && kv_dynamo_ok(compiler->work); i++) {
        if (!placeholders->is_used[i]) {
            kv_dynamo_refuse(compiler->work,
                             "Value provided in %s unused in expressions: keys: {%.*s}",
                             placeholders->parameter,
                             KV_DYNAMO_SHOW(map->elements[i].name));
        }
    }
}

/* ---------------------------------------------------------------- key conditions */

bool kv_dynamo_key_term_of(const struct kv_dynamo_instruction *relation,
                           struct kv_dynamo_key_term *ret_term)
{
    static const enum kv_dynamo_relation mirrored[] = {
        [KV_DYNAMO_EQ] = KV_DYNAMO_EQ,
        [KV_DYNAMO_LT] = KV_DYNAMO_GT,
        [KV_DYNAMO_LE] = KV_DYNAMO_GE,
        [KV_DYNAMO_GT] = KV_DYNAMO_LT,
        [KV_DYNAMO_GE] = KV_DYNAMO_LE,
    };
    const struct kv_dynamo_instruction *operands = relation - relation->n_operands;
    const bool is_mirrored =
        relation->op <= KV_DYNAMO_OP_GE && operands[0].op == KV_DYNAMO_OP_VALUE;
    const struct kv_dynamo_instruction *attribute = &operands[is_mirrored];
    const struct kv_dynamo_instruction *value = &operands[!is_mirrored];
    const bool has_upper = relation->op == KV_DYNAMO_OP_BETWEEN;

    if (attribute->op != KV_DYNAMO_OP_PATH || attribute->path.count > 1 ||
        value->op != KV_DYNAMO_OP_VALUE || (has_upper && operands[2].op != KV_DYNAMO_OP_VALUE)) {
        return false;
    }
    *ret_term = (struct kv_dynamo_key_term){
        .name = attribute->path.steps[0].name,
        .relation = is_mirrored ? mirrored[relation->op] : (enum kv_dynamo_relation)relation->op,
        .value = value->value,
        .upper = has_upper ? operands[2].value : NULL,
    };
    return true;
}

/* Returns false if the attribute has a term, or if no key has so many attributes. */
static bool add_key_term(struct kv_dynamo_expressions *expressions,
                         const struct kv_dynamo_key_term *term)
{
    bool is_new = expressions->n_key_terms < KV_DYNAMO_KEY_ATTRIBUTES_MAX;

    for (size_t i = 0; is_new && i < expressions->n_key_terms; i++) {
        is_new = !kv_slice_equal(expressions->key_terms[i].name, term->name);
    }
    if (is_new) {
        expressions->key_terms[expressions->n_key_terms++] = *term;
    }
    return is_new;
}

static bool read_key_terms(struct kv_dynamo_work *work,
                           const struct kv_dynamo_program *program,
                           struct kv_dynamo_expressions *expressions)
{
    if (!program) {
        return kv_dynamo_refuse(
            work, "Either the KeyConditions or KeyConditionExpression parameter must be specified");
    }
    for (size_t i = 0; i < program->n_code; i++) {
        const enum kv_dynamo_op op = program->code[i].op;
        struct kv_dynamo_key_term term;

        if (op == KV_DYNAMO_OP_AND || program->code[i].n_operands == 0) {
            continue;
        }
        if (op > KV_DYNAMO_OP_BEGINS_WITH) {
            return kv_dynamo_refuse(
                work, "Invalid operator used in %s: %s", program->parameter, kv_dynamo_op_name(op));
        }
        if (!kv_dynamo_key_term_of(&program->code[i], &term)) {
            return kv_dynamo_refuse(work,
                                    "Invalid %s: %s must compare a key attribute with a value",
                                    program->parameter,
                                    kv_dynamo_op_name(op));
        }
        if (!add_key_term(expressions, &term)) {
            return kv_dynamo_refuse(work,
                                    "%s must only contain one condition per key; attribute: %.*s",
                                    program->parameter,
                                    KV_DYNAMO_SHOW(term.name));
        }
    }
    return true;
}

/* ---------------------------------------------------------------- parameters */

static enum kv_dynamo_op read_joiner(struct compiler *compiler,
                                     const struct kv_dynamo_json *conditions)
{
    static const char parameter[] = "ConditionalOperator";
    static const char *const words[] = {"AND", "OR", NULL};
    const struct kv_dynamo_json *json = kv_dynamo_find(compiler->request, parameter);

    if (json) {
        compiler->legacy = parameter;
    }
    if (json && compiler->work->is_strict &&
        kv_dynamo_object(compiler->work, conditions).count < 2) {
        kv_dynamo_refuse(compiler->work,
                         "ConditionalOperator needs two or more conditions in Expected, "
                         "QueryFilter or ScanFilter");
    }
    return kv_dynamo_word(compiler->work, json, words) == 0 ? KV_DYNAMO_OP_AND : KV_DYNAMO_OP_OR;
}

static const struct kv_dynamo_program *compile_parameter(struct compiler *compiler,
                                                         const struct parameter *parameter)
{
    static const enum kv_dynamo_program_kind kinds[] = {
        [KEY] = KV_DYNAMO_PROGRAM_CONDITION,
        [CONDITION] = KV_DYNAMO_PROGRAM_CONDITION,
        [UPDATE] = KV_DYNAMO_PROGRAM_UPDATE,
        [PROJECTION] = KV_DYNAMO_PROGRAM_PROJECTION,
    };
    struct kv_dynamo_work *work = compiler->work;
    const struct kv_dynamo_json *expression =
        kv_dynamo_find(compiler->request, parameter->expression);
    const struct kv_dynamo_json *legacy = kv_dynamo_find(compiler->request, parameter->legacy);
    const enum kv_dynamo_op joiner =
        parameter->role == CONDITION ? read_joiner(compiler, legacy) : KV_DYNAMO_OP_AND;
    struct kv_dynamo_builder builder = {.work = work, .program.kind = kinds[parameter->role]};

    if (expression) {
        compiler->expression = parameter->expression;
    }
    /* Amazon allows KeyConditions beside the expressions of a filter and a projection. */
    if (legacy && (parameter->role != KEY || expression)) {
        compiler->legacy = parameter->legacy;
    }
    if (compiler->expression && compiler->legacy) {
        kv_dynamo_refuse(work,
                         "Can not use both expression and non-expression parameters in the same "
                         "request: %s and %s",
                         compiler->expression,
                         compiler->legacy);
    } else if (expression) {
        builder.program.parameter = parameter->expression;
        kv_dynamo_parse(&builder,
                        kv_dynamo_string(work, expression, KV_DYNAMO_ANY),
                        &compiler->names,
                        &compiler->values);
    } else if (legacy) {
        builder.program.parameter = parameter->legacy;
        kv_dynamo_parse_legacy(&builder, legacy, joiner);
    }
    return kv_dynamo_build(&builder);
}

bool kv_dynamo_compile(struct kv_dynamo_work *work,
                       struct kv_dynamo_list request,
                       unsigned takes,
                       struct kv_dynamo_expressions *ret_expressions)
{
    struct compiler compiler = {.work = work, .request = request};
    const struct kv_dynamo_program *programs[ROLE_COUNT] = {0};
    struct kv_dynamo_expressions expressions = {0};

    if (takes != 0) {
        compiler.names = read_placeholders(&compiler, true);
    }
    if (takes & ~(unsigned)KV_DYNAMO_TAKES_PROJECTION) {
        compiler.values = read_placeholders(&compiler, false);
    }
    for (size_t i = 0; i < sizeof parameters / sizeof *parameters; i++) {
        if (takes & parameters[i].takes) {
            programs[parameters[i].role] = compile_parameter(&compiler, &parameters[i]);
        }
    }
    if (takes & KV_DYNAMO_TAKES_QUERY) {
        read_key_terms(work, programs[KEY], &expressions);
    }
    check_used(&compiler, &compiler.names);
    check_used(&compiler, &compiler.values);
    if (work->is_strict &&
        kv_dynamo_item_bytes(compiler.names.map) + kv_dynamo_item_bytes(compiler.values.map) >
            PLACEHOLDERS_BYTES_MAX) {
        kv_dynamo_refuse(
            work, "ExpressionAttributeNames and ExpressionAttributeValues exceed 2 MB together");
    }
    expressions.condition = programs[CONDITION];
    expressions.update = programs[UPDATE];
    expressions.projection = programs[PROJECTION];
    *ret_expressions = kv_dynamo_ok(work) ? expressions : (struct kv_dynamo_expressions){0};
    return kv_dynamo_ok(work);
}
