/* A hash table of names. Entries lie in their owner's memory. Not thread-safe. */
#ifndef KV_COMMON_NAMES_H
#define KV_COMMON_NAMES_H

#include "common/bytes.h"

struct kv_name {
    struct kv_name *next; /* of its bucket */
    uint64_t hash;
    uint64_t scope;       /* equal texts of different scopes are different names */
    struct kv_slice text; /* borrowed */
};

/* Zero-initialise. The table must not move. */
struct kv_names {
    struct kv_name **buckets;
    size_t n_buckets; /* 0 or a power of two */
    size_t n;
};

/* Returns the first entry that matches, of a bucket from `name` on. */
static inline struct kv_name *
kv_names_search(struct kv_name *name, uint64_t hash, uint64_t scope, struct kv_slice text)
{
    while (name &&
           (name->hash != hash || name->scope != scope || !kv_slice_equal(name->text, text))) {
        name = name->next;
    }
    return name;
}

/* NULL: it is not there. */
struct kv_name *kv_names_find(const struct kv_names *names, uint64_t scope, struct kv_slice text);
/* Returns the next entry with the scope and text of one that was found. NULL: there is none. */
static inline struct kv_name *kv_names_find_next(const struct kv_name *name)
{
    return kv_names_search(name->next, name->hash, name->scope, name->text);
}
/* Adds an entry whose scope and text are set. Other entries may have the same. KV_NO_MEMORY. */
int kv_names_add(struct kv_names *names, struct kv_name *name) KV_MUST_CHECK;
/* An empty table holds no memory. */
void kv_names_remove(struct kv_names *names, struct kv_name *name);
/* Returns the name after `name`, or the first for NULL, in no order. NULL: there are no more. */
struct kv_name *kv_names_next(const struct kv_names *names, const struct kv_name *name);
/* Forgets all names. */
void kv_names_deinit(struct kv_names *names);

/* Takes the first name of a list, in which each follows its size (u32). False: it is empty. */
static inline bool kv_slice_take_sized(struct kv_slice *list, struct kv_slice *ret_name)
{
    if (list->size == 0) {
        return false;
    }
    *ret_name = kv_slice_of(list->data + 4, kv_get_u32(list->data));
    *list = kv_slice_of(ret_name->data + ret_name->size, list->size - 4 - ret_name->size);
    return true;
}

#endif
