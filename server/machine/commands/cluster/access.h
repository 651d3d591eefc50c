/* The check of rights: one for all commands and protocols, against the users of the state in which
 * the command runs (docs/internals/access.md). Core thread. */
#ifndef KV_MACHINE_ACCESS_H
#define KV_MACHINE_ACCESS_H

#include "proto/needs.h"

struct kv_machine;
struct kv_quotas;
struct kv_users;

/* Borrowed until the next command is applied. */
const struct kv_users *kv_machine_users(const struct kv_machine *machine);
const struct kv_quotas *kv_machine_quotas(const struct kv_machine *machine);

/* Checks a valid request that the machine does not answer itself. May be called while a command
 * has paused, unless the request names a lease. KV_UNAUTHENTICATED, KV_PERMISSION. */
int kv_machine_check_request(struct kv_machine *machine,
                             const Kv__Request *request,
                             struct kv_error *ret_error) KV_MUST_CHECK;
/* The same for one need of a command. */
int kv_machine_check_need(struct kv_machine *machine,
                          uint64_t identity,
                          Kv__Request__CommandCase command,
                          const struct kv_need *need,
                          struct kv_error *ret_error) KV_MUST_CHECK;

/* A request that the mode AUTH_TRIAL lets pass. Borrowed for the call. */
struct kv_trial_refusal {
    const char *user;  /* "": no login */
    const char *right; /* static; as in AuthRefusal of kv.proto */
    struct kv_slice name;
    Kv__Request__CommandCase command;
};
/* Sets the function that gets those of reads, and of writes whose reply is wanted. */
typedef void (*kv_trial_fn)(void *arg, const struct kv_trial_refusal *refusal);
void kv_machine_on_trial(struct kv_machine *machine, kv_trial_fn fn, void *arg);

/* Sets the function that gets the work of each command whose user has a rate of work. */
typedef void (*kv_work_fn)(void *arg, uint64_t identity, uint64_t work, bool is_write);
void kv_machine_on_work(struct kv_machine *machine, kv_work_fn fn, void *arg);

#endif
