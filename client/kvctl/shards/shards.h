/* Inside kvctl: what the commands on shards share. They talk to each shard without a router, since
 * they must work while the map is wrong. Functions return 0, or a status with shards->error. */
#ifndef KV_KVCTL_SHARDS_H
#define KV_KVCTL_SHARDS_H

#include "client/kvctl/cli/cli.h"
#include "client/kvctl/shards/plan.h"
#include "client/lib/shards/controller.h"
#include "common/limits.h"

#include <kv/async.h>
#include <uv.h>

/* In the place of a number: a cluster that is known by its endpoints alone. */
enum { KVCTL_SEED = 0 };

/* The way to one shard. */
struct kvctl_link {
    char endpoints[KVCTL_ENDPOINTS_BYTES]; /* for the next client */
    struct kv_async *async;                /* NULL: the next request opens one */
    bool is_stale;                         /* the client is replaced as soon as it is idle */
    bool is_anonymous;                     /* the cluster lacks kvctl's user, and needs no login */
    const char *password;                  /* in place of the login's; NULL: that one */
    Kv__Reply *reply;                      /* owned: of the last ShardGet; NULL: that has failed */
    struct kv_error fault;                 /* why the last survey has no state of the shard */
};

struct kvctl_shards {
    struct kvctl *kvctl;
    struct kv_error error;
    uint64_t sharded_id;
    const Kv__Shard *listed[KV_SHARDS_MAX + 1]; /* by the last survey */
    struct kvctl_states states;                 /* borrows from the links */
    bool with_counts;                           /* the caller sets it, for later states */
    /* The caller may set these. A shard that refuses the login's password is asked with them. */
    const char *other_passwords[KV_USER_PASSWORDS_MAX];
    void *arg; /* of kvctl_shards_run_with() */
    struct kvctl_link links[KV_SHARDS_MAX + 1];
    uv_loop_t loop;
    uv_timer_t timer;
    struct kv_client *lock_client;
    struct kv_lock *lock;
    bool lacks_lock; /* it could not be had, and is not tried again */
};

/* --- links.c --- */
/* Runs a command, and returns its exit code. `run` returns a status, which is printed here, or an
 * exit code whose reason it has printed. */
int kvctl_shards_run(struct kvctl *kvctl, int (*run)(struct kvctl_shards *shards));
int kvctl_shards_run_with(struct kvctl *kvctl, int (*run)(struct kvctl_shards *shards), void *arg);
/* Ends the link's connection, and gives it other endpoints. */
void kvctl_shards_point(struct kvctl_shards *shards, uint32_t shard, const char *endpoints);
/* Takes the members' addresses for the link's next client. */
void kvctl_shards_learn(struct kvctl_shards *shards, const Kv__Shard *shard);
/* Makes the seed's link, with its reply, that of the shard. */
void kvctl_shards_adopt(struct kvctl_shards *shards, uint32_t shard);
/* Sends a request that may be repeated. With ret_reply, returns an owned reply that has a result.
 */
int kvctl_shards_call(struct kvctl_shards *shards,
                      uint32_t shard,
                      const Kv__Request *request,
                      Kv__Reply **ret_reply) KV_MUST_CHECK;
/* Sends such a request without waiting for its answer, as soon as few others of the link wait for
 * theirs. Unless that fails, `fn` is called once: at the latest by kvctl_shards_flush(). */
int kvctl_shards_post(struct kvctl_shards *shards,
                      uint32_t shard,
                      const Kv__Request *request,
                      kv_async_fn fn,
                      void *arg) KV_MUST_CHECK;
/* Waits for the answers to all posted requests. KV_CLOSED: a signal has ended them. */
int kvctl_shards_flush(struct kvctl_shards *shards) KV_MUST_CHECK;
/* Waits. KV_CLOSED: a signal has come. */
int kvctl_shards_sleep(struct kvctl_shards *shards, int64_t time_ms) KV_MUST_CHECK;
/* Drives a mover to its end, and returns its error. */
int kvctl_shards_drive(struct kvctl_shards *shards,
                       const struct kv_mover_options *options,
                       struct kv_mover_progress *ret_progress) KV_MUST_CHECK;
/* Takes the lock home/shards. It only saves work, so a failure is a warning. */
void kvctl_shards_lock(struct kvctl_shards *shards);
void kvctl_shards_unlock(struct kvctl_shards *shards);
/* Prints a line to standard error. */
void kvctl_shards_note(struct kvctl_shards *shards, const char *format, ...) KV_PRINTF(2, 3);
/* Sets the error KV_CONDITION_FAILED. The arguments may quote the former error. */
int kvctl_shards_refuse(struct kvctl_shards *shards, const char *format, ...) KV_PRINTF(2, 3);

/* --- survey.c --- */
/* Reads the state of whatever cluster the link leads to, which lasts until the link's next one.
 * NULL: see shards->error. */
const Kv__ShardState *kvctl_shards_look(struct kvctl_shards *shards, uint32_t shard);
/* Reads the state into shards->states, if the cluster is that shard. */
int kvctl_shards_read(struct kvctl_shards *shards, uint32_t shard) KV_MUST_CHECK;
/* Reads the list of shards and their states. A shard without a state is no error. */
int kvctl_shards_survey(struct kvctl_shards *shards) KV_MUST_CHECK;
/* Fails unless the shard is listed, has a state and needs no repair. */
int kvctl_shards_check(struct kvctl_shards *shards, uint32_t shard) KV_MUST_CHECK;
/* Surveys, and checks each listed shard. */
int kvctl_shards_survey_all(struct kvctl_shards *shards) KV_MUST_CHECK;
/* Returns the slots that the shard claims. */
struct kv_slot_set kvctl_shards_slots(const struct kvctl_shards *shards, uint32_t shard);
bool kvctl_shards_has_slots(const struct kvctl_shards *shards, uint32_t shard);
/* Finds the slots that no shard claims, and those that several claim. False: there are none. */
bool kvctl_shards_find_odd(const struct kvctl_shards *shards,
                           struct kv_slot_set *ret_unowned,
                           struct kv_slot_set *ret_shared);
/* Returns the shard that has the cluster's id, or else one of its addresses; 0: none has. */
uint32_t kvctl_shards_find_in(const Kv__ShardMap *map, const Kv__Shard *cluster);
/* Sends the change of `set`; the other fields are filled in here. */
int kvctl_shards_set(struct kvctl_shards *shards, uint32_t shard, Kv__ShardSet set) KV_MUST_CHECK;
/* Surveys, and writes the hints to all shards that answer. A failure is a warning. */
void kvctl_shards_spread_hints(struct kvctl_shards *shards);
/* Reads the number of a shard. False: it has printed why the text is none. */
bool kvctl_shards_number(struct kvctl_shards *shards, const char *text, uint32_t *ret_shard);

#define KVCTL_CHANGE(TAG, name, value) \
    ((Kv__ShardSet){.change_case = KV__SHARD_SET__CHANGE_##TAG, .name = (value)})

/* --- catalog.c, sync.c --- */
/* What all shards have in common, in the order in which it is copied. */
enum kvctl_common {
    KVCTL_COMMON_SETTINGS,
    KVCTL_COMMON_QUOTAS,
    KVCTL_COMMON_PROTECTED,
    KVCTL_COMMON_FUNCTIONS,
    KVCTL_COMMON_ROLES,
    KVCTL_COMMON_USERS,
    KVCTL_COMMON_AUTH,
    KVCTL_N_COMMON,
};
const char *kvctl_common_name(enum kvctl_common kind);
/* Returns 1 if the shard differs from shard 1, else 0 or a status. */
int kvctl_shards_differ(struct kvctl_shards *shards, uint32_t shard, enum kvctl_common kind);
/* Copies settings, quotas and functions. `to` need not be a shard yet. */
int kvctl_shards_copy_setup(struct kvctl_shards *shards, uint32_t from, uint32_t to) KV_MUST_CHECK;
/* Copies roles, users and the mode of auth. */
int kvctl_shards_copy_access(struct kvctl_shards *shards, uint32_t from, uint32_t to) KV_MUST_CHECK;

/* --- members.c --- */
/* Fails unless the link leads to an empty cluster that can become a shard beside `model`. */
int kvctl_shards_check_new(struct kvctl_shards *shards,
                           uint32_t link,
                           const Kv__ShardState *model) KV_MUST_CHECK;
/* Makes the link's cluster that shard, with all that shards have in common with shard `from`. */
int kvctl_shards_join(struct kvctl_shards *shards, uint32_t from, uint32_t shard) KV_MUST_CHECK;

/* --- linking.c --- */
/* Tells whether the state of any shard says so. */
bool kvctl_shards_are_linked(const struct kvctl_shards *shards);
/* Links the shards with a new secret, after kvctl_shards_spread_hints(). A failure is a warning. */
void kvctl_shards_link(struct kvctl_shards *shards);
/* Writes whether the surveyed shards are linked, and the links that are broken. */
void kvctl_shards_list_links(struct kvctl_shards *shards, struct kvctl_out *out);
/* Runs `shard controller`, and returns its exit code. */
int kvctl_run_controller(struct kvctl *kvctl);
/* For a repair, before it changes the lists. Each live shard learns that the clusters on its list
 * are replaced, but for those in shards->states. */
int kvctl_shards_note_replaced(struct kvctl_shards *shards) KV_MUST_CHECK;

/* --- moves.c --- */
/* Moves all slots of the shard to the others. */
int kvctl_shards_drain(struct kvctl_shards *shards, uint32_t shard) KV_MUST_CHECK;

/* --- list.c --- */
/* Writes a list of pairs: the first and the last slot of each range. For JSON. */
void kvctl_out_slots(struct kvctl_out *out, const char *name, const struct kv_slot_set *slots);
/* Prints "shard N " and the text, or {"shard":N,"changed":...}. */
void kvctl_shards_tell(struct kvctl_shards *shards, uint32_t shard, bool changed, const char *text);

/* --- the commands, for kvctl_shards_run() --- */
int kvctl_shard_add(struct kvctl_shards *shards);
int kvctl_shard_cancel(struct kvctl_shards *shards);
int kvctl_shard_controller(struct kvctl_shards *shards);
int kvctl_shard_link(struct kvctl_shards *shards);
int kvctl_shard_list(struct kvctl_shards *shards);
int kvctl_shard_move(struct kvctl_shards *shards);
int kvctl_shard_rebalance(struct kvctl_shards *shards);
int kvctl_shard_remove(struct kvctl_shards *shards);
int kvctl_shard_repair(struct kvctl_shards *shards);
int kvctl_shard_report(struct kvctl_shards *shards);
int kvctl_shard_sync(struct kvctl_shards *shards);

#endif
