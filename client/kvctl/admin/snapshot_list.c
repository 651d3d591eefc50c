/* kvctl snapshot list and --keep: the backups of a folder, as `kvd restore` sees them. */
#include "client/kvctl/admin/admin.h"
#include "client/kvctl/admin/save.h"
#include "client/kvctl/config/config.h"
#include "common/format.h"
#include "common/write_out.h"
#include "server/backups/lineages.h"

#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

/* ---------------------------------------------------------------- list */

static void print_time(struct kvctl_out *out, const char *name, int64_t time_ms)
{
    kvctl_out_string(out, name, kv_time_text(time_ms).text);
}

static void print_backup(struct kvctl_out *out, const struct kv_folder_backup *backup)
{
    char cluster_id[21];

    snprintf(cluster_id, sizeof cluster_id, "%" PRIu64, backup->cluster_id);
    kvctl_out_begin(out, NULL);
    kvctl_out_string(out, "file", backup->name);
    kvctl_out_string(out, "cluster_id", cluster_id);
    kvctl_out_i64(out, "first_revision", backup->first.revision);
    kvctl_out_i64(out, "last_revision", backup->last.revision);
    kvctl_out_bool(out, "last_revision_exact", !backup->is_end_open);
    print_time(out, "first_time", backup->first.time_ms);
    print_time(out, "last_time", backup->last.time_ms);
    kvctl_out_u64(out, "keys", backup->keys);
    if (backup->is_log_uncounted) {
        kvctl_out_bool(out, "keys_before_log", true);
    }
    if (backup->twice_until_ms != 0) {
        print_time(out, "ambiguous_from", backup->twice_from_ms);
        print_time(out, "ambiguous_until", backup->twice_until_ms);
    }
    if (backup->log_fault.status != 0) {
        kvctl_out_string(out, "log_error", backup->log_fault.message);
    }
    kvctl_out_end(out);
}

static void print_gap(struct kvctl_out *out, const struct kv_folder_backup *backup)
{
    int64_t first, last;

    kvctl_out_begin(out, NULL);
    kvctl_out_bool(out, "other_cluster", backup->gap_from->lineage != backup->lineage);
    if (kv_folder_gap_revisions(backup, &first, &last)) {
        kvctl_out_i64(out, "first_revision", first);
        kvctl_out_i64(out, "last_revision", last);
    }
    print_time(out, "after", backup->gap_from->last.time_ms);
    print_time(out, "before", backup->first.time_ms);
    kvctl_out_end(out);
}

static void print_json(struct kvctl_out *out, const struct kv_folder *folder)
{
    kvctl_out_begin_list(out, "backups");
    for (size_t i = 0; i < folder->n_sound; i++) {
        print_backup(out, &folder->backups[i]);
    }
    kvctl_out_end_list(out);
    kvctl_out_begin_list(out, "gaps");
    for (size_t i = 0; i < folder->n_sound; i++) {
        if (folder->backups[i].gap_from) {
            print_gap(out, &folder->backups[i]);
        }
    }
    kvctl_out_end_list(out);
    kvctl_out_begin_list(out, "unusable");
    for (size_t i = folder->n_sound; i < folder->n; i++) {
        kvctl_out_begin(out, NULL);
        kvctl_out_string(out, "file", folder->backups[i].name);
        kvctl_out_string(out, "error", folder->backups[i].fault.message);
        kvctl_out_end(out);
    }
    kvctl_out_end_list(out);
}

static void warn_of_unrelated(struct kvctl *kvctl, const char *path)
{
    struct kv_lineages lineages = {.n = 0};
    struct kv_error error;

    if (kv_lineages_read(path, &lineages, &error) == 0 && lineages.n > 1) {
        kv_lineages_count(&lineages);
        fflush(kvctl->out);
        fprintf(kvctl->err,
                "kvctl snapshot list: warning: %s has backups of unrelated clusters. Name one "
                "with `kvd restore --cluster-id`:\n",
                path);
        kv_lineages_print(&lineages, kvctl->err);
    }
    kv_lineages_deinit(&lineages);
}

int kvctl_run_snapshot_list(struct kvctl *kvctl)
{
    struct kv_folder folder;
    struct kv_error error;
    struct kvctl_out out = kvctl_out_of(kvctl);
    int code = KVCTL_OK;
    int sets;

    if (kv_folder_read(kvctl->args.arguments[0], KV_FOLDER_ALL, &folder, &error) != 0) {
        return kvctl_local_fault(kvctl, &error);
    }
    kvctl_out_begin(&out, NULL);
    if (kvctl->args.format == KVCTL_JSON) {
        print_json(&out, &folder);
    } else {
        kv_folder_print(&folder, isatty(fileno(kvctl->out)), kvctl->out);
    }
    sets = kvctl_list_sets(&out, folder.path, &error);
    kvctl_out_end(&out);
    warn_of_unrelated(kvctl, folder.path);
    if (sets < 0) {
        fflush(kvctl->out);
        kvctl_print_line(kvctl->err,
                         "kvctl snapshot list: the newest set cannot be restored: %s",
                         error.message);
        code = KVCTL_NOT_MET;
    } else if (sets == 0 && folder.n_sound == 0) {
        fflush(kvctl->out);
        fprintf(kvctl->err,
                "kvctl snapshot list: %s has no backup that can be restored (main-1-TIME.snap)\n",
                folder.path);
        code = KVCTL_NOT_MET;
    }
    kv_folder_deinit(&folder);
    return code;
}

/* ---------------------------------------------------------------- names */

void kvctl_name_backup(const char *folder, char *ret_path, size_t size)
{
    /* The name of this second may be taken, and a log may depend on that backup. */
    time_t time_s = time(NULL);

    do {
        char name[64] = "";
        struct tm utc;

        if (gmtime_r(&time_s, &utc)) {
            (void)strftime(name, sizeof name, KV_FOLDER_NAME_FORMAT, &utc);
        }
        kv_format(ret_path, size, "%s/%s", folder, name);
        time_s++;
    } while (strlen(ret_path) + 1 < size && access(ret_path, F_OK) == 0);
}

/* ---------------------------------------------------------------- retention */

/* With the log that follows it, if there is one. */
static void remove_one(struct kvctl *kvctl, const char *folder, const char *name)
{
    char path[PATH_MAX];
    int status;

    if (snprintf(path, sizeof path, "%s/%s", folder, name) >= (int)sizeof path) {
        return;
    }
    status = kv_unlink_in_steps(AT_FDCWD, path);
    if (status != 0) {
        fprintf(kvctl->err,
                "kvctl %s: cannot remove %s: %s\n",
                kvctl->args.command->name,
                path,
                strerror(-status));
    }
    kvctl_log_path(path);
    (void)!kv_unlink_in_steps(AT_FDCWD, path);
}

/* Tells whether the new backup surely replaces the other one. */
static bool replaces(const struct kv_folder_backup *saved, const struct kv_folder_backup *other)
{
    if (other->fault.status == 0) {
        return kv_folder_precedes(other, saved);
    }
    return other->fault.status == KV_CORRUPT && other->name_ms < saved->name_ms &&
           (other->cluster_id == 0 || other->cluster_id == saved->cluster_id) &&
           strlen(other->name) == strlen(saved->name);
}

/* Gives the places to the newest of the sound files, or of the others, and deletes the rest.
 * Returns how many it was not sure of. */
static size_t thin_out(struct kvctl *kvctl,
                       const struct kv_folder *folder,
                       const struct kv_folder_backup *saved,
                       bool of_sound,
                       int64_t *n_places)
{
    const size_t first = of_sound ? 0 : folder->n_sound;
    size_t n_spared = 0;

    for (size_t i = of_sound ? folder->n_sound : folder->n; i-- > first;) {
        const struct kv_folder_backup *other = &folder->backups[i];

        if (other == saved) {
            continue;
        }
        if (!replaces(saved, other)) {
            n_spared++;
        } else if (*n_places > 0) {
            --*n_places;
        } else {
            remove_one(kvctl, folder->path, other->name);
        }
    }
    return n_spared;
}

void kvctl_remove_backups(struct kvctl *kvctl, const char *path, const struct kvctl_saved *saved)
{
    const char *command = kvctl->args.command->name;
    const char *name = strrchr(saved->path, '/') + 1;
    int64_t n_places = kvctl->args.numbers[KVCTL_KEEP_SETS] - 1;
    const struct kv_folder_backup *own = NULL;
    struct kv_folder folder;
    struct kv_error error;
    size_t n_spared;

    if (kv_folder_read(path, KV_FOLDER_HEADS, &folder, &error) != 0) {
        fprintf(kvctl->err, "kvctl %s: --keep deletes nothing: %s\n", command, error.message);
        return;
    }
    for (size_t i = 0; i < folder.n_sound; i++) {
        own = strcmp(folder.backups[i].name, name) == 0 ? &folder.backups[i] : own;
    }
    /* A damaged file never takes the place of a sound one. */
    n_spared = own ? thin_out(kvctl, &folder, own, true, &n_places) : folder.n;
    n_spared += own ? thin_out(kvctl, &folder, own, false, &n_places) : 0;
    if (n_spared > 0) {
        fprintf(kvctl->err,
                "kvctl %s: --keep leaves %zu file%s alone that the new backup may not replace: of "
                "another cluster, newer, or not readable. See `kvctl snapshot list %s`\n",
                command,
                n_spared,
                n_spared == 1 ? "" : "s",
                path);
    }
    kv_folder_deinit(&folder);
}
