#include "server/api/dynamodb/documents/program.h"

#include "common/assert.h"

#include <string.h>

/* What is known of an operand without an item: a bit for each type, and four more. */
enum {
    STRING = 1 << KV_DYNAMO_S,
    NUMBER = 1 << KV_DYNAMO_N,
    BINARY = 1 << KV_DYNAMO_B,
    SETS = 1 << KV_DYNAMO_SS | 1 << KV_DYNAMO_NS | 1 << KV_DYNAMO_BS,
    LIST = 1 << KV_DYNAMO_L,
    MAP = 1 << KV_DYNAMO_M,
    PATH = MAP << 1,
    CHOICE = MAP << 2, /* the result of if_not_exists */
    SUM = MAP << 3,
    TRUTH = MAP << 4,

    UNKNOWN = PATH | CHOICE,
    ANY = (PATH - 1) | UNKNOWN,
    BYTES = STRING | BINARY | UNKNOWN,
    ORDERED = BYTES | NUMBER,
};

static const struct signature {
    const char *name;
    uint32_t n_operands;
    unsigned first, others, result;
} signatures[] = {
    [KV_DYNAMO_OP_EQ] = {"=", 2, ANY, ANY, TRUTH},
    [KV_DYNAMO_OP_LT] = {"<", 2, ORDERED, ORDERED, TRUTH},
    [KV_DYNAMO_OP_LE] = {"<=", 2, ORDERED, ORDERED, TRUTH},
    [KV_DYNAMO_OP_GT] = {">", 2, ORDERED, ORDERED, TRUTH},
    [KV_DYNAMO_OP_GE] = {">=", 2, ORDERED, ORDERED, TRUTH},
    [KV_DYNAMO_OP_BETWEEN] = {"BETWEEN", 3, ORDERED, ORDERED, TRUTH},
    [KV_DYNAMO_OP_BEGINS_WITH] = {"begins_with", 2, BYTES, BYTES, TRUTH},
    [KV_DYNAMO_OP_AND] = {"AND", 2, TRUTH, TRUTH, TRUTH},
    [KV_DYNAMO_OP_OR] = {"OR", 2, TRUTH, TRUTH, TRUTH},
    [KV_DYNAMO_OP_NOT] = {"NOT", 1, TRUTH, 0, TRUTH},
    [KV_DYNAMO_OP_NE] = {"<>", 2, ANY, ANY, TRUTH},
    [KV_DYNAMO_OP_IN] = {"IN", 2, ANY, ANY, TRUTH},
    [KV_DYNAMO_OP_EXISTS] = {"attribute_exists", 1, PATH, 0, TRUTH},
    [KV_DYNAMO_OP_NOT_EXISTS] = {"attribute_not_exists", 1, PATH, 0, TRUTH},
    [KV_DYNAMO_OP_HAS_TYPE] = {"attribute_type", 2, ANY, STRING, TRUTH},
    [KV_DYNAMO_OP_CONTAINS] = {"contains", 2, ANY, ANY, TRUTH},
    [KV_DYNAMO_OP_SIZE] = {"size", 1, BYTES | SETS | LIST | MAP, 0, NUMBER},
    [KV_DYNAMO_OP_PLUS] = {"+", 2, NUMBER | UNKNOWN, NUMBER | UNKNOWN, SUM},
    [KV_DYNAMO_OP_MINUS] = {"-", 2, NUMBER | UNKNOWN, NUMBER | UNKNOWN, SUM},
    [KV_DYNAMO_OP_IF_NOT_EXISTS] = {"if_not_exists", 2, PATH, ANY, CHOICE},
    [KV_DYNAMO_OP_LIST_APPEND] = {"list_append", 2, LIST | UNKNOWN, LIST | UNKNOWN, LIST},
    [KV_DYNAMO_OP_SET] = {"SET", 2, PATH, ANY | SUM, 0},
    [KV_DYNAMO_OP_REMOVE] = {"REMOVE", 1, PATH, 0, 0},
    [KV_DYNAMO_OP_ADD] = {"ADD", 2, PATH, NUMBER | SETS, 0},
    [KV_DYNAMO_OP_DELETE] = {"DELETE", 2, PATH, SETS, 0},
    [KV_DYNAMO_OP_PATH] = {"path", 0, 0, 0, PATH},
    [KV_DYNAMO_OP_VALUE] = {"value", 0, 0, 0, 0},
};

const char *kv_dynamo_op_name(enum kv_dynamo_op op)
{
    return signatures[op].name;
}

/* Returns the word by which the client knows an operand. */
static struct kv_slice label_of(const struct kv_dynamo_instruction *operand)
{
    if (operand->op == KV_DYNAMO_OP_PATH) {
        return operand->path.steps[0].name;
    }
    return operand->op == KV_DYNAMO_OP_VALUE ? operand->value->name
                                             : kv_slice_str(kv_dynamo_op_name(operand->op));
}

/* ---------------------------------------------------------------- code */

static void append(struct kv_dynamo_builder *builder, struct kv_dynamo_instruction instruction)
{
    enum { FIRST_CAPACITY = 8 }; /* holds two comparisons */
    struct kv_dynamo_program *program = &builder->program;

    if (!program->code) {
        program->code = kv_dynamo_alloc(builder->work, FIRST_CAPACITY, sizeof instruction);
        builder->code_capacity = FIRST_CAPACITY;
    }
    program->code = kv_dynamo_grow(
        builder->work, program->code, program->n_code, sizeof instruction, &builder->code_capacity);
    if (!program->code) {
        return;
    }
    program->code[program->n_code++] = instruction;
    builder->height = builder->height - instruction.n_operands + 1;
    if (builder->height > program->height_max) {
        program->height_max = builder->height;
    }
    kv_fiber_step();
}

static void add_target(struct kv_dynamo_builder *builder, struct kv_dynamo_path path)
{
    struct kv_dynamo_program *program = &builder->program;
    const struct kv_dynamo_target target = {.path = path, .action = (uint32_t)program->n_code};

    program->targets = kv_dynamo_grow(builder->work,
                                      program->targets,
                                      program->n_targets,
                                      sizeof target,
                                      &builder->targets_capacity);
    if (program->targets) {
        program->targets[program->n_targets++] = target;
    }
}

void kv_dynamo_emit_path(struct kv_dynamo_builder *builder, struct kv_dynamo_path path)
{
    if (builder->program.kind != KV_DYNAMO_PROGRAM_UPDATE) {
        add_target(builder, path);
    }
    if (builder->program.kind != KV_DYNAMO_PROGRAM_PROJECTION) {
        append(builder,
               (struct kv_dynamo_instruction){.op = KV_DYNAMO_OP_PATH, .span = 1, .path = path});
    }
}

void kv_dynamo_emit_value(struct kv_dynamo_builder *builder, const struct kv_dynamo_value *value)
{
    append(builder,
           (struct kv_dynamo_instruction){.op = KV_DYNAMO_OP_VALUE, .span = 1, .value = value});
}

static bool
check_operator(struct kv_dynamo_builder *builder, enum kv_dynamo_op op, uint32_t n_operands)
{
    const struct signature *signature = &signatures[op];

    if ((op >= KV_DYNAMO_OP_PLUS) != (builder->program.kind == KV_DYNAMO_PROGRAM_UPDATE)) {
        return kv_dynamo_invalid(builder,
                                 "The operator or function is not allowed in this expression: %s",
                                 signature->name);
    }
    if (op == KV_DYNAMO_OP_IN && n_operands > 1 + KV_DYNAMO_IN_OPERANDS_MAX) {
        return kv_dynamo_invalid(
            builder,
            "The IN operator is provided with too many operands; at most %d are allowed",
            KV_DYNAMO_IN_OPERANDS_MAX);
    }
    if (n_operands < signature->n_operands ||
        (n_operands > signature->n_operands && op != KV_DYNAMO_OP_IN)) {
        return kv_dynamo_invalid(
            builder, "Incorrect number of operands for operator or function: %s", signature->name);
    }
    return true;
}

static bool check_operand(struct kv_dynamo_builder *builder,
                          enum kv_dynamo_op op,
                          const struct kv_dynamo_instruction *operand,
                          unsigned allowed)
{
    const unsigned given = operand->op == KV_DYNAMO_OP_VALUE ? 1u << operand->value->type
                                                             : signatures[operand->op].result;
    const struct kv_slice label = label_of(operand);

    if (given & allowed) {
        return true;
    }
    return kv_dynamo_invalid(builder,
                             "%s: %s; operand: %.*s",
                             allowed == PATH ? "Operator or function requires a document path"
                                             : "Incorrect operand type for operator or function",
                             kv_dynamo_op_name(op),
                             KV_DYNAMO_SHOW(label));
}

/* Checks the content of an operator's last operands, if they are values. */
static void check_values(struct kv_dynamo_builder *builder,
                         enum kv_dynamo_op op,
                         const struct kv_dynamo_instruction *last)
{
    enum kv_dynamo_type type;

    if (last->op != KV_DYNAMO_OP_VALUE) {
        return;
    }
    if (op == KV_DYNAMO_OP_HAS_TYPE && !kv_dynamo_type_named(last->value->bytes, &type)) {
        kv_dynamo_invalid(
            builder, "Invalid attribute type name found: %.*s", KV_DYNAMO_SHOW(last->value->bytes));
    }
    if (op == KV_DYNAMO_OP_BETWEEN && last[-1].op == KV_DYNAMO_OP_VALUE) {
        const struct kv_dynamo_value *lower = last[-1].value, *upper = last->value;

        if (lower->type != upper->type || kv_dynamo_compare_values(lower, upper) > 0) {
            kv_dynamo_invalid(builder,
                              "The BETWEEN operator requires %s; operand: %.*s",
                              lower->type != upper->type
                                  ? "same data type for lower and upper bounds"
                                  : "upper bound to be greater than or equal to lower bound",
                              KV_DYNAMO_SHOW(upper->name));
        }
    }
}

void kv_dynamo_emit(struct kv_dynamo_builder *builder, enum kv_dynamo_op op, uint32_t n_operands)
{
    const struct kv_dynamo_instruction *code = builder->program.code;
    const size_t end = builder->program.n_code;
    uint32_t span = 0;

    if (!kv_dynamo_ok(builder->work) || !check_operator(builder, op, n_operands)) {
        return;
    }
    KV_ASSERT(n_operands <= builder->height);
    for (uint32_t i = n_operands; i-- > 0;) {
        const struct kv_dynamo_instruction *operand = &code[end - span - 1];

        if (!check_operand(
                builder, op, operand, i == 0 ? signatures[op].first : signatures[op].others)) {
            return;
        }
        span += operand->span;
    }
    check_values(builder, op, &code[end - 1]);
    if (op >= KV_DYNAMO_OP_SET) {
        add_target(builder, code[end - span].path);
    }
    append(builder,
           (struct kv_dynamo_instruction){.op = op, .n_operands = n_operands, .span = span + 1});
}

/* ---------------------------------------------------------------- targets */

static int compare_steps(const struct kv_dynamo_step *a, const struct kv_dynamo_step *b)
{
    kv_fiber_step_by(a->name.size / KV_FIBER_STEP_BYTES);
    /* One placeholder can repeat a long name in every step. */
    if (a->name.data == b->name.data && a->name.size == b->name.size) {
        return (a->index > b->index) - (a->index < b->index);
    }
    return kv_slice_compare(a->name, b->name);
}

static uint32_t count_shared(struct kv_dynamo_path a, struct kv_dynamo_path b)
{
    uint32_t n = 0;

    while (n < a.count && n < b.count && compare_steps(&a.steps[n], &b.steps[n]) == 0) {
        n++;
    }
    return n;
}

bool kv_dynamo_paths_equal(struct kv_dynamo_path a, struct kv_dynamo_path b)
{
    return a.count == b.count && count_shared(a, b) == a.count;
}

static int compare_targets(const void *left, const void *right)
{
    const struct kv_dynamo_path a = ((const struct kv_dynamo_target *)left)->path;
    const struct kv_dynamo_path b = ((const struct kv_dynamo_target *)right)->path;
    const uint32_t n = count_shared(a, b);

    return n < a.count && n < b.count ? compare_steps(&a.steps[n], &b.steps[n])
                                      : (int)a.count - (int)b.count;
}

/* If any two sorted paths overlap or conflict, two neighbors do. */
static void sort_targets(struct kv_dynamo_builder *builder)
{
    struct kv_dynamo_target *targets = builder->program.targets;

    kv_dynamo_sort(targets, builder->program.n_targets, sizeof *targets, compare_targets);
    for (size_t i = 1; i < builder->program.n_targets; i++) {
        const struct kv_dynamo_path a = targets[i - 1].path, b = targets[i].path;
        const uint32_t n = count_shared(a, b);

        if (n == a.count || (a.steps[n].name.size == 0) != (b.steps[n].name.size == 0)) {
            kv_dynamo_invalid(builder,
                              "Two document paths %s with each other; attribute: %.*s",
                              n == a.count ? "overlap" : "conflict",
                              KV_DYNAMO_SHOW(a.steps[0].name));
            return;
        }
        targets[i].n_shared = n;
    }
}

const struct kv_dynamo_program *kv_dynamo_build(struct kv_dynamo_builder *builder)
{
    const struct kv_dynamo_program *program = &builder->program;
    struct kv_dynamo_program *copy;

    if (!kv_dynamo_ok(builder->work) || program->n_code + program->n_targets == 0) {
        return NULL;
    }
    if (program->kind != KV_DYNAMO_PROGRAM_CONDITION) {
        sort_targets(builder);
    } else if (signatures[program->code[program->n_code - 1].op].result != TRUTH) {
        const struct kv_slice label = label_of(&program->code[program->n_code - 1]);

        kv_dynamo_invalid(
            builder, "Syntax error; \"%.*s\" is not a condition", KV_DYNAMO_SHOW(label));
    }
    copy = kv_dynamo_alloc(builder->work, 1, sizeof *copy);
    return copy ? memcpy(copy, program, sizeof *copy) : NULL;
}

const struct kv_slice *kv_dynamo_path_root(const struct kv_dynamo_program *program, size_t index)
{
    kv_fiber_step();
    return program && index < program->n_targets ? &program->targets[index].path.steps[0].name
                                                 : NULL;
}
