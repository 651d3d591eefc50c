/* The stored scripts, libraries, functions and cursors: part of the state, without history.
 *
 * A table that has more than one reference is immutable, and a change makes a copy. So a reference
 * is a savepoint, and another thread can read through it. References are counted on the core's
 * thread only. NULL is the empty table. Without memory the process ends (machine.h). */
#ifndef KV_MACHINE_SCRIPT_STORED_H
#define KV_MACHINE_SCRIPT_STORED_H

#include "common/bytes.h"

/* The values are in snapshots. */
enum kv_scripts_kind {
    /* Name: the SHA1. Body: the text. Number: the entry that has first run it; of one that was
     * loaded, 0 or KV_SCRIPTS_OF_USER. */
    KV_SCRIPTS_SCRIPT,
    KV_SCRIPTS_LIBRARY, /* Body: the text. */
    /* Name: in small letters. Body: see kv_scripts_function. Number: its place in the library. */
    KV_SCRIPTS_FUNCTION,
    /* Name: u64 cursor. Body: u64 id of the user, the place. Number: the entry that has made it;
       from machine version 13 on, kv_scripts_cursor_number(). */
    KV_SCRIPTS_CURSOR,
    KV_SCRIPTS_KINDS
};

struct kv_scripts_item {
    enum kv_scripts_kind kind;
    uint64_t number;
    struct kv_slice name;
    struct kv_slice body;
    uint64_t body_hash; /* set by the table */
};

/* Plus the id of the user in whose share a loaded script lies. From machine version 11 on. */
#define KV_SCRIPTS_OF_USER (UINT64_C(1) << 60)

/* Returns whether the item is a script that was only run, or a cursor: newer ones may replace it.
 */
static inline bool kv_scripts_is_passing(const struct kv_scripts_item *item)
{
    return item->kind != KV_SCRIPTS_FUNCTION && item->number != 0 &&
           item->number < KV_SCRIPTS_OF_USER;
}

/* Returns the number of a cursor that an entry has made or continued. n_open: the walks that have
 * got it and have not continued. The least number is that of a cursor without one, and then the
 * oldest. */
static inline uint64_t kv_scripts_cursor_number(uint64_t index, uint8_t n_open)
{
    return (n_open > 0 ? KV_SCRIPTS_OF_USER / 2 : 0) | index << 8 | n_open;
}

static inline uint8_t kv_scripts_cursor_walks(const struct kv_scripts_item *item)
{
    return item && item->number >= KV_SCRIPTS_OF_USER / 2 ? (uint8_t)item->number : 0;
}

struct kv_scripts;

/* Returns the table with one more reference. */
struct kv_scripts *kv_scripts_hold(struct kv_scripts *scripts);
void kv_scripts_release(struct kv_scripts *scripts);
/* Ends a savepoint of kv_scripts_hold(), and takes the changes since then back unless `keeps`. */
void kv_scripts_settle(struct kv_scripts **scripts, struct kv_scripts *saved, bool keeps);

/* Items are in the order of kind and name. Those of a kind lie from its place to that of the next
 * kind. The place of KV_SCRIPTS_KINDS is the number of all. */
size_t kv_scripts_place(const struct kv_scripts *scripts, enum kv_scripts_kind kind);
size_t kv_scripts_count(const struct kv_scripts *scripts, enum kv_scripts_kind kind);
const struct kv_scripts_item *kv_scripts_at(const struct kv_scripts *scripts, size_t place);
/* NULL: there is none. */
const struct kv_scripts_item *
kv_scripts_find(const struct kv_scripts *scripts, enum kv_scripts_kind kind, struct kv_slice name);
/* Returns the passing item with the least number; NULL: there is none. */
const struct kv_scripts_item *kv_scripts_oldest(const struct kv_scripts *scripts,
                                                enum kv_scripts_kind kind);

/* Copies an item into the place of the one with its kind and name, or adds it. */
void kv_scripts_put(struct kv_scripts **scripts, const struct kv_scripts_item *item);
/* Removes an item that is in the table. */
void kv_scripts_remove(struct kv_scripts **scripts, const struct kv_scripts_item *item);
/* Removes the items of a kind for which `matches` (NULL: all) holds, and returns their number. */
size_t kv_scripts_remove_all(struct kv_scripts **scripts,
                             enum kv_scripts_kind kind,
                             bool (*matches)(const void *arg, const struct kv_scripts_item *item),
                             const void *arg);

/* Return what an item, and all of them, count against limits. */
uint64_t kv_scripts_cost(const struct kv_scripts_item *item);
uint64_t kv_scripts_bytes(const struct kv_scripts *scripts);
/* Returns the part of the state hash; 0 of an empty table. */
uint64_t kv_scripts_hash(const struct kv_scripts *scripts);
uint64_t kv_scripts_hash_body(struct kv_slice body);

/* A function of a library. As a body: u8 flags, u8 1 with a description, u8 size of the library's
 * name, that name, the function's name as it was registered, the description. */
struct kv_scripts_function {
    struct kv_slice library, name, description;
    bool has_description;
    uint8_t flags; /* enum kv_script_flag */
};
size_t kv_scripts_function_size(const struct kv_scripts_function *function);
void kv_scripts_function_write(const struct kv_scripts_function *function, uint8_t *body);
/* Borrows from the item. */
struct kv_scripts_function kv_scripts_function_of(const struct kv_scripts_item *item);

/* Returns whether an item of a snapshot may follow those of the table. */
bool kv_scripts_may_append(const struct kv_scripts *scripts, const struct kv_scripts_item *item);

#endif
