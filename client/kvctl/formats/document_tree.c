/* Trees of mappings and scalars to typed keys. */
#include "client/kvctl/formats/document.h"
#include "common/limits.h"

#include <string.h>

struct reader {
    struct kvctl_document *document;
    const struct kvctl_reading *reading;
    struct kvctl_node *tail; /* of the mappings that are still to be read */
};

/* ---------------------------------------------------------------- nodes */

void kvctl_node_attach(struct kvctl_node *parent, struct kvctl_node *node)
{
    node->parent = parent;
    node->next = NULL;
    *(parent->last ? &parent->last->next : &parent->first) = node;
    parent->last = node;
    parent->n_children++;
}

int kvctl_too_deep(struct kvctl_document *document, size_t line)
{
    return kvctl_wrong(
        document, line, "this is nested too deeply: the limit is %d levels", (int)KVCTL_DEPTH_MAX);
}

int kvctl_read_node(struct kvctl_document *document,
                    struct kvctl_node *parent,
                    enum kvctl_node_kind kind,
                    size_t line,
                    struct kvctl_node **ret_node)
{
    const size_t depth = parent ? parent->depth + 1 : 0;
    struct kvctl_node *node;

    if (depth > (document->depth_max ? document->depth_max : KVCTL_DEPTH_MAX)) {
        return kvctl_too_deep(document, line);
    }
    node = kv_arena_alloc(document->arena, sizeof *node);
    if (!node) {
        return KV_NO_MEMORY;
    }
    *node = (struct kvctl_node){.kind = kind, .depth = depth, .line = line};
    if (parent) {
        kvctl_node_attach(parent, node);
    }
    *ret_node = node;
    return 0;
}

/* ---------------------------------------------------------------- keys */

int kvctl_join_key(struct kvctl_document *document,
                   size_t line,
                   struct kv_bytes prefix,
                   struct kv_bytes name,
                   struct kv_bytes *ret_key)
{
    const char *start = prefix.data;
    bool slash = prefix.size > 0 && start[prefix.size - 1] != '/';
    size_t size = prefix.size + slash + name.size;
    char *key;

    if (size == 0 || size > KV_LONG_KEY_BYTES_MAX) {
        return kvctl_wrong(document, line, "a key has 1 to %u bytes", KV_LONG_KEY_BYTES_MAX);
    }
    key = kv_arena_alloc(document->arena, size);
    if (!key) {
        return KV_NO_MEMORY;
    }
    if (prefix.size > 0) {
        memcpy(key, prefix.data, prefix.size);
    }
    if (slash) {
        key[prefix.size] = '/';
    }
    if (name.size > 0) {
        memcpy(key + prefix.size + slash, name.data, name.size);
    }
    *ret_key = kv_bytes_of(key, size);
    return 0;
}

/* The members of a list as keys: 0, 1, ... */
static int number_members(struct reader *reader, struct kvctl_node *list)
{
    size_t i = 0;
    char text[24];

    for (struct kvctl_node *child = list->first; child; child = child->next) {
        size_t size = (size_t)snprintf(text, sizeof text, "%zu", i++);

        child->name = kv_bytes_of(kv_arena_copy(reader->document->arena, text, size), size);
        if (!child->name.data) {
            return KV_NO_MEMORY;
        }
    }
    return 0;
}

static void tell_empty(struct reader *reader, const struct kvctl_node *node, struct kv_bytes key)
{
    kvctl_note(reader->document,
               node->line,
               "\"%.*s\" is left out: an empty %s has no key",
               key.size > 100 ? 100 : (int)key.size,
               (const char *)key.data,
               node->kind == KVCTL_MAPPING ? "mapping" : "list");
}

/* What makes no key. Only --delete-missing deletes one of that name. */
static bool is_left_out(struct reader *reader, const struct kvctl_node *node, struct kv_bytes key)
{
    bool as_text = node->kind == KVCTL_SEQUENCE && (reader->reading->lists == KVCTL_LISTS_JSON ||
                                                    reader->reading->lists == KVCTL_LISTS_COMMA);

    if (node->kind == KVCTL_NULL) {
        return node->text.size > 0 && reader->reading->nulls == KVCTL_NULLS_SKIPPED;
    }
    if (node->first || as_text || (node->kind != KVCTL_MAPPING && node->kind != KVCTL_SEQUENCE)) {
        return false;
    }
    tell_empty(reader, node, key);
    return true;
}

/* One member of a mapping of keys: a value, or a mapping whose turn comes later. */
static int read_member(struct reader *reader, struct kvctl_node *node)
{
    bool by_path = node->kind == KVCTL_SEQUENCE && reader->reading->lists == KVCTL_LISTS_PATHS;
    struct kvctl_entry *entry;
    struct kv_bytes key = {0};
    struct kv_bytes name = {0};
    int status;

    if (kvctl_is_schema(node)) {
        kvctl_note(reader->document,
                   node->line,
                   "\"$schema\" is left out: it is for editors; write a key of this name as "
                   "$base64:JHNjaGVtYQ==");
        return 0;
    }
    status = kvctl_read_name(reader->document, node, &name);
    if (status == 0) {
        status = kvctl_join_key(reader->document, node->line, node->parent->text, name, &key);
    }
    if (status < 0 || is_left_out(reader, node, key)) {
        return status;
    }
    if ((node->kind == KVCTL_MAPPING && !kvctl_is_typed(reader->reading, node)) || by_path) {
        node->text = key; /* what its members' keys begin with */
        reader->tail->queue = node;
        reader->tail = node;
        return by_path ? number_members(reader, node) : 0;
    }
    entry = kvctl_document_add(reader->document);
    if (!entry) {
        return KV_NO_MEMORY;
    }
    entry->key = key;
    entry->line = node->line;
    status = kvctl_read_entry(reader->document, reader->reading, node, entry);
    if (status == 0 && entry->n_elements == 0 &&
        (entry->type == KV_TYPE_LIST || entry->type == KV_TYPE_SET)) {
        /* It held nothing but nulls, which are skipped. */
        reader->document->n_entries--;
        tell_empty(reader, node, key);
    }
    return status;
}

/* Each document's root, if it has one, into the queue. */
static void queue_roots(struct reader *reader, struct kvctl_node *root, struct kvctl_node *before)
{
    reader->tail = before;
    for (; root; root = root->next) {
        if (root->kind == KVCTL_NULL) {
            continue;
        }
        if (root->kind != KVCTL_MAPPING || kvctl_is_typed(reader->reading, root)) {
            kvctl_wrong(reader->document,
                        root->line,
                        "expected a mapping of keys to values (KEY: VALUE); for other files use "
                        "--format env, ini, toml, ...");
            continue;
        }
        root->text = reader->reading->into;
        reader->tail->queue = root;
        reader->tail = root;
    }
}

int kvctl_read_tree(struct kvctl_document *document,
                    const struct kvctl_reading *reading,
                    struct kvctl_node *root)
{
    struct reader reader = {.document = document, .reading = reading};
    struct kvctl_node before = {0};
    int status = 0;

    queue_roots(&reader, root, &before);
    for (struct kvctl_node *node = before.queue; node; node = node->queue) {
        for (struct kvctl_node *child = node->first; child; child = child->next) {
            status = read_member(&reader, child);
            if (status == KV_NO_MEMORY) {
                return status;
            }
        }
    }
    return 0;
}
