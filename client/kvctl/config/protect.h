/* Inside kvctl: the commands on protected prefixes, and what imports say about keys outside them.
 */
#ifndef KV_KVCTL_PROTECT_H
#define KV_KVCTL_PROTECT_H

#include "client/kvctl/cli/cli.h"

#include <kv/elements.h>

extern const struct kvctl_group kvctl_protect_group;

/* Some keys: their number, and the first bytes that they all have. */
struct kvctl_stem {
    uint64_t n_keys;
    size_t size;
    uint8_t bytes[128];
};

/* The imported keys that a flush or eviction can delete. */
struct kvctl_exposure {
    struct kvctl *kvctl;
    bool has_asked;
    Kv__Reply *cache; /* the setting cache-prefix; owned. NULL: not known */
    struct kv_elements protected;
    struct kvctl_stem unprotected, evictable;
};

/* Notes an imported key. The first call asks the cluster; what it does not answer counts as unset.
 */
void kvctl_exposure_add(struct kvctl_exposure *exposure, struct kv_slice key);
/* Print a line to standard error if there are such keys. */
void kvctl_exposure_warn_of_eviction(const struct kvctl_exposure *exposure);
void kvctl_exposure_warn_of_flush(const struct kvctl_exposure *exposure);
/* Frees the replies, and forgets the keys. */
void kvctl_exposure_deinit(struct kvctl_exposure *exposure);

#endif
