/* JSON to a tree, and back. Numbers stay the text that was written, and each node knows its line.
 */
#include "client/kvctl/formats/document.h"
#include "common/text/json_read.h"
#include "common/text/text.h"

#include <string.h>

_Static_assert((int)KVCTL_DEPTH_MAX < (int)KV_JSON_READER_DEPTH_MAX,
               "the tree has the lower limit");

struct reader {
    struct kvctl_document *document;
    struct kv_json_reader json;
    struct kvctl_node *open; /* the innermost mapping or sequence that has not ended */
    struct kvctl_node *root;
};

static size_t line_of(const struct reader *reader)
{
    return reader->json.n_newlines + 1;
}

/* '\0': the end. */
static char byte_at(const struct reader *reader, size_t at)
{
    return at < reader->json.text.size ? (char)reader->json.text.data[at] : '\0';
}

/* ---------------------------------------------------------------- mistakes */

/* What stands here, and what should. */
static int misplaced(struct reader *reader, size_t at, const char *wanted)
{
    const struct kv_slice rest = kv_slice_after(reader->json.text, at);
    const size_t line = line_of(reader);
    const char c = byte_at(reader, at);

    if ((unsigned char)c < 0x20) {
        return kvctl_wrong(reader->document,
                           line,
                           "expected %s, found %s",
                           wanted,
                           c ? "a control character" : "the end of the file");
    }
    if (c == '/' || c == '#') {
        return kvctl_wrong(reader->document, line, "JSON has no comments: remove this one");
    }
    if (c == '\'') {
        return kvctl_wrong(
            reader->document, line, "JSON strings have double quotes, not single ones");
    }
    return kvctl_wrong(reader->document,
                       line,
                       "expected %s, found \"%.*s\"",
                       wanted,
                       (int)kv_utf8_length(rest.data, rest.size),
                       (const char *)rest.data);
}

static int report_escape(struct reader *reader)
{
    const struct kv_slice rest = kv_slice_after(reader->json.text, reader->json.at + 1);

    if (rest.size == 0 || rest.data[0] != 'u') {
        return kvctl_wrong(reader->document,
                           line_of(reader),
                           "\\%.*s is not an escape of JSON: write \\\\ for a backslash",
                           rest.size > 0,
                           (const char *)rest.data);
    }
    return kvctl_wrong(reader->document,
                       line_of(reader),
                       "\\%.*s is not a character: \\u needs four hexadecimal digits, and two "
                       "of them make a character above FFFF",
                       rest.size > 5 ? 5 : (int)rest.size,
                       (const char *)rest.data);
}

/* Reports the fault that the tokenizer has found, except KV_JSON_NO_VALUE. */
static int report_fault(struct reader *reader)
{
    const size_t at = reader->json.at;

    switch (reader->json.fault) {
    case KV_JSON_NO_COMMA:
        return misplaced(
            reader, at, reader->open->kind == KVCTL_MAPPING ? "a comma or }" : "a comma or ]");
    case KV_JSON_NO_NAME:
        return misplaced(reader, at, "a name in double quotes");
    case KV_JSON_NO_COLON:
        return misplaced(reader, at, "a colon");
    case KV_JSON_BAD_ESCAPE:
        return report_escape(reader);
    case KV_JSON_BAD_UTF8:
        return kvctl_wrong(reader->document, line_of(reader), "a string is not UTF-8");
    case KV_JSON_CONTROL:
        return kvctl_wrong(reader->document,
                           line_of(reader),
                           byte_at(reader, at) == '\n'
                               ? "the closing \" of a string is missing at the end of the line"
                               : "a string has a control character: write \\t for a tab");
    default:
        return misplaced(reader, at, "the closing \" of a string");
    }
}

/* A number, true, false or null is a whole word: 0x10 is one mistake, and not 0 before another. */
static int check_word(struct reader *reader, const struct kv_json_token *token)
{
    const char first = byte_at(reader, token->offset);
    size_t size = 0;

    while (!strchr(" \t\r\n,:[]{}\"/", byte_at(reader, token->offset + size))) {
        size++;
    }
    if (size == 0 || first == '#' || first == '\'') {
        return misplaced(reader, token->offset, "a value");
    }
    if (size != token->text.size && reader->document->may_have_secrets) {
        return kvctl_wrong(reader->document,
                           line_of(reader),
                           "a word is not a JSON value: put strings in double quotes");
    }
    if (size != token->text.size) {
        return kvctl_wrong(reader->document,
                           line_of(reader),
                           "%.*s is not a JSON value: put strings in double quotes",
                           size > 40 ? 40 : (int)size,
                           (const char *)reader->json.text.data + token->offset);
    }
    return 0;
}

/* ---------------------------------------------------------------- values */

/* A zero byte follows the copy. */
static int copy(struct reader *reader, const struct kv_json_token *token, struct kv_bytes *ret_text)
{
    uint8_t *text = kv_arena_alloc(reader->document->arena, token->text.size + 1);

    if (!text) {
        return KV_NO_MEMORY;
    }
    *ret_text = kv_bytes_of(text, kv_json_unescape(token, text));
    text[ret_text->size] = '\0';
    return 0;
}

/* The token begins a value, and may have a fault. */
static int add_value(struct reader *reader, const struct kv_json_token *token, struct kv_bytes name)
{
    const char c = byte_at(reader, token->offset);
    struct kvctl_node *node;
    int status = kvctl_read_node(reader->document,
                                 reader->open,
                                 c == '{'   ? KVCTL_MAPPING
                                 : c == '[' ? KVCTL_SEQUENCE
                                 : c == '"' ? KVCTL_SCALAR
                                 : c == 'n' ? KVCTL_NULL
                                            : KVCTL_BARE_SCALAR,
                                 line_of(reader),
                                 &node);

    if (status < 0) {
        return status;
    }
    node->name = name;
    reader->root = reader->root ? reader->root : node;
    if (c == '{' || c == '[') {
        reader->open = node;
        return 0;
    }
    if (c != '"') {
        status = check_word(reader, token);
    } else if (token->kind == KV_JSON_FAULT) {
        status = report_fault(reader);
    }
    return status < 0 ? status : copy(reader, token, &node->text);
}

/* The end of the open mapping or sequence, or its next member. */
static int read_next(struct reader *reader)
{
    const bool is_mapping = reader->open->kind == KVCTL_MAPPING;
    const char close = is_mapping ? '}' : ']';
    struct kv_json_token token = kv_json_next(&reader->json);
    struct kv_bytes name = {0};

    if (token.kind == KV_JSON_END) {
        reader->open = reader->open->parent;
        return 0;
    }
    if (byte_at(reader, token.offset) == close) {
        return kvctl_wrong(
            reader->document, line_of(reader), "JSON has no comma before %c: remove it", close);
    }
    if (token.kind == KV_JSON_NAME) {
        if (copy(reader, &token, &name) < 0) {
            return KV_NO_MEMORY;
        }
        token = kv_json_next(&reader->json);
    } else if (is_mapping || reader->json.fault == KV_JSON_NO_COMMA) {
        return report_fault(reader);
    }
    return add_value(reader, &token, name);
}

bool kvctl_is_json_number(struct kv_bytes text)
{
    return kv_json_is_number(kv_slice_of(text.data, text.size));
}

int kvctl_read_json(struct kvctl_document *document,
                    struct kv_bytes text,
                    struct kvctl_node **ret_node)
{
    struct reader reader = {.document = document,
                            .json = {.text = kv_slice_of(text.data, text.size),
                                     .depth_max = KV_JSON_READER_DEPTH_MAX,
                                     .values_max = SIZE_MAX}};
    int status = 0;

    if (!kv_json_at_end(&reader.json)) {
        const struct kv_json_token token = kv_json_next(&reader.json);

        status = add_value(&reader, &token, kv_bytes_of(NULL, 0));
    }
    while (status == 0 && reader.open) {
        status = read_next(&reader);
    }
    if (status == 0 && !kv_json_at_end(&reader.json)) {
        status = misplaced(&reader, reader.json.at, "the end of the file");
    }
    if (status == 0) {
        *ret_node = reader.root;
    }
    return status;
}

/* No deeper than KVCTL_DEPTH_MAX. NOLINTNEXTLINE(misc-no-recursion) */
void kvctl_node_put_json(struct kv_json_writer *writer, const struct kvctl_node *node)
{
    const bool is_mapping = node->kind == KVCTL_MAPPING;

    if (node->kind == KVCTL_SCALAR) {
        kv_json_put_text(writer, NULL, kv_slice_of(node->text.data, node->text.size));
    } else if (node->kind == KVCTL_BARE_SCALAR) {
        kv_json_put_raw(writer, NULL, kv_slice_of(node->text.data, node->text.size));
    } else if (node->kind == KVCTL_NULL) {
        kv_json_put_null(writer, NULL);
    } else {
        (is_mapping ? kv_json_begin_object : kv_json_begin_array)(writer, NULL);
        for (const struct kvctl_node *child = node->first; child; child = child->next) {
            if (is_mapping) {
                kv_json_put_name(writer, kv_slice_of(child->name.data, child->name.size));
            }
            kvctl_node_put_json(writer, child);
        }
        (is_mapping ? kv_json_end_object : kv_json_end_array)(writer);
    }
}
