/* The states of an op. It is in exactly one list of the node, by its state. */
#ifndef KV_NODE_OP_STATE_H
#define KV_NODE_OP_STATE_H

#include <stddef.h>

enum kv_op_state {
    KV_OP_NONE,
    KV_OP_QUEUED,    /* a write that waits to be proposed, or forwarded */
    KV_OP_RENEWAL,   /* a LeaseKeepAlive that waits to be proposed with others */
    KV_OP_LARGE,     /* a large write of a client of the leader, or one that came behind it */
    KV_OP_PROPOSED,  /* in an entry of ours; also in its proposal's slot */
    KV_OP_GATED,     /* needs a version of the machine that may be active already */
    KV_OP_HELD,      /* waits for an incoming slot, up to the time in its index */
    KV_OP_FORWARDED, /* sent to the leader; also in the forward table */
    KV_OP_STAGED,    /* a write whose pieces go as reports (staging/staging.h) */
    KV_OP_READ,      /* a read that waits for the next request for an index */
    KV_OP_ASKED,     /* its index is being asked for */
    KV_OP_INDEXED,   /* waits until its index is applied */
    KV_OP_LONG_READ, /* the read worker has it, or will */
    KV_OP_LATER,     /* it is; but others have their answers first */
    KV_OP_UNREAD,    /* waits until its client takes what it got; also in the listener's list */
    KV_OP_STREAM,    /* a stream under way */
    KV_OP_TRANSFER,  /* waits until another leads */
    KV_OP_UPGRADE,   /* waits for the machine's next version */
    KV_OP_MEMBERS,   /* waits until the members are as it wants */
    KV_OP_SNAPSHOT,  /* waits until a snapshot is written */
    KV_OP_BACKUP,    /* a snapshot that is streamed, or waits until it is written */
    KV_OP_LOG_READ,  /* waits for entries that are read */
    KV_OP_LINK_READ, /* waits for messages; its index is the time of its arrival */
    KV_OP_RELAYED,   /* a PUBLISH on its way to another shard; also in a lane of the relay */
    KV_OP_QUESTION,  /* waits for the answers of peers */
    KV_OP_REPLICAS,  /* waits until members have stored the log up to its index */
    KV_OP_WAITING,   /* a pop that the machine makes wait: its tag there */
    /* A progress request is answered at the end of this turn, or held until the subscriptions of
     * its listener are live. */
    KV_OP_PROGRESS,
    KV_OP_PROGRESS_HELD,
    /* Subscriptions that have begun (subscription.h): so many that nobody looks through them. */
    KV_OP_BEHIND,
    KV_OP_NO_CREDIT,
    KV_OP_NO_ROOM,
    KV_OP_FUTURE,
    KV_OP_LIVE,
    KV_OP_STATES,
};

/* Those before have deadlines that are looked at. */
#define KV_OP_BEGUN KV_OP_BEHIND

struct kv_op_list {
    struct kv_op *first;
    struct kv_op *last;
    size_t count;
};

#endif
