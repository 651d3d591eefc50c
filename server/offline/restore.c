#define _GNU_SOURCE /* nftw */
#include "server/offline/restore.h"

#include "proto/frame.h"
#include "raft/io/disk_posix.h"
#include "server/backups/set.h"
#include "server/config/config_open_to.h"
#include "server/machine/commands/shards/slots.h"
#include "server/offline/backup.h"
#include "server/offline/etcd/source.h"
#include "server/offline/past.h"

#include <errno.h>
#include <ftw.h>
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/random.h>
#include <sys/stat.h>
#include <unistd.h>

static const char usage[] =
    "Usage: kvd restore FILE --data-dir DIR\n"
    "       kvd restore FOLDER [--cluster-id ID] [--to TIME|REVISION] --data-dir DIR\n"
    "       kvd restore FOLDER [--cluster-id ID] --shard N --data-dir DIR\n\n"
    "Makes a new cluster of one node from a backup (`kvctl snapshot save`). DIR must be empty, or "
    "not exist.\n"
    "FILE is copied and stays as it is.\n"
    "FILE may also be a snapshot of etcd 3.4 to 3.7, or the data directory of a stopped etcd.\n"
    "FOLDER is one that `kvctl snapshot follow` or `save` has filled; `kvctl snapshot list` shows "
    "what it can\nrestore. TIME is like 2026-12-24T17:15:00Z or 2026-12-24T18:15:00.250+01:00; "
    "without a zone it is UTC.\n"
    "--shard takes the file of shard N from a backup set, or from the newest set in FOLDER.\n"
    "--cluster-id takes only the backups of that cluster. Without it, kvd refuses a FOLDER whose "
    "newest backup\nhas under a hundredth of the keys of an unrelated cluster.\n\n"
    "Exit codes: 0 done; 1 usage; 2 it cannot be read or written, DIR has files, or FOLDER lacks "
    "that moment,\nor the source is refused; 3 DIR or etcd's data is in use; 4 the backup needs a "
    "newer kvd;\n5 it is damaged, or of another format.\n";

/* ---------------------------------------------------------------- owner */

static struct stat owner; /* nftw has no argument for its function */

static int give(const char *path, const struct stat *what, int kind, struct FTW *place)
{
    (void)what;
    (void)kind;
    (void)place;
    return lchown(path, owner.st_uid, owner.st_gid);
}

int kv_restore_hand_over(const char *directory, struct kv_error *ret_error)
{
    if (geteuid() != 0 || stat(directory, &owner) != 0 || owner.st_uid == 0) {
        return 0;
    }
    if (nftw(directory, give, 8, FTW_PHYS) != 0) {
        return kv_error_set(ret_error,
                            KV_IO,
                            "cannot give the files in %.300s to its owner: %s",
                            directory,
                            strerror(errno));
    }
    return 0;
}

/* ---------------------------------------------------------------- the command */

void kv_restore_tell(const struct kv_restore *restore, const char *directory)
{
    printf("cluster %" PRIu64 " begins with node %" PRIu64 " alone. Start it with\n"
           "    kvd --node-id %" PRIu64 " --data-dir %s\n"
           "and the other options of the lost nodes, but without --members.\n"
           "Sessions and locks of the lost cluster have ended. Its nodes must not start again.\n",
           restore->cluster_id,
           restore->node_id,
           restore->node_id,
           directory);
}

void kv_restore_tell_repair(uint32_t shard)
{
    if (shard != 0) {
        printf(
            "This is shard %" PRIu32 ". It serves nothing until you run\n"
            "    kvctl shard repair ENDPOINTS...\n"
            "with one argument for each shard that there is now, also if this is the only one.\n",
            shard);
        fflush(stdout);
        fprintf(stderr,
                "If slots have moved to it since the backup, add --from with the backup set.\n");
    }
}

/* next gives the state, as kv_restore.next. tell is called after a success. */
static int restore_into(const char *directory,
                        const struct kv_restore_origin *origin,
                        int (*next)(void *arg, struct kv_buf *raw, struct kv_error *ret_error),
                        void *arg,
                        void (*tell)(const struct kv_restore *restore, const char *directory),
                        struct kv_error *ret_error)
{
    struct kv_buf entry = {0};
    struct kv_disk_posix *posix = NULL;
    struct kv_restore restore;
    struct kv_disk disk;
    int status = kv_restore_plan(origin, &entry, &restore, ret_error);

    if (status == 0) {
        status = kv_disk_posix_open(directory, &posix, ret_error);
    }
    if (status == 0) {
        disk = kv_disk_posix_disk(posix);
        restore.next = next;
        restore.arg = arg;
        status = kv_restore_check(&disk, ret_error);
    }
    if (status == 0) {
        status = kv_restore_write(&disk, &restore, ret_error);
    }
    if (status == 0) {
        status = kv_open_to_mark(&disk, ret_error);
    }
    if (status == 0) {
        status = kv_restore_hand_over(directory, ret_error);
    }
    if (status == 0) {
        tell(&restore, directory);
    }
    kv_disk_posix_close(posix);
    kv_buf_deinit(&entry);
    return status;
}

static void tell_origin(const struct kv_restore_origin *origin, uint64_t keys)
{
    fflush(stdout);
    fputs("kvd restore: restored the state of ", stderr);
    kv_folder_print_keys(origin->cluster_id, keys, false, stderr);
    fputc('\n', stderr);
}

static int restore_file(const char *path, const char *directory, struct kv_error *ret_error)
{
    struct kv_backup *backup = NULL;
    struct kv_restore_origin origin;
    int status = kv_backup_open(path, &backup, ret_error);

    status = status ? status : kv_backup_read_origin(backup, &origin, ret_error);
    if (status == 0) {
        status =
            restore_into(directory, &origin, kv_backup_next, backup, kv_restore_tell, ret_error);
    }
    if (status == 0) {
        kv_restore_tell_repair(kv_shard_table_to_repair(kv_backup_shard_table(backup)));
        tell_origin(&origin, kv_backup_keys(backup));
    }
    kv_backup_close(backup);
    return status;
}

/* Of `kvctl snapshot follow`. */
static int restore_moment(const char *path,
                          const struct kv_restore_choice *choice,
                          const struct kv_moment *moment,
                          const char *directory,
                          struct kv_error *ret_error)
{
    struct kv_state_view view = {0};
    struct kv_restore_origin origin;
    struct kv_machine *machine;
    struct kv_machine_stats stats;
    int status = kv_past_load(path, choice, moment, &machine, &origin, ret_error);

    if (status != 0) {
        return status;
    }
    kv_state_print_shard(machine, "The backup is of ", stdout);
    status = kv_machine_view_open(machine, &view.view) == 0
                 ? restore_into(
                       directory, &origin, kv_state_view_next, &view, kv_restore_tell, ret_error)
                 : kv_error_set(ret_error, KV_NO_MEMORY, "no memory");
    if (status == 0) {
        kv_restore_tell_repair(kv_shard_table_to_repair(kv_machine_shard_table(machine)));
        kv_machine_stats(machine, &stats);
        tell_origin(&origin, stats.keys);
    }
    kv_machine_view_close(machine, view.view);
    kv_machine_close(machine);
    return status;
}

struct arguments {
    const char *path;
    const char *directory;
    const char *to;         /* NULL: all that there is */
    const char *cluster_id; /* NULL: none */
    uint32_t shard;         /* 0: none */
};

static void tell_after_etcd(const struct kv_restore *restore, const char *directory)
{
    const struct kv_etcd_state *state = restore->arg;

    printf("cluster %" PRIu64 " begins with node %" PRIu64 " alone. Start it with\n"
           "    kvd --node-id %" PRIu64 " --data-dir %s\n"
           "The revision is raised, so clients that remember one of etcd read their keys again.\n"
           "FLUSHDB of any Redis client deletes these keys until `kvctl protect PREFIX`.\n",
           restore->cluster_id,
           restore->node_id,
           restore->node_id,
           directory);
    if (state->has_auth || state->n_users > 0) {
        printf("Users are %s, and have no passwords. Set each one on this host, while kvd runs:\n"
               "    kvctl --local %s user passwd %s\n",
               state->has_auth ? "on" : "off",
               directory,
               state->has_auth ? "root" : "NAME");
    }
}

/* Checks the whole source before it makes the directory. The source has no date, and the new
 * cluster has a lineage of its own. Returns the exit code. */
static int restore_etcd(struct kv_etcd_source *source, const struct arguments *arguments)
{
    struct kv_etcd_state *state = &source->state;
    struct kv_restore_origin origin = {};
    struct kv_error error = {};
    int status = 0;

    if (arguments->to || arguments->shard != 0 || arguments->cluster_id) {
        status = kv_error_set(
            &error, KV_INVALID, "--to, --shard and --cluster-id do not apply to etcd's data");
    } else if (getrandom(&origin.cluster_id, sizeof origin.cluster_id, 0) < 0) {
        status = kv_error_set(&error, KV_INTERNAL, "no random numbers");
    }
    status = status ? status : kv_etcd_source_read(source, &error);
    status = status ? status : kv_etcd_source_check(source, &error);
    if (status == 0) {
        kv_etcd_source_describe(source, stdout);
        origin.revision = state->revision;
        status = restore_into(
            arguments->directory, &origin, kv_etcd_state_next, state, tell_after_etcd, &error);
    }
    if (status != 0) {
        (void)fprintf(stderr, "kvd restore: %s. Nothing was restored\n", error.message);
    }
    kv_etcd_source_deinit(source);
    return kv_offline_exit_code(status);
}

static const char *advice_for(int status)
{
    return status == KV_CORRUPT       ? ". Nothing was restored: use another backup"
           : status == KV_UNSUPPORTED ? ". Nothing was restored: use the kvd that made the backup"
                                      : "";
}

/* False: wrong usage. */
static bool parse(int argc, char *const *argv, struct arguments *ret_arguments)
{
    struct arguments arguments = {0};

    for (int i = 0; i < argc; i++) {
        const char *directory = kv_offline_option(argc, argv, &i, "data-dir");
        const char *to = directory ? NULL : kv_offline_option(argc, argv, &i, "to");
        const char *shard = directory || to ? NULL : kv_offline_option(argc, argv, &i, "shard");
        const char *id =
            directory || to || shard ? NULL : kv_offline_option(argc, argv, &i, "cluster-id");

        if (id) {
            arguments.cluster_id = id;
        } else if (directory) {
            arguments.directory = directory;
        } else if (to) {
            arguments.to = to;
        } else if (shard) {
            char *end;
            const unsigned long number = strtoul(shard, &end, 10);

            if (*end || number < 1 || number > KV_SHARDS_MAX) {
                return false;
            }
            arguments.shard = (uint32_t)number;
        } else if (arguments.path || argv[i][0] == '-') {
            return false;
        } else {
            arguments.path = argv[i];
        }
    }
    *ret_arguments = arguments;
    return arguments.path && arguments.directory && arguments.directory[0] &&
           !(arguments.to && arguments.shard);
}

static bool is_folder(const char *path)
{
    struct stat what;

    return stat(path, &what) == 0 && S_ISDIR(what.st_mode);
}

/* Finds the file of a set that is meant. Otherwise ret_path is the given path. */
static int resolve(const struct arguments *arguments,
                   const struct kv_restore_choice *choice,
                   char ret_path[PATH_MAX],
                   struct kv_error *ret_error)
{
    const char *path = arguments->path;
    char set[PATH_MAX];
    int status = 0;

    snprintf(ret_path, PATH_MAX, "%s", path);
    if (arguments->to || (choice->cluster_id != 0 && !choice->set && arguments->shard == 0)) {
        return 0;
    }
    if (choice->set) {
        snprintf(set, sizeof set, "%s/%s", path, choice->set);
        status = 1;
    } else if (choice->cluster_id != 0) {
        return kv_error_set(ret_error,
                            KV_NOT_FOUND,
                            "the newest backup of that cluster is no set: name a set, or leave "
                            "out --shard");
    } else if (choice->lineages.n > 1) {
        status = kv_backup_set_find(path, set, ret_error);
    }
    if (status == 1) {
        path = set;
        status = kv_lineages_check(
            &choice->lineages, strrchr(set, '/') + 1, choice->cluster_id, ret_error);
    }
    return status ? status : kv_backup_set_resolve(path, arguments->shard, ret_path, ret_error);
}

int kv_restore_main(int argc, char *const *argv)
{
    struct kv_restore_choice choice = {0};
    struct kv_etcd_source etcd;
    struct arguments arguments;
    struct kv_moment moment = {0};
    struct kv_error error = {0};
    char path[PATH_MAX];
    bool has_choice;
    int status = 0;

    if (argc == 1 && strcmp(argv[0], "--help") == 0) {
        fputs(usage, stdout);
        return 0;
    }
    if (!parse(argc, argv, &arguments) || (arguments.to && !is_folder(arguments.path))) {
        fputs(usage, stderr);
        return kv_offline_exit_code(KV_INVALID);
    }
    if (kv_etcd_source_find(arguments.path, &etcd)) {
        return restore_etcd(&etcd, &arguments);
    }
    has_choice = is_folder(arguments.path) && !kv_backup_set_is_at(arguments.path);
    if (arguments.cluster_id && !has_choice) {
        status = kv_error_set(&error,
                              KV_INVALID,
                              "--cluster-id needs a folder of backups, and %.300s is none",
                              arguments.path);
    } else if (arguments.to) {
        status = kv_moment_parse(arguments.to, &moment, &error);
    }
    if (status == 0 && has_choice) {
        status = kv_restore_choose(arguments.path, arguments.cluster_id, &choice, &error);
    }
    status = status ? status : resolve(&arguments, &choice, path, &error);
    if (status == 0 && arguments.shard != 0) {
        printf("restoring %s\n", path);
    }
    if (status == 0) {
        status = is_folder(path)
                     ? restore_moment(path, &choice, &moment, arguments.directory, &error)
                     : restore_file(path, arguments.directory, &error);
    }
    if (status != 0) {
        fflush(stdout);
        fprintf(stderr, "kvd restore: %s%s\n", error.message, advice_for(status));
    }
    kv_lineages_deinit(&choice.lineages);
    return kv_offline_exit_code(status);
}
