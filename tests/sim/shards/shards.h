/* The profile `shards`: several clusters in one run, whose slots move under load and faults.
 *
 * Each cluster is a struct sim with its own nodes, faults, followers and checkers. The first struct
 * sim of the run is the *front*. It has no nodes, but all clients, and the history as they saw it
 * above their routers. What these send to one shard is that shard's history (tap.c). */
#ifndef KV_TESTS_SIM_SHARDS_H
#define KV_TESTS_SIM_SHARDS_H

#include "server/machine/commands/shards/slots.h"
#include "tests/sim/world/sim.h"

enum {
    SIM_SHARDS_MAX = 3,
    /* Clients of the front after those of the load. */
    SIM_WATCHER = SIM_CLIENTS_MAX - SIM_SHARDS_MAX - 1,
    SIM_DIRECT_FIRST, /* one for each shard, without a router */
};

struct sim_shards {
    struct sim *front;
    struct sim *clusters[SIM_SHARDS_MAX + 1]; /* by number */
    unsigned n;
    struct kv_homes homes;
    unsigned n_steps; /* that the setup has done */
    struct sim_movers *movers;
    struct sim_resumed watch; /* of SIM_WATCHER */
    struct handovers *handovers;
};

static inline bool sim_is_front(const struct sim *sim)
{
    return sim->shards && sim->shard == 0;
}

static inline uint64_t sim_shards_pick(struct sim_shards *shards, uint64_t below)
{
    return sim_random(shards->front, SIM_RANDOM_SHARDS, below);
}

static inline struct sim *sim_shards_any(struct sim_shards *shards)
{
    return shards->clusters[1 + sim_shards_pick(shards, shards->n)];
}

/* --- shards.c --- */
/* Changes the profile of the front, and then that of each shard. */
void sim_shards_choose(struct sim *sim);
/* Begins to make shards of the clusters. */
void sim_shards_begin(struct sim_shards *shards);
bool sim_shards_are_joined(struct sim *front);
/* Returns the machine of the node that has applied most; NULL: no node is up. */
struct kv_machine *sim_shard_machine(const struct sim *cluster);
/* Returns its table, or NULL. */
const struct kv_shard_table *sim_shard_table(const struct sim *cluster);
/* Sends a request to a shard as an operator does: without a router or stamp. */
void sim_shard_ask(struct sim *cluster,
                   const Kv__Request *request,
                   kv_session_end_fn end_fn,
                   void *arg);
/* NULL: no move is open, and no hidden key is left. */
const char *sim_shards_what_is_missing(struct sim_shards *shards);
/* Judges what spans shards, after the checks of each cluster. */
void sim_shards_check(struct sim_shards *shards);
/* Takes NULL. */
void sim_shards_free(struct sim_shards *shards);

/* --- load.c --- */
/* Chooses the tag of the next request. True: it has also drafted a write that is hard to move. */
bool sim_shards_draft(struct sim *front, struct kv_arena *arena, Kv__Request *request);
/* Fits a drafted request of the load, or an unpacked one of a follower, to shards. */
void sim_shards_aim(struct sim_shards *shards,
                    Kv__Request *request,
                    struct kv_call_options *options);
void sim_shards_aim_stream(struct sim *cluster, Kv__Request *request);
/* Gives some of the served slots that the load uses. False: there are none. */
bool sim_shards_choose_slots(struct sim *cluster, struct kv_slot_set *ret_slots);

/* --- movers.c --- */
void sim_movers_begin(struct sim_shards *shards);
void sim_movers_on_event(struct sim_shards *shards, const struct sim_event *event);
/* True: no mover lives, and none of their requests is still to arrive. */
bool sim_movers_are_gone(const struct sim_movers *movers);
void sim_movers_free(struct sim_movers *movers);

/* --- tap.c --- */
/* Notes the frames that a client sends, or is about to receive, in the history of the shard. */
void sim_tap(struct sim_client *client, const struct sim_conn *conn, struct kv_slice bytes);

/* --- watcher.c --- */
/* Opens a watch through the router, unless one is open. */
void sim_watcher_turn(struct sim_shards *shards);
void sim_watcher_check(struct sim_shards *shards);

/* --- restore.c --- */
/* Restores a snapshot of the machine, which is a past state of the cluster, and repairs it. */
void sim_restore_check(struct sim *cluster, struct kv_machine *machine);

#endif
