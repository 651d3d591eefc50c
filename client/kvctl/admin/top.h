/* kvctl top inside: what is sampled (top_sample.c, top_shards.c), which prefixes (top_busy.c) and
 * users (top_usage.c) are busy, how it is shown (top_screen.c), and the loop around it (top.c). */
#ifndef KV_KVCTL_TOP_H
#define KV_KVCTL_TOP_H

#include "client/kvctl/cli/cli.h"
#include "common/limits.h"
#include "common/text/busy.h"
#include "proto/shards/slot.h"

#include <kv/watch.h>
#include <uv.h>

enum {
    KVCTL_TOP_NODES_MAX = 16, /* as many endpoints as a client takes */
    KVCTL_TOP_USAGE_ROWS_MAX = KVCTL_TOP_NODES_MAX * KV_USAGE_ROWS_MAX,
};

/* --- top_shards.c --- */
struct kvctl_top_sample;
struct kvctl_top_shard {
    struct kvctl_top_shards *all;
    unsigned number;
    bool is_listed;
    bool answers;
    char error[160];
    Kv__Shard self; /* its numbers only: no pointer is valid */
    char leader[280];
    unsigned n_slots; /* that it serves, without the home slot */
    unsigned n_reachable;
    bool needs_repair, is_replaced;
    double requests_per_s; /* at its leader; -1: not known yet */
    double changes_per_s;  /* likewise */
    /* Of the node that answered last. */
    uint64_t node_id, uptime_ms, requests;
    int64_t revision;
};
struct kvctl_top_shards {
    struct kv_async *client; /* NULL: the cluster has no shards */
    uv_loop_t loop;          /* runs only within a look */
    size_t n_calls;          /* in progress */
    unsigned shown;          /* the shard whose nodes the sample has */
    unsigned listed_by;
    struct kvctl_top_shard rows[KV_SHARDS_MAX];
};
/* Asks all shards, if the nodes of the sample belong to one. */
void kvctl_top_shards_look(struct kvctl_top_sample *sample, const struct kv_call_options *options);
void kvctl_top_shards_close(struct kvctl_top_shards *all);

/* --- top_sample.c --- */
/* The sum of what a node's latencies were between two looks. */
struct kvctl_top_latency {
    uint64_t count;
    uint64_t median_us; /* bound of the class that it is in; UINT64_MAX: beyond the last */
    uint64_t p99_us;
};
struct kvctl_top_node {
    char address[280];
    struct kv_client *client;
    uint64_t node_id; /* of the node at the address; 0: not known yet */
    bool answers;
    char error[160];
    struct kv_node_info info; /* of this look, owned */
    struct kv_node_info before;
    double requests_per_s; /* -1: not known yet */
    struct kvctl_top_latency latency;
    bool has_lag;     /* the leader has answered */
    uint64_t lag;     /* log entries that the leader has stored, and this node has not */
    Kv__Reply *usage; /* UsageReport of this look, owned; NULL: none */
    Kv__Reply *usage_before;
    bool hides_usage; /* the user lacks the right */
};
/* What all nodes have counted since the last look. The names borrow from the nodes' reports. */
struct kvctl_top_usage {
    Kv__Usage rows[KVCTL_TOP_USAGE_ROWS_MAX];
    size_t n_rows;
    bool shares_refusals; /* every node counts each of them, as it applies the write */
};
struct kvctl_top_sample {
    const struct kvctl *kvctl;
    struct kvctl_top_node nodes[KVCTL_TOP_NODES_MAX];
    size_t n_nodes;
    int64_t at_ms;
    double changes_per_s; /* revisions; -1: not known yet */
    double entries_per_s; /* of the log */
    bool has_usage;       /* a node has answered UsageReport twice */
    struct kvctl_top_usage users;
    struct kvctl_top_usage quotas;
    struct kvctl_top_shards shards;
};
/* The members that the cluster names, or the endpoints when it does not. */
int kvctl_top_open(struct kvctl *kvctl, struct kvctl_top_sample *sample);
void kvctl_top_close(struct kvctl_top_sample *sample);
/* Asks each node; what does not answer soon is shown so. */
void kvctl_top_look(struct kvctl_top_sample *sample);
/* The newest node's: the one with the greatest revision; NULL: none answers. */
const struct kv_node_info *kvctl_top_newest(const struct kvctl_top_sample *sample);

/* What the node said besides what kv_node_info has. */
const struct Kv__StatusResult *kvctl_top_status(const struct kvctl_top_node *node);
/* The node whose core was busy for longest at once; NULL: none was for long. */
const struct kvctl_top_node *kvctl_top_slowest(const struct kvctl_top_sample *sample);

/* --- top_usage.c --- */
/* Asks a node that has just been looked at. An older node and a refusal give no report. */
void kvctl_top_usage_ask(struct kvctl_top_node *node, const struct kv_call_options *options);
/* Fills the tables of the sample with what has grown: refused ones first, then the busiest. */
void kvctl_top_usage_sum(struct kvctl_top_sample *sample);

/* --- top_busy.c --- */
struct kvctl_top_busy {
    struct kv_client *client; /* of one shard, owned; NULL: the watch is on kvctl's */
    struct kv_watch *watch;   /* NULL: there is none */
    struct kv_busy counts;    /* since the last look */
    char error[160];          /* why nothing is counted; "" otherwise */
    bool by_name;             /* databases and tables are counted by their names */
    bool is_refused;          /* the user may not read all keys: no other watch is tried */
};
/* Watches this shard only; 0: there are no shards. */
void kvctl_top_busy_open(struct kvctl *kvctl, unsigned shard, struct kvctl_top_busy *busy);
void kvctl_top_busy_close(struct kvctl_top_busy *busy);
/* Takes what comes until then. */
void kvctl_top_busy_count(struct kvctl_top_busy *busy, int64_t until_ms);

/* --- top_screen.c --- */
/* The other screen, no cursor, no echo; nothing when it is no terminal. */
bool kvctl_top_screen_begin(FILE *out);
void kvctl_top_screen_end(FILE *out);
/* q was typed. */
bool kvctl_top_screen_quit(void);
/* A whole screen, cut to the size of the terminal. */
void kvctl_top_show_screen(FILE *out,
                           const struct kvctl_top_sample *sample,
                           const struct kvctl_top_busy *busy,
                           double seconds);
/* A line for each node, and one for the busiest prefixes. */
void kvctl_top_show_lines(FILE *out,
                          const struct kvctl_top_sample *sample,
                          const struct kvctl_top_busy *busy,
                          double seconds);
void kvctl_top_show_json(FILE *file,
                         const struct kvctl_top_sample *sample,
                         const struct kvctl_top_busy *busy,
                         double seconds);

#endif
