/* An index of members by a prefix each. It finds the members whose prefix a text begins with, in
 * one look-up for each size of prefix that is in use. Members lie in their owner's memory. Not
 * thread-safe. */
#ifndef KV_COMMON_TEXT_PREFIXES_H
#define KV_COMMON_TEXT_PREFIXES_H

#include "common/list.h"
#include "common/names.h"

/* A longer prefix counts as its first so many bytes. */
enum { KV_PREFIX_BYTES_MAX = 127 };

struct kv_prefix_group;

struct kv_prefixed {
    struct kv_dlink link;
    struct kv_prefix_group *group;
};

/* Zero-initialise. The index must not move. Without members it holds no memory. */
struct kv_prefixes {
    struct kv_names groups;
    uint32_t n_of_size[KV_PREFIX_BYTES_MAX + 1]; /* groups */
};

/* Copies the prefix. KV_NO_MEMORY. */
int kv_prefixes_add(struct kv_prefixes *index,
                    struct kv_prefixed *member,
                    struct kv_slice prefix) KV_MUST_CHECK;
void kv_prefixes_remove(struct kv_prefixes *index, struct kv_prefixed *member);
/* Returns the text's member after `member`, or the first one for NULL. NULL: there are no more. */
struct kv_prefixed *kv_prefixes_next(const struct kv_prefixes *index,
                                     struct kv_slice text,
                                     const struct kv_prefixed *member);

#endif
