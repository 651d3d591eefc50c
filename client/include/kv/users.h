/* Users, roles and rights. All calls need kvd 0.9.0, and the role root unless they say otherwise
 * (KV_PERMISSION). Names have 1 to 128 characters of ASCII, without spaces, quotes, commas and
 * backslashes. Conventions (status, threads, memory, retries): kv/client.h. */
#ifndef KV_USERS_H
#define KV_USERS_H

#include <kv/client.h>

#ifdef __cplusplus
extern "C" {
#endif

/* A right to a range of keys, or of topics' names. */
struct kv_grant {
    struct kv_range_spec range;
    bool topics;
    bool read;
    bool write;
};

/* Applied in the order of the fields. A grant is added to one of the same range. A revoke takes the
 * named rights (none: all) from the grant of the same range. */
struct kv_grant_change {
    bool clear_keys; /* removes all grants of keys */
    bool clear_topics;
    const struct kv_grant *revoke;
    size_t n_revoke;
    const struct kv_grant *grant;
    size_t n_grant;
};

/* Which users or roles to list; NULL or zeros: from the first one on. */
struct kv_names_options {
    const char *name;  /* only this one; KV_NOT_FOUND */
    const char *after; /* those after this name: the last one of a list with `more` */
    uint64_t limit;    /* 0: what one reply holds */
    struct kv_call_options call;
};

/* ---------------------------------------------------------------- roles */

/* What is NULL or zero stays as it is. */
struct kv_role_change {
    bool if_absent;  /* else KV_EXISTS */
    bool if_present; /* else KV_NOT_FOUND */
    struct kv_grant_change grants;
    const bool *operate; /* settings, compaction, members, leadership, snapshots and quotas */
    const bool *audit;   /* every request of its users is in the audit log */
    struct kv_call_options call;
};
/* Creates or changes a role; change may be NULL. KV_NOT_FOUND: also a revoke without its grant.
 * KV_TOO_LARGE: there are 1000 roles, or the role has 256 grants. */
int kv_role_set(struct kv_client *client,
                const char *name,
                const struct kv_role_change *change,
                struct kv_error *ret_error) KV_MUST_CHECK;
/* Deletes a role, and takes it from its users. KV_NOT_FOUND. */
int kv_role_delete(struct kv_client *client,
                   const char *name,
                   const struct kv_call_options *options,
                   struct kv_error *ret_error) KV_MUST_CHECK;

struct kv_role_info {
    const char *name;
    size_t n_grants;
    const struct kv_grant *grants;
    bool operate;
    bool audit;
};
struct kv_role_list {
    size_t n_roles;
    const struct kv_role_info *roles;
    bool more;
    void *memory;
};
/* Lists roles by name, without the built-in role root. */
int kv_role_list(struct kv_client *client,
                 const struct kv_names_options *options,
                 struct kv_role_list *ret_list,
                 struct kv_error *ret_error) KV_MUST_CHECK;
void kv_role_list_free(struct kv_role_list *list);

/* ---------------------------------------------------------------- users */

/* What is NULL or zero stays as it is. A new user is enabled. */
struct kv_user_change {
    bool if_absent;       /* else KV_EXISTS */
    bool if_present;      /* else KV_NOT_FOUND */
    const char *password; /* 1 to 1024 bytes; the node hashes it */
    bool no_password;     /* removes the password */
    const bool *enabled;
    const bool *by_certificate; /* a client certificate with the user's name logs in */
    bool clear_roles;
    const char *const *remove_roles;
    size_t n_remove_roles;
    const char *const *add_roles;
    size_t n_add_roles;
    struct kv_grant_change grants;
    /* Limits as in struct kv_user_info. */
    const uint64_t *requests_per_s;
    const uint64_t *bytes_per_s;
    const uint64_t *leases;
    const uint64_t *watches;
    const uint64_t *work;       /* from release 0.13.0 on */
    const uint64_t *work_per_s; /* likewise */
    const char *redis_rules;
    bool logout; /* ends the user's logins and tokens */
    struct kv_call_options call;
    /* For a rotation, from release 0.13.0 on. A user has at most two passwords, and two stored
     * access keys. A key has an id of 20 upper-case letters and digits, and a secret of 32 to 64
     * characters of ASCII without spaces. */
    const char *remove_password;
    const char *add_password;
    const char *remove_access_key_id;
    const char *add_access_key_id;
    const char *add_access_key_secret;
};
/* Creates or changes a user; change may be NULL. `password` replaces all passwords, and each one
 * that goes ends its logins. Every user may change its own passwords. After `password` the client
 * goes on with that one; after `add_password` it needs kv_client_options.read_password.
 * KV_NOT_FOUND: also a role that does not exist, and a password or key to remove. KV_TOO_LARGE:
 * there are 10000 users, or the user would have over 32 roles, two passwords or two keys.
 * KV_CONDITION_FAILED: no user with the role root could log in afterwards. */
int kv_user_set(struct kv_client *client,
                const char *name,
                const struct kv_user_change *change,
                struct kv_error *ret_error) KV_MUST_CHECK;
/* Deletes a user; its leases stay until they expire. KV_NOT_FOUND, KV_CONDITION_FAILED. */
int kv_user_delete(struct kv_client *client,
                   const char *name,
                   const struct kv_call_options *options,
                   struct kv_error *ret_error) KV_MUST_CHECK;

struct kv_user_info {
    const char *name;
    uint64_t id; /* never given again */
    bool enabled;
    bool has_password;
    bool by_certificate;
    size_t n_roles;
    const char *const *roles;
    size_t n_grants;
    const struct kv_grant *grants; /* beside those of the roles */
    /* Limits; 0: none. Each node counts rates and watches for itself. */
    uint64_t requests_per_s;
    uint64_t bytes_per_s;
    uint64_t leases;
    uint64_t watches;
    uint64_t work; /* elements of one command, as the setting work-limit counts them */
    uint64_t work_per_s;
    const char *redis_rules; /* commands of the Redis port, as "+@all -flushall"; "": all */
    size_t n_passwords;
    size_t n_access_keys; /* stored ones */
    const char *const *access_key_ids;
};
struct kv_user_list {
    size_t n_users;
    const struct kv_user_info *users;
    bool more;
    void *memory;
};
/* Lists users by name. */
int kv_user_list(struct kv_client *client,
                 const struct kv_names_options *options,
                 struct kv_user_list *ret_list,
                 struct kv_error *ret_error) KV_MUST_CHECK;
void kv_user_list_free(struct kv_user_list *list);

struct kv_login_info {
    enum kv_users_mode mode;
    const struct kv_user_info *user; /* NULL: no login, or the administrator of a node */
    size_t n_roles;
    const struct kv_role_info *roles; /* of the user, without root */
    bool administrator;               /* logged in by admin.key */
    void *memory;
};
/* Tells the client's user and rights. Every user may call it. */
int kv_who_am_i(struct kv_client *client,
                const struct kv_call_options *options,
                struct kv_login_info *ret_info,
                struct kv_error *ret_error) KV_MUST_CHECK;
void kv_login_info_free(struct kv_login_info *info);

/* ---------------------------------------------------------------- switching users on */

/* Sets the mode, and ends all tokens. KV_USERS_ON needs a login with the role root in every mode,
 * and such a user that can log in (KV_CONDITION_FAILED). */
int kv_auth_set(struct kv_client *client,
                enum kv_users_mode mode,
                const struct kv_call_options *options,
                struct kv_error *ret_error) KV_MUST_CHECK;

/* Requests of one user that lacked the same right to names with the same first part. */
struct kv_auth_refusal {
    const char *user;        /* "": no login */
    const char *right;       /* read write subscribe publish lease operate root login */
    struct kv_bytes example; /* the first 64 bytes of the newest key, range or topic */
    const char *command;     /* of that request, as named in kv.proto */
    uint64_t count;
    uint64_t ago_ms; /* since the newest */
};
struct kv_auth_report {
    size_t n_refusals;
    const struct kv_auth_refusal *refusals;
    uint64_t others; /* requests that found no room among the rows */
    void *memory;
};
/* Tells what the node that answers would have refused in the mode KV_USERS_TRIAL. The leader counts
 * the writes. reset: the node forgets the rows afterwards. */
int kv_auth_report(struct kv_client *client,
                   bool reset,
                   const struct kv_call_options *options,
                   struct kv_auth_report *ret_report,
                   struct kv_error *ret_error) KV_MUST_CHECK;
void kv_auth_report_free(struct kv_auth_report *report);

#ifdef __cplusplus
}
#endif

#endif
