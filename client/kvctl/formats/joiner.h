/* Inside kvctl: lines of `export --lines` (common/text/json_records.h), joined to one document. */
#ifndef KV_KVCTL_JOINER_H
#define KV_KVCTL_JOINER_H

#include "client/kvctl/formats/document.h"
#include "common/names.h"

/* Must not move. Its nodes and texts last until it is cleared. */
struct kvctl_joiner {
    struct kv_arena arena;
    struct kvctl_document document; /* has the keys after kvctl_document_of_tree() of `root` */
    struct kvctl_node root;
    struct kvctl_node *open; /* the value that the next line continues; NULL: none */
    struct kv_names members; /* of all mappings; the scope is the mapping */
};

/* file: the name for mistakes. */
void kvctl_joiner_init(struct kvctl_joiner *joiner, const char *file);
void kvctl_joiner_deinit(struct kvctl_joiner *joiner);
/* Forgets all lines and keys. */
void kvctl_joiner_clear(struct kvctl_joiner *joiner);

/* Reads a line that is one JSON object. It has no name twice in an object, and no zero byte in a
 * string. Its numbers fit 64 bits or a double, and get one spelling. KV_INVALID: it is no such
 * line. KV_NO_MEMORY. */
int kvctl_joiner_read(struct kvctl_joiner *joiner,
                      struct kv_slice text,
                      size_t line_number,
                      struct kvctl_node **ret_line) KV_MUST_CHECK;
/* Returns a member of a line, or of an object in it. NULL: there is none. */
struct kvctl_node *kvctl_joiner_member(const struct kvctl_joiner *joiner,
                                       const struct kvctl_node *object,
                                       const char *name);
/* Moves the value of a line to the root, or joins it to the open value. KV_EXISTS: the key is there
 * already. KV_INVALID: it does not continue the open value. KV_TOO_LARGE: it is nested too deeply,
 * which the document says. KV_NO_MEMORY. */
int kvctl_joiner_add(struct kvctl_joiner *joiner,
                     struct kv_bytes key,
                     struct kvctl_node *value,
                     bool has_more) KV_MUST_CHECK;

#endif
