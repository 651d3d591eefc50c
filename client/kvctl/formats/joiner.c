#include "client/kvctl/formats/joiner.h"

#include "common/list.h"
#include "common/text/json_read.h"
#include "common/text/number.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

struct member {
    struct kv_name name;
    struct kvctl_node *node;
};

void kvctl_joiner_init(struct kvctl_joiner *joiner, const char *file)
{
    *joiner = (struct kvctl_joiner){.document.file = file};
    kv_arena_init(&joiner->arena, KVCTL_DOCUMENT_BYTES_MAX);
    kvctl_joiner_clear(joiner);
}

void kvctl_joiner_deinit(struct kvctl_joiner *joiner)
{
    kv_names_deinit(&joiner->members);
    kv_arena_deinit(&joiner->arena);
}

void kvctl_joiner_clear(struct kvctl_joiner *joiner)
{
    kv_names_deinit(&joiner->members);
    kv_arena_reset(&joiner->arena);
    joiner->document = (struct kvctl_document){.arena = &joiner->arena,
                                               .has_limiters = true,
                                               .depth_max = KV_JSON_READER_DEPTH_MAX - 1,
                                               .file = joiner->document.file};
    joiner->root = (struct kvctl_node){.kind = KVCTL_MAPPING, .line = 1};
    joiner->open = NULL;
}

/* ---------------------------------------------------------------- members */

static struct kvctl_node *
find(const struct kvctl_joiner *joiner, const struct kvctl_node *mapping, struct kv_bytes text)
{
    struct kv_name *name =
        kv_names_find(&joiner->members, (uintptr_t)mapping, kv_slice_of(text.data, text.size));

    return name ? KV_CONTAINER_OF(name, struct member, name)->node : NULL;
}

struct kvctl_node *kvctl_joiner_member(const struct kvctl_joiner *joiner,
                                       const struct kvctl_node *object,
                                       const char *name)
{
    return find(joiner, object, kv_bytes_str(name));
}

/* Lets find() know a node, whose name is new in its parent. */
static int note_member(struct kvctl_joiner *joiner, struct kvctl_node *node)
{
    struct member *member = kv_arena_alloc(&joiner->arena, sizeof *member);

    if (!member) {
        return KV_NO_MEMORY;
    }
    *member = (struct member){.name = {.scope = (uintptr_t)node->parent,
                                       .text = kv_slice_of(node->name.data, node->name.size)},
                              .node = node};
    return kv_names_add(&joiner->members, &member->name);
}

/* ---------------------------------------------------------------- reading a line */

static bool has_zero(struct kv_bytes text)
{
    return text.size > 0 && memchr(text.data, '\0', text.size);
}

/* Spells a double with 17 digits, and with a point or an exponent: 1e3 is 1000.0, 1E+20 is 1e20. */
static int spell_double(struct kvctl_joiner *joiner, struct kvctl_node *node)
{
    const double value = strtod(node->text.data, NULL);
    char text[48];
    const size_t size = (size_t)snprintf(text, sizeof text, "%.17g", value);
    char *exponent = strchr(text, 'e');

    if (exponent) {
        exponent[1 + kv_int64_format(strtol(exponent + 1, NULL, 10), exponent + 1)] = '\0';
    } else if (!strchr(text, '.')) {
        memcpy(text + size, ".0", sizeof ".0");
    }
    node->text = kv_bytes_of(kv_arena_copy(&joiner->arena, text, strlen(text) + 1), strlen(text));
    return isinf(value) ? KV_INVALID : node->text.data ? 0 : KV_NO_MEMORY;
}

static int check_node(struct kvctl_joiner *joiner, struct kvctl_node *node)
{
    int64_t number;

    if (has_zero(node->name) || has_zero(node->text)) {
        return KV_INVALID;
    }
    if (node->parent->kind == KVCTL_MAPPING) {
        const int status =
            find(joiner, node->parent, node->name) ? KV_INVALID : note_member(joiner, node);

        if (status != 0) {
            return status;
        }
    }
    if (node->kind != KVCTL_BARE_SCALAR || !kvctl_is_json_number(node->text)) {
        return 0;
    }
    if (strpbrk(node->text.data, ".eE")) {
        return spell_double(joiner, node);
    }
    if (strcmp(node->text.data, "-0") == 0) {
        node->text = kv_bytes_str("0");
    }
    return kv_int64_parse(kv_slice_str(node->text.data), &number) ? 0 : KV_INVALID;
}

/* Returns the next node below `top`, parents before their children. NULL: there is none. */
static struct kvctl_node *next_node(const struct kvctl_node *top, const struct kvctl_node *node)
{
    if (node->first) {
        return node->first;
    }
    while (node != top && !node->next) {
        node = node->parent;
    }
    return node != top ? node->next : NULL;
}

int kvctl_joiner_read(struct kvctl_joiner *joiner,
                      struct kv_slice text,
                      size_t line_number,
                      struct kvctl_node **ret_line)
{
    struct kvctl_node *line = NULL;
    int status = kvctl_read_json(&joiner->document, kv_bytes_of(text.data, text.size), &line);

    if (status != 0) {
        return status;
    }
    if (!line || line->kind != KVCTL_MAPPING) {
        return KV_INVALID;
    }
    for (struct kvctl_node *node = line->first; node && status == 0; node = next_node(line, node)) {
        node->line = line_number;
        status = check_node(joiner, node);
    }
    if (status == 0) {
        *ret_line = line;
    }
    return status;
}

/* ---------------------------------------------------------------- joining lines */

/* Moves the elements of a later line to the collection. A name that repeats gets the later value.
 */
static int
join_elements(struct kvctl_joiner *joiner, struct kvctl_node *collection, struct kvctl_node *more)
{
    const bool is_mapping = collection->kind == KVCTL_MAPPING;
    int status = 0;

    for (struct kvctl_node *node = more->first, *next; node && status == 0; node = next) {
        struct kvctl_node *earlier = is_mapping ? find(joiner, collection, node->name) : NULL;

        next = node->next;
        if (!earlier) {
            kvctl_node_attach(collection, node);
            status = is_mapping ? note_member(joiner, node) : 0;
            continue;
        }
        node->parent = collection;
        node->next = earlier->next;
        *earlier = *node;
        for (struct kvctl_node *child = earlier->first; child; child = child->next) {
            child->parent = earlier;
        }
    }
    return status;
}

/* Joins a later line to the open value. The pieces of a text wait as its children. Large flags
 * are a text too, but each line repeats them. */
static int join(struct kvctl_joiner *joiner, const struct kvctl_node *value)
{
    int status = 0;

    if (value->kind != KVCTL_MAPPING) {
        return 0;
    }
    for (struct kvctl_node *more = value->first, *next; more && status == 0; more = next) {
        struct kvctl_node *there = find(joiner, joiner->open, more->name);

        next = more->next;
        if (!there || there->kind != more->kind) {
            status = KV_INVALID;
        } else if (more->kind == KVCTL_MAPPING || more->kind == KVCTL_SEQUENCE) {
            status = join_elements(joiner, there, more);
        } else if (more->kind == KVCTL_SCALAR &&
                   !kvctl_bytes_equal(more->name, kv_bytes_str("$flags"))) {
            kvctl_node_attach(there, more);
        } else {
            status = kvctl_bytes_equal(there->text, more->text) ? 0 : KV_INVALID;
        }
    }
    return status;
}

/* Appends to a text the pieces that wait. */
static int join_pieces(struct kvctl_joiner *joiner, struct kvctl_node *node)
{
    size_t size = node->text.size;
    char *text;

    for (const struct kvctl_node *piece = node->first; piece; piece = piece->next) {
        size += piece->text.size;
    }
    text = kv_arena_alloc(&joiner->arena, size + 1);
    if (!text) {
        return KV_NO_MEMORY;
    }
    memcpy(text, node->text.data, node->text.size);
    for (const struct kvctl_node *piece = node->first; piece; piece = piece->next) {
        memcpy(text + node->text.size, piece->text.data, piece->text.size);
        node->text.size += piece->text.size;
    }
    node->text.data = text;
    node->first = node->last = NULL;
    node->n_children = 0;
    return 0;
}

static int end_value(struct kvctl_joiner *joiner)
{
    int status = 0;

    for (struct kvctl_node *node = joiner->open->first; node && status == 0; node = node->next) {
        if (node->kind == KVCTL_SCALAR && node->first) {
            status = join_pieces(joiner, node);
        }
    }
    joiner->open = NULL;
    return status;
}

/* A text alone becomes {"$string": text}, so that all values are joined alike. */
static int wrap_text(struct kvctl_joiner *joiner, struct kvctl_node *value)
{
    struct kvctl_node *string;

    if (kvctl_read_node(&joiner->document, value, KVCTL_SCALAR, value->line, &string) != 0) {
        return KV_NO_MEMORY;
    }
    string->name = kv_bytes_str("$string");
    string->text = value->text;
    value->kind = KVCTL_MAPPING;
    value->text = kv_bytes_of(NULL, 0);
    return note_member(joiner, string);
}

/* Only a value has the limit of documents. The members that an import ignores may be deeper. */
static int check_depth(struct kvctl_joiner *joiner, const struct kvctl_node *value)
{
    for (const struct kvctl_node *node = value; node; node = next_node(value, node)) {
        if (node->depth > KVCTL_DEPTH_MAX) {
            (void)kvctl_too_deep(&joiner->document, node->line);
            return KV_TOO_LARGE;
        }
    }
    return 0;
}

int kvctl_joiner_add(struct kvctl_joiner *joiner,
                     struct kv_bytes key,
                     struct kvctl_node *value,
                     bool has_more)
{
    int status =
        value->kind == KVCTL_SCALAR ? wrap_text(joiner, value) : check_depth(joiner, value);

    if (status != 0) {
        return status;
    }
    if (joiner->open) {
        status = kvctl_bytes_equal(key, joiner->open->name) ? join(joiner, value) : KV_INVALID;
    } else if (find(joiner, &joiner->root, key)) {
        status = KV_EXISTS;
    } else {
        value->name = key;
        kvctl_node_attach(&joiner->root, value);
        joiner->open = value;
        status = note_member(joiner, value);
    }
    return status == 0 && !has_more ? end_value(joiner) : status;
}
