/* Makes compact text of any valid JSON. */
#include "common/json/splice.h"
#include "common/text/json_read.h"

#include <string.h>

enum { TOKEN_STEPS = 8 };

/* Each begins with the words of Redis. */
static const char *const errors[] = {
    [KV_JSON_NO_VALUE] = "expected value",
    [KV_JSON_NO_COMMA] = "expected `,` or a closing bracket",
    [KV_JSON_NO_NAME] = "key must be a string",
    [KV_JSON_NO_COLON] = "expected `:`",
    [KV_JSON_TOO_DEEP] = KV_JSON_TOO_DEEP_ERROR,
    [KV_JSON_NO_QUOTE] = "EOF while parsing a string",
    [KV_JSON_CONTROL] = "control character in a string",
    [KV_JSON_BAD_ESCAPE] = "invalid escape",
    [KV_JSON_BAD_UTF8] = "invalid UTF-8",
};

static bool
refuse(struct kv_json_work *work, const struct kv_json_reader *reader, const char *error)
{
    size_t line_start = reader->n_newlines > 0 ? reader->at : 0;

    while (line_start > 0 && reader->text.data[line_start - 1] != '\n') {
        line_start--;
    }
    if (work->status == 0) {
        work->line = (uint32_t)reader->n_newlines + 1;
        work->column = (uint32_t)(reader->at - line_start) + 1;
    }
    return kv_json_fail(work, KV_INVALID, error);
}

void kv_json_add_escaped(struct kv_json_work *work, struct kv_json_list *to, struct kv_slice text)
{
    static const char letters[256] = {['"'] = '"',
                                      ['\\'] = '\\',
                                      ['\b'] = 'b',
                                      ['\f'] = 'f',
                                      ['\n'] = 'n',
                                      ['\r'] = 'r',
                                      ['\t'] = 't'};
    static const char digits[] = "0123456789abcdef";

    for (size_t i = 0; i < text.size && kv_json_spend(work, 1); i++) {
        const uint8_t c = text.data[i];

        if (letters[c] != 0) {
            kv_json_add(work, to, (char[]){'\\', letters[c]}, 2);
        } else if (c < 0x20) {
            kv_json_add(work, to, (char[]){'\\', 'u', '0', '0', digits[c / 16], digits[c % 16]}, 6);
        } else {
            kv_json_add_byte(work, to, c);
        }
    }
}

struct compactor {
    struct kv_json_work *work;
    struct kv_json_list text;
    struct kv_json_list unescaped; /* one string */
    uint8_t separator;             /* that precedes a further value or name; 0: none */
};

/* `source` is the token as it was written. */
static void
add_token(struct compactor *compactor, const struct kv_json_token *token, struct kv_slice source)
{
    struct kv_json_work *work = compactor->work;
    struct kv_json_list *to = &compactor->text, *unescaped = &compactor->unescaped;

    if (token->kind != KV_JSON_END && compactor->separator != 0) {
        kv_json_add_byte(work, to, compactor->separator);
    }
    compactor->separator = token->kind == KV_JSON_NAME   ? ':'
                           : kv_json_opens(*source.data) ? 0
                                                         : ',';
    if (!token->has_escapes) {
        kv_json_add(work,
                    to,
                    source.data,
                    token->kind == KV_JSON_NAME ? token->text.size + 2 : source.size);
    } else if (kv_json_reserve(work, unescaped, token->text.size)) {
        const size_t size = kv_json_unescape(token, unescaped->data);

        kv_json_add_byte(work, to, '"');
        kv_json_add_escaped(work, to, kv_slice_of(unescaped->data, size));
        kv_json_add_byte(work, to, '"');
    }
}

/* Replaces the text by one that is compact but for duplicate names. */
static bool compact(struct kv_json *json)
{
    struct kv_json_reader reader = {
        .text = json->text, .depth_max = KV_JSON_DEPTH_MAX, .values_max = SIZE_MAX};
    struct kv_json_work *work = json->work;
    struct compactor compactor = {.work = work};

    kv_json_reserve(work, &compactor.text, json->text.size);
    do {
        const size_t from = reader.at;
        const struct kv_json_token token = kv_json_next(&reader);

        if (!kv_json_spend(work, TOKEN_STEPS + reader.at - from)) {
            return false;
        }
        if (token.kind == KV_JSON_FAULT) {
            return refuse(work, &reader, errors[reader.fault]);
        }
        if (token.kind == KV_JSON_NUMBER && !kv_json_fits_double(token.text)) {
            reader.at = token.offset;
            return refuse(work, &reader, "number out of range");
        }
        add_token(&compactor, &token, kv_json_span(json, token.offset, reader.at));
    } while (reader.depth > 0);
    json->text = kv_json_text_of(&compactor.text);
    return kv_json_at_end(&reader) ? work->status == 0
                                   : refuse(work, &reader, "trailing characters");
}

bool kv_json_open(struct kv_json_work *work, struct kv_slice text, struct kv_json *ret_json)
{
    struct kv_json_list splices = {0};

    *ret_json = (struct kv_json){.work = work, .text = text};
    work->input_bytes += text.size;
    /* A value that replaces a duplicate may have duplicates itself. The next round finds them. */
    for (; work->status == 0; splices.size = 0) {
        if (!kv_json_check(ret_json, &splices)) {
            compact(ret_json);
        } else if (splices.size == 0) {
            return true;
        } else {
            const struct kv_json_change change = kv_json_plan(ret_json, &splices);
            uint8_t *copy = kv_json_alloc(work, change.size);

            if (copy) {
                kv_json_apply(&change, 0, change.size, copy);
                ret_json->text = kv_slice_of(copy, change.size);
            }
        }
    }
    return false;
}
