/* TOML 1.1 to a tree. Debian has parsers for C++ only, and they turn 1.10 into a double: here
 * numbers and dates stay the text that was written. */
#include "client/kvctl/formats/document.h"
#include "common/text/text.h"

#include <string.h>

struct reader {
    struct kvctl_document *document;
    const char *p;
    const char *end;
    size_t line;
    struct kvctl_node *root;
    struct kvctl_node *table;                     /* of the last [header] */
    struct kvctl_node *open[KVCTL_DEPTH_MAX + 2]; /* arrays and inline tables that have not ended */
    size_t n_open;
};

static int wrong(struct reader *reader, const char *what)
{
    return kvctl_wrong(reader->document, reader->line, "%s", what);
}

/* ---------------------------------------------------------------- spaces */

static char peek(const struct reader *reader)
{
    return reader->p < reader->end ? *reader->p : '\0';
}

static char skip_blanks(struct reader *reader)
{
    while (peek(reader) == ' ' || peek(reader) == '\t') {
        reader->p++;
    }
    return peek(reader);
}

/* Blanks, comments and the ends of lines. */
static char skip_lines(struct reader *reader)
{
    for (;;) {
        char c = skip_blanks(reader);

        if (c == '#') {
            while (reader->p < reader->end && *reader->p != '\n') {
                reader->p++;
            }
        } else if (c == '\n') {
            reader->line++;
            reader->p++;
        } else {
            return c;
        }
    }
}

static int end_line(struct reader *reader)
{
    char c = skip_blanks(reader);

    return c == '\0' || c == '\n' || c == '#'
               ? 0
               : wrong(reader, "expected the end of the line: put strings in quotes");
}

/* ---------------------------------------------------------------- texts */

/* Behind the backslash. */
static int take_escape(struct reader *reader, uint8_t **out, bool lines)
{
    static const char from[] = "btnfre\"\\";
    static const char to[] = "\b\t\n\f\r\033\"\\";
    char c = peek(reader);
    const char *at = c ? strchr(from, c) : NULL;
    const int n_digits = c == 'x' ? 2 : c == 'u' ? 4 : c == 'U' ? 8 : 0;
    uint32_t character = 0;

    if (at) {
        *(*out)++ = (uint8_t)to[at - from];
        reader->p++;
        return 0;
    }
    if (lines && c && strchr(" \t\n", c)) {
        for (; peek(reader) && strchr(" \t\n", peek(reader)); reader->p++) {
            reader->line += *reader->p == '\n';
        }
        return 0;
    }
    reader->p += n_digits > 0;
    for (int i = n_digits; i > 0; i--, reader->p++) {
        const char *digits = "0123456789abcdef";
        const char *digit = peek(reader) ? strchr(digits, peek(reader) | 0x20) : NULL;

        if (!digit) {
            return wrong(reader, "\\u needs four hexadecimal digits, \\U eight, \\x two");
        }
        character = character << 4 | (uint32_t)(digit - digits);
    }
    if (n_digits == 0 || character > 0x10ffff || (character >= 0xd800 && character < 0xe000)) {
        return wrong(reader,
                     "this is not an escape of TOML: write \\\\ for a backslash, or put the string "
                     "in single quotes");
    }
    *out += kv_utf8_put(*out, character);
    return 0;
}

/* Where the text ends; NULL: nowhere. Three quotes may have two of the text's own before them. */
static const char *find_close(const char *p, const char *end, char quote, size_t n)
{
    for (; p < end; p++) {
        size_t quotes = 0;

        if (*p == '\\' && quote == '"') {
            p++;
            continue;
        }
        if (*p == '\n' && n == 1) {
            return NULL;
        }
        while (quotes < 5 && p + quotes < end && p[quotes] == quote) {
            quotes++;
        }
        if (quotes >= n) {
            return p + (n == 1 ? 0 : quotes - n);
        }
    }
    return NULL;
}

/* At the opening quote: "..." '...' """...""" or '''...'''. */
static int read_string(struct reader *reader, bool may_have_lines, struct kv_bytes *ret_text)
{
    char quote = *reader->p;
    bool lines = may_have_lines && reader->end - reader->p >= 3 && reader->p[1] == quote &&
                 reader->p[2] == quote;
    size_t n = lines ? 3 : 1;
    const char *close = find_close(reader->p + n, reader->end, quote, n);
    uint8_t *text;
    uint8_t *out;

    if (!close) {
        return wrong(reader, "the closing quote of this string is missing");
    }
    reader->p += n;
    if (lines && *reader->p == '\n') {
        reader->line++;
        reader->p++;
    }
    text = out = kv_arena_alloc(reader->document->arena, (size_t)(close - reader->p) + 1);
    if (!text) {
        return KV_NO_MEMORY;
    }
    while (reader->p < close) {
        if (*reader->p == '\\' && quote == '"') {
            int status;

            reader->p++;
            status = take_escape(reader, &out, lines);
            if (status < 0) {
                return status;
            }
        } else {
            reader->line += *reader->p == '\n';
            *out++ = (uint8_t)*reader->p++;
        }
    }
    reader->p = close + n;
    *ret_text = kv_bytes_of(text, (size_t)(out - text));
    return 0;
}

/* ---------------------------------------------------------------- names */

static bool is_bare(char c)
{
    return (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || (c >= '0' && c <= '9') || c == '_' ||
           c == '-';
}

/* One part of a dotted name. */
static int read_part(struct reader *reader, struct kv_bytes *ret_name)
{
    char c = skip_blanks(reader);
    const char *start = reader->p;
    void *memory;

    if (c == '"' || c == '\'') {
        return read_string(reader, false, ret_name);
    }
    while (is_bare(peek(reader))) {
        reader->p++;
    }
    if (reader->p == start) {
        return wrong(reader,
                     "expected a name: letters, digits, _ and -, or anything in double quotes");
    }
    memory = kv_arena_copy(reader->document->arena, start, (size_t)(reader->p - start));
    *ret_name = kv_bytes_of(memory, (size_t)(reader->p - start));
    return memory ? 0 : KV_NO_MEMORY;
}

/* The table of this name in another, made when it is not there; of an array of tables the last. */
static int
enter(struct reader *reader, struct kvctl_node **table, struct kv_bytes name, bool as_array)
{
    struct kvctl_node *child = (*table)->first;
    int status = 0;

    while (child && !kvctl_bytes_equal(child->name, name)) {
        child = child->next;
    }
    if (!child) {
        status = kvctl_read_node(reader->document,
                                 *table,
                                 as_array ? KVCTL_SEQUENCE : KVCTL_MAPPING,
                                 reader->line,
                                 &child);
        if (status < 0) {
            return status;
        }
        child->name = name;
    }
    if (as_array && child->kind == KVCTL_SEQUENCE) {
        return kvctl_read_node(reader->document, child, KVCTL_MAPPING, reader->line, table);
    }
    if (child->kind == KVCTL_SEQUENCE && child->first) {
        child = child->last;
    }
    if (child->kind != KVCTL_MAPPING || as_array) {
        return kvctl_wrong(reader->document,
                           reader->line,
                           "\"%.*s\" already has a value, on line %zu",
                           name.size > 60 ? 60 : (int)name.size,
                           (const char *)name.data,
                           child->line);
    }
    *table = child;
    return 0;
}

/* a.b.c: the table that the last part is in, and that part. */
static int read_way(struct reader *reader, struct kvctl_node **table, struct kv_bytes *ret_name)
{
    int status = read_part(reader, ret_name);

    while (status == 0 && skip_blanks(reader) == '.') {
        reader->p++;
        status = enter(reader, table, *ret_name, false);
        if (status == 0) {
            status = read_part(reader, ret_name);
        }
    }
    return status;
}

/* ---------------------------------------------------------------- values */

/* A number, a date or a word, as it is written, but for the _ between digits. */
static int read_word(struct reader *reader, struct kvctl_node *node)
{
    const char *start = reader->p;
    char *text;
    size_t size = 0;

    while (is_bare(peek(reader)) || (peek(reader) && strchr("+.:", peek(reader)))) {
        reader->p++;
        /* A date and its time may have a space between them. */
        if (reader->p - start == 10 && start[4] == '-' && start[7] == '-' &&
            reader->end - reader->p > 2 && *reader->p == ' ' && reader->p[1] >= '0' &&
            reader->p[1] <= '2') {
            reader->p++;
        }
    }
    if (reader->p == start) {
        return wrong(reader, "expected a value");
    }
    text = kv_arena_alloc(reader->document->arena, (size_t)(reader->p - start));
    if (!text) {
        return KV_NO_MEMORY;
    }
    for (const char *p = start; p < reader->p; p++) {
        if (*p != '_') {
            text[size++] = *p;
        }
    }
    node->text = kv_bytes_of(text, size);
    if (kvctl_bytes_equal(node->text, kv_bytes_str("true")) ||
        kvctl_bytes_equal(node->text, kv_bytes_str("false")) || kvctl_is_json_number(node->text)) {
        return 0;
    }
    node->kind = KVCTL_SCALAR;
    if ((*start >= '0' && *start <= '9') || strchr("+-", *start) ||
        kvctl_bytes_equal(node->text, kv_bytes_str("inf")) ||
        kvctl_bytes_equal(node->text, kv_bytes_str("nan"))) {
        return 0;
    }
    return kvctl_wrong(reader->document,
                       reader->line,
                       "put strings in quotes: \"%.*s\" is not a value of TOML",
                       size > 60 ? 60 : (int)size,
                       text);
}

static int read_value(struct reader *reader, struct kvctl_node *parent, struct kv_bytes name)
{
    char c = skip_blanks(reader);
    struct kvctl_node *node;
    int status = kvctl_read_node(reader->document,
                                 parent,
                                 c == '['                ? KVCTL_SEQUENCE
                                 : c == '{'              ? KVCTL_MAPPING
                                 : c == '"' || c == '\'' ? KVCTL_SCALAR
                                                         : KVCTL_BARE_SCALAR,
                                 reader->line,
                                 &node);

    if (status < 0) {
        return status;
    }
    node->name = name;
    if (c == '[' || c == '{') {
        reader->p++;
        reader->open[reader->n_open++] = node; /* no deeper than nodes may be */
        return 0;
    }
    return c == '"' || c == '\'' ? read_string(reader, true, &node->text) : read_word(reader, node);
}

/* name = value */
static int read_pair(struct reader *reader, struct kvctl_node *table)
{
    struct kv_bytes name = {0};
    int status = read_way(reader, &table, &name);

    if (status == 0 && skip_blanks(reader) != '=') {
        status = wrong(reader, "expected NAME = VALUE: the = is missing");
    }
    if (status == 0) {
        reader->p++;
        status = read_value(reader, table, name);
    }
    return status;
}

/* The end of the innermost array or inline table, or its next member. */
static int read_next(struct reader *reader)
{
    struct kvctl_node *open = reader->open[reader->n_open - 1];
    bool array = open->kind == KVCTL_SEQUENCE;
    char close = array ? ']' : '}';
    char c = skip_lines(reader);

    if (c == ',' && open->first) {
        reader->p++;
        c = skip_lines(reader);
    } else if (c != close && open->first) {
        return wrong(reader, array ? "expected a comma or ]" : "expected a comma or }");
    }
    if (c == close) {
        reader->p++;
        reader->n_open--;
        return 0;
    }
    return array ? read_value(reader, open, kv_bytes_of(NULL, 0)) : read_pair(reader, open);
}

/* [table] or [[array of tables]] */
static int read_header(struct reader *reader)
{
    bool array = reader->end - reader->p > 1 && reader->p[1] == '[';
    struct kvctl_node *table = reader->root;
    struct kv_bytes name = {0};
    int status;

    reader->p += 1 + array;
    status = read_way(reader, &table, &name);
    if (status == 0) {
        status = enter(reader, &table, name, array);
    }
    for (int i = 0; i <= array && status == 0; i++) {
        if (skip_blanks(reader) != ']') {
            return wrong(reader, "the ] after the name of this table is missing");
        }
        reader->p++;
    }
    reader->table = table;
    return status;
}

int kvctl_read_toml(struct kvctl_document *document,
                    struct kv_bytes text,
                    struct kvctl_node **ret_node)
{
    struct reader reader = {.document = document, .p = text.data, .line = 1};
    int status = kvctl_read_node(document, NULL, KVCTL_MAPPING, 1, &reader.root);

    reader.end = reader.p + text.size;
    reader.table = reader.root;
    while (status == 0 && skip_lines(&reader) != '\0') {
        status = peek(&reader) == '[' ? read_header(&reader) : read_pair(&reader, reader.table);
        while (status == 0 && reader.n_open > 0) {
            status = read_next(&reader);
        }
        if (status == 0) {
            status = end_line(&reader);
        }
    }
    *ret_node = reader.root;
    return status;
}
