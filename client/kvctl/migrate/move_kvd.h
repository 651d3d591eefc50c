/* An import from etcd whose source is a kvd. etcd's API shows no types, TTLs, flags or long
 * strings. So each key is also looked up by kvd's own protocol, and is refused if its copy would
 * differ. Errors are kept in the import. */
#ifndef KV_KVCTL_MOVE_KVD_H
#define KV_KVCTL_MOVE_KVD_H

#include "client/kvctl/config/fetch.h"
#include "client/kvctl/migrate/move.h"

/* Zeroed: the source is no kvd, and the functions after init do nothing. */
struct kvctl_kvd_source {
    struct kvctl_move *move;
    struct kv_client *client;
    struct kv_arena arena;
    struct kvctl_document keys;  /* of the next look-up */
    struct kvctl_document found; /* by the last one, in order of keys */
    bool has_advised;
};

void kvctl_kvd_source_init(struct kvctl_kvd_source *kvd, struct kvctl_move *move);
void kvctl_kvd_source_deinit(struct kvctl_kvd_source *kvd);
/* Adds a key to the next look-up, and borrows it until then. */
void kvctl_kvd_source_add(struct kvctl_kvd_source *kvd, struct kv_slice key);
/* Reads the present attributes of these keys. */
void kvctl_kvd_source_look_up(struct kvctl_kvd_source *kvd);
/* Refuses a key of the last look-up if etcd's API shows only a part of it. False: it can be copied.
 */
bool kvctl_kvd_source_refuse(struct kvctl_kvd_source *kvd, struct kv_slice key);

#endif
