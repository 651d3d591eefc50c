/* Judges rights and quotas: the committed log alone says what each user may do at each place.
 *
 * During a run the answers of nodes to reads and streams are noted, with the places of the log that
 * they can come from. At the end oracle.c replays the log, and reports each write and each step.
 * policy.h and amounts.h say what is right. The machine of the replay is asked for keys only. */
#ifndef KV_TESTS_SIM_ACCESS_H
#define KV_TESTS_SIM_ACCESS_H

#include "tests/sim/check/calls.h"

/* A place in the log: so many requests of the entry are applied. Places compare as numbers. */
enum { ACCESS_SLOT_BITS = 24, ACCESS_WHOLE_ENTRY = (1 << ACCESS_SLOT_BITS) - 1 };
static inline uint64_t access_place(uint64_t index, uint32_t n_requests)
{
    return index << ACCESS_SLOT_BITS | n_requests;
}

enum access_answer_kind {
    ACCESS_REPLY,
    ACCESS_ITEM, /* of a stream; or its end, with a status */
    ACCESS_OPEN, /* a stream has not ended */
};

/* What a node sent for a request that is no write. A state from `from` to `to` must explain it. */
struct access_answer {
    enum access_answer_kind kind;
    const Kv__Request *request; /* with its identity; from access_keep() */
    unsigned node;
    uint64_t from, to;
    int status;
    int64_t revision; /* of the state that was read; 0: unknown */
    /* Of a request with permitted_only. */
    const Kv__RangeResult *found; /* from access_keep(); NULL: there is no result */
    ProtobufCBinaryData cursor;   /* of the piece before this one */
};

struct access;

struct access *access_new(struct checkers *checkers);
/* Takes NULL. */
void access_free(struct access *access);
/* Returns a copy that lives as long as the checker. */
void *access_keep(struct access *access, const ProtobufCMessage *message);
void access_note(struct access *access, const struct access_answer *answer);

/* ---------------------------------------------------------------- the replay */

/* These do nothing if access is NULL. */

/* Borrows the machine for the calls below. */
void access_begin(struct access *access, struct kv_machine *machine);
/* The machine has reached the place. Judges the answers that can come from there. */
void access_step(struct access *access, uint64_t place);
/* The machine runs the write next. call: NULL for a request of the leader. */
void access_write(struct access *access, const Kv__Request *request, struct history_call *call);
/* Judges the answer of that write. NULL: it is a pop, and waits. */
void access_written(struct access *access, const Kv__Reply *reply);
/* Judges the answer of a pop that waited. */
void access_woken(struct access *access, struct history_call *call, const Kv__Reply *reply);
/* Judges the answers that are left, and the refusals that clients got. */
void access_end(struct access *access, const struct history *history);

#endif
