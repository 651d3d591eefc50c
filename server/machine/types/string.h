/* Strings, in three forms.
 *
 * A flat string is the value of its key's record. A paged one is a large collection (collection.h)
 * whose record also holds the string's size. Its elements are pages, named by their number (4
 * bytes, big endian). A page is stored without the zeros at its end, and a page of zeros not at
 * all. A shared string has the record of a paged one, and one element with an empty name and all
 * the bytes. The element never changes, so all versions of the key share it. Commands read and edit
 * a shared string as a flat one.
 *
 * Nothing here fails or counts work: callers bound the sizes that they pass. */
#ifndef KV_MACHINE_STRING_H
#define KV_MACHINE_STRING_H

#include "server/machine/types/collection.h"

/* These decide the state: they change only with a version of the machine. */
enum {
    KV_PAGE_BYTES = 512,
    KV_PAGE_NAME_BYTES = 4,
    KV_PAGED_HEAD_BYTES = KV_LARGE_BYTES + 8,
    KV_COPIED_STRING_BYTES_MAX = 4096, /* an edit copies such a string; a paged one is longer */
    KV_SHARED_STRINGS_VERSION = 12,
};

/* Writes the name of the page that has this offset. */
void kv_page_name(uint8_t name[KV_PAGE_NAME_BYTES], size_t offset);
/* Both check bytes of a snapshot: the value of a paged string's record, and an element. */
bool kv_paged_head_is_sound(struct kv_slice value);
bool kv_page_is_sound(size_t name_size, struct kv_slice value);

/* --- reading --- */

/* One version of a string. A version of the running command is valid until the key's next edit. */
struct kv_string {
    const struct kv_record *record; /* NULL: absent, or of no key */
    const uint8_t *flat;            /* the bytes, unless it is paged */
    size_t size;
};

static inline struct kv_string kv_string_of(struct kv_slice bytes)
{
    return (struct kv_string){.flat = bytes.data, .size = bytes.size};
}

/* Tells whether the record is that of a shared string. No page is as large as its element. */
static inline bool kv_record_is_shared(const struct kv_record *record)
{
    return kv_record_is_paged(record) && kv_record_large(record).count == 1 &&
           kv_record_large(record).bytes > KV_COPIED_STRING_BYTES_MAX;
}

/* Opens a record of the type string. */
struct kv_string kv_string_open(const struct kv_store *store, const struct kv_record *record);

static inline bool kv_string_is_paged(const struct kv_string *string)
{
    return !string->flat && kv_record_is_paged(string->record);
}

/* Walks the stored pieces of a range; all bytes between them are zero. Valid until the store
 * changes. Each move gives back the copies of records since the seek, and thereby the last piece.
 */
struct kv_string_cursor {
    size_t offset; /* of the piece */
    struct kv_slice piece;
    uint64_t n_visited; /* pages; the caller counts and resets them */

    struct kv_store *store;
    const struct kv_string *string;
    size_t from, to;
    size_t mark;      /* of the copies */
    int64_t revision; /* of the pages */
    struct kv_tree_cursor tree;
};
/* The range [from, to) may reach beyond the string. */
void kv_string_seek(struct kv_store *store,
                    const struct kv_string *string,
                    size_t from,
                    size_t to,
                    struct kv_string_cursor *ret_cursor);
/* Moves to the next piece, which is not empty. False: there is none. */
bool kv_string_next(struct kv_string_cursor *cursor);

/* Copies `size` bytes; those beyond the string are zero. */
void kv_string_copy(
    struct kv_store *store, const struct kv_string *string, size_t from, size_t size, uint8_t *to);
/* Compares as kv_slice_compare() does. */
int kv_string_compare(struct kv_store *store, const struct kv_string *a, const struct kv_string *b);
/* Returns XXH3 of the bytes. */
uint64_t kv_string_digest(struct kv_store *store, const struct kv_string *string);

/* --- writing --- */

/* The next version of a key. It begins as a copy of `before`, with zeros up to `size`. */
struct kv_string_edit {
    struct kv_store *store;
    struct kv_slice key;
    struct kv_string before; /* what the key holds now; zeroed: it is replaced */
    size_t size;             /* at least that of `before` */
    bool is_paged;           /* true if `before` is */
};

struct kv_string_writer {
    size_t size;
    size_t blank_from;      /* no page that begins here or later is stored */
    struct kv_record *flat; /* NULL: it is paged */
    struct kv_collection pages;
};
/* A command that fails need not commit a paged string. */
void kv_string_begin(const struct kv_string_edit *edit, struct kv_string_writer *ret_writer);
/* Makes a version of each page that the bytes change. They end within the size. */
void kv_string_write(struct kv_string_writer *writer, size_t offset, struct kv_slice bytes);
void kv_string_commit(struct kv_string_writer *writer);
/* Makes the key's record of a paged string, and returns it. */
struct kv_record *kv_pages_commit(struct kv_collection *pages, size_t size);
/* Commits a shared string with the bytes of a flat one. */
void kv_string_share(struct kv_store *store,
                     const struct kv_record *flat,
                     struct kv_slice key,
                     const struct kv_life *life);

/* An edit at scattered places. It holds copies of their pages, so that each gets one version. */
struct kv_string_draft {
    const struct kv_string_edit *edit;
    struct kv_draft_page **chains; /* by the page's number */
    size_t n_chains;
    uint64_t held_bytes;
};
/* Borrows the edit. About n_places will be asked for. */
void kv_draft_init(struct kv_string_draft *draft,
                   const struct kv_string_edit *edit,
                   size_t n_places);
void kv_draft_deinit(struct kv_string_draft *draft);
/* Both take a few bytes. Beyond the edit's size, zeros are read and nothing may be written. */
void kv_draft_read(struct kv_string_draft *draft, size_t offset, size_t size, uint8_t *to);
void kv_draft_write(struct kv_string_draft *draft, size_t offset, struct kv_slice bytes);
void kv_draft_commit(const struct kv_string_draft *draft);

#endif
