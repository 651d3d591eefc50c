/* What one user may do: the grants of the user and the user's roles, merged. Immutable, and
 * independent of the table of users, so a long read can use it on another thread. References are
 * counted on the core's thread only. */
#ifndef KV_MACHINE_RIGHTS_H
#define KV_MACHINE_RIGHTS_H

#include "proto/needs.h"
#include "server/machine/access/spans.h"

struct kv_rights {
    size_t references;
    size_t bytes; /* of memory */
    bool is_root;
    bool operates;
    bool has_password;
    struct kv_spans read_keys, write_keys, read_topics, write_topics;
    char name[KV_USER_NAME_BYTES_MAX + 1];
    char redis_rules[]; /* for the calls of scripts */
};

#define KV_ROLE_ROOT "root"

/* Returns owned rights with one reference. roles: those of the user, without root. */
struct kv_rights *kv_rights_new(const Kv__User *user, const Kv__Role *const *roles, size_t n_roles);
/* Takes NULL. */
void kv_rights_release(struct kv_rights *rights);

/* Returns the rights (enum kv_right) that the user lacks of a need of keys or topics; 0: none. */
unsigned kv_rights_lack(const struct kv_rights *rights, const struct kv_need *need);

#endif
