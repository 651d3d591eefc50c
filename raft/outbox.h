/* What waits to be sent to one peer: messages held back by the term gate (they leave only when the
 * term and vote that they speak of are on disk), and AppendEntries whose entries must first be read
 * back from the log. Order is kept within each class (guard 19). In the usual case nothing waits
 * and messages pass straight through.
 *
 * A peer is spare if the last commit did not need it. Its entries gather for a short time, and go
 * in one message (docs/adr/0060). No rule of safety depends on that: it only delays a message. */
#ifndef KV_RAFT_OUTBOX_H
#define KV_RAFT_OUTBOX_H

#include "common/bytes.h"
#include "raft/io/env.h"
#include "raft/wal/wal.h"

#include <raft.h>

struct kv_replica;
struct kv_outbox_item;

/* AppendEntries per peer that may wait; the core probes again when one is dropped. */
#define KV_OUTBOX_ITEMS_MAX 256u

/* Entries for a spare peer wait at most so long after its last ones, and while they are fewer and
 * smaller than this. A larger message saves little more. */
#define KV_GATHER_MS 4u
#define KV_GATHERED_ENTRIES_MAX 12u
#define KV_GATHERED_BYTES_MAX (64 * KV_KIB)
/* No peer is spare after a commit that leaves more entries in progress. */
#define KV_NEAR_ENTRIES_MAX 2u
/* A peer is not spare for so long after it has asked for a read index. */
#define KV_PEER_READS_MS 1000u

struct kv_outbox {
    struct kv_replica *replica;
    uint64_t peer_id;
    bool connected;
    struct {
        struct kv_outbox_item *first;
        struct kv_outbox_item *last;
    } queues[2]; /* by enum kv_net_class */
    size_t n_items;
    uint64_t piece_ms;        /* when an AppendEntries was last sent */
    uint64_t entries_ms;      /* the same for one with entries */
    uint64_t last_prev_index; /* of the last AppendEntries with entries: the same again is a probe
                                 to a peer that took none */
    /* The newest run of entries that the connection has taken, and the peer has not rejected. */
    struct kv_outbox_sent {
        uint64_t term; /* of the messages; 0: no such run */
        uint64_t prev_index;
        uint64_t last_index;
    } sent;
    struct kv_wal_read read; /* for the first item of the ordered queue */
    bool reading;
};

void kv_outbox_init(struct kv_outbox *outbox, struct kv_replica *replica, uint64_t peer_id);
void kv_outbox_deinit(struct kv_outbox *outbox);
/* Drops all that waits: the connection is gone, or leadership. A read under way finds nothing to
 * do. */
void kv_outbox_clear(struct kv_outbox *outbox);
/* Copies the head when it must wait. */
void kv_outbox_send(struct kv_outbox *outbox, enum kv_net_class cls, struct kv_slice head);
void kv_outbox_send_append(struct kv_outbox *outbox, const struct raft_append_entries *append);
/* The peer lacks entries that it was sent: they may be sent again. */
void kv_outbox_note_rejection(struct kv_outbox *outbox);
/* Tells whether entries for a spare peer wait. kv_outbox_pump() is then due at the end time. */
bool kv_outbox_is_gathering(const struct kv_outbox *outbox);
uint64_t kv_outbox_gather_end_ms(const struct kv_outbox *outbox);
/* The gate may have opened, or entries may have gathered long enough. */
void kv_outbox_pump(struct kv_outbox *outbox);

#endif
