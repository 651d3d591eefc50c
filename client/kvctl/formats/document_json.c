/* JSON (RFC 8259) to a tree. Numbers stay the text that was written, and each node knows its line:
 * Debian's libraries for C give one of the two at most. */
#include "client/kvctl/formats/document.h"
#include "common/text/text.h"

#include <string.h>

struct reader {
    struct kvctl_document *document;
    const char *p;
    const char *end;
    size_t line;
    struct kvctl_node *open; /* the innermost mapping or sequence that has not ended */
    struct kvctl_node *root;
};

/* ---------------------------------------------------------------- mistakes */

/* What stands here, and what should. */
static int misplaced(struct reader *reader, const char *wanted)
{
    char c = reader->p < reader->end ? *reader->p : '\0';

    if ((unsigned char)c < 0x20 && c) {
        return kvctl_wrong(
            reader->document, reader->line, "expected %s, found a control character", wanted);
    }
    if (!c) {
        return kvctl_wrong(
            reader->document, reader->line, "expected %s, found the end of the file", wanted);
    }
    if (c == '/' || c == '#') {
        return kvctl_wrong(reader->document, reader->line, "JSON has no comments: remove this one");
    }
    if (c == '\'') {
        return kvctl_wrong(
            reader->document, reader->line, "JSON strings have double quotes, not single ones");
    }
    return kvctl_wrong(
        reader->document,
        reader->line,
        "expected %s, found \"%.*s\"",
        wanted,
        (int)kv_utf8_length((const uint8_t *)reader->p, (size_t)(reader->end - reader->p)),
        reader->p);
}

/* The next character that is no space; '\0': the end. */
static char peek(struct reader *reader)
{
    for (; reader->p < reader->end && strchr(" \t\r\n", *reader->p); reader->p++) {
        reader->line += *reader->p == '\n';
    }
    return reader->p < reader->end ? *reader->p : '\0';
}

/* ---------------------------------------------------------------- texts */

static bool read_hex(const char *p, const char *end, uint32_t *ret)
{
    uint32_t number = 0;

    if (end - p < 4) {
        return false;
    }
    for (int i = 0; i < 4; i++) {
        char c = p[i];
        uint32_t digit = c >= '0' && c <= '9'   ? (uint32_t)(c - '0')
                         : c >= 'a' && c <= 'f' ? (uint32_t)(c - 'a' + 10)
                         : c >= 'A' && c <= 'F' ? (uint32_t)(c - 'A' + 10)
                                                : 16;

        if (digit == 16) {
            return false;
        }
        number = number << 4 | digit;
    }
    *ret = number;
    return true;
}

/* \uXXXX, or two that are one character; *p is behind the u. */
static bool read_unicode(const char **p, const char *end, uint32_t *ret_character)
{
    uint32_t low;

    if (!read_hex(*p, end, ret_character) ||
        (*ret_character >= 0xdc00 && *ret_character < 0xe000)) {
        return false;
    }
    *p += 4;
    if (*ret_character < 0xd800 || *ret_character >= 0xdc00) {
        return true;
    }
    if (end - *p < 6 || (*p)[0] != '\\' || (*p)[1] != 'u' || !read_hex(*p + 2, end, &low) ||
        low < 0xdc00 || low >= 0xe000) {
        return false;
    }
    *p += 6;
    *ret_character = 0x10000 + ((*ret_character - 0xd800) << 10) + (low - 0xdc00);
    return true;
}

/* Behind the backslash; what it stands for is never longer than itself. */
static int take_escape(struct reader *reader, uint8_t **out)
{
    static const char from[] = "\"\\/bfnrt";
    static const char to[] = "\"\\/\b\f\n\r\t";
    const char *start = reader->p;
    char c = reader->p < reader->end ? *reader->p++ : '\0';
    const char *at = c ? strchr(from, c) : NULL;
    uint32_t character;

    if (at) {
        *(*out)++ = (uint8_t)to[at - from];
        return 0;
    }
    if (c != 'u') {
        return kvctl_wrong(reader->document,
                           reader->line,
                           "\\%.*s is not an escape of JSON: write \\\\ for a backslash",
                           c ? 1 : 0,
                           start);
    }
    if (!read_unicode(&reader->p, reader->end, &character)) {
        return kvctl_wrong(reader->document,
                           reader->line,
                           "\\%.*s is not a character: \\u needs four hexadecimal digits, and two "
                           "of them make a character above FFFF",
                           reader->end - start > 5 ? 5 : (int)(reader->end - start),
                           start);
    }
    *out += kv_utf8_put(*out, character);
    return 0;
}

/* At the opening quote. */
static int read_string(struct reader *reader, struct kv_bytes *ret_text)
{
    const char *close = ++reader->p;
    uint8_t *text;
    uint8_t *out;

    while (close < reader->end && *close != '"') {
        close += *close == '\\' && close + 1 < reader->end ? 2 : 1;
    }
    text = out = kv_arena_alloc(reader->document->arena, (size_t)(close - reader->p) + 1);
    if (!text) {
        return KV_NO_MEMORY;
    }
    while (reader->p < reader->end && *reader->p != '"') {
        int status = 0;

        if (*reader->p == '\\') {
            reader->p++;
            status = take_escape(reader, &out);
        } else if ((unsigned char)*reader->p < 0x20) {
            status = kvctl_wrong(
                reader->document,
                reader->line,
                *reader->p == '\n' ? "the closing \" of a string is missing at the end of the line"
                                   : "a string has a control character: write \\t for a tab");
        } else {
            *out++ = (uint8_t)*reader->p++;
        }
        if (status < 0) {
            return status;
        }
    }
    if (reader->p == reader->end) {
        return misplaced(reader, "the closing \" of a string");
    }
    reader->p++;
    *ret_text = kv_bytes_of(text, (size_t)(out - text));
    return 0;
}

/* ---------------------------------------------------------------- values */

static size_t skip_digits(const char *p, size_t size, size_t i)
{
    while (i < size && p[i] >= '0' && p[i] <= '9') {
        i++;
    }
    return i;
}

bool kvctl_is_json_number(struct kv_bytes text)
{
    const char *p = text.data;
    size_t start = text.size > 0 && p[0] == '-';
    size_t i = skip_digits(p, text.size, start);

    if (i == start || (p[start] == '0' && i > start + 1)) {
        return false;
    }
    if (i < text.size && p[i] == '.') {
        start = i + 1;
        i = skip_digits(p, text.size, start);
        if (i == start) {
            return false;
        }
    }
    if (i < text.size && (p[i] == 'e' || p[i] == 'E')) {
        start = i + 1;
        start += start < text.size && (p[start] == '+' || p[start] == '-');
        i = skip_digits(p, text.size, start);
        if (i == start) {
            return false;
        }
    }
    return i == text.size;
}

static bool is_word(struct kv_bytes text, const char *word)
{
    return kvctl_bytes_equal(text, kv_bytes_str(word));
}

/* A number, true, false or null. */
static int read_word(struct reader *reader, struct kvctl_node *node)
{
    const char *start = reader->p;
    struct kv_bytes word;

    while (reader->p < reader->end && !strchr(" \t\r\n,:[]{}\"/", *reader->p)) {
        reader->p++;
    }
    word = kv_bytes_of(start, (size_t)(reader->p - start));
    if (word.size == 0 || *start == '#' || *start == '\'') {
        reader->p = start;
        return misplaced(reader, "a value");
    }
    if (is_word(word, "null")) {
        node->kind = KVCTL_NULL;
        node->text = kv_bytes_str("null");
        return 0;
    }
    if (!kvctl_is_json_number(word) && !is_word(word, "true") && !is_word(word, "false")) {
        return kvctl_wrong(reader->document,
                           reader->line,
                           "%.*s is not a JSON value: put strings in double quotes",
                           word.size > 40 ? 40 : (int)word.size,
                           start);
    }
    start = kv_arena_copy(reader->document->arena, start, word.size);
    node->text = kv_bytes_of(start, word.size);
    return start ? 0 : KV_NO_MEMORY;
}

static int read_value(struct reader *reader, struct kv_bytes name)
{
    char c = peek(reader);
    struct kvctl_node *node;
    int status = kvctl_read_node(reader->document,
                                 reader->open,
                                 c == '{'   ? KVCTL_MAPPING
                                 : c == '[' ? KVCTL_SEQUENCE
                                 : c == '"' ? KVCTL_SCALAR
                                            : KVCTL_BARE_SCALAR,
                                 reader->line,
                                 &node);

    if (status < 0) {
        return status;
    }
    node->name = name;
    reader->root = reader->root ? reader->root : node;
    if (c == '{' || c == '[') {
        reader->p++;
        reader->open = node;
        return 0;
    }
    return c == '"' ? read_string(reader, &node->text) : read_word(reader, node);
}

/* The end of the open mapping or sequence, or its next member. */
static int read_next(struct reader *reader)
{
    struct kvctl_node *open = reader->open;
    bool mapping = open->kind == KVCTL_MAPPING;
    char close = mapping ? '}' : ']';
    struct kv_bytes name = {0};
    char c = peek(reader);

    if (c == close) {
        reader->p++;
        reader->open = open->parent;
        return 0;
    }
    if (open->first) {
        if (c != ',') {
            return misplaced(reader, mapping ? "a comma or }" : "a comma or ]");
        }
        reader->p++;
        if (peek(reader) == close) {
            return kvctl_wrong(
                reader->document, reader->line, "JSON has no comma before %c: remove it", close);
        }
    }
    if (mapping) {
        int status = peek(reader) == '"' ? read_string(reader, &name)
                                         : misplaced(reader, "a name in double quotes");

        if (status < 0) {
            return status;
        }
        if (peek(reader) != ':') {
            return misplaced(reader, "a colon");
        }
        reader->p++;
    }
    return read_value(reader, name);
}

int kvctl_read_json(struct kvctl_document *document,
                    struct kv_bytes text,
                    struct kvctl_node **ret_node)
{
    const char *start = text.size ? text.data : "";
    struct reader reader = {.document = document, .p = start, .end = start + text.size, .line = 1};
    int status;

    if (peek(&reader) == '\0') {
        *ret_node = NULL;
        return 0;
    }
    status = read_value(&reader, kv_bytes_of(NULL, 0));
    while (status == 0 && reader.open) {
        status = read_next(&reader);
    }
    if (status == 0 && peek(&reader) != '\0') {
        status = misplaced(&reader, "the end of the file");
    }
    if (status == 0) {
        *ret_node = reader.root;
    }
    return status;
}
