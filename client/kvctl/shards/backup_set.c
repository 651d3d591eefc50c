/* `snapshot save` and `list` for several shards. A set is made and deleted under a hidden name, so
 * a folder with the name of a set was whole once. */
#include "client/kvctl/admin/save.h"
#include "client/kvctl/cli/file.h"
#include "client/kvctl/config/config.h"
#include "client/kvctl/shards/shards.h"
#include "common/format.h"
#include "common/write_out.h"
#include "server/backups/set.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>
#include <unistd.h>

enum { TRIES_MAX = 5 }; /* under the lock only a move that was open ends, in three handovers */

struct saving {
    struct kvctl_shards *shards;
    const char *folder;
    char hidden[40];            /* how the hidden folders of this sharded cluster begin */
    struct kvctl_new_file made; /* the set's folder */
    struct kv_backup_set set;
    time_t began_s;
};

static void print_id(struct kvctl_out *out, const char *name, uint64_t id)
{
    char text[21];

    kv_format(text, sizeof text, "%" PRIu64, id);
    kvctl_out_string(out, name, text);
}

/* `name` is how the output calls the set. */
static void
print_set(struct kvctl_out *out, const char *name, const struct kv_backup_set *set, bool has_keys)
{
    uint64_t bytes = 0;

    kvctl_out_begin(out, NULL);
    kvctl_out_key(out, "set", kv_bytes_str(name));
    kvctl_out_show(out, KVCTL_IN_JSON);
    kvctl_out_begin_list(out, "shards");
    for (size_t i = 0; i < set->n_files; i++) {
        kvctl_out_u64(out, NULL, set->files[i].shard);
        kvctl_out_prose(out, "%s%u", i == 0 ? ": shards " : ",", set->files[i].shard);
        bytes += set->files[i].bytes;
    }
    kvctl_out_end_list(out);
    kvctl_out_u64(out, "bytes", bytes);
    kvctl_out_prose(out, ", %" PRIu64 " bytes", bytes);
    if (has_keys) {
        print_id(out, "cluster_id", set->head.cluster_id);
        print_id(out, "sharded_id", set->sharded_id);
        kvctl_out_u64(out, "keys", set->keys);
    }
    if (has_keys && out->format == KVCTL_TEXT && isatty(fileno(out->file))) {
        fputs(", ", out->file);
        kv_folder_print_keys(set->head.cluster_id, set->keys, false, out->file);
    }
    kvctl_out_end(out);
}

/* ---------------------------------------------------------------- deleting */

/* Deletes the files of a set, also unfinished ones, and then its folder. Follows no link. */
static void delete_set(struct saving *saving, const char *path)
{
    const int fd = open(path, O_RDONLY | O_DIRECTORY | O_NOFOLLOW | O_CLOEXEC);
    DIR *folder = fd >= 0 ? fdopendir(fd) : NULL;

    for (const struct dirent *entry; folder && (entry = readdir(folder));) {
        const char *name = entry->d_name + (entry->d_name[0] == '.');

        if (strstr(name, "shard-") == name || strstr(name, KV_BACKUP_SET_MANIFEST) == name) {
            (void)!kv_unlink_in_steps(fd, entry->d_name);
        }
    }
    if (folder) {
        closedir(folder);
    } else if (fd >= 0) {
        close(fd);
    }
    if (remove(path) != 0) {
        kvctl_shards_note(saving->shards, "cannot remove %s: %s", path, strerror(errno));
    }
}

/* Deletes what killed runs have left. Needs the lock. */
static void delete_hidden(struct saving *saving)
{
    DIR *folder = opendir(saving->folder);
    char path[PATH_MAX];

    for (const struct dirent *entry; folder && (entry = readdir(folder));) {
        if (strncmp(entry->d_name, saving->hidden, strlen(saving->hidden)) == 0) {
            snprintf(path, sizeof path, "%s/%s", saving->folder, entry->d_name);
            delete_set(saving, path);
        }
    }
    if (folder) {
        closedir(folder);
    }
}

/* Does --keep. A damaged set never takes the place of a whole one. */
static void thin_out(struct saving *saving, const struct kv_backup_set_list *older)
{
    int64_t n_places = saving->shards->kvctl->args.numbers[KVCTL_KEEP_SETS] - 1;

    for (size_t i = older->n; i-- > 0;) {
        const char *name = older->names[i].text;
        struct kv_backup_set set = {.sharded_id = 0};
        char path[PATH_MAX], hidden[PATH_MAX];
        struct kv_error error;
        int status;

        snprintf(path, sizeof path, "%s/%s", saving->folder, name);
        snprintf(hidden, sizeof hidden, "%s/%s%s", saving->folder, saving->hidden, name);
        status = kv_backup_set_read(path, KV_FOLDER_HEADS, &set, &error);
        if (set.sharded_id != saving->set.sharded_id) {
            kvctl_shards_note(saving->shards,
                              "--keep leaves %s alone: %s",
                              name,
                              status ? error.message : "it is of another sharded cluster");
        } else if (n_places > 0) {
            n_places -= status == 0;
        } else {
            delete_set(saving, rename(path, hidden) == 0 ? hidden : path);
        }
    }
}

/* ---------------------------------------------------------------- saving */

static int save_shard(struct saving *saving, uint32_t shard)
{
    struct kvctl_shards *shards = saving->shards;
    struct kvctl one = *shards->kvctl;
    struct kvctl_saved saved;
    char path[PATH_MAX + 32];
    int code;

    one.endpoints = shards->links[shard].endpoints;
    snprintf(path, sizeof path, "%s/" KV_BACKUP_SET_FILE_FORMAT, saving->made.path, shard);
    code = kvctl_save_unreported(&one, path, &saved);
    if (code != KVCTL_OK) {
        kvctl_shards_note(
            shards, "no set is saved, because the file of shard %u is missing", shard);
        return code;
    }
    if (saved.cluster_id != shards->states.of[shard]->self->cluster_id) {
        return kvctl_shards_refuse(
            shards, "another cluster answers for shard %u: see `kvctl shard list`", shard);
    }
    saving->set.files[saving->set.n_files++] =
        (struct kv_backup_set_file){shard, saved.crc, saved.bytes};
    return KVCTL_OK;
}

/* What must not change while the files are saved. */
struct marks {
    uint64_t cluster_ids[KV_SHARDS_MAX + 1];
    uint64_t handovers[KV_SHARDS_MAX + 1];
};

static int read_marks(struct kvctl_shards *shards, struct marks *ret_marks)
{
    const int status = kvctl_shards_survey_all(shards);

    for (uint32_t n = 0; n <= KV_SHARDS_MAX; n++) {
        const Kv__ShardState *state = shards->states.of[n];

        ret_marks->cluster_ids[n] = state ? state->self->cluster_id : 0;
        ret_marks->handovers[n] = state ? state->handovers : 0;
    }
    return status;
}

static int make_hidden(struct saving *saving)
{
    char *path = saving->made.path;

    snprintf(path, sizeof saving->made.path, "%s/%sXXXXXX", saving->folder, saving->hidden);
    if (mkdtemp(path)) {
        return 0;
    }
    path[0] = '\0';
    return kv_error_set(&saving->shards->error,
                        KV_IO,
                        "cannot create a folder in %.300s: %s",
                        saving->folder,
                        strerror(errno));
}

static int save_files(struct saving *saving)
{
    struct kvctl_shards *shards = saving->shards;

    for (int i = 0; i < TRIES_MAX; i++) {
        struct marks before, after;
        int result = read_marks(shards, &before);

        saving->began_s = time(NULL);
        saving->set = (struct kv_backup_set){.sharded_id = shards->sharded_id};
        result = result ? result : make_hidden(saving);
        for (uint32_t n = 1; n <= KV_SHARDS_MAX && result == 0; n++) {
            result = shards->states.of[n] ? save_shard(saving, n) : 0;
        }
        result = result ? result : read_marks(shards, &after);
        if (result != 0 || memcmp(&before, &after, sizeof before) == 0) {
            return result;
        }
        kvctl_shards_note(shards,
                          "slots have changed their shard meanwhile: the files are dropped");
        delete_set(saving, saving->made.path);
        saving->made.path[0] = '\0';
    }
    return kv_error_set(&shards->error, KV_BUSY, "no set is saved: try again after the moves");
}

/* The name is after all others even if the clock was set back, since the newest is restored. */
static int publish(struct saving *saving, const struct kv_backup_set_list *older)
{
    struct kv_error *error = &saving->shards->error;
    char text[KV_BACKUP_SET_MANIFEST_BYTES_MAX];
    struct kvctl_new_file manifest;
    struct kv_backup_set_name name = {.time_s = 0};
    char path[PATH_MAX + 32];
    time_t time_s = time(NULL);
    struct tm utc;
    int status;

    if (older->n > 0 && time_s <= older->names[older->n - 1].time_s) {
        time_s = (time_t)older->names[older->n - 1].time_s + 1;
    }
    if (gmtime_r(&time_s, &utc)) {
        (void)strftime(name.text, sizeof name.text, KV_BACKUP_SET_NAME_FORMAT, &utc);
    }
    snprintf(saving->made.target, sizeof saving->made.target, "%s/%s", saving->folder, name.text);
    snprintf(path, sizeof path, "%s/" KV_BACKUP_SET_MANIFEST, saving->made.path);
    kv_backup_set_format(&saving->set, text);
    status = kvctl_new_file_write(&manifest, path, kv_bytes_str(text), 0600, true, error);
    status = status ? status : kvctl_new_file_commit(&manifest, error);
    status = status ? status
                    : kv_backup_set_read(saving->made.path, KV_FOLDER_HEADS, &saving->set, error);
    return status ? status : kvctl_new_file_commit(&saving->made, error);
}

static void announce(const struct saving *saving)
{
    struct kvctl one = *saving->shards->kvctl;
    struct kvctl_out out = kvctl_out_of(&one);

    print_set(&out, saving->made.target, &saving->set, false);
    one.client = NULL;
    for (size_t i = 0; i < saving->set.n_files && !one.args.set[KVCTL_SERIALIZABLE]; i++) {
        one.endpoints = saving->shards->links[saving->set.files[i].shard].endpoints;
        kvctl_report_backup(&one, saving->began_s);
    }
    one.endpoints = saving->shards->links[saving->set.files[0].shard].endpoints;
    kvctl_report_unrelated(&one, saving->folder);
}

static int save_set(struct kvctl_shards *shards)
{
    const struct kvctl_args *args = &shards->kvctl->args;
    struct saving saving = {.shards = shards, .folder = args->arguments[0]};
    struct kv_backup_set_list older = {.n = 0};
    int result = kvctl_shards_survey_all(shards);

    kv_format(saving.hidden, sizeof saving.hidden, ".shards-%016" PRIx64 ".", shards->sharded_id);
    if (result == 0 && !args->set[KVCTL_SERIALIZABLE]) {
        kvctl_shards_lock(shards);
    }
    if (shards->lock) {
        delete_hidden(&saving);
    }
    result = result ? result : save_files(&saving);
    result = result ? result : kv_backup_set_list(saving.folder, &older, &shards->error);
    result = result ? result : publish(&saving, &older);
    if (result == 0) {
        announce(&saving);
    }
    if (result == 0 && args->set[KVCTL_KEEP_SETS]) {
        thin_out(&saving, &older);
    }
    if (saving.made.path[0]) {
        delete_set(&saving, saving.made.path);
    }
    free(older.names);
    return result == KV_IO ? kvctl_local_fault(shards->kvctl, &shards->error) : result;
}

int kvctl_save_set(struct kvctl *kvctl)
{
    return kvctl_shards_run(kvctl, save_set);
}

/* ---------------------------------------------------------------- listing */

static int
list_set(struct kvctl_out *out, const char *path, const char *name, struct kv_error *ret_error)
{
    struct kv_backup_set set;
    const int status = kv_backup_set_read(path, KV_FOLDER_ALL, &set, ret_error);

    if (status == 0) {
        print_set(out, name, &set, true);
    } else if (out->format == KVCTL_JSON) {
        kvctl_out_begin(out, NULL);
        kvctl_out_string(out, "set", name);
        kvctl_out_string(out, "error", ret_error->message);
        kvctl_out_end(out);
    } else {
        kvctl_print_line(out->file, "%s: unusable: %s", name, ret_error->message);
    }
    return status;
}

int kvctl_list_sets(struct kvctl_out *out, const char *folder, struct kv_error *ret_error)
{
    const bool is_set = kv_backup_set_is_at(folder);
    struct kv_backup_set_list list;
    int status = kv_backup_set_list(folder, &list, ret_error);
    char path[PATH_MAX];

    if (is_set || list.n > 0) {
        kvctl_out_begin_list(out, "sets");
        status = is_set ? list_set(out, folder, folder, ret_error) : 0;
        for (size_t i = 0; i < list.n; i++) {
            snprintf(path, sizeof path, "%s/%s", folder, list.names[i].text);
            status = list_set(out, path, list.names[i].text, ret_error);
        }
        kvctl_out_end_list(out);
    }
    free(list.names);
    return status ? status : is_set || list.n > 0;
}
