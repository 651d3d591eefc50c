/* The clusters whose backups and sets are in one folder. A lineage is a cluster with those that
 * were restored from it. Clusters of two lineages are unrelated: after the loss of all volumes, the
 * nodes begin an empty cluster, and its backups are the newest.
 *
 * A restore before release 0.12.0 drew a whole new id, so such a cluster counts as unrelated. This
 * module changes no file, and is synchronous. */
#ifndef KV_BACKUPS_LINEAGES_H
#define KV_BACKUPS_LINEAGES_H

#include "server/backups/folder.h"

/* A restore refuses the newest lineage if another one has more than so many times its keys. */
enum { KV_LINEAGE_KEYS_RATIO = 100 };

/* A backup or a set. */
struct kv_lineage_backup {
    char name[48];
    bool is_set;
    uint64_t cluster_id;        /* of a set: its first shard's; 0: the set is too damaged to tell */
    struct kv_lineage *lineage; /* NULL without a cluster_id */
};

struct kv_lineage {
    const struct kv_lineage_backup *newest;
    struct kv_folder_backup head; /* of `newest`, or of its first file */
    uint64_t sharded_id;          /* of its newest set; 0: it has none */
    size_t n_backups;
    /* From kv_lineages_count(): */
    const struct kv_lineage_backup *counted; /* the newest that can be read; NULL: none can */
    uint64_t keys;
    bool is_log_uncounted; /* as in struct kv_folder_backup */
};

struct kv_lineages {
    const char *path;                  /* borrowed */
    struct kv_lineage_backup *backups; /* from old to new */
    struct kv_lineage *items;          /* by their first backup */
    size_t n_backups, n;
};

/* Reads the heads of the files. Errors of kv_folder_read(). */
int kv_lineages_read(const char *path,
                     struct kv_lineages *ret_lineages,
                     struct kv_error *ret_error) KV_MUST_CHECK;
void kv_lineages_deinit(struct kv_lineages *lineages);
/* Reads the number of keys of each lineage. */
void kv_lineages_count(struct kv_lineages *lineages);
/* Prints a line for each lineage, after kv_lineages_count(). */
void kv_lineages_print(const struct kv_lineages *lineages, FILE *out);
/* Returns the newest backup of that very cluster, or a later set that may be of it; NULL: the
 * folder has no backup of the cluster. */
const struct kv_lineage_backup *kv_lineages_find(const struct kv_lineages *lineages,
                                                 uint64_t cluster_id);
/* Checks that the backup of that name may be restored although nobody has named it. KV_NOT_FOUND:
 * an earlier lineage has far more keys. cluster_id not 0: only lineages with that id are compared,
 * because the option `cluster-id` gives an empty cluster the id of the lost one. */
int kv_lineages_check(const struct kv_lineages *lineages,
                      const char *name,
                      uint64_t cluster_id,
                      struct kv_error *ret_error) KV_MUST_CHECK;

#endif
