/* The hub of watches: matches what an entry changed against those that are live, packs each event
 * once, and hands it to all that want it. Those that are behind read the history by themselves.
 * Why it is done this way: docs/adr/0012. */
#ifndef KV_NODE_WATCH_H
#define KV_NODE_WATCH_H

#include "server/machine/store/past/holds.h"
#include "server/machine/store/past/patterns.h"
#include "server/node/subscriptions/subscription.h"
#include "server/node/subscriptions/watch_index.h"
#include "server/node/subscriptions/watch_surveys.h"

struct kv_watch {
    struct kv_subscription sub; /* first */
    struct kv_watch_group *group;
    struct kv_dlink in_live;           /* of the group */
    struct kv_event_position position; /* of one that is behind; its revision is next_revision */
    bool is_dense;                     /* in its last piece, few records lay between its events */
    bool is_brief;                     /* as in its op */
};

/* A piece of the history as one watch was given it. Watches of a group that fell behind together
 * are at the same place, and get the same, be it in a later turn. */
struct kv_watch_piece {
    struct kv_watch_group *group; /* NULL: none */
    struct kv_event_position from, to;
    size_t max_bytes;
    struct kv_event_piece read;
    struct kv_shared *item; /* NULL: nothing to tell */
};

/* With or without each of these: previous values, values, elements. */
enum { KV_WATCH_FORMS = 8 };

/* A watch that has ended. Its range is cut to the bytes that zones and patterns look at. */
struct kv_gone_watch {
    int64_t revision;  /* it has got the events up to here */
    uint64_t until_ms; /* on the node's clock; 0: the place is free */
    bool has_end, is_key, was_open;
    uint8_t start_size, end_size;
    uint8_t start[KV_PATTERN_KEY_BYTES + 1], end[KV_PATTERN_KEY_BYTES + 1];
};
enum { KV_GONE_WATCHES_MAX = 1024 };

/* What the node knows for its proposals of holds on short history (node_hold.c). */
struct kv_hold_proposer {
    struct kv_holds needs; /* of new watches and of reads, on the node's clock */
    uint64_t looked_ms;    /* at the watches */
    uint64_t proposed_ms;
    int64_t proposed_at; /* the newest revision then */
    /* The lasting hold that gone watches of busy ranges need. until_ms 0: none. */
    int64_t lasting_revision;
    uint64_t lasting_until_ms;
    bool checks_lasting;        /* in the next turn that can propose */
    int64_t choice_ms;          /* kv_machine_busy_choice_ms() at the last look */
    struct kv_gone_watch *gone; /* a ring of those of other ranges; NULL: there was none */
    size_t n_gone;              /* ever */
};

struct kv_watches {
    struct kv_hold_proposer holds;
    struct kv_watch_index index;
    size_t n;
    struct kv_watch_pending *touched; /* groups that something happened to in this turn */
    struct kv_watch_pending *spare;
    size_t n_spare;
    struct kv_buf forms[KV_WATCH_FORMS]; /* the event at hand, packed when somebody wants it so */
    bool is_packed[KV_WATCH_FORMS];
    bool is_whole[KV_WATCH_FORMS];
    struct kv_buf piece; /* of one that is behind */
    struct kv_watch_piece shared;
    struct kv_watch_surveys surveys;
    uint64_t looked; /* at records, keys and versions for those that are behind, ever */
    uint64_t events; /* told, ever: each once for each watch */
};

void kv_watches_init(struct kv_watches *watches);
void kv_watches_deinit(struct kv_watches *watches);
/* Of a request that is valid; NULL: no memory. */
struct kv_subscription *kv_watch_new(struct kv_node *node, struct kv_op *op);
/* At the end of each entry, before history may go: takes note of the events after the slice's
 * noted_revision. */
void kv_watch_note(struct kv_node *node);
/* Gives what was noted. */
void kv_watch_flush(struct kv_node *node);
/* Another state takes the place of the present one: what was read of the past is read anew. */
void kv_watch_forget_piece(struct kv_node *node);

/* --- node_hold.c --- */
/* Notes that a watch needs the events after the revision. */
void kv_hold_note_watch(struct kv_node *node, const struct kv_watch *watch, int64_t revision);
/* Notes that a watch ends, and that its client may come back for the events since. */
void kv_hold_note_gone(struct kv_node *node, const struct kv_watch *watch);
/* Proposes a hold, if one is due. */
void kv_hold_turn(struct kv_node *node);
/* Notes the revision that the reads since the last call need for their next pages. */
void kv_hold_note_reads(struct kv_node *node);

#endif
