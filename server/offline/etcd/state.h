/* The state of a new cluster, made of a file of etcd: its keys, leases, roles and users. */
#ifndef KV_OFFLINE_ETCD_STATE_H
#define KV_OFFLINE_ETCD_STATE_H

#include "server/offline/etcd/keys.h"
#include "server/offline/state.h"

#include <stdio.h>

struct kv_etcd_state {
    struct kv_bolt bolt;
    unsigned minor_release; /* of etcd 3; 0: the cluster had not agreed on one */
    int64_t revision;
    uint64_t applied_index; /* of etcd's log */
    bool has_auth;
    uint64_t n_leases, n_roles, n_users; /* in the file */
    struct kv_machine *machine;          /* has all but the keys */
    struct kv_etcd_keys *keys;

    FILE *warnings;
    struct kv_state_view view;
    struct kv_error error; /* of the keys, while the view reads them */
};

/* Reads and checks the whole file, which it borrows. Each user, role or permission that kvd cannot
 * hold gets a warning. KV_UNSUPPORTED: another version of etcd; KV_TOO_LARGE: too many leases; the
 * errors of kv_bolt_open() and kv_bolt_walk(). The state needs kv_etcd_state_deinit() also after an
 * error, and must not move. */
int kv_etcd_state_init(struct kv_etcd_state *state,
                       int fd,
                       FILE *warnings,
                       struct kv_error *ret_error) KV_MUST_CHECK;
void kv_etcd_state_deinit(struct kv_etcd_state *state);
/* KV_TOO_LARGE: a key or value does not fit kvd. */
int kv_etcd_state_check_sizes(const struct kv_etcd_state *state,
                              struct kv_error *ret_error) KV_MUST_CHECK;
/* Takes a struct kv_etcd_state whose sizes are checked; as kv_restore.next. */
int kv_etcd_state_next(void *arg, struct kv_buf *raw, struct kv_error *ret_error) KV_MUST_CHECK;

/* --- for the files of this folder --- */
/* Runs a write as the administrator. Returns its status. */
int kv_etcd_state_run(struct kv_etcd_state *state,
                      Kv__Request *request,
                      struct kv_error *ret_error) KV_MUST_CHECK;
/* Prints one line to the state's warnings. */
void kv_etcd_state_warn(const struct kv_etcd_state *state, const char *format, ...) KV_PRINTF(2, 3);
/* Adds the roles and users, and switches users on if etcd had authentication (users.c). */
int kv_etcd_state_add_users(struct kv_etcd_state *state, struct kv_error *ret_error) KV_MUST_CHECK;

#endif
