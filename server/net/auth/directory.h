/* The directory: a copy of the users and quotas for the network threads (docs/internals/login.md).
 * The core makes a new one after each change. A directory never changes, and any thread may read
 * it. It decides logins and admission; the state machine decides rights. */
#ifndef KV_NET_DIRECTORY_H
#define KV_NET_DIRECTORY_H

#include "common/limits.h"
#include "proto/kv.pb-c.h"
#include "server/machine/access/secrets.h"
#include "server/net/auth/directory_state.h"

struct kv_directory_roles;
struct kv_directory_slot;
struct kv_machine;
struct kv_prefix_set;
struct kv_rights;

/* Directories share the entry of a user that has not changed. */
struct kv_directory_user {
    uint64_t id;
    uint64_t identity; /* its own; a password or key may have another */
    const char *name;
    const char *redis_rules; /* as in kv.proto */
    bool enabled;
    bool by_certificate;
    bool is_root;
    bool operates;   /* by a role; also root */
    bool is_audited; /* by a role */
    /* UserLimits of kv.proto; 0: no limit. */
    uint64_t requests_per_s, bytes_per_s, leases, watches, work, work_per_s;
    struct kv_user_state *state;
    struct kv_secrets secrets;
    /* The rest belongs to directory.c. */
    atomic_size_t references;
    struct kv_slice record; /* the packed User */
    uint64_t record_hash;
    uint64_t name_hash;
    char texts[];
};

struct kv_directory_quota {
    struct kv_slice prefix;
    uint64_t requests_per_s;                 /* 0: no limit */
    const struct kv_directory_quota *parent; /* of the longest prefix of this prefix; may be NULL */
    struct kv_prefix_state *state;
};

struct kv_directory {
    uint64_t number; /* begins at 1, and rises with each directory */
    uint32_t machine_version;
    /* The node has not applied the entry that switches users on. The mode is AUTH_ON, and there is
     * no user. */
    bool is_closed;
    Kv__AuthMode mode;
    bool has_secret;
    uint8_t secret[KV_TOKEN_SECRET_BYTES];
    struct kv_directory_user **users; /* by id */
    size_t n_users;
    const struct kv_directory_user *nobody; /* of clients without a login; may be NULL */
    struct kv_directory_quota *quotas;      /* by prefix */
    size_t n_quotas;
    bool has_users_or_quotas;
    bool has_prefix_rates;
    struct kv_prefix_set *reach; /* as of kv_prefixes_reach() */
    /* The rest belongs to directory.c. */
    atomic_size_t references;
    uint64_t users_revision;
    uint64_t roles_hash;
    struct kv_directory_roles *roles; /* NULL in the first directory */
    struct kv_directory_slot *slots;  /* by names, identities and ids of keys; open addressing */
    size_t slot_mask;
    uint8_t *prefixes;
};

/* Returns the owned directory of a cluster without users. NULL: no memory. */
struct kv_directory *kv_directory_new(void);
/* Returns the owned, closed directory that follows `former`. Without memory the process ends. */
struct kv_directory *kv_directory_closed(const struct kv_directory *former);
/* Tells whether the machine has what the directory says. On the core. */
bool kv_directory_is_current(const struct kv_directory *directory,
                             const struct kv_machine *machine);
/* Returns the owned directory that follows `former`. On the core. Without memory the process ends.
 */
struct kv_directory *kv_directory_next(const struct kv_directory *former,
                                       const struct kv_machine *machine);
/* Adds a reference, and returns the directory. */
struct kv_directory *kv_directory_hold(struct kv_directory *directory);
/* Takes NULL. */
void kv_directory_release(struct kv_directory *directory);

/* These borrow from the directory, and return NULL when there is none. */
/* Also finds a disabled user. */
const struct kv_directory_user *kv_directory_find(const struct kv_directory *directory,
                                                  struct kv_slice name);
/* Finds the enabled user that has this identity now. */
const struct kv_directory_user *kv_directory_identify(const struct kv_directory *directory,
                                                      uint64_t identity);
/* Finds the stored access key with this id, of an enabled user. */
const struct kv_secrets_key *kv_directory_find_key(const struct kv_directory *directory,
                                                   struct kv_slice id);
/* Finds the quota with the longest prefix of the key. Its parents cover the key, too. */
const struct kv_directory_quota *kv_directory_quota_of(const struct kv_directory *directory,
                                                       struct kv_slice key);

/* Merges the grants of a user and its roles, for a front that narrows rights. Returns owned rights.
 * Without memory the process ends. */
struct kv_rights *kv_directory_rights(const struct kv_directory *directory,
                                      const struct kv_directory_user *user);

#endif
