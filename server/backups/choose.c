/* Which backup of a folder leads to a moment. */
#include "server/backups/folder.h"

#include <inttypes.h>

static bool ends_after(const struct kv_folder_backup *a, const struct kv_folder_backup *b)
{
    return a->last.index != b->last.index ? a->last.index > b->last.index
                                          : a->last.time_ms > b->last.time_ms;
}

/* A backup that was saved beside a running `follow` begins later than that one, and ends earlier.
 */
static struct kv_folder_backup *find_newest(const struct kv_folder *folder)
{
    struct kv_folder_backup *newest = &folder->backups[folder->n_sound - 1];

    for (size_t i = folder->n_sound; i-- > 0 && folder->backups[i].lineage == newest->lineage;) {
        if (ends_after(&folder->backups[i], newest)) {
            newest = &folder->backups[i];
        }
    }
    return newest;
}

/* Returns the fault of a file that may have a newer state than the sound ones; NULL: none may. */
static const struct kv_error *find_doubt(const struct kv_folder *folder)
{
    const struct kv_folder_backup *followed = NULL; /* the last one that has a log */
    int64_t sound_ms = INT64_MIN;

    for (size_t i = 0; i < folder->n; i++) {
        const struct kv_folder_backup *backup = &folder->backups[i];
        const bool is_sound = i < folder->n_sound;

        if (is_sound) {
            sound_ms = backup->name_ms;
        } else if (backup->name_ms > sound_ms) {
            return &backup->fault;
        }
        if (backup->has_log && (is_sound || !followed || backup->name_ms > followed->name_ms)) {
            followed = backup;
        }
    }
    if (followed && followed->fault.status != 0) {
        return &followed->fault;
    }
    return followed && followed->log_fault.status != 0 ? &followed->log_fault : NULL;
}

/* Takes the newest backup that surely has the revision. In each lineage, the log that ends last
 * may also have it if its end is open. */
static struct kv_folder_backup *find_revision(const struct kv_folder *folder, int64_t revision)
{
    struct kv_folder_backup *longest = NULL;

    for (size_t i = folder->n_sound; i-- > 0;) {
        struct kv_folder_backup *backup = &folder->backups[i];

        if (backup->first.revision <= revision && revision <= backup->last.revision) {
            return backup;
        }
        if (backup->first.revision <= revision && (!longest || ends_after(backup, longest))) {
            longest = backup;
        }
        if (i == 0 || backup[-1].lineage != backup->lineage) {
            if (longest && longest->is_end_open) {
                return longest;
            }
            longest = NULL;
        }
    }
    return NULL;
}

static struct kv_folder_backup *find_time(const struct kv_folder *folder, int64_t time_ms)
{
    for (size_t i = folder->n_sound; i-- > 0;) {
        struct kv_folder_backup *backup = &folder->backups[i];

        if (backup->first.time_ms <= time_ms && time_ms <= backup->last.time_ms) {
            return backup;
        }
    }
    return NULL;
}

static int
refuse(const struct kv_folder *folder, const struct kv_moment *moment, struct kv_error *ret_error)
{
    const struct kv_folder_point *oldest = &folder->backups[0].first;
    const bool is_time = moment->kind == KV_MOMENT_TIME;

    if (is_time ? moment->time_ms < oldest->time_ms : moment->revision < oldest->revision) {
        return kv_error_set(
            ret_error, KV_NOT_FOUND, "%.300s has no backup that is as old as that", folder->path);
    }
    if (is_time) {
        return kv_error_set(ret_error,
                            KV_NOT_FOUND,
                            "%.300s lacks the state at %s: that time is in a gap",
                            folder->path,
                            kv_time_text(moment->time_ms).text);
    }
    return kv_error_set(
        ret_error, KV_NOT_FOUND, "%.300s lacks revision %" PRId64, folder->path, moment->revision);
}

int kv_folder_choose(const struct kv_folder *folder,
                     const struct kv_moment *moment,
                     struct kv_folder_backup **ret_backup,
                     struct kv_error *ret_error)
{
    const struct kv_error *doubt = find_doubt(folder);
    const bool is_time = moment->kind == KV_MOMENT_TIME;
    struct kv_folder_backup *backup = NULL;

    if (folder->n == 0) {
        return kv_error_set(
            ret_error, KV_NOT_FOUND, "%.300s has no backup (main-1-TIME.snap)", folder->path);
    }
    if (moment->kind != KV_MOMENT_NEWEST) {
        backup =
            is_time ? find_time(folder, moment->time_ms) : find_revision(folder, moment->revision);
    }
    if (!backup && doubt) {
        return kv_error_set(ret_error, doubt->status, "%s", doubt->message);
    }
    if (!backup && moment->kind != KV_MOMENT_REVISION) {
        backup = find_newest(folder);
        backup = !is_time || moment->time_ms > backup->last.time_ms ? backup : NULL;
    }
    if (!backup) {
        return refuse(folder, moment, ret_error);
    }
    if (is_time && backup->twice_from_ms <= moment->time_ms &&
        moment->time_ms < backup->twice_until_ms) {
        return kv_error_set(ret_error,
                            KV_NOT_FOUND,
                            "the clock of the cluster was set back, so %s may name two states",
                            kv_time_text(moment->time_ms).text);
    }
    *ret_backup = backup;
    return 0;
}
