/* The one budget for the memory of this process (docs/internals/memory.md). Any thread.
 *
 * The store has a fixed share. Clients have what the process leaves free of its limit. Their
 * buffers are charged here when they change. Everything else is measured as resident memory, so a
 * buffer that nobody charges still leaves less for clients. Without a limit, the share of clients
 * is KV_BUDGET_CLIENT_BYTES_MAX and every other bound has its largest value. */
#ifndef KV_COMMON_BUDGET_H
#define KV_COMMON_BUDGET_H

#include "common/bytes.h"

#include <stdbool.h>
#include <stdint.h>

/* What clients make a node hold. */
enum kv_budget_part {
    KV_BUDGET_REQUESTS,    /* decoded, and not yet answered */
    KV_BUDGET_CONNECTIONS, /* their buffers: parts of requests, small replies, backlogs */
    KV_BUDGET_REPLIES,     /* large ones, until the socket has them */
    KV_BUDGET_EVENTS,      /* of watches and topics, which several connections share */
    KV_BUDGET_CLIENT_PARTS,
    KV_BUDGET_LOADING = KV_BUDGET_CLIENT_PARTS, /* no client's: a state that is being loaded */
    KV_BUDGET_SOCKETS, /* the kernel's memory for clients; not resident, with a share of its own */
    KV_BUDGET_PARTS
};

/* What a node does under pressure. The table in budget.c has the level at which each begins. */
enum kv_remedy {
    KV_MAKE_ROOM,     /* a snapshot does not rest, and a long read takes the spare replies */
    KV_FREE_SPARES,   /* memory that is kept only for speed is freed */
    KV_WORK_SERIALLY, /* one large entry is in flight at a time, and one long read runs */
    KV_END_VIEWS,     /* no view waits for a slow client, and no state for a loading one */
    KV_CLOSE_UNSENT,  /* sockets beyond their share are closed */
    KV_END_LONG_READS,
    KV_SLOW_CLIENTS, /* connections that hold much are not read, and get large answers in pieces */
    KV_SHED_CLIENTS, /* those that hold most are closed at the end of the turn */
    KV_STOP_FLOODS, /* what backpressure cannot slow may not grow: full sockets, forwarded writes */
    KV_STOP_GROWTH, /* nor may anything else that is large */
};

/* Where the memory is. The parts add up to about the resident memory and the sockets. */
enum { KV_MEMORY_PARTS = 12 };
struct kv_memory_report {
    uint64_t limit_bytes, resident_bytes;
    struct {
        const char *name; /* static */
        uint64_t bytes;
    } parts[KV_MEMORY_PARTS];
};

/* Sets the limit, before other threads start. 0: none. */
void kv_budget_set_limit(uint64_t bytes);
uint64_t kv_budget_limit(void);
/* Notes the resident memory of the process, and computes the share of clients from it. */
void kv_budget_note_resident(uint64_t bytes);
uint64_t kv_budget_resident(void);
/* Returns what the resident memory and the sockets leave of the limit; UINT64_MAX without one. */
uint64_t kv_budget_free(void);
/* Tells whether the pressure has reached the level of this remedy. */
bool kv_budget_calls_for(enum kv_remedy remedy);
/* Tells whether enough is free for the copies of a write on its way through the log. */
bool kv_budget_fits_write(uint64_t bytes);
/* Tells whether the node can hold the answer of a write, also beyond the share of the clients. */
bool kv_budget_fits_answer(uint64_t bytes);
/* Returns the bytes that one read outside the log may take now, without its packed reply. At least
 * write_bytes stay free. */
uint64_t kv_budget_read_room(uint64_t write_bytes);
/* Tells whether the process has had almost no work for some seconds. Then each module frees the
 * memory that it keeps only for speed, at its next tick. */
bool kv_budget_is_idle(void);
void kv_budget_note_idle(bool is_idle);
/* Notes that a read begins which may need all free memory. The spare replies then go. */
void kv_budget_want_spares(void);
/* Tells whether that has happened since the last call. */
bool kv_budget_take_spares_wanted(void);

/* Returns the share of the store; UINT64_MAX without a limit. */
uint64_t kv_budget_store_share(void);
/* Returns max_bytes, or the limit divided by the divisor if that is less. */
uint64_t kv_budget_bound(uint64_t max_bytes, unsigned divisor);

/* Negative bytes are given back. */
void kv_budget_charge(enum kv_budget_part part, int64_t bytes);
/* As kv_buf_reserve(), for a backlog that other clients fill. Charges it to the connections.
 * Returns NULL also if the backlog is large and the clients have exceeded their share. While it
 * stays at few bytes, they must have exhausted it. */
uint8_t *kv_budget_reserve(struct kv_buf *backlog, size_t size);
/* Frees such a backlog. */
void kv_budget_release(struct kv_buf *backlog);
/* Empties a buffer for reuse. Frees it if it is large and the budget is tight. */
void kv_budget_clear(struct kv_buf *buf);
uint64_t kv_budget_charged(enum kv_budget_part part);
/* Returns the sum of the clients' parts. */
uint64_t kv_budget_client_bytes(void);
uint64_t kv_budget_client_share(void);
/* Tells whether one client may hold so many bytes: they are few, or no more than is left of the
 * share. So clients that hold much cannot keep the others from holding a little, unless the share
 * is exhausted. */
bool kv_budget_may_hold(uint64_t bytes);
/* Returns how many bytes are few in that sense. */
uint64_t kv_budget_few_bytes(void);
/* Returns the most bytes that one client may hold now. */
uint64_t kv_budget_room(void);

#endif
