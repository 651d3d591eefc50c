/* Parses expressions. Conditions and the values of SET share one grammar, read by Dijkstra's
 * shunting yard; program.c refuses the operators and operands that do not fit.
 *
 *     formula    = operand {infix operand | BETWEEN operand AND operand | IN arguments}
 *     operand    = path | :value | function arguments | "(" formula ")" | NOT formula
 *     arguments  = "(" formula {"," formula} ")"
 *     path       = name {"." name | "[" digits "]"}
 *     projection = path {"," path}
 *     update     = SET path "=" formula | REMOVE path | ADD path :value | DELETE path :value
 *
 * An update has each keyword at most once, with any number of actions. A word is a keyword only
 * where no name can be, except for NOT. */
#include "server/api/dynamodb/documents/program.h"

#include "common/text/number.h"
#include "common/text/text.h"

#include <string.h>
#include <strings.h>

enum { PLACEHOLDER_BYTES_MAX = 255 };

/* From the weakest. Only ")" ends the first two. */
enum binding { GROUP, ARGUMENTS, DISJUNCTION, CONJUNCTION, NEGATION, COMPARISON, ADDITION };

/* An operator or parenthesis whose last operand is not complete. */
struct pending {
    enum kv_dynamo_op op;
    enum binding binding;
    uint32_t n_operands;
};

static const struct pending infixes[] = {
    {KV_DYNAMO_OP_EQ, COMPARISON, 2},
    {KV_DYNAMO_OP_NE, COMPARISON, 2},
    {KV_DYNAMO_OP_LT, COMPARISON, 2},
    {KV_DYNAMO_OP_LE, COMPARISON, 2},
    {KV_DYNAMO_OP_GT, COMPARISON, 2},
    {KV_DYNAMO_OP_GE, COMPARISON, 2},
    {KV_DYNAMO_OP_BETWEEN, COMPARISON, 2},
    {KV_DYNAMO_OP_AND, CONJUNCTION, 2},
    {KV_DYNAMO_OP_OR, DISJUNCTION, 2},
    {KV_DYNAMO_OP_PLUS, ADDITION, 2},
    {KV_DYNAMO_OP_MINUS, ADDITION, 2},
};

static const enum kv_dynamo_op functions[] = {
    KV_DYNAMO_OP_EXISTS,
    KV_DYNAMO_OP_NOT_EXISTS,
    KV_DYNAMO_OP_HAS_TYPE,
    KV_DYNAMO_OP_BEGINS_WITH,
    KV_DYNAMO_OP_CONTAINS,
    KV_DYNAMO_OP_SIZE,
    KV_DYNAMO_OP_IF_NOT_EXISTS,
    KV_DYNAMO_OP_LIST_APPEND,
};

struct parser {
    struct kv_dynamo_builder *builder;
    struct kv_dynamo_placeholders *names, *values;
    struct kv_slice token;   /* empty at the end */
    struct kv_slice rest;    /* from the token after it */
    const uint8_t *previous; /* the token before it */
    struct pending *stack;
    size_t count, capacity;
};

static bool is_ok(const struct parser *parser)
{
    return kv_dynamo_ok(parser->builder->work);
}

/* ---------------------------------------------------------------- tokens */

/* Returns 0 after the end. */
static uint8_t byte_at(struct kv_slice text, size_t at)
{
    return at < text.size ? text.data[at] : 0;
}

static bool is_letter(uint8_t c)
{
    return (c | 0x20) >= 'a' && (c | 0x20) <= 'z';
}

static bool is_in_word(uint8_t c)
{
    return is_letter(c) || (c >= '0' && c <= '9') || c == '_';
}

static struct kv_slice skip_space(struct kv_slice text)
{
    for (uint8_t c; (c = byte_at(text, 0)) == ' ' || c == '\t' || c == '\n' || c == '\r';) {
        text = kv_slice_after(text, 1);
    }
    return text;
}

static void advance(struct parser *parser)
{
    const struct kv_slice rest = parser->rest;
    const uint8_t first = byte_at(rest, 0), second = byte_at(rest, 1);
    size_t size = rest.size > 0;

    if (is_in_word(first) || first == '#' || first == ':') {
        while (is_in_word(byte_at(rest, size))) {
            size++;
        }
    } else if (first == '<' || first == '>') {
        size += second == '=' || (first == '<' && second == '>');
    } else if (first >= 0x80) {
        size = kv_utf8_length(rest.data, rest.size);
    }
    parser->previous = parser->token.data;
    parser->token = kv_slice_of(rest.data, size);
    parser->rest = skip_space(kv_slice_after(rest, size));
    kv_fiber_step();
}

static void fail_syntax(struct parser *parser)
{
    const struct kv_slice token = parser->token.size > 0 ? parser->token : kv_slice_str("<EOF>");
    const struct kv_slice near = {
        parser->previous, (size_t)(parser->token.data - parser->previous) + parser->token.size};

    kv_dynamo_invalid(parser->builder,
                      "Syntax error; token: \"%.*s\", near: \"%.*s\"",
                      KV_DYNAMO_SHOW(token),
                      KV_DYNAMO_SHOW(near));
}

/* Tells whether the token is this one, in any case. No token matches after an error. */
static bool is_at(const struct parser *parser, const char *word)
{
    return is_ok(parser) && parser->token.size == strlen(word) &&
           strncasecmp((const char *)parser->token.data, word, parser->token.size) == 0;
}

static bool take(struct parser *parser, const char *word)
{
    if (!is_at(parser, word)) {
        return false;
    }
    advance(parser);
    return true;
}

static void expect(struct parser *parser, const char *word)
{
    if (!take(parser, word)) {
        fail_syntax(parser);
    }
}

/* ---------------------------------------------------------------- paths and values */

static const struct kv_dynamo_value *parse_placeholder(struct parser *parser, uint8_t sign)
{
    struct kv_dynamo_placeholders *placeholders = sign == '#' ? parser->names : parser->values;
    const struct kv_slice token = parser->token;
    const struct kv_dynamo_value *value = kv_dynamo_attribute(placeholders->map, token);

    if (token.size < 2 || token.data[0] != sign) {
        fail_syntax(parser);
    } else if (token.size > PLACEHOLDER_BYTES_MAX) {
        kv_dynamo_invalid(parser->builder,
                          "A placeholder has more than %d bytes: %.*s",
                          PLACEHOLDER_BYTES_MAX,
                          KV_DYNAMO_SHOW(token));
    } else if (!value) {
        kv_dynamo_invalid(parser->builder,
                          "An expression attribute %s is not defined: %.*s",
                          sign == '#' ? "name used in the document path"
                                      : "value used in expression",
                          KV_DYNAMO_SHOW(token));
    } else {
        placeholders->is_used[value - placeholders->map->elements] = true;
        advance(parser);
    }
    return value;
}

static struct kv_dynamo_step parse_name(struct parser *parser)
{
    struct kv_dynamo_step step = {.name = parser->token};
    const struct kv_dynamo_value *name;

    if (is_letter(byte_at(parser->token, 0))) {
        kv_dynamo_strict_name(parser->builder, step.name);
        advance(parser);
    } else if ((name = parse_placeholder(parser, '#'))) {
        step.name = name->bytes;
    }
    return step;
}

static struct kv_dynamo_step parse_index(struct parser *parser)
{
    int64_t index = 0;

    if (!kv_int64_parse(parser->token, &index) || index > UINT32_MAX) {
        fail_syntax(parser);
    }
    advance(parser);
    expect(parser, "]");
    return (struct kv_dynamo_step){.index = (size_t)index};
}

static void parse_path(struct parser *parser)
{
    struct kv_dynamo_step *steps = NULL;
    size_t count = 0, capacity = 0;
    bool is_index = false;

    do {
        steps = kv_dynamo_grow(parser->builder->work, steps, count, sizeof *steps, &capacity);
        if (!steps) {
            return;
        }
        steps[count++] = is_index ? parse_index(parser) : parse_name(parser);
        is_index = take(parser, "[");
    } while (is_index || take(parser, "."));
    if (count > KV_DYNAMO_DEPTH_MAX) {
        kv_dynamo_invalid(parser->builder,
                          "The document path has too many nesting levels; attribute: %.*s",
                          KV_DYNAMO_SHOW(steps[0].name));
    }
    kv_dynamo_emit_path(parser->builder, (struct kv_dynamo_path){steps, count});
}

static void parse_value(struct parser *parser)
{
    kv_dynamo_emit_value(parser->builder, parse_placeholder(parser, ':'));
}

/* ---------------------------------------------------------------- formulas */

static void push(struct parser *parser, struct pending pending)
{
    struct pending *stack = kv_dynamo_grow(
        parser->builder->work, parser->stack, parser->count, sizeof pending, &parser->capacity);

    if (stack) {
        parser->stack = stack;
        stack[parser->count++] = pending;
    }
}

/* Emits the operators that bind at least so strongly. Returns the top of the rest, or NULL. */
static struct pending *reduce(struct parser *parser, enum binding binding)
{
    for (; parser->count > 0; parser->count--) {
        struct pending *top = &parser->stack[parser->count - 1];

        if (top->binding < binding) {
            return top;
        }
        kv_dynamo_emit(parser->builder, top->op, top->n_operands);
    }
    return NULL;
}

static void open_function(struct parser *parser)
{
    for (size_t i = 0; i < sizeof functions / sizeof *functions; i++) {
        if (kv_slice_equal(parser->token, kv_slice_str(kv_dynamo_op_name(functions[i])))) {
            push(parser, (struct pending){functions[i], ARGUMENTS, 1});
            advance(parser);
            expect(parser, "(");
            return;
        }
    }
    kv_dynamo_invalid(
        parser->builder, "Invalid function name; function: %.*s", KV_DYNAMO_SHOW(parser->token));
}

/* Reads a path or value, and all that opens before it. */
static void parse_operand(struct parser *parser)
{
    while (is_ok(parser)) {
        if (take(parser, "(")) {
            push(parser, (struct pending){.binding = GROUP});
        } else if (take(parser, "NOT")) {
            push(parser, (struct pending){KV_DYNAMO_OP_NOT, NEGATION, 1});
        } else if (is_letter(byte_at(parser->token, 0)) && byte_at(parser->rest, 0) == '(') {
            open_function(parser);
        } else {
            break;
        }
    }
    if (byte_at(parser->token, 0) == ':') {
        parse_value(parser);
    } else {
        parse_path(parser);
    }
}

static void close_parentheses(struct parser *parser)
{
    size_t group_end = 0; /* the size of the code, when the last ")" has closed a group */

    for (const struct pending *open; is_at(parser, ")") && (open = reduce(parser, DISJUNCTION));) {
        if (open->binding == ARGUMENTS) {
            kv_dynamo_emit(parser->builder, open->op, open->n_operands);
        } else if (parser->builder->work->is_strict &&
                   group_end == parser->builder->program.n_code) {
            kv_dynamo_invalid(parser->builder, "%s", "The expression has redundant parentheses;");
        } else {
            group_end = parser->builder->program.n_code;
        }
        parser->count--;
        advance(parser);
    }
}

/* Takes the token between two operands. False: the formula ends here. */
static bool take_infix(struct parser *parser)
{
    struct pending *top = reduce(parser, ADDITION);

    if (top && top->op == KV_DYNAMO_OP_BETWEEN && top->n_operands == 2) {
        top->n_operands++;
        expect(parser, "AND");
        return is_ok(parser);
    }
    if (take(parser, "IN")) {
        push(parser, (struct pending){KV_DYNAMO_OP_IN, ARGUMENTS, 2});
        expect(parser, "(");
        return true;
    }
    for (size_t i = 0; i < sizeof infixes / sizeof *infixes; i++) {
        if (take(parser, kv_dynamo_op_name(infixes[i].op))) {
            reduce(parser, infixes[i].binding);
            push(parser, infixes[i]);
            return true;
        }
    }
    top = reduce(parser, DISJUNCTION);
    if (top && top->binding == ARGUMENTS && take(parser, ",")) {
        top->n_operands++;
        return true;
    }
    return false;
}

static void parse_formula(struct parser *parser)
{
    do {
        parse_operand(parser);
        close_parentheses(parser);
    } while (take_infix(parser));
    if (parser->count > 0) {
        fail_syntax(parser);
    }
}

/* ---------------------------------------------------------------- expressions */

static void parse_action(struct parser *parser, enum kv_dynamo_op op)
{
    parse_path(parser);
    if (op == KV_DYNAMO_OP_SET) {
        expect(parser, "=");
        parse_formula(parser);
    } else if (op != KV_DYNAMO_OP_REMOVE) {
        parse_value(parser);
    }
    kv_dynamo_emit(parser->builder, op, op == KV_DYNAMO_OP_REMOVE ? 1 : 2);
}

static bool take_section(struct parser *parser, enum kv_dynamo_op *ret_op)
{
    for (enum kv_dynamo_op op = KV_DYNAMO_OP_SET; op <= KV_DYNAMO_OP_DELETE; op++) {
        if (take(parser, kv_dynamo_op_name(op))) {
            *ret_op = op;
            return true;
        }
    }
    return false;
}

static void parse_update(struct parser *parser)
{
    enum kv_dynamo_op op;

    for (unsigned seen = 0; take_section(parser, &op); seen |= 1u << op) {
        if (seen & 1u << op) {
            kv_dynamo_invalid(
                parser->builder, "The \"%s\" section can only be used once", kv_dynamo_op_name(op));
        }
        do {
            parse_action(parser, op);
        } while (take(parser, ","));
    }
}

void kv_dynamo_parse(struct kv_dynamo_builder *builder,
                     struct kv_slice text,
                     struct kv_dynamo_placeholders *names,
                     struct kv_dynamo_placeholders *values)
{
    struct parser parser = {.builder = builder, .names = names, .values = values, .token = text};

    if (text.size > KV_DYNAMO_EXPRESSION_BYTES_MAX) {
        kv_dynamo_invalid(builder,
                          "Expression size has exceeded the maximum allowed size of %d bytes",
                          KV_DYNAMO_EXPRESSION_BYTES_MAX);
        return;
    }
    parser.rest = skip_space(text);
    if (parser.rest.size == 0) {
        kv_dynamo_invalid(builder, "%s", "The expression can not be empty");
        return;
    }
    advance(&parser);
    if (builder->program.kind == KV_DYNAMO_PROGRAM_CONDITION) {
        parse_formula(&parser);
    } else if (builder->program.kind == KV_DYNAMO_PROGRAM_UPDATE) {
        parse_update(&parser);
    } else {
        do {
            parse_path(&parser);
        } while (take(&parser, ","));
    }
    if (parser.token.size > 0) {
        fail_syntax(&parser);
    }
    kv_dynamo_strict_operators(builder);
}
