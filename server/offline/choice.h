/* Which cluster `kvd restore` takes from a folder of backups. */
#ifndef KV_NODE_OFFLINE_CHOICE_H
#define KV_NODE_OFFLINE_CHOICE_H

#include "server/backups/lineages.h"

struct kv_restore_choice {
    struct kv_lineages lineages;
    uint64_t cluster_id; /* that the operator has named; 0: none */
    const char *set;     /* its newest backup, if that is a set; borrowed from `lineages` */
};

/* Reads the folder. If it has unrelated clusters, a warning on standard error lists them. `named`
 * is the text of --cluster-id, or NULL. KV_NOT_FOUND: the folder lacks that cluster; errors of
 * kv_lineages_read(). The caller deinitializes ret_choice->lineages, also after a failure. */
int kv_restore_choose(const char *folder,
                      const char *named,
                      struct kv_restore_choice *ret_choice,
                      struct kv_error *ret_error) KV_MUST_CHECK;

#endif
