/* The load and the resources of all members, for the console. A browser may reach only one node, so
 * each node reports to all others once a second, also without an http port. Core thread. */
#ifndef KV_API_ADMIN_VITALS_H
#define KV_API_ADMIN_VITALS_H

#include "server/api/admin/timeline.h"
#include "server/net/server.h"

struct kv_vitals_member {
    uint64_t id;
    bool can_report;     /* by its release */
    uint64_t heard_ms;   /* when its last report came, or when it became known */
    uint64_t counted_ms; /* where that report ends in the timeline */
    /* Of that report. */
    char state[16]; /* "": there is none */
    uint64_t uptime_ms, connections;
    double requests_per_s;
    uint64_t resident_bytes, memory_limit_bytes, disk_bytes;
    int64_t disk_free_bytes;
    /* Of the leader's last report. */
    bool is_with_leader;
    uint64_t lag_entries;
};

/* Zero at first. It allocates nothing. Times are milliseconds since the start of this node. */
struct kv_vitals {
    struct kv_vitals_member members[KV_MEMBERS_MAX];
    size_t n_members;
    uint64_t source_id; /* of revisions and lags: the leader if it can report, else this node */
    uint64_t last_backup_s;
    /* This node's counters at its last report. */
    uint64_t reported_ms, requests, latencies[KV_STATS_BUCKETS + 1];
    int64_t revision;
    bool was_serving;
    struct kv_timeline timeline;
};

/* Reports once a second, and when the node begins or ceases to serve. */
void kv_vitals_turn(struct kv_vitals *vitals,
                    struct kv_node *node,
                    struct kv_server *server,
                    const struct kv_node_status *status);
/* Takes note of a report. Ignores that of a node that is no member. */
void kv_vitals_receive(struct kv_vitals *vitals,
                       uint64_t from_id,
                       const struct Kv__Vitals *report,
                       uint64_t now_ms);
/* Writes the members `nodes` and, if there was a backup, `backup_age_s`. */
void kv_vitals_write(const struct kv_vitals *vitals, struct kv_json_writer *writer);

#endif
