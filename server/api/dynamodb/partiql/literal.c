/* Reads literals into trees of values.
 *
 *     literal = "?" | string | ["+" | "-"] number | TRUE | FALSE | NULL
 *             | "[" [literal {"," literal}] "]"
 *             | "{" [string ":" literal {"," string ":" literal}] "}"
 *             | "<<" literal {"," literal} ">>" */
#include "server/api/dynamodb/partiql/parser.h"

#include "server/api/dynamodb/documents/number.h"

/* A list, map or set that is open. A set has the type SS until it is closed. */
struct container {
    struct kv_dynamo_value *value;
    struct kv_dynamo_value *elements;
    size_t capacity;
    const char *closer;
};

static void check_level(struct kv_partiql_parser *parser, size_t level)
{
    if (level > KV_DYNAMO_DEPTH_MAX) {
        kv_dynamo_refuse_exactly(parser->work, KV_DYNAMO_TOO_DEEP);
    }
}

static void
read_parameter(struct kv_partiql_parser *parser, size_t level, struct kv_dynamo_value *value)
{
    const struct kv_slice name = value->name;

    if (parser->n_used == parser->parameters->count) {
        kv_partiql_fail(
            parser,
            "Number of parameters in request and statement don't match: Parameters has %zu",
            parser->parameters->count);
        return;
    }
    *value = parser->parameters->elements[parser->n_used++];
    value->name = name;
    if (level > 1) {
        check_level(parser, level + kv_dynamo_measure(value, UINT64_MAX).depth);
    }
    kv_partiql_advance(parser);
}

static struct kv_slice read_number(struct kv_partiql_parser *parser)
{
    const bool is_negative = !kv_partiql_take(parser, "+") && kv_partiql_take(parser, "-");
    const struct kv_slice token = parser->token;
    struct kv_slice number;

    if (parser->kind != KV_PARTIQL_NUMBER) {
        kv_partiql_fail(parser, "Expected a value");
    }
    number = kv_dynamo_number_read(parser->work, token);
    kv_partiql_advance(parser);
    return is_negative && kv_dynamo_ok(parser->work)
               ? kv_dynamo_number_sum(parser->work, kv_slice_str("0"), number, true)
               : number;
}

/* Reads a whole value, or opens a container and returns the symbol that closes it. */
static const char *
begin_value(struct kv_partiql_parser *parser, size_t level, struct kv_dynamo_value *value)
{
    check_level(parser, level);
    if (kv_partiql_is_at(parser, "?")) {
        read_parameter(parser, level, value);
    } else if (parser->kind == KV_PARTIQL_STRING) {
        value->type = KV_DYNAMO_S;
        value->bytes = kv_partiql_unquote(parser);
    } else if (kv_partiql_take(parser, "{")) {
        value->type = KV_DYNAMO_M;
        return "}";
    } else if (kv_partiql_take(parser, "[")) {
        value->type = KV_DYNAMO_L;
        return "]";
    } else if (kv_partiql_take(parser, "<<")) {
        value->type = KV_DYNAMO_SS;
        return ">>";
    } else if (kv_partiql_take(parser, "NULL")) {
        value->type = KV_DYNAMO_NULL;
        value->is_true = true;
    } else if (kv_partiql_take(parser, "TRUE")) {
        value->type = KV_DYNAMO_BOOL;
        value->is_true = true;
    } else if (kv_partiql_take(parser, "FALSE")) {
        value->type = KV_DYNAMO_BOOL;
    } else {
        value->type = KV_DYNAMO_N;
        value->bytes = read_number(parser);
    }
    return NULL;
}

/* Passes what precedes an element, and returns the room for it. */
static struct kv_dynamo_value *add_element(struct kv_partiql_parser *parser, struct container *open)
{
    struct kv_dynamo_value element = {0};

    if (open->value->count > 0 && !kv_partiql_take(parser, ",")) {
        kv_partiql_fail(parser, "Expected a comma or %s", open->closer);
    }
    if (open->value->type == KV_DYNAMO_M) {
        element.name = kv_partiql_member_name(parser);
        kv_partiql_expect(parser, ":");
    }
    open->elements = kv_dynamo_grow(
        parser->work, open->elements, open->value->count, sizeof element, &open->capacity);
    return open->elements ? memcpy(&open->elements[open->value->count++], &element, sizeof element)
                          : NULL;
}

/* Gives a set the type of its elements. */
static bool type_set(struct kv_partiql_parser *parser, struct kv_dynamo_value *set)
{
    bool is_uniform = set->elements && kv_dynamo_is_ordered(set->elements->type);

    for (size_t i = 1; is_uniform && i < set->count; i++) {
        is_uniform = set->elements[i].type == set->elements->type;
    }
    if (is_uniform) {
        set->type = KV_DYNAMO_SS + (set->elements->type - KV_DYNAMO_S);
    } else {
        kv_partiql_fail(parser,
                        "A set needs one or more strings, numbers or binaries, all of one type");
    }
    return is_uniform;
}

static void close_container(struct kv_partiql_parser *parser, const struct container *open)
{
    struct kv_dynamo_value *value = open->value;
    const struct kv_dynamo_value *twice;

    value->elements = open->elements;
    if (value->type == KV_DYNAMO_M) {
        twice =
            kv_dynamo_sort(open->elements, value->count, sizeof *value, kv_dynamo_compare_names);
        if (twice) {
            kv_partiql_fail(parser, "Duplicate attribute name %.*s", KV_DYNAMO_SHOW(twice->name));
        }
    } else if (value->type == KV_DYNAMO_SS && type_set(parser, value) &&
               kv_dynamo_sort(
                   open->elements, value->count, sizeof *value, kv_dynamo_compare_values)) {
        kv_partiql_fail(parser, "Input collection contains duplicates");
    }
    kv_partiql_advance(parser);
}

const struct kv_dynamo_value *kv_partiql_literal(struct kv_partiql_parser *parser, size_t level)
{
    struct container open[KV_DYNAMO_DEPTH_MAX + 1];
    struct kv_dynamo_value root = {.name = parser->token};
    size_t depth = 0;

    for (struct kv_dynamo_value *value = &root; value;) {
        const bool is_in_set = depth > 0 && open[depth - 1].value->type == KV_DYNAMO_SS;
        const char *closer = begin_value(parser, level + depth - is_in_set, value);

        if (closer && is_in_set) {
            kv_partiql_fail(parser, "A set cannot contain a list, map or set");
        } else if (closer) {
            open[depth++] = (struct container){.value = value, .closer = closer};
        }
        while (depth > 0 && kv_partiql_is_at(parser, open[depth - 1].closer)) {
            close_container(parser, &open[--depth]);
        }
        value = depth > 0 ? add_element(parser, &open[depth - 1]) : NULL;
    }
    root.name.size = (size_t)(parser->token.data - root.name.data);
    return kv_dynamo_value_new(parser->work, root);
}
