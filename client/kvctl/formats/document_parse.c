/* Any file that is read to a document: which notation it is in, and what is said of its mistakes.
 */
#include "client/kvctl/formats/document.h"
#include "common/text/text.h"

#include <ctype.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

static const struct notation {
    enum kvctl_notation notation;
    const char *word;    /* of --format */
    const char *endings; /* of names, with a space behind each */
    int (*read)(struct kvctl_document *document,
                struct kv_bytes text,
                struct kvctl_node **ret_node);
} notations[] = {
    {KVCTL_YAML, "yaml", "yaml yml ", kvctl_read_yaml},
    {KVCTL_JSON_TEXT, "json", "json ", kvctl_read_json},
    {KVCTL_ENV_FILE, "env", "env ", kvctl_read_env},
    {KVCTL_INI, "ini", "ini ", kvctl_read_ini},
    {KVCTL_PROPERTIES, "properties", "properties ", kvctl_read_properties},
    {KVCTL_TOML, "toml", "toml ", kvctl_read_toml},
    {KVCTL_CONSUL, "consul", "", kvctl_read_json},
    {KVCTL_ETCD, "etcd", "", kvctl_read_json},
};
enum { N_NOTATIONS = sizeof notations / sizeof notations[0] };

bool kvctl_parse_notation(const char *word, enum kvctl_notation *ret_notation)
{
    for (size_t i = 0; i < N_NOTATIONS; i++) {
        if (strcasecmp(notations[i].word, word) == 0) {
            *ret_notation = notations[i].notation;
            return true;
        }
    }
    return false;
}

/* config.YML is YAML; .env, .env.production and web.env are NAME=value. */
static enum kvctl_notation by_name(const char *file)
{
    const char *slash = strrchr(file, '/');
    const char *name = slash ? slash + 1 : file;
    const char *dot = strrchr(name, '.');
    size_t size = dot ? strlen(dot + 1) : 0;

    if (strcmp(name, ".env") == 0 || strncmp(name, ".env.", 5) == 0) {
        return KVCTL_ENV_FILE;
    }
    for (size_t i = 0; i < N_NOTATIONS && size > 0; i++) {
        for (const char *ending = notations[i].endings; *ending; ending = strchr(ending, ' ') + 1) {
            if (strncasecmp(ending, dot + 1, size) == 0 && ending[size] == ' ') {
                return notations[i].notation;
            }
        }
    }
    return KVCTL_ANY_NOTATION;
}

/* {"name" and [{ begin JSON; YAML's own {name: has no quote. */
static bool looks_like_json(struct kv_bytes text)
{
    const char *p = text.data;
    const char *end = p + text.size;
    char first;

    for (; p < end && strchr(" \t\r\n", *p); p++) {
    }
    if (p == end || (*p != '{' && *p != '[')) {
        return false;
    }
    first = *p++;
    for (; p < end && strchr(" \t\r\n", *p); p++) {
    }
    return p < end && strchr(first == '{' ? "\"}" : "{]", *p);
}

/* {"version":1,"revision":5} is their first line, and more objects follow. */
static bool looks_like_lines(struct kv_bytes text)
{
    static const char start[] = "{\"version\":";
    const char *end = text.size > 0 ? memchr(text.data, '\n', text.size) : NULL;

    return end && kvctl_has_prefix(text, kv_bytes_str(start)) && end[-1] == '}' &&
           end + 1 < (const char *)text.data + text.size && end[1] == '{';
}

/* What a line says of the notation that YAML is not: [NAME] begins a section, NAME=value is a
 * variable, NAME = value a setting. In YAML [a] and a=b alone would be no mapping. */
static enum kvctl_notation by_line(const char *p, const char *end)
{
    const char *name = p;

    if (*p == '[') {
        return end[-1] == ']' ? KVCTL_INI : KVCTL_YAML;
    }
    for (const char *colon = p; (colon = memchr(colon, ':', (size_t)(end - colon))); colon++) {
        if (colon + 1 == end || colon[1] == ' ') {
            return KVCTL_YAML;
        }
    }
    if (end - p > 7 && memcmp(p, "export ", 7) == 0) {
        return KVCTL_ENV_FILE;
    }
    while (p < end && (isalnum((unsigned char)*p) || strchr("_.-", *p))) {
        p++;
    }
    if (p > name && p < end && *p == '=') {
        return KVCTL_ENV_FILE;
    }
    for (; p < end && strchr(" \t", *p); p++) {
    }
    return p > name && p < end && *p == '=' ? KVCTL_INI : KVCTL_YAML;
}

/* By the first line that is no comment. */
static enum kvctl_notation by_text(struct kv_bytes text)
{
    const char *p = text.data;
    const char *end = p + text.size;

    while (p < end) {
        const char *next = memchr(p, '\n', (size_t)(end - p));
        const char *last = next ? next : end;

        for (; p < last && strchr(" \t", *p); p++) {
        }
        for (; last > p && strchr(" \t", last[-1]); last--) {
        }
        if (p < last && !strchr("#;", *p)) {
            return by_line(p, last);
        }
        p = next ? next + 1 : end;
    }
    return KVCTL_YAML;
}

/* The line of a value that INI and TOML read otherwise: a list, a table, or a text of several
 * lines; 0: there is none. */
static size_t find_toml(struct kv_bytes text)
{
    static const char *const signs[] = {"[[", "= [", "=[", "= {", "={", "= \"\"\"", "=\"\"\""};
    const char *p = text.data;
    const char *end = p + text.size;

    for (size_t line = 1; p < end; line++) {
        const char *next = memchr(p, '\n', (size_t)(end - p));
        const char *value = memchr(p, '=', (size_t)((next ? next : end) - p));

        for (size_t i = 0; i < sizeof signs / sizeof signs[0]; i++) {
            const char *at = signs[i][0] == '=' ? value : p;
            size_t size = strlen(signs[i]);

            if (at && (size_t)(end - at) >= size && memcmp(at, signs[i], size) == 0) {
                return line;
            }
        }
        p = next ? next + 1 : end;
    }
    return 0;
}

/* What a parser stumbles over without a word of it. */
static void tell_hidden(struct kvctl_document *document, struct kv_bytes text)
{
    size_t wrong = document->n_mistakes ? document->mistakes[document->n_mistakes - 1].line : 0;
    size_t line;
    const char *hidden = kv_text_hidden(kv_slice_of(text.data, text.size), wrong, &line);

    if (hidden) {
        kvctl_wrong(document, line, "this line has %s: remove it", hidden);
    }
}

static int read_text(struct kvctl_document *document,
                     const struct kvctl_reading *reading,
                     struct kv_bytes text)
{
    enum kvctl_notation notation = reading->notation == KVCTL_ANY_NOTATION && !reading->exported
                                       ? by_name(reading->file)
                                       : reading->notation;
    struct kvctl_node *root = NULL;
    size_t line;
    int status;

    /* JSON is also what is called .yaml and is none of it: \ud83d is an escape of JSON alone. */
    if (notation == KVCTL_ANY_NOTATION ||
        (notation == KVCTL_YAML && reading->notation == KVCTL_ANY_NOTATION)) {
        notation = looks_like_json(text)                                  ? KVCTL_JSON_TEXT
                   : notation == KVCTL_ANY_NOTATION && !reading->exported ? by_text(text)
                                                                          : KVCTL_YAML;
        if (notation == KVCTL_INI && (line = find_toml(text)) > 0) {
            return kvctl_wrong(
                document,
                line,
                "this may be INI or TOML: choose with --format ini or --format toml");
        }
    }
    if (notation == KVCTL_JSON_TEXT && looks_like_lines(text)) {
        return kvctl_wrong(
            document, 1, "this is the output of export --lines: import it with --lines");
    }
    status = notations[notation].read(document, text, &root);
    if (status == KV_INVALID) {
        tell_hidden(document, text);
    }
    if (status < 0 || !root) {
        return status;
    }
    if (reading->ret_tree) {
        *reading->ret_tree = root;
        return 0;
    }
    if (notation == KVCTL_JSON_TEXT && reading->notation == KVCTL_ANY_NOTATION &&
        !reading->exported) {
        if (kvctl_is_answer(root)) {
            return kvctl_wrong(
                document,
                root->line,
                "this is the output of get or range: import the output of kvctl export "
                "(or add --format json to import this text as it is)");
        }
        notation = kvctl_dump_kind(root);
    }
    return notation == KVCTL_CONSUL || notation == KVCTL_ETCD
               ? kvctl_read_dump(document, reading, notation, root)
               : kvctl_read_tree(document, reading, root);
}

static int compare_lines(const void *a, const void *b)
{
    const struct kvctl_mistake *x = a;
    const struct kvctl_mistake *y = b;

    return (x->line > y->line) - (x->line < y->line);
}

void kvctl_sort_mistakes(struct kvctl_document *document)
{
    if (document->n_mistakes > 0) {
        qsort(document->mistakes, document->n_mistakes, sizeof *document->mistakes, compare_lines);
    }
}

/* The first mistake, and how many there are. */
static int fail(struct kvctl_document *document, struct kv_error *ret_error)
{
    const struct kvctl_mistake *first = document->mistakes;
    char more[48] = "";

    while (first && first->note) {
        first++; /* notes never fill the list */
    }
    if (!first) {
        return kv_error_set(ret_error, KV_NO_MEMORY, "%.200s: out of memory", document->file);
    }
    if (document->n_wrong > 1) {
        snprintf(more, sizeof more, " (and %zu more mistakes)", document->n_wrong - 1);
    }
    return kv_error_set(ret_error, KV_INVALID, "%.440s%s", first->text, more);
}

/* status: of reading the entries. */
static int finish(struct kvctl_document *document, int status, struct kv_error *ret_error)
{
    if (status == 0 && document->n_wrong == 0) {
        status = kvctl_document_sort(document, ret_error);
    }
    kvctl_sort_mistakes(document);
    if (document->n_wrong > 0) {
        return fail(document, ret_error);
    }
    return status < 0 ? kv_error_set(ret_error, status, "%.200s: out of memory", document->file)
                      : 0;
}

int kvctl_document_read(struct kvctl_document *document,
                        const struct kvctl_reading *reading,
                        struct kv_bytes text,
                        struct kv_error *ret_error)
{
    struct kv_slice decoded;
    struct kv_buf scratch;
    int status;

    document->file = reading->file;
    kv_buf_init(&scratch, 2 * KVCTL_FILE_BYTES_MAX);
    status = kv_text_decode(kv_slice_of(text.data, text.size),
                            reading->file,
                            KV_TEXT_SETTINGS,
                            &scratch,
                            &decoded,
                            ret_error);
    if (status < 0) {
        kv_buf_deinit(&scratch);
        return status;
    }
    status = read_text(document, reading, kv_bytes_of(decoded.data, decoded.size));
    kv_buf_deinit(&scratch);
    return finish(document, status, ret_error);
}

int kvctl_document_parse(struct kvctl_document *document,
                         const char *file,
                         struct kv_bytes text,
                         struct kv_error *ret_error)
{
    struct kvctl_reading reading = {.file = file, .notation = KVCTL_ANY_NOTATION, .exported = true};

    return kvctl_document_read(document, &reading, text, ret_error);
}

int kvctl_document_of_tree(struct kvctl_document *document,
                           struct kvctl_node *root,
                           struct kv_error *ret_error)
{
    const struct kvctl_reading reading = {
        .file = document->file, .notation = KVCTL_ANY_NOTATION, .exported = true};

    return finish(document, kvctl_read_tree(document, &reading, root), ret_error);
}
