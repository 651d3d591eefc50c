/* Settings files of lines to trees: NAME=value (.env), INI, and the properties of Java. None of
 * Debian's libraries for them tells the line of every mistake and leaves values as they are
 * written. After a mistake the next line is read. */
#include "client/kvctl/formats/document.h"
#include "common/text/text.h"

#include <string.h>

struct reader {
    struct kvctl_document *document;
    const char *p; /* what is not read yet */
    const char *end;
    size_t line; /* of p */
    struct kvctl_node *root;
    struct kvctl_node *section;
    struct kvctl_node *last; /* that was added */
};

static int begin(struct reader *reader, struct kvctl_document *document, struct kv_bytes text)
{
    *reader = (struct reader){.document = document,
                              .p = text.data,
                              .end = (const char *)text.data + text.size,
                              .line = 1};
    if (kvctl_read_node(document, NULL, KVCTL_MAPPING, 1, &reader->root) < 0) {
        return KV_NO_MEMORY;
    }
    reader->section = reader->root;
    return 0;
}

static bool is_blank(char c)
{
    return c == ' ' || c == '\t' || c == '\f';
}

/* A blank, or the no-break space that texts from web pages have; its size. */
static size_t blank_size(const char *p, const char *end)
{
    if (p < end && is_blank(*p)) {
        return 1;
    }
    return end - p >= 2 && memcmp(p, "\xc2\xa0", 2) == 0 ? 2 : 0;
}

static const char *skip_blanks(const char *p, const char *end)
{
    for (size_t size; (size = blank_size(p, end)) > 0; p += size) {
    }
    return p;
}

static struct kv_bytes trim(const char *start, const char *end)
{
    start = skip_blanks(start, end);
    while (end > start &&
           (is_blank(end[-1]) || (end - start >= 2 && blank_size(end - 2, end) == 2))) {
        end -= is_blank(end[-1]) ? 1 : 2;
    }
    return kv_bytes_of(start, (size_t)(end - start));
}

/* The rest of the line, without its end; the next one comes after. */
static struct kv_bytes take_line(struct reader *reader)
{
    const char *start = reader->p;
    const char *end =
        start < reader->end ? memchr(start, '\n', (size_t)(reader->end - start)) : NULL;

    reader->p = end ? end + 1 : reader->end;
    reader->line++;
    return kv_bytes_of(start, (size_t)((end ? end : reader->end) - start));
}

static int copy(struct reader *reader, struct kv_bytes bytes, struct kv_bytes *ret_bytes)
{
    const void *memory = kv_arena_copy(reader->document->arena, bytes.data, bytes.size);

    *ret_bytes = kv_bytes_of(memory, bytes.size);
    return memory ? 0 : KV_NO_MEMORY;
}

/* Copies the name; the value is in the arena. */
static int add(struct reader *reader, size_t line, struct kv_bytes name, struct kv_bytes value)
{
    struct kvctl_node *node;
    int status = kvctl_read_node(reader->document, reader->section, KVCTL_SCALAR, line, &node);

    if (status == 0) {
        node->text = value;
        reader->last = node;
        status = copy(reader, name, &node->name);
    }
    return status;
}

static int show_size(struct kv_bytes bytes)
{
    return bytes.size > 60 ? 60 : (int)bytes.size;
}

/* ---------------------------------------------------------------- .env */

static bool is_name(struct kv_bytes name)
{
    const char *p = name.data;

    for (size_t i = 0; i < name.size; i++) {
        if (!(p[i] >= 'a' && p[i] <= 'z') && !(p[i] >= 'A' && p[i] <= 'Z') &&
            !(p[i] >= '0' && p[i] <= '9') && !strchr("_.-", p[i])) {
            return false;
        }
    }
    return name.size > 0;
}

/* Shells and some other readers put variables in: kvctl keeps what is written, and says so. */
static void note_variable(struct reader *reader, size_t line, struct kv_bytes value)
{
    const char *p = value.data;

    for (size_t i = 0; i + 1 < value.size; i++) {
        if (p[i] == '$' && (p[i + 1] == '{' || (p[i + 1] >= 'A' && p[i + 1] <= 'Z'))) {
            struct kv_bytes rest = kv_bytes_of(p + i, value.size - i);

            kvctl_note(reader->document,
                       line,
                       "\"%.*s\" is stored as it is written: variables are not replaced",
                       show_size(rest),
                       p + i);
            return;
        }
    }
}

/* The quote that closes the one before p; NULL: there is none. */
static const char *find_close(const char *p, const char *end, char quote)
{
    while (p < end && *p != quote) {
        p += quote == '"' && *p == '\\' && p + 1 < end ? 2 : 1;
    }
    return p < end ? p : NULL;
}

/* "..." may have several lines and \n, '...' is taken as it stands. At the opening quote. */
static int read_quoted(struct reader *reader, struct kv_bytes *ret_value)
{
    static const char from[] = "nrt\"\\$`";
    static const char to[] = "\n\r\t\"\\$`";
    char quote = *reader->p++;
    size_t line = reader->line;
    const char *close = find_close(reader->p, reader->end, quote);
    size_t size = 0;
    char *value;

    if (!close) {
        return kvctl_wrong(
            reader->document, line, "the closing %c of this value is missing", quote);
    }
    value = kv_arena_alloc(reader->document->arena, (size_t)(close - reader->p) + 1);
    if (!value) {
        return KV_NO_MEMORY;
    }
    for (; reader->p < close; reader->p++) {
        const char *at =
            quote == '"' && *reader->p == '\\' && reader->p[1] ? strchr(from, reader->p[1]) : NULL;

        reader->p += at != NULL;
        reader->line += *reader->p == '\n';
        value[size++] = at ? to[at - from] : *reader->p;
    }
    reader->p++;
    *ret_value = kv_bytes_of(value, size);
    if (quote == '"') {
        note_variable(reader, line, *ret_value);
    }
    return 0;
}

/* Behind the =, to the end of its line. */
static int read_env_value(struct reader *reader, struct kv_bytes *ret_value)
{
    const bool follows_blank = blank_size(reader->p, reader->end) > 0;
    size_t line = reader->line;
    struct kv_bytes rest;
    const char *p;
    int status;

    reader->p = skip_blanks(reader->p, reader->end);
    if (reader->p < reader->end && (*reader->p == '"' || *reader->p == '\'')) {
        status = read_quoted(reader, ret_value);
        line = reader->line;
        rest = take_line(reader);
        rest = trim(rest.data, (const char *)rest.data + rest.size);
        if (status == 0 && rest.size > 0 && *(const char *)rest.data != '#') {
            return kvctl_wrong(reader->document,
                               line,
                               "\"%.*s\" follows the closing quote: quote the whole value",
                               show_size(rest),
                               (const char *)rest.data);
        }
        return status;
    }
    rest = take_line(reader);
    p = rest.data;
    if (follows_blank && rest.size > 1 && p[0] == '#' && !is_blank(p[1])) {
        kvctl_note(reader->document,
                   line,
                   "the value is empty: a # after a blank begins a comment, except in quotes");
    }
    /* As in a shell, a # right after the = belongs to the value. */
    for (size_t i = 0; i < rest.size; i++) {
        if (p[i] == '#' && (i == 0 ? follows_blank : is_blank(p[i - 1]))) {
            rest.size = i;
        }
    }
    rest = trim(p, p + rest.size);
    note_variable(reader, line, rest);
    return copy(reader, rest, ret_value);
}

static int read_env_line(struct reader *reader)
{
    size_t line = reader->line;
    const char *end = memchr(reader->p, '\n', (size_t)(reader->end - reader->p));
    struct kv_bytes whole = trim(reader->p, end ? end : reader->end);
    const char *start = whole.data;
    const char *equals = whole.size ? memchr(start, '=', whole.size) : NULL;
    struct kv_bytes name = {0};
    struct kv_bytes value = {0};
    int status;

    if (whole.size == 0 || *start == '#') {
        take_line(reader);
        return 0;
    }
    if (whole.size > 7 && memcmp(start, "export", 6) == 0 && is_blank(start[6])) {
        start += 7;
    }
    name = trim(start, equals && equals > start ? equals : start);
    if (!equals || !is_name(name)) {
        take_line(reader);
        return kvctl_wrong(reader->document,
                           line,
                           "expected NAME=value, found \"%.*s\"",
                           show_size(whole),
                           (const char *)whole.data);
    }
    reader->p = equals + 1;
    status = read_env_value(reader, &value);
    return status < 0 ? status : add(reader, line, name, value);
}

int kvctl_read_env(struct kvctl_document *document,
                   struct kv_bytes text,
                   struct kvctl_node **ret_node)
{
    struct reader reader;
    int status = begin(&reader, document, text);

    while (status != KV_NO_MEMORY && reader.p < reader.end) {
        status = read_env_line(&reader);
    }
    *ret_node = reader.root;
    return status == KV_NO_MEMORY ? status : 0;
}

/* ---------------------------------------------------------------- INI */

/* Behind a value a comment begins with a blank and ; or with a # between blanks; a quoted one ends
 * at its quote. */
static int read_ini_value(struct reader *reader, struct kv_bytes text, struct kv_bytes *ret_value)
{
    const char *p = text.data;

    if (text.size > 1 && (*p == '"' || *p == '\'')) {
        const char *close = memchr(p + 1, *p, text.size - 1);
        struct kv_bytes rest = {0};

        if (close) {
            rest = trim(close + 1, p + text.size);
        }
        if (close && (rest.size == 0 || strchr(";#", *(const char *)rest.data))) {
            return copy(reader, kv_bytes_of(p + 1, (size_t)(close - p) - 1), ret_value);
        }
    }
    for (size_t i = 1; i + 1 < text.size; i++) {
        if (is_blank(p[i - 1]) && (p[i] == ';' || (p[i] == '#' && is_blank(p[i + 1])))) {
            text = trim(p, p + i);
        }
    }
    return copy(reader, text, ret_value);
}

static int read_section(struct reader *reader, size_t line, struct kv_bytes whole)
{
    const char *start = whole.data;
    const char *close = memchr(start, ']', whole.size);
    struct kv_bytes rest = {0};
    struct kv_bytes name = {0};
    int status;

    if (close) {
        rest = trim(close + 1, start + whole.size);
    }
    if (!close || (rest.size > 0 && !strchr(";#", *(const char *)rest.data))) {
        return kvctl_wrong(
            reader->document, line, "write a section as [NAME] on a line of its own");
    }
    name = trim(start + 1, close);
    status = kvctl_read_node(reader->document, reader->root, KVCTL_MAPPING, line, &reader->section);
    return status < 0 ? status : copy(reader, name, &reader->section->name);
}

/* The value that lines below it may go on with, since they are indented more than its name. */
struct open_value {
    struct kvctl_node *node; /* NULL: none */
    size_t indent;
    bool is_list; /* it has only such lines */
};

static int continue_value(struct reader *reader,
                          const struct open_value *open,
                          size_t line,
                          struct kv_bytes more)
{
    struct kv_bytes old = open->node->text;
    size_t size = old.size + (old.size > 0) + more.size;
    char *text;

    if (!open->is_list &&
        (memchr(more.data, '=', more.size) || memchr(more.data, ':', more.size))) {
        return kvctl_wrong(
            reader->document,
            line,
            "\"%.*s\" is indented: remove the blanks if it is a new name, or quote the "
            "whole value on the line above",
            show_size(more),
            (const char *)more.data);
    }
    text = kv_arena_alloc(reader->document->arena, size + 1);
    if (!text) {
        return KV_NO_MEMORY;
    }
    if (old.size > 0) {
        memcpy(text, old.data, old.size);
        text[old.size] = '\n';
    }
    memcpy(text + size - more.size, more.data, more.size);
    open->node->text = kv_bytes_of(text, size);
    return 0;
}

/* A name and what is behind its = or colon. */
static int
read_pair(struct reader *reader, size_t line, struct kv_bytes whole, struct open_value *open)
{
    const char *start = whole.data;
    const char *end = start + whole.size;
    size_t size = 0;
    struct kv_bytes value = kv_bytes_of("", 0);
    struct kv_bytes name = {0};
    int status;

    while (size < whole.size && start[size] != '=' && start[size] != ':') {
        size++;
    }
    name = trim(start, start + size);
    if (name.size == 0 || (size == whole.size && !is_name(name))) {
        return kvctl_wrong(reader->document,
                           line,
                           "expected NAME = value, found \"%.*s\"",
                           show_size(whole),
                           start);
    }
    if (size < whole.size) {
        value = trim(start + size + 1, end);
    }
    status = read_ini_value(reader, value, &value);
    if (status == 0) {
        status = add(reader, line, name, value);
    }
    if (status == 0) {
        open->node = reader->last;
        open->is_list = value.size == 0;
    }
    return status;
}

static int read_ini_line(struct reader *reader, struct open_value *open)
{
    size_t line = reader->line;
    struct kv_bytes raw = take_line(reader);
    struct kv_bytes whole = trim(raw.data, (const char *)raw.data + raw.size);
    size_t indent = (size_t)((const char *)whole.data - (const char *)raw.data);

    if (whole.size == 0 || strchr(";#", *(const char *)whole.data)) {
        return 0;
    }
    if (open->node && indent > open->indent) {
        return continue_value(reader, open, line, whole);
    }
    *open = (struct open_value){.indent = indent};
    return *(const char *)whole.data == '[' ? read_section(reader, line, whole)
                                            : read_pair(reader, line, whole, open);
}

int kvctl_read_ini(struct kvctl_document *document,
                   struct kv_bytes text,
                   struct kvctl_node **ret_node)
{
    struct open_value open = {0};
    struct reader reader;
    int status = begin(&reader, document, text);

    while (status != KV_NO_MEMORY && reader.p < reader.end) {
        status = read_ini_line(&reader, &open);
    }
    *ret_node = reader.root;
    return status == KV_NO_MEMORY ? status : 0;
}

/* ---------------------------------------------------------------- properties */

/* A line with those that a backslash at its end joins to it. */
static struct kv_bytes take_joined(struct reader *reader)
{
    struct kv_bytes line = take_line(reader);
    const char *start = line.data;
    bool comment = false;

    while (line.size > 0 && is_blank(*start)) {
        start++;
        line.size--;
    }
    comment = line.size > 0 && strchr("#!", *start);
    while (line.size > 0 && !comment && reader->p < reader->end) {
        size_t slashes = 0;

        while (slashes < line.size && start[line.size - 1 - slashes] == '\\') {
            slashes++;
        }
        if (slashes % 2 == 0) {
            break;
        }
        line = take_line(reader);
        line.size += (size_t)((const char *)line.data - start);
    }
    return kv_bytes_of(start, comment ? 0 : line.size);
}

static bool read_hex(const char *p, const char *end, uint32_t *ret)
{
    *ret = 0;
    for (int i = 0; i < 4; i++) {
        const char *digits = "0123456789abcdef";
        const char *at = p + i < end && p[i] ? strchr(digits, p[i] | 0x20) : NULL;

        if (!at) {
            return false;
        }
        *ret = *ret << 4 | (uint32_t)(at - digits);
    }
    return true;
}

/* Behind the backslash; *p is moved past it. */
static bool take_escape(const char **p, const char *end, uint8_t **out)
{
    static const char from[] = "tnrf";
    static const char to[] = "\t\n\r\f";
    char c = *(*p)++;
    const char *at = c ? strchr(from, c) : NULL;
    uint32_t character;
    uint32_t low;

    if (c == '\n') {
        /* The next line goes on, without the blanks before it. */
        while (*p < end && is_blank(**p)) {
            (*p)++;
        }
        return true;
    }
    if (c != 'u') {
        *(*out)++ = (uint8_t)(at ? to[at - from] : c);
        return true;
    }
    if (!read_hex(*p, end, &character)) {
        return false;
    }
    *p += 4;
    if (character >= 0xd800 && character < 0xdc00 && end - *p >= 6 && (*p)[0] == '\\' &&
        (*p)[1] == 'u' && read_hex(*p + 2, end, &low) && low >= 0xdc00 && low < 0xe000) {
        character = 0x10000 + ((character - 0xd800) << 10) + (low - 0xdc00);
        *p += 6;
    }
    *out += kv_utf8_put(*out, character);
    return character < 0xd800 || character >= 0xe000;
}

/* Up to the end, or to what ends a name. */
static int unescape(struct reader *reader,
                    size_t line,
                    const char **p,
                    const char *end,
                    const char *stops,
                    struct kv_bytes *ret_text)
{
    uint8_t *text = kv_arena_alloc(reader->document->arena, (size_t)(end - *p) + 1);
    uint8_t *out = text;

    if (!text) {
        return KV_NO_MEMORY;
    }
    while (*p < end && !(**p && strchr(stops, **p))) {
        const char *start = *p;

        if (**p != '\\' || *p + 1 == end) {
            *out++ = (uint8_t) * (*p)++;
            continue;
        }
        (*p)++;
        if (!take_escape(p, end, &out)) {
            return kvctl_wrong(reader->document,
                               line,
                               "%.*s is not a character: \\u needs four hexadecimal digits",
                               end - start > 6 ? 6 : (int)(end - start),
                               start);
        }
    }
    *ret_text = kv_bytes_of(text, (size_t)(out - text));
    return 0;
}

static int read_property(struct reader *reader)
{
    size_t line = reader->line;
    struct kv_bytes whole = take_joined(reader);
    const char *p = whole.data;
    const char *end = p + whole.size;
    struct kv_bytes name = {0};
    struct kv_bytes value = {0};
    int status;

    if (p == end) {
        return 0;
    }
    status = unescape(reader, line, &p, end, "=: \t\f", &name);
    p = skip_blanks(p, end);
    if (p < end && (*p == '=' || *p == ':')) {
        p = skip_blanks(p + 1, end);
    }
    if (status == 0) {
        status = unescape(reader, line, &p, end, "", &value);
    }
    return status < 0 ? status : add(reader, line, name, value);
}

int kvctl_read_properties(struct kvctl_document *document,
                          struct kv_bytes text,
                          struct kvctl_node **ret_node)
{
    struct reader reader;
    int status = begin(&reader, document, text);

    while (status != KV_NO_MEMORY && reader.p < reader.end) {
        status = read_property(&reader);
    }
    *ret_node = reader.root;
    return status == KV_NO_MEMORY ? status : 0;
}
