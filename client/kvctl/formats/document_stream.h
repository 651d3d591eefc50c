/* Inside kvctl: a stream key in a document. In a file it is {"$stream": [RECORD, ...]}:
 *
 *   {last_id, max_deleted_id, entries_added}            the counters; absent: those of the entries
 *   {id, pairs: [NAME, VALUE, ...]}                     an entry
 *   {group, last_id, entries_read}                      a group
 *   {group, consumer, seen_ms, active_ms}               a consumer
 *   {group, id, consumer, delivered_ms, deliveries}     a pending entry
 *
 * In memory each record is an element. Their names sort them as StreamLoad takes them, and equal
 * streams have equal elements. */
#ifndef KV_KVCTL_DOCUMENT_STREAM_H
#define KV_KVCTL_DOCUMENT_STREAM_H

#include "client/kvctl/cli/request.h"
#include "client/kvctl/formats/document.h"

#include <kv/xstream.h>

enum kvctl_record_kind {
    KVCTL_RECORD_COUNTERS,
    KVCTL_RECORD_ENTRY,
    KVCTL_RECORD_GROUP,
    KVCTL_RECORD_CONSUMER,
    KVCTL_RECORD_PENDING,
};

struct kvctl_record {
    enum kvctl_record_kind kind;
    struct kv_xid ids[2]; /* in the order above, as the numbers */
    int64_t numbers[2];
    struct kv_bytes group;
    struct kv_bytes consumer;
    struct kv_bytes pairs; /* each with its size before it: see kvctl_record_next_pair() */
};

/* A member of a record's mapping. */
struct kvctl_record_member {
    const char *name; /* NULL: there are no more */
    enum { KVCTL_MEMBER_ID, KVCTL_MEMBER_NUMBER, KVCTL_MEMBER_BYTES, KVCTL_MEMBER_PAIRS } type;
    size_t offset; /* in struct kvctl_record */
    int64_t min;   /* of a number */
};
const struct kvctl_record_member *kvctl_record_members(enum kvctl_record_kind kind);

/* Packs n names and values for `pairs`, in the arena. KV_NO_MEMORY. */
int kvctl_record_pack_pairs(struct kv_arena *arena,
                            const ProtobufCBinaryData *pairs,
                            size_t n,
                            struct kv_bytes *ret_packed) KV_MUST_CHECK;
/* Takes the first name or value off *rest. False: there is none. */
bool kvctl_record_next_pair(struct kv_bytes *rest, struct kv_bytes *ret_bytes);

/* Adds a copy of the record to the entry. KV_NO_MEMORY. */
int kvctl_stream_add(struct kvctl_document *document,
                     struct kvctl_entry *entry,
                     const struct kvctl_record *record) KV_MUST_CHECK;
/* Returns the record of an element, whose bytes it borrows. */
struct kvctl_record kvctl_record_of(const struct kvctl_element *element);
/* Adds the records of a piece of StreamDump. KV_NO_MEMORY. */
int kvctl_stream_add_piece(struct kvctl_document *document,
                           struct kvctl_entry *entry,
                           const Kv__StreamContent *piece) KV_MUST_CHECK;
/* Sorts the records, drops those that repeat, and adds absent counters. KV_INVALID: the records
 * contradict each other, said; KV_NO_MEMORY. */
int kvctl_stream_finish(struct kvctl_document *document, struct kvctl_entry *entry) KV_MUST_CHECK;
/* Returns how many records are entries. */
size_t kvctl_stream_length(const struct kvctl_entry *entry);
/* Returns the content that StreamLoad takes for `part`, a slice of the elements of `whole`. */
Kv__StreamContent *kvctl_stream_content(struct kvctl_call *call,
                                        const struct kvctl_entry *whole,
                                        const struct kvctl_entry *part);

#endif
