/* The check of slots: one for all commands and protocols, against the table of the state in which
 * the command runs (docs/internals/shards/slots.md). Core thread, unless a function says more. */
#ifndef KV_MACHINE_SLOTS_H
#define KV_MACHINE_SLOTS_H

#include "server/machine/store/shards/shards.h"
#include "server/machine/store/store.h"

struct kv_machine;
struct kv_machine_settings;

/* Borrowed until the next command is applied. NULL: the cluster has no shards. */
const struct kv_shards *kv_machine_shards(const struct kv_machine *machine);
const struct kv_shard_table *kv_machine_shard_table(const struct kv_machine *machine);

/* Judges a valid request; of a group each operation, up to the first refusal. Without a table, or
 * on trial, all pass. The caller initialises the hint. Any thread. KV_MOVED, KV_SPREAD. */
int kv_slots_judge(const struct kv_shard_table *table,
                   const Kv__Request *request,
                   struct kv_refusal *refusal) KV_MUST_CHECK;
/* The same for one need, such as that of a watch or a subscription. */
int kv_slots_judge_need(const struct kv_shard_table *table,
                        const struct kv_need *need,
                        struct kv_refusal *refusal) KV_MUST_CHECK;

/* As these two, with the machine's table, and on trial with a report. For what the machine does not
 * answer itself. May be called while a command has paused. */
int kv_machine_check_slots(struct kv_machine *machine,
                           const Kv__Request *request,
                           struct kv_refusal *refusal) KV_MUST_CHECK;
int kv_machine_check_need_slot(struct kv_machine *machine,
                               uint64_t identity,
                               Kv__Request__CommandCase command,
                               const struct kv_need *need,
                               struct kv_refusal *refusal) KV_MUST_CHECK;

/* What stands in the way of the mode on, as in ShardRefusal. Borrowed during the call. */
struct kv_slot_refusal {
    const char *reason; /* static */
    const char *user;
    Kv__Request__CommandCase command; /* not set for the state */
    struct kv_slice example, other;
    uint64_t count;
};
typedef void (*kv_slot_trial_fn)(void *arg, const struct kv_slot_refusal *refusal);
/* On trial fn gets the requests that this node is asked, and that the mode on would refuse. */
void kv_machine_on_slot_trial(struct kv_machine *machine, kv_slot_trial_fn fn, void *arg);
/* Calls fn once if there are leased keys outside home, and once if there are retained topics. The
 * example may be empty. Not while a command has paused. */
void kv_machine_find_outside_home(struct kv_machine *machine, kv_slot_trial_fn fn, void *arg);

enum { KV_LINK_MESSAGES_MAX = 1024 }; /* of a LinkPublish */

/* Tells whether plain pub/sub spans the shards. Takes NULL. */
static inline bool kv_slots_share_messages(const struct kv_shard_table *table)
{
    return table && table->is_linked && table->number != 0 && !table->needs_repair;
}

/* As kv_check_range(), for a command whose range may list slots. Pure. */
int kv_check_listed_range(const Kv__KeyRange *range,
                          const struct kv_machine_settings *settings,
                          struct kv_error *ret_error) KV_MUST_CHECK;

/* --- for commands, in a store with shards --- */
/* Checks the request that is about to run. KV_MOVED, KV_SPREAD. */
int kv_slots_check(struct kv_machine *machine,
                   const Kv__Request *request,
                   struct kv_refusal *refusal) KV_MUST_CHECK;
/* Begins that request, or an operation of it if it is a group. */
void kv_slots_enter(struct kv_machine *machine, const Kv__Request *request);
/* Checks a call of a script. KV_SPREAD. KV_MOVED: it is the first name of the request. */
int kv_slots_check_call(struct kv_machine *machine,
                        const Kv__Request *call,
                        struct kv_refusal *refusal) KV_MUST_CHECK;
/* Tells whether a Publish lies outside the slot of its transaction or script. */
bool kv_slots_is_stray(struct kv_machine *machine, const Kv__Request *publish);

#endif
