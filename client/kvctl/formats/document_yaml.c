/* YAML to trees, one for each document of a file, by libyaml's events: plain scalars stay what was
 * written. Aliases become copies of what they name, and merge keys (<<) the members that they
 * bring. */
#include "client/kvctl/formats/document.h"
#include "common/text/text.h"
#include "common/text/yaml_problem.h"

#include <stdlib.h>
#include <string.h>
#include <yaml.h>

enum {
    ANCHORS_MAX = 1000,   /* of one document, each looked for in turn */
    COPIES_MAX = 1000000, /* nodes that aliases make: aliases of aliases multiply */
};

struct anchor {
    struct anchor *older;
    const char *name;
    const struct kvctl_node *node;
};

struct reader {
    struct kvctl_document *document;
    struct kv_bytes text;
    yaml_parser_t parser;
    struct kvctl_node *first_root; /* of the file's documents */
    struct kvctl_node **last_root;
    struct kvctl_node *root;   /* of the present one */
    struct kvctl_node *parent; /* that is open */
    struct kv_bytes name;      /* of the next member of a mapping */
    size_t name_line;
    bool named;
    bool merge; /* the name is a plain << */
    struct anchor *anchors;
    size_t n_anchors;
    size_t n_copies;
};

static int copy(struct reader *reader, const void *data, size_t size, struct kv_bytes *ret_bytes)
{
    void *memory = kv_arena_copy(reader->document->arena, data, size);

    *ret_bytes = kv_bytes_of(memory, size);
    return memory ? 0 : KV_NO_MEMORY;
}

/* Returns a tag or alias for a message. A password without quotes may have been read as one. */
static const char *shown(const struct reader *reader, const void *word)
{
    return reader->document->may_have_secrets ? "..." : word;
}

/* ---------------------------------------------------------------- tags */

/* The type that a tag stands for ("$list"), or NULL. What is unknown is said, and reading goes on.
 */
static const char *type_of(struct reader *reader, const char *tag, size_t line)
{
    static const char *const own[] = {
        "$string", "$counter", "$hash", "$list", "$set", "$zset", "$stream", "$base64"};
    static const char *const plain[] = {
        "str", "int", "float", "bool", "null", "timestamp", "map", "seq"};
    const size_t standard = strlen("tag:yaml.org,2002:");

    if (!tag || strcmp(tag, "!") == 0) {
        return NULL;
    }
    for (size_t i = 0; tag[0] == '!' && i < sizeof own / sizeof own[0]; i++) {
        if (strcmp(tag + 1, own[i] + 1) == 0) {
            return own[i];
        }
    }
    if (strncmp(tag, "tag:yaml.org,2002:", standard) == 0) {
        if (strcmp(tag + standard, "binary") == 0) {
            return "$base64";
        }
        for (size_t i = 0; i < sizeof plain / sizeof plain[0]; i++) {
            if (strcmp(tag + standard, plain[i]) == 0) {
                return NULL;
            }
        }
    }
    kvctl_wrong(
        reader->document,
        line,
        "unknown tag %.100s: use !string !counter !hash !list !set !zset !stream or !base64",
        shown(reader, tag));
    return NULL;
}

/* ---------------------------------------------------------------- anchors and aliases */

static int add_anchor(struct reader *reader, const yaml_char_t *name, const struct kvctl_node *node)
{
    struct anchor *anchor;
    struct kv_bytes text;

    if (!name) {
        return 0;
    }
    if (reader->n_anchors++ == ANCHORS_MAX) {
        return kvctl_wrong(
            reader->document, node->line, "more than %d anchors (&name)", (int)ANCHORS_MAX);
    }
    anchor = kv_arena_alloc(reader->document->arena, sizeof *anchor);
    if (!anchor || copy(reader, name, strlen((const char *)name) + 1, &text) < 0) {
        return KV_NO_MEMORY;
    }
    *anchor = (struct anchor){reader->anchors, text.data, node};
    reader->anchors = anchor;
    return 0;
}

/* The node of an alias; NULL, said: there is none, or it holds the alias itself. */
static const struct kvctl_node *
find_anchor(struct reader *reader, const yaml_char_t *name, size_t line)
{
    for (const struct anchor *anchor = reader->anchors; anchor; anchor = anchor->older) {
        if (strcmp(anchor->name, (const char *)name) != 0) {
            continue;
        }
        for (const struct kvctl_node *node = reader->parent; node; node = node->parent) {
            if (node == anchor->node) {
                kvctl_wrong(reader->document,
                            line,
                            "the alias *%.100s is inside of its own anchor",
                            shown(reader, name));
                return NULL;
            }
        }
        return anchor->node;
    }
    kvctl_wrong(reader->document,
                line,
                "the alias *%.100s has no anchor &%.100s before it",
                shown(reader, name),
                shown(reader, name));
    return NULL;
}

/* The source, and what is below it, as the last child of the parent. */
static int copy_tree(struct reader *reader,
                     struct kvctl_node *parent,
                     const struct kvctl_node *source,
                     struct kvctl_node **ret_node)
{
    const struct kvctl_node *from = source;
    struct kvctl_node *to = parent;
    struct kvctl_node *node;

    for (;;) {
        int status = kvctl_read_node(reader->document, to, from->kind, from->line, &node);

        if (status == 0 && reader->n_copies++ == COPIES_MAX) {
            status = kvctl_wrong(reader->document,
                                 from->line,
                                 "the aliases make more than %d values",
                                 (int)COPIES_MAX);
        }
        if (status < 0) {
            return status;
        }
        node->name = from->name;
        node->name_line = from->name_line;
        node->text = from->text;
        if (from == source) {
            *ret_node = node;
        }
        if (from->first) {
            from = from->first;
            to = node;
            continue;
        }
        while (from != source && !from->next) {
            from = from->parent;
            to = to->parent;
        }
        if (from == source) {
            return 0;
        }
        from = from->next;
    }
}

/* ---------------------------------------------------------------- merge keys */

struct member {
    struct kvctl_node *node;
    size_t order;
    bool merged;
    bool dropped;
};

static int compare_names(const void *a, const void *b)
{
    const struct member *x = a;
    const struct member *y = b;
    int order = kvctl_bytes_compare(x->node->name, y->node->name);

    if (order == 0) {
        order = x->merged - y->merged;
    }
    return order != 0 ? order : (x->order > y->order) - (x->order < y->order);
}

static int compare_order(const void *a, const void *b)
{
    const struct member *x = a;
    const struct member *y = b;

    return (x->order > y->order) - (x->order < y->order);
}

static void list_members(struct member *members, size_t *n, struct kvctl_node *from, bool merged)
{
    for (struct kvctl_node *child = from->first; child; child = child->next) {
        if (!child->merge) {
            members[*n] = (struct member){.node = child, .order = *n, .merged = merged};
            (*n)++;
        }
    }
}

/* What << names brings the members that the mapping has not itself; of several the first one. */
static int merge(struct reader *reader, struct kvctl_node *mapping)
{
    size_t size = mapping->n_children;
    struct member *members;
    size_t n = 0;

    for (struct kvctl_node *child = mapping->first; child; child = child->next) {
        size += child->merge ? child->n_children : 0;
        for (struct kvctl_node *part = child->merge ? child->first : NULL; part;
             part = part->next) {
            size += part->n_children;
        }
    }
    members = kv_arena_alloc(reader->document->arena, size * sizeof *members);
    if (!members) {
        return KV_NO_MEMORY;
    }
    list_members(members, &n, mapping, false);
    for (struct kvctl_node *child = mapping->first; child; child = child->next) {
        if (child->merge && child->kind == KVCTL_MAPPING) {
            list_members(members, &n, child, true);
        }
        for (struct kvctl_node *part = child->merge ? child->first : NULL;
             part && child->kind == KVCTL_SEQUENCE;
             part = part->next) {
            list_members(members, &n, part, true);
        }
    }
    qsort(members, n, sizeof *members, compare_names);
    for (size_t i = 1; i < n; i++) {
        members[i].dropped = members[i].merged &&
                             kvctl_bytes_equal(members[i - 1].node->name, members[i].node->name);
    }
    qsort(members, n, sizeof *members, compare_order);
    mapping->first = mapping->last = NULL;
    mapping->n_children = 0;
    for (size_t i = 0; i < n; i++) {
        if (!members[i].dropped) {
            kvctl_node_attach(mapping, members[i].node);
        }
    }
    return 0;
}

/* Whether << can bring it: a mapping, or a sequence of them. */
static bool is_mergeable(const struct kvctl_node *node)
{
    for (const struct kvctl_node *child = node->first; child; child = child->next) {
        if (node->kind == KVCTL_SEQUENCE && child->kind != KVCTL_MAPPING) {
            return false;
        }
    }
    return node->kind == KVCTL_MAPPING || (node->kind == KVCTL_SEQUENCE && node->first);
}

static int end_mapping(struct reader *reader, struct kvctl_node *mapping)
{
    bool merges = false;

    for (struct kvctl_node *child = mapping->first; child; child = child->next) {
        /* Another value has a key that happens to be called so. */
        child->merge = child->merge && is_mergeable(child);
        merges = merges || child->merge;
    }
    return merges ? merge(reader, mapping) : 0;
}

/* ---------------------------------------------------------------- events */

static bool wants_name(const struct reader *reader)
{
    return reader->parent && reader->parent->kind == KVCTL_MAPPING && !reader->named;
}

/* What every value is given: its name, and the place as the root of a document without one. */
static void finish_node(struct reader *reader, struct kvctl_node *node)
{
    node->name = reader->name;
    node->name_line = reader->name_line;
    reader->name_line = 0;
    node->merge = reader->merge && reader->named;
    reader->named = false;
    reader->merge = false;
    reader->name = kv_bytes_of(NULL, 0);
    if (!reader->root) {
        reader->root = node;
        *reader->last_root = node;
        reader->last_root = &node->next;
    }
}

/* The node in its place; what has a tag (!list [...]) is the member "$list" of a mapping of its
 * own. */
static int add(struct reader *reader,
               enum kvctl_node_kind kind,
               const yaml_event_t *event,
               const yaml_char_t *tag,
               const yaml_char_t *anchor,
               struct kvctl_node **ret_node)
{
    size_t line = event->start_mark.line + 1;
    const char *type = type_of(reader, (const char *)tag, line);
    struct kvctl_node *node;
    int status =
        kvctl_read_node(reader->document, reader->parent, type ? KVCTL_MAPPING : kind, line, &node);

    if (status < 0) {
        return status;
    }
    finish_node(reader, node);
    status = add_anchor(reader, anchor, node);
    if (status == 0 && type) {
        node->tagged = true;
        status = kvctl_read_node(reader->document, node, kind, line, &node);
        if (status == 0) {
            node->name = kv_bytes_str(type);
        }
    }
    *ret_node = node;
    return status;
}

static int read_scalar(struct reader *reader, const yaml_event_t *event)
{
    bool plain = event->data.scalar.style == YAML_PLAIN_SCALAR_STYLE && !event->data.scalar.tag;
    enum kvctl_node_kind kind = KVCTL_SCALAR;
    struct kvctl_node *node;
    struct kv_bytes text;
    int status = copy(reader, event->data.scalar.value, event->data.scalar.length, &text);

    if (status == 0 && wants_name(reader)) {
        reader->name = text;
        reader->name_line = event->start_mark.line + 1;
        reader->named = true;
        reader->merge = plain && kvctl_bytes_equal(text, kv_bytes_str("<<"));
        return 0;
    }
    if (plain && kv_text_is_null(text.data, text.size)) {
        kind = KVCTL_NULL;
    } else if (plain &&
               (kvctl_is_json_number(text) || kvctl_bytes_equal(text, kv_bytes_str("true")) ||
                kvctl_bytes_equal(text, kv_bytes_str("false")))) {
        kind = KVCTL_BARE_SCALAR;
    }
    if (status == 0) {
        status = add(reader, kind, event, event->data.scalar.tag, event->data.scalar.anchor, &node);
    }
    if (status == 0) {
        node->text = text;
    }
    return status;
}

static int read_alias(struct reader *reader, const yaml_event_t *event)
{
    size_t line = event->start_mark.line + 1;
    const struct kvctl_node *source = find_anchor(reader, event->data.alias.anchor, line);
    struct kvctl_node *node;
    int status;

    if (wants_name(reader)) {
        if (source && source->first) {
            kvctl_wrong(reader->document, line, "a name must be a text");
        }
        reader->name = source ? source->text : kv_bytes_of(NULL, 0);
        reader->named = true;
        return 0;
    }
    /* Said already: any value will do until the end of the file. */
    status = source ? copy_tree(reader, reader->parent, source, &node)
                    : kvctl_read_node(reader->document, reader->parent, KVCTL_SCALAR, line, &node);
    if (status == 0) {
        finish_node(reader, node);
    }
    return status;
}

static int open_node(struct reader *reader,
                     enum kvctl_node_kind kind,
                     const yaml_event_t *event,
                     const yaml_char_t *tag,
                     const yaml_char_t *anchor)
{
    if (wants_name(reader)) {
        return kvctl_wrong(reader->document, event->start_mark.line + 1, "a name must be a text");
    }
    return add(reader, kind, event, tag, anchor, &reader->parent);
}

static int close_node(struct reader *reader)
{
    struct kvctl_node *node = reader->parent;

    reader->parent = node->parent;
    /* The mapping that a tag has made ends with what is in it. */
    if (reader->parent && reader->parent->tagged) {
        reader->parent = reader->parent->parent;
    }
    return node->kind == KVCTL_MAPPING ? end_mapping(reader, node) : 0;
}

static int read_event(struct reader *reader, const yaml_event_t *event)
{
    switch (event->type) {
    case YAML_DOCUMENT_START_EVENT:
        reader->root = NULL;
        reader->anchors = NULL;
        reader->n_anchors = 0;
        return 0;
    case YAML_SCALAR_EVENT:
        return read_scalar(reader, event);
    case YAML_MAPPING_START_EVENT:
        return open_node(reader,
                         KVCTL_MAPPING,
                         event,
                         event->data.mapping_start.tag,
                         event->data.mapping_start.anchor);
    case YAML_SEQUENCE_START_EVENT:
        return open_node(reader,
                         KVCTL_SEQUENCE,
                         event,
                         event->data.sequence_start.tag,
                         event->data.sequence_start.anchor);
    case YAML_MAPPING_END_EVENT:
    case YAML_SEQUENCE_END_EVENT:
        return close_node(reader);
    case YAML_ALIAS_EVENT:
        return read_alias(reader, event);
    default:
        return 0;
    }
}

/* ---------------------------------------------------------------- syntax */

static int tell_syntax(struct reader *reader)
{
    const yaml_parser_t *parser = &reader->parser;
    struct kv_slice text = kv_slice_of(reader->text.data, reader->text.size);
    /* What is no character has an offset, and no mark. */
    size_t line = parser->error == YAML_READER_ERROR
                      ? kv_text_line(text, parser->problem_offset) - 1
                      : parser->problem_mark.line;
    const char *words =
        kv_yaml_problem(text, parser->problem, line, parser->context_mark.line, &line);

    return kvctl_wrong(reader->document, line, "%s", words);
}

int kvctl_read_yaml(struct kvctl_document *document,
                    struct kv_bytes text,
                    struct kvctl_node **ret_node)
{
    struct reader reader = {.document = document, .text = text};
    bool ended = false;
    int status = 0;

    reader.last_root = &reader.first_root;
    if (!yaml_parser_initialize(&reader.parser)) {
        return KV_NO_MEMORY;
    }
    yaml_parser_set_input_string(
        &reader.parser, text.size ? text.data : (const void *)"", text.size);
    while (status == 0 && !ended) {
        yaml_event_t event;

        if (!yaml_parser_parse(&reader.parser, &event)) {
            status = reader.parser.error == YAML_MEMORY_ERROR ? KV_NO_MEMORY : tell_syntax(&reader);
            break;
        }
        status = read_event(&reader, &event);
        ended = event.type == YAML_STREAM_END_EVENT;
        yaml_event_delete(&event);
    }
    yaml_parser_delete(&reader.parser);
    if (status == 0) {
        *ret_node = reader.first_root;
    }
    return status;
}
