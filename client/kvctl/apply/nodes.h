/* Inside `kvctl apply`: the values of its file. A function that finds a mistake notes it in the
 * document, and reading goes on. No mistake quotes a value, which may be a misplaced secret. */
#ifndef KV_KVCTL_APPLY_NODES_H
#define KV_KVCTL_APPLY_NODES_H

#include "client/kvctl/apply/apply.h"

/* Returns the line of the node's name, or else of the node. */
static inline size_t kvctl_line_of(const struct kvctl_node *node)
{
    return node->name_line ? node->name_line : node->line;
}

static inline bool kvctl_is_scalar(const struct kvctl_node *node)
{
    return node->kind == KVCTL_SCALAR || node->kind == KVCTL_BARE_SCALAR;
}

/* Returns a copy as a string. NULL: it has a zero byte. */
char *kvctl_string_of(struct kvctl_apply *apply, size_t line, struct kv_bytes text);
/* These take NULL for a node that the file lacks, and then give false, NULL or the default. `what`
 * names the node in a mistake. */
bool kvctl_is_of_kind(struct kvctl_apply *apply,
                      const struct kvctl_node *node,
                      enum kvctl_node_kind kind,
                      const char *what);
/* Finds the members of a mapping by their names, which end with NULL. Others are mistakes. */
bool kvctl_read_members(struct kvctl_apply *apply,
                        const struct kvctl_node *node,
                        const char *what,
                        const char *const *names,
                        const struct kvctl_node **ret_members);
char *kvctl_read_string(struct kvctl_apply *apply, const struct kvctl_node *node, const char *what);
bool kvctl_read_truth(struct kvctl_apply *apply, const struct kvctl_node *node, bool usual);
/* A member whose name begins with "bytes" also takes a size. */
uint64_t kvctl_read_limit(struct kvctl_apply *apply, const struct kvctl_node *node);
/* Reads a key or prefix: a text, or base64. It is empty only after a mistake. */
ProtobufCBinaryData kvctl_read_key(struct kvctl_apply *apply, const struct kvctl_node *node);

#endif
