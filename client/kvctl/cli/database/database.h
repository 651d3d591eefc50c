/* Inside kvctl: --db N, which confines commands to one database of the Redis port.
 *
 * Commands know a key by its *name*, as a client of Redis does. The cluster knows the *stored key*
 * (proto/keyspace.h). While a command runs in a database, a filter of its client turns the names of
 * each kv_call() into stored keys, and the stored keys of the reply into names. Code that sends
 * requests in another way calls the same translation: batches, watches and routing.
 *
 * Database 0 is not the whole store: the other databases lie in the middle of its keys. */
#ifndef KV_KVCTL_DATABASE_H
#define KV_KVCTL_DATABASE_H

#include "client/kvctl/cli/cli.h"
#include "client/lib/blocking.h"
#include "common/limits.h"

/* The largest request of the shortest keys, with a prefix and a message for each. */
#define KVCTL_DATABASE_ARENA_BYTES_MAX (64 * (size_t)KV_REQUEST_BYTES_MAX)

struct kvctl_database {
    struct kv_call_filter filter;
    uint8_t number;
};

/* --- choice.c; an int is an enum kvctl_exit --- */
/* Reads --db or KVCTL_DB into the login. */
int kvctl_database_choose(struct kvctl *kvctl);
/* Returns the database in which the command runs; NULL: none is chosen, or it needs none. */
const struct kvctl_database *kvctl_database_for(const struct kvctl *kvctl);
/* Refuses a command that cannot run in the chosen database. */
int kvctl_database_check(struct kvctl *kvctl);
/* Sets kvctl->database, and the filter of kvctl's client if it has one. Takes NULL. */
void kvctl_database_enter(struct kvctl *kvctl, const struct kvctl_database *database);
/* Returns the database whose filter the client has, or NULL. */
const struct kvctl_database *kvctl_database_of(const struct kv_client *client);

/* --- translate.c; with a NULL database these change nothing --- */
/* Returns a database with its filter. */
struct kvctl_database kvctl_database_make(uint8_t number);
/* Replaces *request by one with stored keys, which lies in the arena and borrows from the former.
 * KV_INVALID: it cannot be confined to the database. KV_NO_MEMORY. */
int kvctl_database_request(const struct kvctl_database *database,
                           struct kv_arena *arena,
                           const Kv__Request **request,
                           struct kv_error *ret_error) KV_MUST_CHECK;
/* The same for a range. A range of database 0 may still include keys of other databases. */
int kvctl_database_range(const struct kvctl_database *database,
                         struct kv_arena *arena,
                         struct kv_range_spec *range,
                         struct kv_error *ret_error) KV_MUST_CHECK;
/* Turns the keys of an owned reply into names, and removes the rows of other databases. */
void kvctl_database_reply(const struct kvctl_database *database, Kv__Reply *reply);
/* Turns a stored key into its name. False: it is of another database. */
bool kvctl_database_name(const struct kvctl_database *database, struct kv_bytes *key);

#endif
