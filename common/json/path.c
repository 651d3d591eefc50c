/* Compiles a path, by recursive descent. Each function returns false or NULL after an error. */
#include "common/json/path.h"

#include "common/text/json_read.h"
#include "common/text/number.h"

#include <string.h>

/* Memory counts by these sizes, so that builds with other structs decide alike. */
enum { BYTE_STEPS = 8, SELECTOR_BYTES = 64, SEGMENT_BYTES = 80, TEST_BYTES = 256 };
_Static_assert(sizeof(struct kv_json_selector) <= SELECTOR_BYTES &&
                   sizeof(struct kv_json_segment) <= SEGMENT_BYTES &&
                   sizeof(struct kv_json_test) <= TEST_BYTES,
               "larger sizes need a new machine version");

#define NO_FUNCTIONS "functions such as length(), count(), match() and search() are not supported"

struct parser {
    struct kv_json_work *work;
    struct kv_slice text;
    size_t at;
    unsigned depth;
};

static bool refuse(struct parser *parser, const char *error)
{
    if (parser->work->status == 0) {
        parser->work->column = (uint32_t)parser->at + 1;
    }
    return kv_json_fail(parser->work, KV_INVALID, error);
}

static void *make(struct parser *parser, size_t size)
{
    void *node = kv_json_alloc(parser->work, size);

    return node ? memset(node, 0, size) : NULL;
}

/* Skips spaces, and returns the next byte; -1 at the end. */
static inline int peek(struct parser *parser)
{
    while (parser->at < parser->text.size && parser->text.data[parser->at] == ' ') {
        parser->at++;
    }
    return parser->at < parser->text.size ? parser->text.data[parser->at] : -1;
}

static inline bool take(struct parser *parser, const char *word)
{
    const size_t size = strlen(word);
    const bool is_there = peek(parser) == word[0] && parser->text.size - parser->at >= size &&
                          memcmp(parser->text.data + parser->at, word, size) == 0;

    parser->at += is_there ? size : 0;
    return is_there;
}

static bool is_of_integer(int c)
{
    return (c >= '0' && c <= '9') || c == '-';
}

static bool is_of_name(int c)
{
    return ((c | 0x20) >= 'a' && (c | 0x20) <= 'z') || is_of_integer(c) || c >= 0x80 ||
           (c > 0 && strchr("_`~+#%$^/:", c));
}

static bool is_of_literal(int c)
{
    return is_of_name(c) || c == '.';
}

/* Returns the next bytes of one class, and does not take them. */
static inline struct kv_slice peek_word(struct parser *parser, bool (*belongs)(int c))
{
    size_t size = 0;

    if (peek(parser) < 0) {
        return kv_slice_str("");
    }
    while (parser->at + size < parser->text.size && belongs(parser->text.data[parser->at + size])) {
        size++;
    }
    return (struct kv_slice){parser->text.data + parser->at, size};
}

/* Opens the JSON text that stands for the next `size` bytes of the path, and takes these. */
static bool
take_json(struct parser *parser, size_t size, struct kv_slice text, struct kv_json *ret_json)
{
    struct kv_json_work *work = parser->work;

    if (!kv_json_open(work, text, ret_json) && work->line > 0) {
        work->line = 0;
        work->column = (uint32_t)parser->at + 1;
    }
    parser->at += size;
    return work->status == 0;
}

static bool take_string(struct parser *parser, struct kv_json *ret_string)
{
    const struct kv_slice rest = kv_slice_after(parser->text, parser->at);
    struct kv_json_list text = {0};
    size_t i = 1;

    kv_json_add_byte(parser->work, &text, '"');
    for (; i < rest.size && rest.data[i] != rest.data[0]; i++) {
        if (rest.data[i] != '\\' || i + 1 == rest.size || rest.data[++i] == '\'') {
            kv_json_add_escaped(parser->work, &text, kv_slice_of(rest.data + i, 1));
        } else {
            kv_json_add(parser->work, &text, rest.data + i - 1, 2);
        }
    }
    kv_json_add_byte(parser->work, &text, '"');
    return i < rest.size ? take_json(parser, i + 1, kv_json_text_of(&text), ret_string)
                         : refuse(parser, "no closing quote for the string");
}

/* Takes `*` or a name without quotes. */
static bool take_name(struct parser *parser, struct kv_json_selector *selector)
{
    const struct kv_slice word = peek_word(parser, is_of_name);
    struct kv_json name;
    uint8_t *quoted;

    if (word.size == 0) {
        selector->kind = KV_JSON_BY_FILTER;
        return take(parser, "*") || refuse(parser, "expected a name, `*` or `[`");
    }
    quoted = kv_json_alloc(parser->work, word.size + 2);
    if (!quoted) {
        return false;
    }
    memcpy(quoted + 1, word.data, word.size);
    quoted[0] = quoted[word.size + 1] = '"';
    selector->name = kv_slice_of(quoted, word.size + 2);
    return take_json(parser, word.size, selector->name, &name) &&
           (peek(parser) != '(' || refuse(parser, NO_FUNCTIONS));
}

/* Leaves *integer as it is if there is none. */
static bool take_integer(struct parser *parser, int64_t *integer)
{
    const struct kv_slice word = peek_word(parser, is_of_integer);

    if (word.size == 2 && take(parser, "-0")) {
        *integer = 0;
        return true;
    }
    if (word.size > 0 && !kv_int64_parse(word, integer)) {
        return refuse(parser, "expected an integer of 64 bits");
    }
    parser->at += word.size;
    return true;
}

static bool take_index_or_slice(struct parser *parser, struct kv_json_selector *selector)
{
    *selector = (struct kv_json_selector){.kind = KV_JSON_BY_INDEX, .stop = INT64_MAX, .step = 1};
    if (take_integer(parser, &selector->start) && take(parser, ":")) {
        selector->kind = KV_JSON_BY_SLICE;
        if (take_integer(parser, &selector->stop) && take(parser, ":")) {
            return peek(parser) == '-' || peek(parser) == '0'
                       ? refuse(parser, "expected a positive step")
                       : take_integer(parser, &selector->step);
        }
    }
    return parser->work->status == 0;
}

static bool take_segments(struct parser *parser, bool may_omit_dot, struct kv_json_path *path);

static bool take_term(struct parser *parser, struct kv_json_term *term)
{
    const int c = peek(parser);
    struct kv_slice word;

    if (take(parser, "@") || take(parser, "$")) {
        term->is_relative = c == '@';
        return take_segments(parser, false, &term->path);
    }
    if (c == '"' || c == '\'') {
        return take_string(parser, &term->literal);
    }
    word = peek_word(parser, is_of_literal);
    if (word.size > 0 && parser->at + word.size < parser->text.size &&
        word.data[word.size] == '(') {
        return refuse(parser, NO_FUNCTIONS);
    }
    return take_json(parser, word.size, word, &term->literal);
}

static bool take_comparison(struct parser *parser, struct kv_json_test *test)
{
    if (!take_term(parser, &test->left)) {
        return false;
    }
    if (take(parser, "=~")) {
        parser->at -= 2;
        return refuse(parser, "regular expressions (`=~`) are not supported");
    }
    test->is_negated = take(parser, "!=");
    test->orders = test->is_negated || take(parser, "==") ? KV_JSON_EQUAL
                   : take(parser, "<=")                   ? KV_JSON_LESS | KV_JSON_EQUAL
                   : take(parser, ">=")                   ? KV_JSON_GREATER | KV_JSON_EQUAL
                   : take(parser, "<")                    ? KV_JSON_LESS
                   : take(parser, ">")                    ? KV_JSON_GREATER
                                                          : 0;
    return test->orders == 0 || take_term(parser, &test->right);
}

static bool take_filter(struct parser *parser, struct kv_json_test **link)
{
    bool follows_or = false;

    if (++parser->depth > KV_JSON_FILTER_DEPTH_MAX) {
        return refuse(parser, KV_JSON_DEEP_FILTER_ERROR);
    }
    do {
        struct kv_json_test *test = *link = make(parser, TEST_BYTES);

        if (!test || !(take(parser, "(") ? take_filter(parser, &test->group)
                                         : take_comparison(parser, test))) {
            return false;
        }
        if (test->group && !take(parser, ")")) {
            return refuse(parser, "expected a comparison, `&&`, `||` or `)`");
        }
        test->follows_or = follows_or;
        link = &test->next;
        follows_or = take(parser, "||");
    } while (follows_or || take(parser, "&&"));
    parser->depth--;
    return true;
}

static bool take_selector(struct parser *parser, struct kv_json_selector *selector)
{
    const int c = peek(parser);

    if (c == '"' || c == '\'') {
        struct kv_json name = {0};
        const bool is_taken = take_string(parser, &name);

        selector->name = name.text;
        return is_taken;
    }
    if (c == ':' || is_of_integer(c)) {
        return take_index_or_slice(parser, selector);
    }
    selector->kind = KV_JSON_BY_FILTER;
    if (take(parser, "?")) {
        return take_filter(parser, &selector->filter);
    }
    return take(parser, "*") ||
           refuse(parser, "expected a quoted name, an index, a slice, `*` or `?`");
}

/* Takes what follows `[`. */
static bool take_union(struct parser *parser, struct kv_json_selector *selector)
{
    while (selector && take_selector(parser, selector)) {
        if (!take(parser, ",")) {
            return take(parser, "]") || refuse(parser, "expected `,` or `]`");
        }
        selector->next = make(parser, SELECTOR_BYTES);
        selector = selector->next;
    }
    return false;
}

static bool take_segments(struct parser *parser, bool may_omit_dot, struct kv_json_path *path)
{
    for (struct kv_json_segment **link = &path->segments;; link = &(*link)->next) {
        const bool descends = take(parser, "..");

        if (!descends && !take(parser, ".") && peek(parser) != '[' && !may_omit_dot) {
            return true;
        }
        *link = make(parser, SEGMENT_BYTES);
        if (!*link || !(take(parser, "[") ? take_union(parser, &(*link)->selector)
                                          : take_name(parser, &(*link)->selector))) {
            return false;
        }
        (*link)->descends = descends;
        may_omit_dot = false;
    }
}

bool kv_json_compile(struct kv_json_work *work, struct kv_slice text, struct kv_json_path *ret_path)
{
    const bool is_legacy = kv_json_is_legacy(text);
    struct parser parser = {.work = work, .text = text, .at = is_legacy ? 0 : 1};

    *ret_path = (struct kv_json_path){0};
    if (text.size > KV_JSON_PATH_BYTES_MAX) {
        return kv_json_fail(work, KV_TOO_LARGE, "a path has at most 256 KiB: use several commands");
    }
    if (!kv_json_spend(work, BYTE_STEPS * text.size) || (text.size == 1 && text.data[0] == '.')) {
        return work->status == 0;
    }
    return take_segments(&parser, is_legacy, ret_path) &&
           (peek(&parser) < 0 ||
            refuse(&parser, "expected `.` or `[`; write a name with such a character as ['name']"));
}
