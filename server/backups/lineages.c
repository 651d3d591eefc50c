#include "server/backups/lineages.h"

#include "common/format.h"
#include "proto/frame.h"
#include "server/backups/set.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

/* ---------------------------------------------------------------- grouping */

static bool
belongs(const struct kv_lineage *lineage, const struct kv_folder_backup *head, uint64_t sharded_id)
{
    const struct kv_folder_backup *last = &lineage->head;

    if (sharded_id != 0 && sharded_id == lineage->sharded_id) {
        return true;
    }
    if (head->cluster_id != last->cluster_id) {
        return ((head->cluster_id ^ last->cluster_id) & KV_LINEAGE_MASK) == 0;
    }
    /* A cluster that is founded again with the same id has an earlier state at a later date. */
    return kv_folder_precedes(last, head) ||
           (kv_folder_precedes(head, last) && head->first.time_ms <= last->first.time_ms);
}

/* sharded_id 0: it is no set. */
static void add(struct kv_lineages *lineages,
                const char *name,
                const struct kv_folder_backup *head,
                uint64_t sharded_id)
{
    struct kv_lineage_backup *backup = &lineages->backups[lineages->n_backups++];
    struct kv_lineage *lineage = NULL;

    for (size_t i = lineages->n; i-- > 0 && !lineage;) {
        lineage = belongs(&lineages->items[i], head, sharded_id) ? &lineages->items[i] : NULL;
    }
    lineage = lineage ? lineage : &lineages->items[lineages->n++];
    *backup = (struct kv_lineage_backup){
        .is_set = sharded_id != 0, .cluster_id = head->cluster_id, .lineage = lineage};
    kv_format(backup->name, sizeof backup->name, "%s", name);
    lineage->newest = backup;
    lineage->head = *head;
    lineage->sharded_id = sharded_id != 0 ? sharded_id : lineage->sharded_id;
    lineage->n_backups++;
}

static int read_set(const struct kv_lineages *lineages,
                    const char *name,
                    enum kv_folder_depth depth,
                    struct kv_backup_set *ret_set)
{
    struct kv_error unused;
    char path[PATH_MAX];

    *ret_set = (struct kv_backup_set){.n_files = 0};
    snprintf(path, sizeof path, "%s/%s", lineages->path, name);
    return kv_backup_set_read(path, depth, ret_set, &unused);
}

static void add_set(struct kv_lineages *lineages, const char *name)
{
    struct kv_backup_set set;

    (void)read_set(lineages, name, KV_FOLDER_HEADS, &set);
    if (set.head.cluster_id != 0) {
        add(lineages, name, &set.head, set.sharded_id);
    } else {
        struct kv_lineage_backup *backup = &lineages->backups[lineages->n_backups++];

        backup->is_set = true;
        kv_format(backup->name, sizeof backup->name, "%s", name);
    }
}

int kv_lineages_read(const char *path, struct kv_lineages *ret_lineages, struct kv_error *ret_error)
{
    struct kv_lineages lineages = {.path = path};
    struct kv_backup_set_list sets = {.n = 0};
    struct kv_folder folder = {0};
    int status = kv_folder_read(path, KV_FOLDER_HEADS, &folder, ret_error);

    status = status ? status : kv_backup_set_list(path, &sets, ret_error);
    if (status != 0) {
        goto out;
    }
    lineages.backups = calloc(folder.n_sound + sets.n + 1, sizeof *lineages.backups);
    lineages.items = calloc(folder.n_sound + sets.n + 1, sizeof *lineages.items);
    if (!lineages.backups || !lineages.items) {
        kv_lineages_deinit(&lineages);
        status = kv_error_set(ret_error, KV_NO_MEMORY, "no memory");
        goto out;
    }
    for (size_t i = 0, k = 0; i < folder.n_sound || k < sets.n;) {
        if (i < folder.n_sound &&
            (k == sets.n || folder.backups[i].name_ms <= sets.names[k].time_s * 1000)) {
            add(&lineages, folder.backups[i].name, &folder.backups[i], 0);
            i++;
        } else {
            add_set(&lineages, sets.names[k++].text);
        }
    }
    *ret_lineages = lineages;

out:
    free(sets.names);
    kv_folder_deinit(&folder);
    return status;
}

void kv_lineages_deinit(struct kv_lineages *lineages)
{
    free(lineages->backups);
    free(lineages->items);
    *lineages = (struct kv_lineages){0};
}

/* ---------------------------------------------------------------- keys */

static void count(const struct kv_lineages *lineages, const struct kv_lineage_backup *backup)
{
    struct kv_lineage *lineage = backup->lineage;
    struct kv_folder_backup file;
    struct kv_backup_set set;

    if (backup->is_set && read_set(lineages, backup->name, KV_FOLDER_KEYS, &set) == 0) {
        lineage->counted = backup;
        lineage->keys = set.keys;
    } else if (!backup->is_set &&
               kv_folder_read_one(lineages->path, backup->name, KV_FOLDER_KEYS, &file) == 0) {
        lineage->counted = backup;
        lineage->keys = file.keys;
        lineage->is_log_uncounted = file.is_log_uncounted;
    }
}

void kv_lineages_count(struct kv_lineages *lineages)
{
    for (size_t i = lineages->n_backups; i-- > 0;) {
        if (lineages->backups[i].lineage && !lineages->backups[i].lineage->counted) {
            count(lineages, &lineages->backups[i]);
        }
    }
}

void kv_lineages_print(const struct kv_lineages *lineages, FILE *out)
{
    for (size_t i = 0; i < lineages->n; i++) {
        const struct kv_lineage *lineage = &lineages->items[i];
        const struct kv_lineage_backup *shown =
            lineage->counted ? lineage->counted : lineage->newest;

        fputs("  ", out);
        if (lineage->counted) {
            kv_folder_print_keys(shown->cluster_id, lineage->keys, lineage->is_log_uncounted, out);
        } else {
            fprintf(out, "cluster %" PRIu64 ", unusable", shown->cluster_id);
        }
        fprintf(out,
                ", %zu backup%s until %s\n",
                lineage->n_backups,
                lineage->n_backups == 1 ? "" : "s",
                shown->name);
    }
}

/* ---------------------------------------------------------------- choosing */

const struct kv_lineage_backup *kv_lineages_find(const struct kv_lineages *lineages,
                                                 uint64_t cluster_id)
{
    const struct kv_lineage_backup *damaged = NULL;

    for (size_t i = lineages->n_backups; i-- > 0;) {
        const struct kv_lineage_backup *backup = &lineages->backups[i];

        if (backup->cluster_id == cluster_id) {
            return damaged && backup->is_set ? damaged : backup;
        }
        damaged = damaged || backup->lineage ? damaged : backup;
    }
    return NULL;
}

int kv_lineages_check(const struct kv_lineages *lineages,
                      const char *name,
                      uint64_t cluster_id,
                      struct kv_error *ret_error)
{
    const struct kv_lineage *taken = NULL;

    for (size_t i = 0; i < lineages->n_backups && !taken; i++) {
        taken = strcmp(lineages->backups[i].name, name) == 0 ? lineages->backups[i].lineage : NULL;
    }
    for (size_t i = 0; taken && taken->counted && i < lineages->n; i++) {
        const struct kv_lineage *other = &lineages->items[i];

        if (other->newest < taken->newest && other->keys > 0 &&
            taken->keys <= (other->keys - 1) / KV_LINEAGE_KEYS_RATIO &&
            (cluster_id == 0 || other->newest->cluster_id == cluster_id)) {
            return kv_error_set(ret_error,
                                KV_NOT_FOUND,
                                "nothing was restored: %s has under a hundredth of the keys of "
                                "%s, which is of an unrelated cluster. Name a backup%s",
                                taken->counted->name,
                                other->counted->name,
                                other->newest->cluster_id == taken->newest->cluster_id
                                    ? ", or a time with --to"
                                    : ", or a cluster with --cluster-id");
        }
    }
    return 0;
}
