/* Parses statements.
 *
 *     statement = (select | EXISTS "(" select ")" | insert | update | delete) [";"]
 *     select    = SELECT ("*" | path {"," path}) FROM name ["." name] [WHERE formula]
 *                 [ORDER BY name [ASC | DESC] {"," name [ASC | DESC]}]
 *     insert    = INSERT INTO name VALUE literal
 *     update    = (UPDATE name changes WHERE formula | FROM name WHERE formula changes) [returning]
 *     changes   = (SET assign {"," assign} | REMOVE path {"," path}) [changes]
 *     assign    = path "=" (formula | (SET_ADD | SET_DELETE) "(" path "," literal ")")
 *     delete    = DELETE FROM name WHERE formula [returning]
 *     returning = RETURNING (ALL | MODIFIED) (OLD | NEW) "*" */
#include "server/api/dynamodb/partiql/statement.h"

#include "common/text/number.h"
#include "server/api/dynamodb/partiql/parser.h"

/* Reads the name of a table or an index. */
static struct kv_slice read_name(struct kv_partiql_parser *parser)
{
    const struct kv_slice name = kv_partiql_name(parser);

    if (kv_partiql_is_at(parser, "-")) {
        kv_partiql_fail(parser, "A name with a hyphen needs double quotes");
    }
    return name;
}

static void read_where(struct kv_partiql_parser *parser, struct kv_partiql_statement *statement)
{
    struct kv_dynamo_builder builder = {
        .work = parser->work,
        .program = {.kind = KV_DYNAMO_PROGRAM_CONDITION, .parameter = "WHERE clause"}};

    kv_partiql_expect(parser, "WHERE");
    kv_partiql_formula(parser, &builder);
    statement->where = kv_dynamo_build(&builder);
}

/* ---------------------------------------------------------------- SELECT */

/* Returns the last name of a path, with the list indexes that follow it. */
static struct kv_slice column_name(struct kv_dynamo_work *work, struct kv_dynamo_path path)
{
    struct kv_slice name = {0};

    for (size_t i = 0; i < path.count; i++) {
        char index[1 + KV_INT64_DIGITS_MAX + 1] = "[";
        size_t size = 1;

        if (path.steps[i].name.size > 0) {
            name = path.steps[i].name;
            continue;
        }
        size += kv_int64_format((int64_t)path.steps[i].index, index + size);
        index[size++] = ']';
        name = kv_dynamo_join(work, name, kv_slice_of(index, size));
    }
    return name;
}

static int compare_columns(const void *a, const void *b)
{
    const struct kv_dynamo_column *left = a, *right = b;

    kv_fiber_step();
    return kv_slice_compare(left->name, right->name);
}

static const struct kv_dynamo_program *read_projection(struct kv_partiql_parser *parser)
{
    struct kv_dynamo_work *work = parser->work;
    struct kv_dynamo_builder builder = {
        .work = work,
        .program = {.kind = KV_DYNAMO_PROGRAM_PROJECTION, .parameter = "SELECT clause"}};
    struct kv_dynamo_program *program = &builder.program;
    struct kv_dynamo_column *columns;
    const struct kv_dynamo_column *twice;

    do {
        if (kv_partiql_is_at_call(parser)) {
            kv_partiql_fail(parser, "SELECT returns only attributes and document paths");
        }
        kv_dynamo_emit_path(&builder, kv_partiql_path(parser));
    } while (kv_partiql_take(parser, ","));
    columns = kv_dynamo_alloc(work, program->n_targets, sizeof *columns);
    if (!columns) {
        return NULL;
    }
    for (size_t i = 0; i < program->n_targets; i++) {
        const struct kv_dynamo_path path = program->targets[i].path;

        columns[i] = (struct kv_dynamo_column){column_name(work, path), path};
    }
    twice = kv_dynamo_sort(columns, program->n_targets, sizeof *columns, compare_columns);
    if (twice) {
        kv_dynamo_refuse(
            work, "Duplicate identifiers in select clause: %.*s", KV_DYNAMO_SHOW(twice->name));
    }
    program->columns = columns;
    return kv_dynamo_build(&builder);
}

static void read_orderings(struct kv_partiql_parser *parser, struct kv_partiql_statement *statement)
{
    struct kv_partiql_ordering *all = NULL;
    size_t capacity = 0;

    kv_partiql_expect(parser, "BY");
    do {
        struct kv_partiql_ordering one = {.name = kv_partiql_name(parser)};

        one.is_descending = !kv_partiql_take(parser, "ASC") && kv_partiql_take(parser, "DESC");
        all = kv_dynamo_grow(parser->work, all, statement->n_orderings, sizeof one, &capacity);
        if (all) {
            all[statement->n_orderings++] = one;
        }
    } while (kv_partiql_take(parser, ","));
    statement->orderings = all;
}

static void read_select(struct kv_partiql_parser *parser, struct kv_partiql_statement *statement)
{
    statement->projection = kv_partiql_take(parser, "*") ? NULL : read_projection(parser);
    kv_partiql_expect(parser, "FROM");
    statement->table = read_name(parser);
    if (kv_partiql_take(parser, ".")) {
        statement->index = read_name(parser);
    }
    if (kv_partiql_is_at(parser, "WHERE")) {
        read_where(parser, statement);
    }
    if (kv_partiql_take(parser, "ORDER")) {
        read_orderings(parser, statement);
    }
    if (kv_partiql_is_at(parser, "LIMIT")) {
        kv_partiql_fail(parser, "Unsupported clause: use the request's parameter Limit");
    }
}

static void read_exists(struct kv_partiql_parser *parser, struct kv_partiql_statement *statement)
{
    kv_partiql_expect(parser, "(");
    kv_partiql_expect(parser, "SELECT");
    read_select(parser, statement);
    kv_partiql_expect(parser, ")");
}

/* ---------------------------------------------------------------- writes */

static void read_insert(struct kv_partiql_parser *parser, struct kv_partiql_statement *statement)
{
    kv_partiql_expect(parser, "INTO");
    statement->table = read_name(parser);
    kv_partiql_expect(parser, "VALUE");
    statement->item = kv_partiql_literal(parser, 0);
    if (statement->item && statement->item->type != KV_DYNAMO_M) {
        kv_dynamo_refuse(parser->work,
                         "The VALUE of an INSERT must be one item, such as {'id': 1}, but is %.*s",
                         KV_DYNAMO_SHOW(statement->item->name));
    }
}

/* Reads a call of SET_ADD or SET_DELETE, and returns its set. */
static const struct kv_dynamo_value *read_set_call(struct kv_partiql_parser *parser,
                                                   struct kv_dynamo_path target)
{
    struct kv_partiql_parser at_function = *parser;
    const struct kv_dynamo_value *set;

    kv_partiql_advance(parser);
    kv_partiql_expect(parser, "(");
    if (!kv_dynamo_paths_equal(kv_partiql_path(parser), target)) {
        kv_partiql_fail(&at_function, "The first argument must be the path that SET assigns");
    }
    kv_partiql_expect(parser, ",");
    set = kv_partiql_literal(parser, 1);
    if (set && !kv_dynamo_is_set(set->type)) {
        kv_partiql_fail(&at_function, "The second argument must be a set, such as <<'a'>>");
    }
    kv_partiql_expect(parser, ")");
    return set;
}

static void read_assignment(struct kv_partiql_parser *parser, struct kv_dynamo_builder *builder)
{
    const struct kv_dynamo_path target = kv_partiql_path(parser);
    bool adds;

    kv_dynamo_emit_path(builder, target);
    kv_partiql_expect(parser, "=");
    adds = kv_partiql_is_at(parser, "SET_ADD");
    if (kv_partiql_is_at_call(parser) && (adds || kv_partiql_is_at(parser, "SET_DELETE"))) {
        kv_dynamo_emit_value(builder, read_set_call(parser, target));
        kv_dynamo_emit(builder, adds ? KV_DYNAMO_OP_ADD : KV_DYNAMO_OP_DELETE, 2);
    } else {
        kv_partiql_formula(parser, builder);
        kv_dynamo_emit(builder, KV_DYNAMO_OP_SET, 2);
    }
}

static void read_changes(struct kv_partiql_parser *parser, struct kv_partiql_statement *statement)
{
    struct kv_dynamo_builder builder = {
        .work = parser->work,
        .program = {.kind = KV_DYNAMO_PROGRAM_UPDATE, .parameter = "UPDATE statement"}};

    for (bool sets; (sets = kv_partiql_take(parser, "SET")) || kv_partiql_take(parser, "REMOVE");) {
        do {
            if (sets) {
                read_assignment(parser, &builder);
            } else {
                kv_dynamo_emit_path(&builder, kv_partiql_path(parser));
                kv_dynamo_emit(&builder, KV_DYNAMO_OP_REMOVE, 1);
            }
        } while (kv_partiql_take(parser, ","));
    }
    kv_dynamo_strict_operators(&builder);
    statement->update = kv_dynamo_build(&builder);
    if (!statement->update) {
        kv_partiql_fail(parser, "Expected SET or REMOVE");
    }
}

static enum kv_dynamo_returned read_returning(struct kv_partiql_parser *parser)
{
    static const enum kv_dynamo_returned choices[2][2] = {
        {KV_DYNAMO_UPDATED_NEW, KV_DYNAMO_UPDATED_OLD}, {KV_DYNAMO_ALL_NEW, KV_DYNAMO_ALL_OLD}};
    bool is_all, is_old;

    if (!kv_partiql_take(parser, "RETURNING")) {
        return KV_DYNAMO_NOTHING;
    }
    is_all = kv_partiql_take(parser, "ALL");
    if (!is_all && !kv_partiql_take(parser, "MODIFIED")) {
        kv_partiql_fail(parser, "Expected ALL or MODIFIED");
    }
    is_old = kv_partiql_take(parser, "OLD");
    if (!is_old && !kv_partiql_take(parser, "NEW")) {
        kv_partiql_fail(parser, "Expected OLD or NEW");
    }
    kv_partiql_expect(parser, "*");
    return choices[is_all][is_old];
}

static void read_update(struct kv_partiql_parser *parser, struct kv_partiql_statement *statement)
{
    statement->table = read_name(parser);
    read_changes(parser, statement);
    read_where(parser, statement);
    statement->returned = read_returning(parser);
}

static void read_from(struct kv_partiql_parser *parser, struct kv_partiql_statement *statement)
{
    statement->table = read_name(parser);
    read_where(parser, statement);
    read_changes(parser, statement);
    statement->returned = read_returning(parser);
}

static void read_delete(struct kv_partiql_parser *parser, struct kv_partiql_statement *statement)
{
    kv_partiql_expect(parser, "FROM");
    statement->table = read_name(parser);
    read_where(parser, statement);
    statement->returned = read_returning(parser);
    if (statement->returned > KV_DYNAMO_ALL_OLD) {
        kv_dynamo_refuse(
            parser->work,
            "Invalid returning clause: Only RETURNING ALL OLD * is allowed in DELETE statements");
    }
}

/* ---------------------------------------------------------------- the request */

static void read_statement(struct kv_partiql_parser *parser, struct kv_partiql_statement *statement)
{
    static const struct {
        const char *word;
        enum kv_partiql_verb verb;
        void (*read)(struct kv_partiql_parser *parser, struct kv_partiql_statement *statement);
    } forms[] = {
        {"SELECT", KV_PARTIQL_SELECT, read_select},
        {"INSERT", KV_PARTIQL_INSERT, read_insert},
        {"UPDATE", KV_PARTIQL_UPDATE, read_update},
        {"DELETE", KV_PARTIQL_DELETE, read_delete},
        {"EXISTS", KV_PARTIQL_EXISTS, read_exists},
        {"FROM", KV_PARTIQL_UPDATE, read_from},
    };

    for (size_t i = 0; i < sizeof forms / sizeof *forms; i++) {
        if (kv_partiql_take(parser, forms[i].word)) {
            statement->verb = forms[i].verb;
            forms[i].read(parser, statement);
            return;
        }
    }
    kv_partiql_fail(parser, "Expected SELECT, INSERT, UPDATE, DELETE or EXISTS");
}

static struct kv_slice read_text(struct kv_dynamo_work *work, const struct kv_dynamo_json *json)
{
    const struct kv_slice text = kv_dynamo_string(work, json, KV_DYNAMO_FROM_TO(1, INT64_MAX));
    const size_t max = KV_DYNAMO_STATEMENT_CHARACTERS_MAX;
    size_t count = 0;

    for (size_t i = 0; text.size > max && i < text.size && count <= max; i++) {
        count += (text.data[i] & 0xc0) != 0x80;
    }
    if (count > max) {
        kv_dynamo_refuse(
            work,
            "The Statement has more than %zu characters: pass long values as Parameters",
            max);
    }
    return text;
}

static const struct kv_dynamo_value *read_parameters(struct kv_dynamo_work *work,
                                                     const struct kv_dynamo_json *json)
{
    static const struct kv_dynamo_value none = {.type = KV_DYNAMO_L};
    const struct kv_dynamo_value *list = kv_dynamo_values_read(work, json);

    if (list && list->count == 0) {
        kv_dynamo_refuse(work, "Parameters must not be empty");
    }
    return list ? list : &none;
}

bool kv_partiql_compile(struct kv_dynamo_work *work,
                        struct kv_dynamo_list object,
                        struct kv_partiql_statement *ret_statement)
{
    struct kv_partiql_statement statement = {.source = kv_dynamo_need(work, object, "Statement")};
    struct kv_partiql_parser parser = {.work = work, .text = read_text(work, statement.source)};

    parser.parameters = read_parameters(work, kv_dynamo_find(object, "Parameters"));
    statement.weight = kv_dynamo_read_weight(work, object);
    statement.shows_failed_item = kv_dynamo_shows_failed_item(work, object);
    if (!kv_dynamo_ok(work)) {
        return false;
    }
    kv_partiql_begin(&parser);
    read_statement(&parser, &statement);
    kv_partiql_take(&parser, ";");
    if (parser.kind != KV_PARTIQL_END) {
        kv_partiql_fail(&parser, "Unexpected token after expression");
    } else if (parser.n_used < parser.parameters->count) {
        kv_dynamo_refuse(work,
                         "Number of parameters in request and statement don't match: Parameters "
                         "has %zu, the Statement %zu",
                         parser.parameters->count,
                         parser.n_used);
    }
    if (kv_dynamo_ok(work)) {
        *ret_statement = statement;
    }
    return kv_dynamo_ok(work);
}
