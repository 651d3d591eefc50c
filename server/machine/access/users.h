/* Users, roles and the cluster's mode. Part of the state, without history: changed by committed
 * entries only. This is the table; the commands are in commands/cluster/user.c and
 * commands/cluster/role.c, the check in commands/cluster/access.c. Core thread. Without memory the
 * process ends (machine.h). */
#ifndef KV_MACHINE_USERS_H
#define KV_MACHINE_USERS_H

#include "server/machine/access/rights.h"
#include "server/machine/access/secrets.h"

enum { KV_USERS_RECENT = 256 };

/* A message of kv.proto in both forms. */
struct kv_stored {
    ProtobufCMessage *message;
    uint8_t *packed;
    size_t size;
    uint64_t hash;
};

struct kv_user {
    const Kv__User *record; /* the message of `stored` */
    struct kv_stored stored;
    struct kv_secrets secrets; /* not in the record */
    uint64_t n_leases;         /* that the user owns; follows from the leases */
    uint64_t n_sessions;       /* likewise */
    struct kv_rights *rights;  /* NULL: not merged yet */
};

struct kv_users_role {
    const Kv__Role *record;
    struct kv_stored stored;
};

struct kv_user_identity {
    uint64_t identity;
    struct kv_user *user;
};

/* Zero-initialise. */
struct kv_users {
    Kv__AuthMode mode;
    uint64_t revision;    /* rises with each change of this table, or of a quota's limits */
    uint64_t last_number; /* given as an id or identity; 0: none */
    bool root_added;      /* RoleSet.root_added */
    bool has_secret;
    uint8_t secret[KV_TOKEN_SECRET_BYTES];
    /* Two orders of the same users; NULL until there is one. */
    struct kv_user **by_name, **by_id;
    size_t n;
    struct kv_user_identity *identities; /* all that kv_secrets_identities() lists, ascending */
    size_t n_identities;
    size_t n_access_keys;
    struct kv_users_role **roles; /* by name */
    size_t n_roles;
    struct kv_user *nobody; /* of a client without a login; NULL: such a client is refused */
    uint64_t bytes;         /* packed, of users and roles */
    uint64_t hash;          /* sum over users and roles */
    uint64_t rights_bytes;  /* of the merged rights; not of the state */
    struct kv_user_identity recent[KV_USERS_RECENT]; /* found before, by identity modulo its size */
};

void kv_users_deinit(struct kv_users *users);

/* These return NULL when there is none. */
struct kv_user *kv_users_find(const struct kv_users *users, const char *name);
struct kv_user *kv_users_find_id(const struct kv_users *users, uint64_t id);
struct kv_user *kv_users_find_identity(const struct kv_users *users, uint64_t identity);
/* Returns the enabled user that a request with this identity comes from. */
struct kv_user *kv_users_identify(struct kv_users *users, uint64_t identity);
struct kv_users_role *kv_users_find_role(const struct kv_users *users, const char *name);
/* These return the place in by_name, or roles, of the first name that is not less. */
size_t kv_users_place(const struct kv_users *users, const char *name);
size_t kv_users_role_place(const struct kv_users *users, const char *name);

/* Notes that the user with this id, if there is one, has one lease more (sign 1) or less (-1). */
void kv_users_count_lease(struct kv_users *users, uint64_t owner, int sign);
void kv_users_count_session(struct kv_users *users, uint64_t owner, int sign);
/* Returns a number that no id or identity has had. */
uint64_t kv_users_new_number(struct kv_users *users);
/* Copies a user into the place of the one with the same name, which has the same id, or adds one.
 * The record and the secrets may borrow from the former one. There is room. */
void kv_users_put(struct kv_users *users, const Kv__User *record, const struct kv_secrets *secrets);
void kv_users_remove(struct kv_users *users, struct kv_user *user);
/* As kv_users_put(). */
void kv_users_put_role(struct kv_users *users, const Kv__Role *record);
/* Also takes the role from its users. */
void kv_users_remove_role(struct kv_users *users, struct kv_users_role *role);

/* Returns the user's rights, borrowed until the next call of a function here that changes or merges
 * anything. */
struct kv_rights *kv_users_rights(struct kv_users *users, struct kv_user *user);
bool kv_user_has_role(const Kv__User *user, const char *role);

/* KV_INVALID. what: "user" or "role". */
int kv_users_check_name(const char *name,
                        const char *what,
                        struct kv_error *ret_error) KV_MUST_CHECK;

/* The mode and root_added as one number, for snapshots and the state hash. */
enum { KV_USERS_ROOT_ADDED = 256 };
static inline uint64_t kv_users_switches(const struct kv_users *users)
{
    return (uint64_t)users->mode | (users->root_added ? KV_USERS_ROOT_ADDED : 0);
}
/* Returns the part of the state hash; 0 until the first change. */
uint64_t kv_users_hash(const struct kv_users *users);
/* Asserts A1. */
void kv_users_check_invariants(const struct kv_users *users);

#endif
