/* Inside kvctl: catalogs. A catalog has the users, roles, quotas or other items of one kind: those
 * of a shard, or those that a file names. Each item has the request that would create it. Two items
 * are equal if these requests are, in any order of their grants.
 *
 * The passwords and access keys of a user are not in that request. A listing has their verifiers
 * and secrets only on a shard, so they are compared and sent by functions of their own. */
#ifndef KV_KVCTL_CATALOG_H
#define KV_KVCTL_CATALOG_H

#include "client/kvctl/shards/shards.h"

struct kvctl_item {
    ProtobufCBinaryData name; /* that of a user, role or setting is followed by a zero byte */
    Kv__Request *request;
    struct kv_slice canonical; /* the request, packed with its grants in order */
    union {
        Kv__ConfigEntry *setting;
        Kv__Quota *quota;
        Kv__Role *role;
        Kv__User *user; /* `passwords` is filled at each machine version */
    };
    size_t line;   /* of the file; 0: the item is in a cluster */
    void *details; /* for the owner of the catalog */
};

struct kvctl_catalog {
    struct kv_arena *arena; /* has the catalog, and all that it points to */
    struct kvctl_item *items;
    size_t n, capacity;
    bool is_incomplete; /* an item has found no memory */
};
/* For such an arena. The users of a shard take 16 MiB when packed, and 64 shards are the most. */
#define KVCTL_CATALOGS_BYTES_MAX (16384 * KV_MIB)

/* These add an item, which borrows its argument. They return it, valid until the next one.
 * NULL: no memory. */
struct kvctl_item *kvctl_catalog_add_setting(struct kvctl_catalog *catalog, Kv__ConfigEntry *entry);
struct kvctl_item *kvctl_catalog_add_quota(struct kvctl_catalog *catalog, Kv__Quota *quota);
struct kvctl_item *kvctl_catalog_add_protected(struct kvctl_catalog *catalog,
                                               ProtobufCBinaryData prefix);
struct kvctl_item *kvctl_catalog_add_role(struct kvctl_catalog *catalog, Kv__Role *role);
struct kvctl_item *kvctl_catalog_add_user(struct kvctl_catalog *catalog, Kv__User *user);
/* Orders the items by name, and then by line. */
void kvctl_catalog_sort(struct kvctl_catalog *catalog);
/* In a sorted catalog; NULL. */
const struct kvctl_item *kvctl_catalog_find(const struct kvctl_catalog *catalog,
                                            ProtobufCBinaryData name);

/* Tells whether all shards have one value. The others describe one shard's machines or past. */
bool kvctl_is_common_setting(const char *name);
/* Reads a sorted catalog into the arena. A kind that the machine version lacks is empty.
 * `all_settings` adds the settings that shards need not have in common. */
int kvctl_catalog_read(struct kvctl_shards *shards,
                       uint32_t shard,
                       enum kvctl_common kind,
                       bool all_settings,
                       struct kvctl_catalog *catalog) KV_MUST_CHECK;

static inline bool kvctl_items_equal(const struct kvctl_item *a, const struct kvctl_item *b)
{
    return kv_slice_equal(a->canonical, b->canonical);
}
/* Orders grants by their ranges alone. */
int kvctl_grants_compare(const Kv__Grant *a, const Kv__Grant *b);
/* Counts the passwords of `user` whose verifiers `other` lacks. Either may be NULL. */
size_t kvctl_passwords_missing(const Kv__User *user, const Kv__User *other);
/* Returns the user's key with this id; NULL. user may be NULL. */
const Kv__AccessKey *kvctl_find_access_key(const Kv__User *user, const char *id);
/* Compares the ids, and the secrets that both users show. `b` may be NULL, which has no key. */
bool kvctl_access_keys_equal(const Kv__User *a, const Kv__User *b);

/* A request with the memory that it points to. It also borrows from the items. */
struct kvctl_draft {
    Kv__Request request;
    union {
        Kv__UserSet user_set;
        Kv__UserDelete user_delete;
        Kv__RoleDelete role_delete;
        Kv__QuotaSet quota_set;
        Kv__Protect protect;
        Kv__LibraryDelete library_delete;
    };
};
/* Makes the request that creates the item, or replaces `former`. It leaves secrets as they are. */
void kvctl_draft_set(struct kvctl_draft *draft,
                     const struct kvctl_item *item,
                     const struct kvctl_item *former);
/* False: items of this kind are never deleted. */
bool kvctl_draft_delete(struct kvctl_draft *draft, const struct kvctl_item *item);
/* Make the UserSet name exactly the passwords, or the keys, of `user`. They use the fields of
 * machine version 13 only for a second password, and for a key of `user` or `former`. */
void kvctl_name_passwords(Kv__UserSet *set, const Kv__User *user);
void kvctl_name_access_keys(Kv__UserSet *set, const Kv__User *user, const Kv__User *former);

#endif
