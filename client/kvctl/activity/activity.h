/* Inside kvctl: the commands that show what the clients of all protocols do. Each sends an Activity
 * of kv.proto to one node of each shard, and joins the answers. Unless a comment says otherwise, a
 * function that returns an int gives an enum kvctl_exit, and has printed the reason of a failure.
 */
#ifndef KV_KVCTL_ACTIVITY_H
#define KV_KVCTL_ACTIVITY_H

#include "client/kvctl/cli/cli.h"
#include "common/text/spelling.h"
#include "proto/shards/slot.h"

/* --- commands_activity.c --- */
extern const struct kvctl_group kvctl_activity_group;

#define KVCTL_PROTOCOLS "kvd|redis|sentinel|etcd|memcached|dynamodb|http"
/* Returns the values of the command's --sort, such as "time|work|bytes|age". Takes NULL. */
const char *kvctl_activity_orders(const struct kvctl_command *command);

/* --- ask.c --- */
/* The shards that a command asks. The number 0 stands for the node of the endpoints. */
struct kvctl_activity_shards {
    unsigned numbers[KV_SHARDS_MAX];
    size_t n;
};

struct kvctl_activity_node {
    unsigned shard; /* 0: the cluster has none, or --local has chosen the node */
    uint64_t id;
};

/* The joined answer of the shards. */
struct kvctl_activity {
    /* Members of two shards can have one id. So the node_id of a row is an index of `nodes`, which
     * lists the members in the order of result.nodes. */
    Kv__ActivityResult result;
    struct kvctl_activity_node *nodes;
    bool has_result; /* at least one shard has answered */
    struct kvctl_activity_part *parts;
    size_t n_parts;
    struct kv_arena arena;
};

int kvctl_activity_find_shards(struct kvctl *kvctl, struct kvctl_activity_shards *ret_shards);
/* Asks all shards at the same time, and prints nothing. The answer keeps each failure for
 * kvctl_activity_finish(). */
void kvctl_activity_ask(struct kvctl *kvctl,
                        const struct kvctl_activity_shards *shards,
                        const Kv__Activity *asked,
                        struct kvctl_activity *ret_answer);
/* Names the shards and members that have not answered, and frees the answer. */
int kvctl_activity_finish(struct kvctl *kvctl, struct kvctl_activity *answer);
void kvctl_activity_free(struct kvctl_activity *answer);
/* Prints a line on standard error, after all output so far. */
void kvctl_activity_note(const struct kvctl *kvctl, const char *format, ...) KV_PRINTF(2, 3);

/* --- rows.c: for programs --- */
void kvctl_activity_write(const struct kvctl *kvctl,
                          const Kv__Activity *asked,
                          const struct kvctl_activity *answer);

/* --- tables.c: for people --- */
int kvctl_activity_show(const struct kvctl *kvctl,
                        const Kv__Activity *asked,
                        const struct kvctl_activity *answer);
/* Formats a time with two or three digits: 250us, 1.5ms, 12s, 3h. */
const char *kvctl_rounded_time(double us, char ret_text[KV_AMOUNT_TEXT_BYTES]);

/* Returns the part of all requests that name the key, from 0 to 1. */
static inline double kvctl_activity_share(const Kv__ActivityResult *result, const Kv__HotKey *hot)
{
    const double requests_per_s = hot->reads_per_s + hot->writes_per_s;

    return requests_per_s < result->requests_per_s ? requests_per_s / result->requests_per_s
                                                   : requests_per_s > 0;
}

#endif
