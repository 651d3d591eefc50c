#include "server/offline/past.h"

#include "common/format.h"
#include "server/offline/backup.h"

#include <inttypes.h>
#include <limits.h>
#include <raft.h>

struct replay {
    const struct kv_moment *moment;
    uint64_t last_index; /* that the log had when it was chosen: `follow` may be running */
    struct kv_machine *machine;
    struct kv_restore_origin origin;
    int64_t time_ms; /* of the last entry that was applied */
};

static int note_members(struct replay *replay, struct kv_slice encoded)
{
    uint64_t last;
    int status = kv_restore_last_member(encoded, &last);

    if (status == 0 && last > replay->origin.last_member) {
        replay->origin.last_member = last;
    }
    return status;
}

static bool is_after_moment(const struct replay *replay, const struct kv_folder_entry *entry)
{
    const struct kv_moment *moment = replay->moment;

    return entry->index > replay->last_index ||
           (moment->kind == KV_MOMENT_TIME && entry->time_ms > moment->time_ms) ||
           (moment->kind == KV_MOMENT_REVISION &&
            kv_machine_revision(replay->machine) >= moment->revision);
}

/* 1: the moment is reached. */
static int apply_entry(void *arg, const struct kv_folder_entry *entry)
{
    struct replay *replay = arg;

    if (is_after_moment(replay, entry)) {
        return 1;
    }
    replay->origin.last_index = entry->index;
    replay->origin.last_term = entry->term;
    replay->time_ms = entry->time_ms;
    if (entry->type == RAFT_COMMAND) {
        return kv_state_apply(replay->machine, entry->index, entry->data, replay->moment->revision);
    }
    return entry->type == RAFT_CHANGE ? note_members(replay, entry->data) : 0;
}

static int load_backup(const char *path, struct replay *replay, struct kv_error *ret_error)
{
    struct kv_backup *backup = NULL;
    int status = kv_backup_open(path, &backup, ret_error);

    if (status == 0) {
        status = kv_backup_read_origin(backup, &replay->origin, ret_error);
    }
    if (status == 0) {
        status = kv_backup_load(backup, &replay->machine, ret_error);
    }
    kv_backup_close(backup);
    return status;
}

/* 1: the backup has turned out not to have the moment, which is noted in it. */
static int replay_from(const char *directory,
                       struct kv_folder_backup *backup,
                       struct replay *replay,
                       struct kv_error *ret_error)
{
    struct kv_folder_backup walked = *backup;
    const int64_t wanted = replay->moment->revision;
    char path[PATH_MAX];
    int status;

    kv_format(path, sizeof path, "%s/%s", directory, backup->name);
    status = load_backup(path, replay, ret_error);
    if (status == KV_CORRUPT) {
        backup->fault = *ret_error;
        return 1;
    }
    if (status != 0) {
        return status;
    }
    replay->last_index = backup->last.index;
    replay->time_ms = backup->first.time_ms;
    status = kv_folder_read_log(directory, &walked, apply_entry, replay);
    if (status < 0) {
        return kv_error_set(
            ret_error, status, "the copy of the log is damaged, or needs a newer kvd");
    }
    if (status == 0 && replay->origin.last_index < replay->last_index) {
        return kv_error_set(ret_error, KV_IO, "the log of %.300s became shorter meanwhile", path);
    }
    if (wanted != 0 && kv_machine_revision(replay->machine) < wanted) {
        backup->last.revision = kv_machine_revision(replay->machine);
        backup->is_end_open = false;
        return 1;
    }
    if (wanted != 0 && kv_machine_revision(replay->machine) > wanted) {
        return kv_error_set(ret_error,
                            KV_NOT_FOUND,
                            "revision %" PRId64 " was made in one step with revision %" PRId64,
                            wanted,
                            kv_machine_revision(replay->machine));
    }
    return 0;
}

static void warn(const struct kv_folder *folder,
                 const struct kv_folder_backup *backup,
                 const struct replay *replay)
{
    const struct kv_moment *moment = replay->moment;
    const bool is_late = moment->kind == KV_MOMENT_TIME && moment->time_ms > backup->last.time_ms;

    if (backup->torn_bytes > 0 && replay->origin.last_index == backup->last.index) {
        fprintf(stderr,
                "kvd restore: the last %zu bytes of the log are not whole: left out\n",
                backup->torn_bytes);
    }
    if (moment->lacks_zone) {
        fprintf(stderr,
                "kvd restore: warning: the time has no zone, and was taken as UTC. The last change "
                "of the restored state is of %s. For a local time add its offset, such as +01:00\n",
                kv_time_text(replay->time_ms).text);
    }
    if (is_late) {
        fprintf(
            stderr,
            "kvd restore: warning: %s is after the end of %s. This is its newest state, of %s\n",
            kv_time_text(moment->time_ms).text,
            folder->path,
            kv_time_text(backup->last.time_ms).text);
    }
}

int kv_past_count_keys(const char *directory, const char *name, uint64_t *ret_keys)
{
    struct replay replay = {.moment = &(struct kv_moment){.kind = KV_MOMENT_NEWEST}};
    struct kv_folder_backup backup;
    struct kv_machine_stats stats;
    struct kv_error error;
    int status = kv_folder_read_one(directory, name, KV_FOLDER_LOGS, &backup);

    status = status ? status : replay_from(directory, &backup, &replay, &error);
    if (status == 0) {
        kv_machine_stats(replay.machine, &stats);
        *ret_keys = stats.keys;
    }
    kv_machine_close(replay.machine);
    return status == 1 ? KV_CORRUPT : status;
}

int kv_past_load(const char *directory,
                 const struct kv_restore_choice *choice,
                 const struct kv_moment *moment,
                 struct kv_machine **ret_machine,
                 struct kv_restore_origin *ret_origin,
                 struct kv_error *ret_error)
{
    struct replay replay = {.moment = moment};
    struct kv_folder_backup *backup = NULL;
    struct kv_folder folder;
    int64_t lead = 0;
    int status = kv_folder_read(directory, KV_FOLDER_LOGS, &folder, ret_error);

    if (status != 0) {
        return status;
    }
    if (choice->cluster_id != 0) {
        lead = kv_restore_lead(&folder, choice->cluster_id);
        kv_folder_keep_cluster(&folder, choice->cluster_id);
    }
    /* Each round that fails rules out one backup. */
    while ((status = kv_folder_choose(&folder, moment, &backup, ret_error)) == 0) {
        status = kv_lineages_check(&choice->lineages, backup->name, choice->cluster_id, ret_error);
        if (status != 0) {
            goto out;
        }
        status = replay_from(directory, backup, &replay, ret_error);
        if (status != 1) {
            break;
        }
        kv_machine_close(replay.machine);
        replay.machine = NULL;
        kv_folder_arrange(&folder);
    }
    if (status == 0) {
        warn(&folder, backup, &replay);
        printf("%s, and the log up to index %" PRIu64 ": revision %" PRId64 "\n",
               backup->name,
               replay.origin.last_index,
               kv_machine_revision(replay.machine));
        kv_restore_note_state(&replay.origin, replay.machine);
        replay.origin.lead =
            choice->cluster_id != 0 ? lead : kv_restore_lead(&folder, backup->cluster_id);
        *ret_machine = replay.machine;
        *ret_origin = replay.origin;
    } else {
        kv_folder_print(&folder, false, stderr);
        kv_machine_close(replay.machine);
    }
    if (status != 0 && folder.n_sound > 0) {
        const struct kv_error cause = *ret_error;

        (void)kv_error_set(
            ret_error, status, "%s. The lines above show what --to can restore", cause.message);
    }

out:
    kv_folder_deinit(&folder);
    return status;
}
