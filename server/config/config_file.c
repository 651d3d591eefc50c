/* The YAML file: one flat mapping of options. libyaml's parser is used itself, since libcyaml
 * (which stands on it) names neither the nearest key nor the line of an unknown one. */
#include "common/assert.h"
#include "common/text/spelling.h"
#include "common/text/text.h"
#include "common/text/yaml_problem.h"
#include "server/config/config_internal.h"

#include <errno.h>
#include <stdio.h>
#include <string.h>
#include <yaml.h>

enum {
    PIECE_BYTES = 4096,
    MEMBERS_BYTES_MAX = 4 * KV_CONFIG_TEXT_BYTES,
    MORE_BYTES = 40, /* "; and N more" */
};

struct reader {
    struct kv_config *config;
    const char *path;
    struct kv_slice text;
    yaml_parser_t parser;
    size_t depth;                 /* of what is open */
    bool broken;                  /* its syntax: there is nothing more to read */
    size_t lines[KV_OPTIONS_MAX]; /* where each option stands; 0: nowhere yet */
    struct kv_error *ret_error;   /* the present mistake */
    struct kv_error all;          /* of the file */
    size_t n_left_out;            /* for which it has no room */
};

/* A text with a zero byte in it (YAML's "\0") would end there. */
static bool is_cut(const yaml_event_t *scalar)
{
    return strlen((const char *)scalar->data.scalar.value) != scalar->data.scalar.length;
}

/* ~ and null are what nothing behind the colon is: the empty value. */
static bool is_null(const yaml_event_t *scalar)
{
    return scalar->data.scalar.style == YAML_PLAIN_SCALAR_STYLE &&
           kv_text_is_null((const char *)scalar->data.scalar.value, scalar->data.scalar.length);
}

static int fail_line(struct reader *reader, size_t line, const char *what)
{
    return kv_error_set(
        reader->ret_error, KV_INVALID, "%.200s line %zu: %s", reader->path, line, what);
}

static int fail(struct reader *reader, const yaml_mark_t *mark, const char *what)
{
    return fail_line(reader, mark->line + 1, what);
}

/* Keeps the present mistake: reading goes on. */
static void keep(struct reader *reader)
{
    char place[208];
    size_t size = strlen(reader->all.message);
    const char *text = reader->ret_error->message;
    int place_size = snprintf(place, sizeof place, "%.200s ", reader->path);

    if (size > 0 && strncmp(text, place, (size_t)place_size) == 0) {
        text += place_size; /* only the line is another */
    }
    reader->all.status = KV_INVALID;
    if (size + strlen(text) + MORE_BYTES > sizeof reader->all.message && size > 0) {
        reader->n_left_out++;
        return;
    }
    snprintf(reader->all.message + size,
             sizeof reader->all.message - size,
             "%s%s",
             size > 0 ? "; " : "",
             text);
}

/* Where the file is no mapping any more: it may have what nobody sees. */
static int fail_syntax(struct reader *reader, size_t line, const char *what)
{
    char text[320];
    size_t place;
    const char *hidden = kv_text_hidden(reader->text, line, &place);

    if (!hidden) {
        return fail_line(reader, line, what);
    }
    snprintf(text, sizeof text, "%.200s (there is %s on line %zu: remove it)", what, hidden, place);
    return fail_line(reader, line, text);
}

static int next_event(struct reader *reader, yaml_event_t *ret_event)
{
    const yaml_parser_t *parser = &reader->parser;
    const char *what;
    size_t line;

    if (yaml_parser_parse(&reader->parser, ret_event)) {
        yaml_event_type_t type = ret_event->type;

        reader->depth += type == YAML_MAPPING_START_EVENT || type == YAML_SEQUENCE_START_EVENT;
        reader->depth -= type == YAML_MAPPING_END_EVENT || type == YAML_SEQUENCE_END_EVENT;
        return 0;
    }
    reader->broken = true;
    /* What is no character has an offset, and no mark. */
    line = parser->error == YAML_READER_ERROR
               ? kv_text_line(reader->text, parser->problem_offset) - 1
               : parser->problem_mark.line;
    what = kv_yaml_problem(reader->text, parser->problem, line, parser->context_mark.line, &line);
    return fail_syntax(reader, line, what);
}

static int fail_list(struct reader *reader,
                     const yaml_mark_t *mark,
                     const struct kv_option *option,
                     const char *problem)
{
    char text[160];

    snprintf(text, sizeof text, "%s %s", option->name, problem);
    return fail(reader, mark, text);
}

/* The next item's text is joined to a list with commas: "- ID=ADDRESS", or "ID: ADDRESS". 1: there
 * was one; 0: the end of the list. */
static int join_item(struct reader *reader,
                     const struct kv_option *option,
                     bool mapping,
                     struct kv_buf *joined)
{
    const char *separators[] = {joined->size ? "," : "", "="};
    int status = 1;

    for (int part = 0; part <= mapping && status == 1; part++) {
        yaml_event_t event;

        status = next_event(reader, &event);
        if (status != 0) {
            return status;
        }
        if (event.type == YAML_SEQUENCE_END_EVENT || event.type == YAML_MAPPING_END_EVENT) {
            status = 0;
        } else if (event.type != YAML_SCALAR_EVENT || is_cut(&event)) {
            status =
                fail_list(reader,
                          &event.start_mark,
                          option,
                          option->type == KV_OPTION_MEMBERS ? "needs ID=HOST:PORT for each member"
                                                            : "needs one value for each item");
        } else if (kv_buf_append(joined, separators[part], strlen(separators[part])) != 0 ||
                   kv_buf_append(joined, event.data.scalar.value, event.data.scalar.length) != 0) {
            status = fail_list(reader, &event.start_mark, option, "is too long");
        } else {
            status = 1;
        }
        yaml_event_delete(&event);
    }
    return status;
}

static int read_list(struct reader *reader,
                     const struct kv_option *option,
                     const yaml_event_t *start,
                     const char *place)
{
    struct kv_buf joined;
    int status;

    kv_buf_init(&joined, MEMBERS_BYTES_MAX);
    do {
        status = join_item(reader, option, start->type == YAML_MAPPING_START_EVENT, &joined);
    } while (status == 1);
    if (status == 0 && kv_buf_append(&joined, "", 1) != 0) {
        status = fail_list(reader, &start->start_mark, option, "is too long");
    }
    if (status == 0) {
        status = kv_option_set(
            reader->config, option, (const char *)joined.data, place, reader->ret_error);
    }
    kv_buf_deinit(&joined);
    return status;
}

/* Ours are the standard ones, which change nothing here. */
static bool has_strange_tag(const yaml_event_t *scalar)
{
    const char *tag = (const char *)scalar->data.scalar.tag;

    return tag && strcmp(tag, "!") != 0 && strncmp(tag, "tag:yaml.org,2002:", 18) != 0;
}

static int read_value(struct reader *reader, const struct kv_option *option, yaml_event_t *value)
{
    char text[160];

    snprintf(text, sizeof text, "%.100s line %zu", reader->path, value->start_mark.line + 1);
    if ((option->type == KV_OPTION_MEMBERS || option->type == KV_OPTION_ADDRESSES) &&
        (value->type == YAML_SEQUENCE_START_EVENT || value->type == YAML_MAPPING_START_EVENT)) {
        return read_list(reader, option, value, text);
    }
    if ((option->type == KV_OPTION_LISTENS || option->type == KV_OPTION_LISTEN_OR_PATH ||
         option->type == KV_OPTION_WORDS) &&
        value->type == YAML_SEQUENCE_START_EVENT) {
        return read_list(reader, option, value, text);
    }
    if (value->type != YAML_SCALAR_EVENT) {
        snprintf(text, sizeof text, "%s must be one value", option->name);
    } else if (is_cut(value)) {
        snprintf(text, sizeof text, "%s has a zero byte", option->name);
    } else if (has_strange_tag(value)) {
        snprintf(text, sizeof text, "unknown tag %.60s", value->data.scalar.tag);
    } else {
        const char *given = is_null(value) ? "" : (const char *)value->data.scalar.value;

        return kv_option_set(reader->config, option, given, text, reader->ret_error);
    }
    return fail(reader, &value->start_mark, text);
}

static int unknown_key(struct reader *reader, const yaml_event_t *key)
{
    const char *name = (const char *)key->data.scalar.value;
    const char *nearest = kv_option_nearest(name);
    char text[160];

    snprintf(text,
             sizeof text,
             "unknown key \"%.40s\"%s%s%s",
             name,
             nearest ? ": did you mean \"" : "; kvd --help lists the keys",
             nearest ? nearest : "",
             nearest ? "\"?" : "");
    return fail(reader, &key->start_mark, text);
}

static int read_option(struct reader *reader, const yaml_event_t *key, yaml_event_t *value)
{
    const char *name = (const char *)key->data.scalar.value;
    const struct kv_option *option = kv_option_find(name, strlen(name));
    char text[160];
    size_t *line;

    if (is_cut(key)) {
        return fail(reader, &key->start_mark, "a key has a zero byte");
    }
    if (!option) {
        return unknown_key(reader, key);
    }
    line = &reader->lines[option - kv_options];
    if (*line != 0) {
        snprintf(text, sizeof text, "%s appears twice, first on line %zu", option->name, *line);
        return fail(reader, &key->start_mark, text);
    }
    *line = key->start_mark.line + 1;
    return read_value(reader, option, value);
}

/* key: value; the key's event is freed by the caller. What is wrong is kept, and reading goes on
 * behind the value. */
static int read_pair(struct reader *reader, const yaml_event_t *key)
{
    yaml_event_t event;
    int status = next_event(reader, &event);

    if (status != 0) {
        return status;
    }
    status = read_option(reader, key, &event);
    yaml_event_delete(&event);
    if (status == 0 || reader->broken) {
        return status;
    }
    keep(reader);
    while (reader->depth > 1) {
        status = next_event(reader, &event);
        if (status != 0) {
            return status;
        }
        yaml_event_delete(&event);
    }
    return 0;
}

static int read_events(struct reader *reader)
{
    bool ended = false;
    int status = 0;

    while (status == 0 && !ended) {
        yaml_event_t event;

        status = next_event(reader, &event);
        if (status != 0) {
            break;
        }
        if (event.type == YAML_STREAM_END_EVENT) {
            ended = true;
        } else if (event.type == YAML_SCALAR_EVENT && reader->depth == 1) {
            status = read_pair(reader, &event);
        } else if ((event.type == YAML_SCALAR_EVENT && event.data.scalar.length > 0) ||
                   event.type == YAML_SEQUENCE_START_EVENT || event.type == YAML_ALIAS_EVENT ||
                   (event.type == YAML_MAPPING_START_EVENT && reader->depth > 1)) {
            status = fail_syntax(
                reader, event.start_mark.line + 1, "expected lines of \"option: value\"");
        }
        yaml_event_delete(&event);
    }
    return status;
}

/* All mistakes as one. */
static int tell(struct reader *reader, struct kv_error *ret_error)
{
    char more[MORE_BYTES] = "";

    if (reader->n_left_out > 0) {
        snprintf(more, sizeof more, "; and %zu more", reader->n_left_out);
    }
    return kv_error_set(ret_error, KV_INVALID, "%s%s", reader->all.message, more);
}

static int read_text(struct reader *reader, struct kv_slice text)
{
    int status;

    reader->text = text;
    if (!yaml_parser_initialize(&reader->parser)) {
        return kv_error_set(reader->ret_error, KV_NO_MEMORY, "out of memory");
    }
    yaml_parser_set_input_string(
        &reader->parser, text.size ? text.data : (const uint8_t *)"", text.size);
    status = read_events(reader);
    if (status != 0) {
        keep(reader);
    }
    yaml_parser_delete(&reader->parser);
    return reader->all.status == 0 ? 0 : tell(reader, reader->ret_error);
}

/* The whole file; its end is where fread has nothing more. */
int kv_config_read_bytes(const char *path, struct kv_buf *raw, struct kv_error *ret_error)
{
    FILE *file = fopen(path, "re");
    size_t size = 1;
    int error;

    if (!file) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "cannot read the configuration file %.300s: %s",
                            path,
                            strerror(errno));
    }
    while (size > 0) {
        uint8_t *p = kv_buf_reserve(raw, PIECE_BYTES);

        if (!p) {
            fclose(file);
            return kv_error_set(ret_error,
                                KV_INVALID,
                                "%.300s has more than %u bytes: this is not a configuration file",
                                path,
                                (unsigned)KV_CONFIG_FILE_BYTES_MAX);
        }
        size = fread(p, 1, PIECE_BYTES, file);
        raw->size += size;
    }
    error = ferror(file) ? errno : 0;
    fclose(file);
    return error == 0 ? 0
                      : kv_error_set(ret_error,
                                     KV_INVALID,
                                     "cannot read the configuration file %.300s: %s",
                                     path,
                                     strerror(error));
}

int kv_config_read_file(struct kv_config *config, const char *path, struct kv_error *ret_error)
{
    struct reader reader = {.config = config, .path = path, .ret_error = ret_error};
    struct kv_slice text;
    struct kv_buf raw;
    struct kv_buf scratch;
    int status;

    KV_ASSERT(kv_n_options <= KV_OPTIONS_MAX);
    kv_buf_init(&raw, KV_CONFIG_FILE_BYTES_MAX);
    kv_buf_init(&scratch, 2 * KV_CONFIG_FILE_BYTES_MAX);
    status = kv_config_read_bytes(path, &raw, ret_error);
    if (status == 0) {
        status = kv_text_decode(
            kv_slice_of(raw.data, raw.size), path, KV_TEXT_SETTINGS, &scratch, &text, ret_error);
    }
    if (status == 0) {
        status = read_text(&reader, text);
    }
    if (status != 0) {
        /* It quotes the file, where an escape can stand for any character. */
        kv_text_mask(ret_error->message, strlen(ret_error->message));
    }
    kv_buf_deinit(&scratch);
    kv_buf_deinit(&raw);
    return status;
}
