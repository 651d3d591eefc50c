/* Reads conditions and the values of SET by Dijkstra's shunting yard. program.c refuses the
 * operators and operands that do not fit.
 *
 *     formula  = operand {infix operand | [NOT] BETWEEN operand AND operand | IS [NOT] type
 *                         | [NOT] IN ("[" formulas "]" | "(" formulas ")")}
 *     operand  = path | literal | function "(" formulas ")" | "(" formula ")" | NOT formula
 *     formulas = formula {"," formula}
 *     path     = name {"." name | "[" digits "]" | "[" string "]"} */
#include "server/api/dynamodb/partiql/parser.h"

#include "common/text/number.h"

/* From the weakest. Only a bracket ends the first two. */
enum binding { GROUP, ARGUMENTS, DISJUNCTION, CONJUNCTION, NEGATION, COMPARISON, ADDITION };

/* An operator or bracket whose last operand is not complete. */
struct pending {
    enum kv_dynamo_op op;
    enum binding binding;
    uint32_t n_operands;
    bool is_negated;
    bool is_square;
};

static const struct {
    const char *word;
    enum kv_dynamo_op op;
    enum binding binding;
} infixes[] = {
    {"=", KV_DYNAMO_OP_EQ, COMPARISON},
    {"AND", KV_DYNAMO_OP_AND, CONJUNCTION},
    {"OR", KV_DYNAMO_OP_OR, DISJUNCTION},
    {"<>", KV_DYNAMO_OP_NE, COMPARISON},
    {"!=", KV_DYNAMO_OP_NE, COMPARISON},
    {"<", KV_DYNAMO_OP_LT, COMPARISON},
    {"<=", KV_DYNAMO_OP_LE, COMPARISON},
    {">", KV_DYNAMO_OP_GT, COMPARISON},
    {">=", KV_DYNAMO_OP_GE, COMPARISON},
    {"+", KV_DYNAMO_OP_PLUS, ADDITION},
    {"-", KV_DYNAMO_OP_MINUS, ADDITION},
};

static const enum kv_dynamo_op functions[] = {
    KV_DYNAMO_OP_BEGINS_WITH,
    KV_DYNAMO_OP_CONTAINS,
    KV_DYNAMO_OP_SIZE,
    KV_DYNAMO_OP_HAS_TYPE,
    KV_DYNAMO_OP_EXISTS,
    KV_DYNAMO_OP_NOT_EXISTS,
    KV_DYNAMO_OP_LIST_APPEND,
    KV_DYNAMO_OP_IF_NOT_EXISTS,
};

static const struct {
    const char *word;
    enum kv_dynamo_type type;
} types[] = {
    {"NULL", KV_DYNAMO_NULL},
    {"BOOL", KV_DYNAMO_BOOL},
    {"BOOLEAN", KV_DYNAMO_BOOL},
    {"STRING", KV_DYNAMO_S},
    {"NUMERIC", KV_DYNAMO_N},
    {"BLOB", KV_DYNAMO_B},
    {"LIST", KV_DYNAMO_L},
    {"STRUCT", KV_DYNAMO_M},
    {"TUPLE", KV_DYNAMO_M},
};

struct yard {
    struct kv_partiql_parser *parser;
    struct kv_dynamo_builder *builder;
    struct pending *stack;
    size_t count, capacity;
};

/* ---------------------------------------------------------------- paths */

static struct kv_dynamo_step read_subscript(struct kv_partiql_parser *parser)
{
    struct kv_dynamo_step step = {0};
    int64_t index = 0;

    if (parser->kind == KV_PARTIQL_STRING) {
        step.name = kv_partiql_member_name(parser);
    } else if (kv_int64_parse(parser->token, &index) && index <= UINT32_MAX) {
        step.index = (size_t)index;
        kv_partiql_advance(parser);
    } else {
        kv_partiql_fail(parser, "Expected a list index, or a name in single quotes");
    }
    kv_partiql_expect(parser, "]");
    return step;
}

struct kv_dynamo_path kv_partiql_path(struct kv_partiql_parser *parser)
{
    struct kv_dynamo_step steps[KV_DYNAMO_DEPTH_MAX], *copy;
    bool is_subscript = false;
    size_t count = 0;

    do {
        if (count == KV_DYNAMO_DEPTH_MAX) {
            kv_partiql_fail(parser, "The document path has too many nesting levels");
            break;
        }
        steps[count++] = is_subscript ? read_subscript(parser)
                                      : (struct kv_dynamo_step){.name = kv_partiql_name(parser)};
        is_subscript = kv_partiql_take(parser, "[");
    } while (is_subscript || kv_partiql_take(parser, "."));
    copy = kv_dynamo_alloc(parser->work, count, sizeof *steps);
    return copy ? (struct kv_dynamo_path){memcpy(copy, steps, count * sizeof *steps), count}
                : (struct kv_dynamo_path){0};
}

/* ---------------------------------------------------------------- the stack */

static void push(struct yard *yard, struct pending pending)
{
    struct pending *stack;

    if (yard->count == KV_DYNAMO_STATEMENT_DEPTH_MAX) {
        kv_partiql_fail(yard->parser,
                        "More than %d brackets and operators are open",
                        KV_DYNAMO_STATEMENT_DEPTH_MAX);
    }
    stack = kv_dynamo_grow(
        yard->parser->work, yard->stack, yard->count, sizeof pending, &yard->capacity);
    if (stack) {
        yard->stack = stack;
        stack[yard->count++] = pending;
    }
}

static void emit(struct yard *yard, const struct pending *pending)
{
    kv_dynamo_emit(yard->builder, pending->op, pending->n_operands);
    if (pending->is_negated) {
        kv_dynamo_emit(yard->builder, KV_DYNAMO_OP_NOT, 1);
    }
}

/* Emits the operators that bind at least so strongly. Returns the top of the rest, or NULL. */
static struct pending *reduce(struct yard *yard, enum binding binding)
{
    for (; yard->count > 0; yard->count--) {
        struct pending *top = &yard->stack[yard->count - 1];

        if (top->binding < binding) {
            return top;
        }
        emit(yard, top);
    }
    return NULL;
}

/* ---------------------------------------------------------------- operands */

static void open_function(struct yard *yard)
{
    for (size_t i = 0; i < sizeof functions / sizeof *functions; i++) {
        if (kv_partiql_take(yard->parser, kv_dynamo_op_name(functions[i]))) {
            push(yard, (struct pending){.op = functions[i], .binding = ARGUMENTS, .n_operands = 1});
            kv_partiql_expect(yard->parser, "(");
            return;
        }
    }
    kv_partiql_fail(yard->parser, "Unrecognized function");
}

static bool is_at_path(const struct kv_partiql_parser *parser)
{
    return parser->kind == KV_PARTIQL_QUOTED_NAME ||
           (parser->kind == KV_PARTIQL_WORD && !kv_partiql_is_at(parser, "TRUE") &&
            !kv_partiql_is_at(parser, "FALSE") && !kv_partiql_is_at(parser, "NULL") &&
            !kv_partiql_is_at(parser, "MISSING"));
}

/* Reads a path or literal, and all that opens before it. */
static void read_operand(struct yard *yard)
{
    struct kv_partiql_parser *parser = yard->parser;

    while (kv_dynamo_ok(parser->work)) {
        if (kv_partiql_take(parser, "(")) {
            push(yard, (struct pending){.binding = GROUP});
        } else if (kv_partiql_take(parser, "NOT")) {
            push(yard,
                 (struct pending){.op = KV_DYNAMO_OP_NOT, .binding = NEGATION, .n_operands = 1});
        } else if (kv_partiql_is_at_call(parser)) {
            open_function(yard);
        } else {
            break;
        }
    }
    if (is_at_path(parser)) {
        kv_dynamo_emit_path(yard->builder, kv_partiql_path(parser));
    } else {
        kv_dynamo_emit_value(yard->builder, kv_partiql_literal(parser, 1));
    }
}

/* ---------------------------------------------------------------- after an operand */

static const char *closer_of(const struct pending *open)
{
    return open->is_square ? "]" : ")";
}

static bool take_closer(struct yard *yard)
{
    const struct pending *open =
        kv_partiql_is_at(yard->parser, ")") || kv_partiql_is_at(yard->parser, "]")
            ? reduce(yard, DISJUNCTION)
            : NULL;

    if (!open) {
        return false;
    }
    kv_partiql_expect(yard->parser, closer_of(open));
    if (open->binding == ARGUMENTS) {
        emit(yard, open);
    }
    yard->count--;
    return true;
}

static void read_type_test(struct yard *yard)
{
    struct kv_partiql_parser *parser = yard->parser;
    const bool is_negated = kv_partiql_take(parser, "NOT");

    if (kv_partiql_take(parser, "MISSING")) {
        kv_dynamo_emit(
            yard->builder, is_negated ? KV_DYNAMO_OP_EXISTS : KV_DYNAMO_OP_NOT_EXISTS, 1);
        return;
    }
    for (size_t i = 0; i < sizeof types / sizeof *types; i++) {
        if (kv_partiql_take(parser, types[i].word)) {
            const struct kv_dynamo_value name = {
                .type = KV_DYNAMO_S, .bytes = kv_slice_str(kv_dynamo_type_names[types[i].type])};

            kv_dynamo_emit_value(yard->builder, kv_dynamo_value_new(parser->work, name));
            emit(yard,
                 &(struct pending){
                     .op = KV_DYNAMO_OP_HAS_TYPE, .n_operands = 2, .is_negated = is_negated});
            return;
        }
    }
    kv_partiql_fail(parser,
                    "Expected MISSING, NULL, BOOLEAN, STRING, NUMERIC, BLOB, LIST or TUPLE");
}

static bool ends_with_condition(const struct kv_dynamo_builder *builder)
{
    return kv_dynamo_ok(builder->work) &&
           builder->program.code[builder->program.n_code - 1].op < KV_DYNAMO_OP_SIZE;
}

/* Takes the end of `contains(a, 'x') = FALSE`. A program cannot compare a condition with a value.
 */
static bool take_truth_test(struct yard *yard)
{
    struct kv_partiql_parser *parser = yard->parser;
    const struct kv_dynamo_value *truth;
    bool is_equal;

    if (!ends_with_condition(yard->builder)) {
        return false;
    }
    is_equal = kv_partiql_take(parser, "=");
    if (!is_equal && !kv_partiql_take(parser, "<>") && !kv_partiql_take(parser, "!=")) {
        return false;
    }
    truth = kv_partiql_literal(parser, 1);
    if (truth && truth->type != KV_DYNAMO_BOOL) {
        kv_dynamo_invalid(yard->builder,
                          "A condition can only be compared with TRUE or FALSE; operand: %.*s",
                          KV_DYNAMO_SHOW(truth->name));
    } else if (truth && truth->is_true != is_equal) {
        kv_dynamo_emit(yard->builder, KV_DYNAMO_OP_NOT, 1);
    }
    return true;
}

static void read_postfixes(struct yard *yard)
{
    for (;;) {
        if (kv_partiql_take(yard->parser, "IS")) {
            read_type_test(yard);
        } else if (!take_closer(yard) && !take_truth_test(yard)) {
            return;
        }
    }
}

static bool take_in_or_between(struct yard *yard)
{
    struct kv_partiql_parser *parser = yard->parser;
    struct pending pending = {.n_operands = 2, .is_negated = kv_partiql_take(parser, "NOT")};

    if (kv_partiql_take(parser, "IN")) {
        pending.op = KV_DYNAMO_OP_IN;
        pending.binding = ARGUMENTS;
        pending.is_square = !kv_partiql_is_at(parser, "(");
        kv_partiql_expect(parser, pending.is_square ? "[" : "(");
    } else if (kv_partiql_take(parser, "BETWEEN")) {
        pending.op = KV_DYNAMO_OP_BETWEEN;
        pending.binding = COMPARISON;
    } else if (pending.is_negated) {
        kv_partiql_fail(parser, "Expected IN or BETWEEN");
    } else {
        return false;
    }
    push(yard, pending);
    return true;
}

/* Takes the tokens between two operands. False: the formula ends here. */
static bool take_infix(struct yard *yard)
{
    struct kv_partiql_parser *parser = yard->parser;
    struct pending *top = reduce(yard, ADDITION);

    if (top && top->op == KV_DYNAMO_OP_BETWEEN && top->n_operands == 2) {
        top->n_operands++;
        kv_partiql_expect(parser, "AND");
        return true;
    }
    for (size_t i = 0; parser->kind != KV_PARTIQL_END && i < sizeof infixes / sizeof *infixes;
         i++) {
        if (kv_partiql_take(parser, infixes[i].word)) {
            reduce(yard, infixes[i].binding);
            push(yard,
                 (struct pending){
                     .op = infixes[i].op, .binding = infixes[i].binding, .n_operands = 2});
            return true;
        }
    }
    if (take_in_or_between(yard)) {
        return true;
    }
    /* An unknown operator, such as LIKE, would otherwise be reported as a wrong operand. */
    if (yard->builder->program.kind == KV_DYNAMO_PROGRAM_CONDITION &&
        parser->kind != KV_PARTIQL_END &&
        (!top || (top->binding != COMPARISON && top->binding != ARGUMENTS)) &&
        !ends_with_condition(yard->builder)) {
        kv_partiql_fail(parser, "Expected a comparison, BETWEEN, IN or IS");
    }
    top = reduce(yard, DISJUNCTION);
    if (top && top->binding == ARGUMENTS && kv_partiql_take(parser, ",")) {
        top->n_operands++;
        return true;
    }
    if (top) {
        kv_partiql_fail(parser, "Expected an operator or %s", closer_of(top));
    }
    return false;
}

void kv_partiql_formula(struct kv_partiql_parser *parser, struct kv_dynamo_builder *builder)
{
    struct yard yard = {.parser = parser, .builder = builder};

    do {
        read_operand(&yard);
        read_postfixes(&yard);
    } while (take_infix(&yard));
}
