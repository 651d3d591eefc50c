/* Notices: what the running command has done to keys, under the names of redis's keyspace events.
 * They are no part of the state, and exist only while the node wants them. A savepoint takes them
 * back with the changes. */
#ifndef KV_MACHINE_STORE_NOTICES_H
#define KV_MACHINE_STORE_NOTICES_H

#include "server/machine/store/record.h"

struct kv_notice {
    const struct kv_record *record; /* of the key; NULL: a database was flushed */
    const char *name;               /* static */
    char kind;                      /* the letter of notify-keyspace-events */
    uint64_t n_messages;            /* that the command has published before */
};

struct kv_notices {
    bool is_wanted;
    struct kv_notice *all; /* at most three for each record of the command */
    size_t n, capacity;
    size_t n_taken;
    /* Sequences of the event log. */
    uint64_t named_until;
    uint64_t reported_until;
    uint64_t reported_evictions;
};

#endif
