/* Users, roles and what commands need of them, as kv.proto describes it. The code is naive and
 * shares nothing with proto/needs.c or server/machine/access: it walks lists of grants, and finds
 * the keys of a command by the names of its fields. */
#ifndef KV_TESTS_SIM_POLICY_H
#define KV_TESTS_SIM_POLICY_H

#include "common/bytes.h"
#include "proto/kv.pb-c.h"

enum {
    POLICY_HOLDERS_MAX = 32,
    POLICY_GRANTS_MAX = 64,
    POLICY_ROLES_MAX = 8,
    POLICY_PASSWORDS_MAX = 2,
    POLICY_TEXT_BYTES = 64,
    POLICY_ADMINISTRATOR = 1, /* identity and id */
};
enum { POLICY_READ = 1, POLICY_WRITE = 2 };

/* The start of a key. Grants are shorter, so the rest of a key changes no comparison with them. */
struct policy_bound {
    uint8_t data[POLICY_TEXT_BYTES];
    size_t size;
};

/* From start to before end. An empty end is open. */
struct policy_range {
    struct policy_bound start, end;
};

struct policy_grant {
    struct policy_range range;
    bool topics;
    unsigned rights;
};

/* A user or a role. */
struct policy_holder {
    char name[POLICY_TEXT_BYTES];
    bool is_role;
    struct policy_grant grants[POLICY_GRANTS_MAX];
    size_t n_grants;
    bool operates; /* of a role; the rest is of a user */
    uint64_t id, identity;
    bool is_enabled;
    struct policy_password {
        char verifier[POLICY_TEXT_BYTES];
        uint64_t identity; /* may be the user's own; 0: not given yet */
    } passwords[POLICY_PASSWORDS_MAX];
    size_t n_passwords;
    char roles[POLICY_ROLES_MAX][POLICY_TEXT_BYTES];
    size_t n_roles;
    uint64_t leases_max;
};

/* Zero-initialise. */
struct policy {
    Kv__AuthMode mode;
    struct policy_holder holders[POLICY_HOLDERS_MAX];
    size_t n_holders;
    uint64_t n_identities; /* given so far */
};

/* Applies a command that was answered OK. Commands about other things change nothing. */
void policy_apply(struct policy *policy, const Kv__Request *request);

/* NULL: the identity is the administrator's, or no enabled user has it. */
const struct policy_holder *policy_user(const struct policy *policy, uint64_t identity);
/* Returns the id that owns the sessions and leases of the identity; 0: none. */
uint64_t policy_owner(const struct policy *policy, uint64_t identity);
/* True: users are on, and the identity stands for no user. */
bool policy_is_stranger(const struct policy *policy, uint64_t identity);
/* True: no grant limits the identity. */
bool policy_is_free(const struct policy *policy, uint64_t identity);
bool policy_may(const struct policy *policy,
                uint64_t identity,
                struct kv_slice key,
                unsigned rights);
bool policy_may_write_all(const struct policy *policy, uint64_t identity);

/* Answers whether the identity may use the lease. */
typedef bool (*policy_lease_fn)(const void *arg, uint64_t identity, int64_t lease_id);
/* Returns 0, KV_UNAUTHENTICATED or KV_PERMISSION for the request and its identity. The request may
 * be invalid. */
int policy_judge(const struct policy *policy,
                 const Kv__Request *request,
                 policy_lease_fn may_use_lease,
                 const void *arg);

#endif
