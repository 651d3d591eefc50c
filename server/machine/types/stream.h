/* Streams: always large collections (collection.h). The first byte of an element's name is its
 * kind.
 *
 *   e id                          an entry: u32 number of strings, each with a u32 size before it
 *   g name                        a group: its number, last id, entries read
 *   n number c name               a consumer: when it was seen, when it was active
 *   n number p id                 a pending entry: time, deliveries, name of the consumer
 *   n number q size name id       the same by consumer; no value
 *   x number                      a group that was destroyed, and still has elements; no value
 *
 * Numbers in names are big endian, those in values little endian. The key's record holds the head
 * after struct kv_large.
 *
 * Entries before the head's first id are trimmed, and the elements of a destroyed group are out of
 * use. Both are *garbage*: no command sees it, and it is freed in steps. While a stream has
 * garbage, its record has a deadline in fields_due_ms, so expiry comes back to it. */
#ifndef KV_MACHINE_STREAM_H
#define KV_MACHINE_STREAM_H

#include "server/machine/types/collection.h"

struct kv_streams_id {
    uint64_t ms;
    uint64_t sequence;
};
#define KV_STREAMS_ID_MIN ((struct kv_streams_id){0, 0})
#define KV_STREAMS_ID_MAX ((struct kv_streams_id){UINT64_MAX, UINT64_MAX})

/* Returns less than, equal to or greater than 0, as memcmp() does. */
static inline int kv_streams_id_compare(struct kv_streams_id a, struct kv_streams_id b)
{
    if (a.ms != b.ms) {
        return a.ms < b.ms ? -1 : 1;
    }
    return (a.sequence > b.sequence) - (a.sequence < b.sequence);
}

static inline bool kv_streams_id_is_zero(struct kv_streams_id id)
{
    return id.ms == 0 && id.sequence == 0;
}

/* Takes NULL as 0-0. */
static inline struct kv_streams_id kv_streams_id_of(const Kv__StreamId *id)
{
    return id ? (struct kv_streams_id){id->ms, id->sequence} : KV_STREAMS_ID_MIN;
}

/* Makes it the next id. False: it is the greatest, and stays. */
bool kv_streams_id_advance(struct kv_streams_id *id);

/* Counters stop here, because clients read them as signed numbers. */
static inline uint64_t kv_streams_count_up(uint64_t n)
{
    return n + (n < INT64_MAX);
}

struct kv_streams_head {
    uint64_t length;
    struct kv_streams_id first_id; /* 0-0: there are no entries */
    struct kv_streams_id last_id;
    struct kv_streams_id max_deleted_id;
    uint64_t entries_added;
    uint64_t last_group;   /* the number that was given last */
    int64_t born_revision; /* of its first elements; 0: it is a copy */
};
struct kv_streams_head kv_streams_head_of(const struct kv_record *record);

struct kv_machine_stream {
    struct kv_collection collection;
    struct kv_streams_head head;
    bool has_garbage;
};

/* As kv_collection_open(). An absent key has a head of zeros, and no elements. */
int kv_streams_open(struct kv_store *store,
                    struct kv_slice key,
                    int64_t revision,
                    struct kv_refusal *refusal,
                    struct kv_machine_stream *ret_stream) KV_MUST_CHECK;
/* Opens the live record of a stream for reading, outside of a command. */
void kv_streams_view(const struct kv_store *store,
                     const struct kv_record *record,
                     struct kv_machine_stream *ret_stream);
static inline bool kv_streams_exists(const struct kv_machine_stream *stream)
{
    return stream->collection.is_large;
}
/* Opens the key as if it were absent. A stream that is created then replaces whatever it holds. */
void kv_streams_absent(struct kv_store *store,
                       struct kv_slice key,
                       struct kv_machine_stream *ret_stream);
/* Makes an absent stream an empty one. It takes a number, which only a command that has changed
 * something gives back when it fails. */
void kv_streams_create(struct kv_machine_stream *stream);
/* Makes the key's new record, if something has changed. now_ms is the cluster time. */
void kv_streams_commit(struct kv_machine_stream *stream, int64_t now_ms);

/* --- names of elements --- */
enum kv_streams_kind {
    KV_STREAMS_ENTRY = 'e',
    KV_STREAMS_GROUP = 'g',
    KV_STREAMS_OF_GROUP = 'n',
    KV_STREAMS_DESTROYED = 'x',
    /* After the number of a group. */
    KV_STREAMS_CONSUMER = 'c',
    KV_STREAMS_PENDING = 'p',
    KV_STREAMS_OWNED = 'q',
};
enum {
    KV_STREAMS_ID_BYTES = 16,
    KV_STREAMS_GROUP_PREFIX_BYTES = 1 + 8,
    KV_STREAMS_GROUP_VALUE_BYTES = 32,
    KV_STREAMS_CONSUMER_VALUE_BYTES = 16,
    KV_STREAMS_PENDING_FIXED_BYTES = 16,
};

struct kv_streams_name {
    size_t size;
    uint8_t
        bytes[KV_STREAMS_GROUP_PREFIX_BYTES + 3 + KV_STREAM_NAME_BYTES_MAX + KV_STREAMS_ID_BYTES];
};
void kv_streams_name_begin(struct kv_streams_name *name, enum kv_streams_kind kind);
void kv_streams_name_add(struct kv_streams_name *name, struct kv_slice bytes);
void kv_streams_name_add_number(struct kv_streams_name *name, uint64_t number);
void kv_streams_name_add_id(struct kv_streams_name *name, struct kv_streams_id id);
static inline struct kv_slice kv_streams_name_bytes(const struct kv_streams_name *name)
{
    return kv_slice_of(name->bytes, name->size);
}
/* Returns the id that ends the name of an entry, or of a pending entry. */
struct kv_streams_id kv_streams_id_of_element(const struct kv_record *element);
/* Counts the elements whose names begin with the prefix, now. */
uint64_t kv_streams_count(struct kv_machine_stream *stream, const struct kv_streams_name *prefix);

/* Walks the elements between two names. Valid until something is changed. */
struct kv_streams_walk {
    struct kv_machine_stream *stream;
    struct kv_tree_cursor cursor;
    bool descending;
    bool is_over;
    struct kv_streams_name end; /* names that begin with it are the last ones */
};
/* Ascends from the name through those that begin with `end`. */
void kv_streams_walk(struct kv_machine_stream *stream,
                     const struct kv_streams_name *from,
                     const struct kv_streams_name *end,
                     struct kv_streams_walk *ret_walk);
/* Walks the entries from min to max, both included. */
void kv_streams_walk_entries(struct kv_machine_stream *stream,
                             struct kv_streams_id min,
                             struct kv_streams_id max,
                             bool descending,
                             struct kv_streams_walk *ret_walk);
/* Returns the next element of a stream that is read as it is now, or NULL. */
const struct kv_record *kv_streams_next(struct kv_streams_walk *walk);
/* The same at any revision: returns a record with the next name, or NULL. *ret_live is the version
 * at the revision, or NULL if there was none. */
const struct kv_record *kv_streams_step(struct kv_streams_walk *walk,
                                        const struct kv_record **ret_live);

/* --- entries --- */
/* Returns the size of an entry's value with these strings. */
uint64_t kv_streams_entry_bytes(const ProtobufCBinaryData *pairs, size_t n);
/* These two take the value of an entry. */
static inline size_t kv_streams_entry_strings(struct kv_slice value)
{
    return kv_get_u32(value.data);
}
/* Fills an array for kv_streams_entry_strings(), which borrows the value. */
void kv_streams_entry_unpack(struct kv_slice value, ProtobufCBinaryData *ret_pairs);
/* Returns the entry, or NULL. */
const struct kv_record *kv_streams_find(struct kv_machine_stream *stream, struct kv_streams_id id);
/* Returns the newest entry, or NULL. */
const struct kv_record *kv_streams_newest(struct kv_machine_stream *stream);
/* Returns whether an entry has a greater id. */
bool kv_streams_has_after(struct kv_machine_stream *stream, struct kv_streams_id id);
/* Returns whether a trimmed entry that is not freed yet has this id or a greater one. */
bool kv_streams_has_garbage_from(struct kv_machine_stream *stream, struct kv_streams_id id);
/* Adds an entry with an id above those of all others, also of garbage. Changes length and first id
 * of the head. */
void kv_streams_append(struct kv_machine_stream *stream,
                       struct kv_streams_id id,
                       const ProtobufCBinaryData *pairs,
                       size_t n);
/* False: there is no such entry. */
bool kv_streams_delete(struct kv_machine_stream *stream, struct kv_streams_id id);
/* Counts the entries with lower ids. */
uint64_t kv_streams_rank(struct kv_machine_stream *stream, struct kv_streams_id id);
/* Turns the n oldest entries into garbage; n is 1 to the length. */
void kv_streams_trim(struct kv_machine_stream *stream, uint64_t n);
/* Frees at most n elements of garbage, and returns how many. */
uint64_t kv_streams_sweep(struct kv_machine_stream *stream, uint64_t n);

/* --- stream_check.c --- */
/* Returns whether name and value of an element have the sizes of their kind. */
bool kv_streams_element_is_sound(struct kv_slice name, struct kv_slice value);
/* Tells whether C4 holds for a stream's live record, in logarithmic time. */
bool kv_streams_has_all_entries(const struct kv_store *store, const struct kv_record *record);
/* Asserts C4 to C6 of a stream's live record. */
void kv_streams_check_invariants(const struct kv_store *store, const struct kv_record *record);

#endif
