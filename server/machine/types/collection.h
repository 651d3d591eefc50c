/* Collections: hash, list, set, sorted set, and streams (stream.h).
 *
 * A small one is inline: all of it is the value of its key's record (packed.h). A larger one is
 * `large`: the record holds a number and sums (struct kv_large), and each element is a record of
 * its own in the tree of elements, under the number (8 bytes, big endian) and
 *
 *   hash, zset   the field or member; value: the field's value, the score's bits
 *   set          the member; no value
 *   list         its position (8 bytes, big endian); value: the element
 *
 * A collection becomes large when it does not fit the inline form any more, and stays so. A sorted
 * set's members by score are in a tree that has no history (zset.h).
 *
 * A command opens it, reads and changes elements, and commits once: that makes the key's new
 * record, after those of its elements. Single writer; nothing fails but what says so. */
#ifndef KV_MACHINE_COLLECTION_H
#define KV_MACHINE_COLLECTION_H

#include "server/machine/store/store.h"
#include "server/machine/types/packed.h"

struct kv_collection {
    struct kv_store *store;
    struct kv_slice key;
    enum kv_machine_type type;
    int64_t revision;               /* that is read; 0: now */
    const struct kv_record *record; /* NULL: the key is absent */
    bool is_large;
    bool has_new_id; /* the running command has made it large */
    bool changed;
    bool expires;            /* its commit is an end of time */
    struct kv_life life;     /* of the next record */
    struct kv_large large;   /* if it is */
    struct kv_packed packed; /* otherwise */
    uint8_t element_key[KV_COLLECTION_ID_BYTES + KV_KEY_BYTES_MAX]; /* scratch */
    uint8_t *long_key;      /* the same for longer names, in the arena */
    size_t long_name_bytes; /* that it has room for */
};

/* Opens it as it is at a revision (0: now, the only one that can be changed). An absent key is an
 * empty collection. KV_WRONG_TYPE; the revision's errors. */
int kv_collection_open(struct kv_store *store,
                       struct kv_slice key,
                       enum kv_machine_type type,
                       int64_t revision,
                       struct kv_refusal *refusal,
                       struct kv_collection *ret_collection) KV_MUST_CHECK;
/* An empty one that will replace whatever the key holds. */
void kv_collection_create(struct kv_store *store,
                          struct kv_slice key,
                          enum kv_machine_type type,
                          struct kv_collection *ret_collection);
/* Opens the live record of a collection, without a look-up. */
void kv_collection_view(struct kv_store *store,
                        const struct kv_record *record,
                        struct kv_collection *ret_collection);
uint64_t kv_collection_count(const struct kv_collection *collection);
/* Makes the key's new record, or deletes the key when nothing is left; without changes nothing. */
void kv_collection_commit(struct kv_collection *collection);

/* --- for the types: large collections --- */
/* From now on it is large; returns what it held inline, to be put again. */
struct kv_packed kv_collection_enlarge(struct kv_collection *collection);
/* Begins the key's record. The caller fills the value after KV_LARGE_BYTES, and commits it. */
struct kv_record *kv_collection_begin_large(const struct kv_collection *collection,
                                            size_t value_size);
/* Gives the packed memory to be edited. */
void kv_collection_edit(struct kv_collection *collection);
/* The key of an element in the tree; in the collection's scratch, until the next call. */
struct kv_slice kv_element_key(struct kv_collection *collection, struct kv_slice name);
/* Live at the collection's revision, or NULL. */
const struct kv_record *kv_element_find(struct kv_collection *collection, struct kv_slice name);
/* Tells whether that finds one, and keeps no copy. */
bool kv_element_exists(struct kv_collection *collection, struct kv_slice name);
/* Returns the live one that it replaced, or NULL. */
const struct kv_record *
kv_element_put(struct kv_collection *collection, struct kv_slice name, struct kv_slice value);
/* As kv_element_put(), of a hash's field that ends by itself; 0: it does not. */
const struct kv_record *kv_element_put_until(struct kv_collection *collection,
                                             struct kv_slice name,
                                             struct kv_slice value,
                                             int64_t expires_at_ms);
/* A new version of an element with room for the value, which the caller fills before
 * kv_element_commit(). That returns the live one that it replaced, or NULL. */
struct kv_record *
kv_element_begin(struct kv_collection *collection, struct kv_slice name, size_t value_size);
const struct kv_record *kv_element_commit(struct kv_collection *collection,
                                          struct kv_record *record);
/* Returns what was there and live, or NULL. */
const struct kv_record *kv_element_remove(struct kv_collection *collection, struct kv_slice name);
/* The same of an element that is known to be live. */
const struct kv_record *kv_element_remove_live(struct kv_collection *collection,
                                               struct kv_slice name);
/* Live elements with names below, now. */
uint64_t kv_element_rank(struct kv_collection *collection, struct kv_slice name);
/* Where its elements begin in the store's tree, until another collection changes. */
uint64_t kv_element_base(struct kv_collection *collection);
/* The n-th live element, now; there are so many. */
const struct kv_record *kv_element_nth(struct kv_collection *collection, uint64_t n);

/* Walks the live elements of a large collection by name. Valid until something is changed. */
struct kv_element_cursor {
    const struct kv_collection *collection;
    struct kv_tree_cursor tree;
    bool descending;
};
/* To the first at or behind the name; descending: to the last before it (has_name false: to the
 * very last). */
void kv_element_seek(struct kv_collection *collection,
                     struct kv_slice name,
                     struct kv_element_cursor *ret_cursor);
void kv_element_seek_before(struct kv_collection *collection,
                            struct kv_slice name,
                            bool has_name,
                            struct kv_element_cursor *ret_cursor);
/* The next one, or NULL. Elements that were not live at the revision are passed over; *n_visited
 * (may be NULL) counts them, too. */
const struct kv_record *kv_element_next(struct kv_element_cursor *cursor, uint64_t *n_visited);

#endif
