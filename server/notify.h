/* What the service manager hears of this node (systemd, Type=notify): when its start is over, that
 * a long one goes on, and what it waits for. Without a manager (NOTIFY_SOCKET) nothing is sent.
 *
 * The start is over when the node serves, so that hosts can be restarted one after the other. It is
 * over as well when nothing has brought the node nearer to that for KV_NOTIFY_PATIENCE_MS: the
 * first host of a cluster waits for hosts that are started after it.
 *
 * A long start also logs the event `starting`, but only while it makes progress. deploy/up relies
 * on that. */
#ifndef KV_NOTIFY_H
#define KV_NOTIFY_H

#include "server/node/node.h"

/* Zero-initialised. */
struct kv_notify {
    bool is_ready;
    bool has_served;
    uint64_t begun_ms;    /* first call, or the last one that found a snapshot advancing, ... */
    uint64_t nearer_ms;   /* ... last one that found progress, ... */
    uint64_t extended_ms; /* ... last one that asked for more time */
    uint64_t logged_ms;
    uint64_t progress;
    uint64_t snapshot_bytes;
    uint64_t told_ms;
    char told[512];
};

/* While the data directory is read, each KV_NOTIFY_INTERVAL_MS, by the one thread that does so.
 * Asks for more time if the process has worked since the last call: a start that hangs is ended by
 * the manager. */
void kv_notify_reading(void);

/* On the core, at least as often as the status changes; members as configured, for people. */
void kv_notify_status(struct kv_notify *notify,
                      const struct kv_node_status *status,
                      const char *members,
                      uint64_t now_ms);

#endif
