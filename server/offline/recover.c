#define _GNU_SOURCE
#include "server/offline/recover.h"

#include "common/net/dial.h"
#include "raft/io/disk_posix.h"
#include "raft/leader_lease.h"
#include "raft/members/identity.h"
#include "raft/members/meta.h"
#include "server/machine/commands/shards/slots.h"
#include "server/machine/snapshot/snapshot.h"
#include "server/offline/backup.h"
#include "server/offline/deaths.h"
#include "server/offline/restore.h"
#include "server/offline/state.h"

#include <errno.h>
#include <inttypes.h>
#include <netdb.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <sys/stat.h>
#include <time.h>
#include <unistd.h>
#include <xxhash.h>

static const char usage[] =
    "Usage: kvd recover --data-dir DIR [--force-new-cluster [--yes-lose NAME]] [--leave-out "
    "ENTRY.COMMAND]...\n\n"
    "For a cluster that has lost the majority of its nodes for good. Prints what the log of this "
    "node has.\n"
    "Do this on each surviving node, and continue with the one that has the highest term and, with "
    "the same\n"
    "term, the highest index.\n\n"
    "--force-new-cluster makes a new cluster of this node alone. Its former files stay in "
    "DIR/lost-TIME.\n"
    "Writes that only the lost nodes had are gone. --yes-lose NAME, the name of the cluster, "
    "answers the question.\n\n"
    "--leave-out is the last resort when all nodes die at the same command, also with more memory. "
    "The new\n"
    "cluster gets all commands of the log but this one. The line crash_loop of a node has its "
    "number.\n\n"
    "Exit codes: 0 done; 1 usage; 2 it cannot be done; 3 DIR is in use; 4 it needs a newer kvd; 5 "
    "damaged.\n";

struct arguments {
    const char *directory;
    const char *name; /* NULL: to be asked for */
    bool is_forced;
    struct kv_left_out left_out;
};

/* ---------------------------------------------------------------- the other members */

enum { CONNECT_MS = 1000 };

/* Does a process listen there? A node that only starts counts, too: it is no lost one. */
static bool answers(const char *address)
{
    const struct addrinfo hints = {.ai_socktype = SOCK_STREAM};
    struct addrinfo *found = NULL;
    char host[KV_PEER_ADDRESS_BYTES];
    char *colon;
    int fd;

    snprintf(host, sizeof host, "%s", address);
    colon = strrchr(host, ':');
    if (!colon) {
        return false;
    }
    *colon = '\0';
    if (host[0] == '[' && colon > host + 1 && colon[-1] == ']') {
        colon[-1] = '\0';
        memmove(host, host + 1, strlen(host));
    }
    if (getaddrinfo(host, address + (strrchr(address, ':') - address) + 1, &hints, &found) != 0) {
        return false;
    }
    fd = kv_dial(found, CONNECT_MS, NULL);
    freeaddrinfo(found);
    if (fd >= 0) {
        close(fd);
    }
    return fd >= 0;
}

/* A standby has the data, and counts for no majority. */
static bool is_self_voter(const struct kv_stopped_node *node)
{
    const struct kv_raft_member *self = kv_members_find(&node->members, node->node_id);

    return self && self->is_voter;
}

/* KV_CONDITION_FAILED: this node and those that answer can serve. */
static int check_majority(const struct kv_stopped_node *node, struct kv_error *ret_error)
{
    const size_t n_voters = kv_members_count_voters(&node->members);
    const bool is_voter = is_self_voter(node);
    char there[256] = "";
    size_t n = is_voter;

    for (size_t i = 0; i < node->members.n; i++) {
        const struct kv_raft_member *member = &node->members.list[i];

        if (member->id != node->node_id && member->is_voter && answers(member->address)) {
            size_t used = strlen(there);

            n++;
            snprintf(there + used,
                     sizeof there - used,
                     "%snode %" PRIu64 " at %.60s",
                     used ? ", " : "",
                     member->id,
                     member->address);
        }
    }
    if (n * 2 <= n_voters) {
        return 0;
    }
    return kv_error_set(ret_error,
                        KV_CONDITION_FAILED,
                        "the majority is not lost: %s%s. Start this node as usual",
                        !there[0]  ? "this node is the only voter"
                        : is_voter ? "this node is there, and "
                                   : "there is ",
                        there);
}

/* A member that runs may have applied the command, and may have answered its client. */
static int check_all_stopped(const struct kv_stopped_node *node, struct kv_error *ret_error)
{
    for (size_t i = 0; i < node->members.n; i++) {
        const struct kv_raft_member *member = &node->members.list[i];

        if (member->id != node->node_id && answers(member->address)) {
            return kv_error_set(ret_error,
                                KV_CONDITION_FAILED,
                                "node %" PRIu64 " answers at %s. If it can apply the command, give "
                                "this node more memory. Otherwise stop all nodes first",
                                member->id,
                                member->address);
        }
    }
    return 0;
}

/* ---------------------------------------------------------------- consent */

/* The name, or the number that the cluster has when its name is not known. */
static bool is_name(const struct kv_stopped_node *node, uint64_t name_id, const char *name)
{
    char number[32];

    snprintf(number, sizeof number, "%" PRIu64, node->cluster_id);
    return strcmp(name, number) == 0 ||
           (name[0] && (XXH3_64bits(name, strlen(name)) >> 1 | 1) == name_id);
}

static int ask_consent(const struct arguments *arguments,
                       const struct kv_disk *disk,
                       const struct kv_stopped_node *node,
                       struct kv_error *ret_error)
{
    const uint64_t name_id = kv_identity_name(disk);
    char typed[1100] = "";

    printf("Of %zu voters all%s are taken for lost. Writes that only they had are "
           "gone.\nThey must never start again with their old files.\n",
           kv_members_count_voters(&node->members),
           is_self_voter(node) ? " but this one" : "");
    if (!arguments->name && isatty(STDIN_FILENO)) {
        printf("Type the %s %" PRIu64 "%s to continue: ",
               name_id ? "name of the cluster (or its number," : "number of the cluster,",
               node->cluster_id,
               name_id ? ")" : ",");
        fflush(stdout);
        if (fgets(typed, sizeof typed, stdin)) {
            typed[strcspn(typed, "\n")] = '\0';
        }
    }
    if (is_name(node,
                name_id ? name_id : node->cluster_id,
                arguments->name ? arguments->name : typed)) {
        return 0;
    }
    return kv_error_set(ret_error,
                        KV_INVALID,
                        "nothing was changed: --yes-lose needs the %snumber%s, %" PRIu64,
                        name_id ? "name of the cluster, or its " : "",
                        name_id ? "" : " of the cluster, whose name this node does not know",
                        node->cluster_id);
}

/* ---------------------------------------------------------------- files */

static const char *const moved[] = {
    "meta", "snap", "founding", "joining", "removed", KV_META_PROMISES, "wal"};
enum { N_MOVED = sizeof moved / sizeof moved[0] };

/* Back: those that were moved, after a failure. */
static int move_files(const struct kv_disk *disk, const char *folder, bool back)
{
    int status = 0;

    for (size_t i = 0; i < N_MOVED && status == 0; i++) {
        const char *name = moved[back ? N_MOVED - 1 - i : i];
        char path[64];

        snprintf(path, sizeof path, "%s/%s", folder, name);
        status = disk->ops->rename(disk->disk, back ? path : name, back ? name : path);
        status = status == -ENOENT ? 0 : status;
    }
    if (status == 0) {
        status = disk->ops->sync_dir(disk->disk, folder);
    }
    return status == 0 ? disk->ops->sync_dir(disk->disk, ".") : status;
}

static int put_aside(const struct kv_disk *disk, char folder[32], struct kv_error *ret_error)
{
    const time_t now = time(NULL);
    struct tm utc;
    int status = -EINVAL;

    if (gmtime_r(&now, &utc) && strftime(folder, 32, "lost-%Y%m%dT%H%M%SZ", &utc) > 0) {
        status = disk->ops->mkdir(disk->disk, folder);
    }
    if (status == 0) {
        status = move_files(disk, folder, false);
    }
    if (status == 0) {
        return 0;
    }
    (void)!move_files(disk, folder, true);
    return kv_error_set(
        ret_error, KV_IO, "cannot move the files of %s aside: %s", disk->name, strerror(-status));
}

/* Guard 31: the old leader may still run, with a lease from nodes that have only just stopped. */
static void outwait_leader_lease(void)
{
    struct timespec left = {.tv_nsec = KV_PROMISE_MS * 1000000L};

    while (nanosleep(&left, &left) != 0 && errno == EINTR) {
    }
}

static int make_cluster(const struct kv_disk *disk,
                        const struct kv_stopped_node *node,
                        const struct kv_left_out *left_out,
                        struct kv_error *ret_error)
{
    struct kv_restore_origin origin = {.last_index = node->log.last_index,
                                       .last_term = node->log.last_term,
                                       .last_member = node->members.last_id,
                                       .cluster_id = node->cluster_id};
    struct kv_restore restore;
    struct kv_buf entry = {0};
    struct kv_state_view view = {0};
    char folder[32];
    int status;

    kv_restore_note_state(&origin, node->machine);
    status = kv_restore_plan(&origin, &entry, &restore, ret_error);
    if (status == 0 && kv_machine_view_open(node->machine, &view.view) != 0) {
        status = kv_error_set(ret_error, KV_NO_MEMORY, "no memory");
    }
    if (status == 0) {
        outwait_leader_lease();
        status = put_aside(disk, folder, ret_error);
    }
    if (status == 0) {
        restore.next = kv_state_view_next;
        restore.arg = &view;
        status = kv_left_out_save(left_out, disk, folder, ret_error);
        status = status ? status : kv_restore_write(disk, &restore, ret_error);
        if (status != 0) {
            (void)!move_files(disk, folder, true);
        }
    }
    if (status == 0) {
        /* The deaths were those of the former cluster. */
        (void)disk->ops->unlink(disk->disk, KV_META_APPLYING);
        status = kv_restore_hand_over(disk->name, ret_error);
    }
    if (status == 0) {
        printf("The former files are in %s/%s.\n", disk->name, folder);
        if (left_out->n > 0) {
            printf("What was left out is there, too: left-out-ENTRY.COMMAND.json.\n");
        }
        kv_state_print_shard(node->machine, "The node was of ", stdout);
        kv_restore_tell(&restore, disk->name);
        kv_restore_tell_repair(kv_shard_table_to_repair(kv_machine_shard_table(node->machine)));
    }
    kv_machine_view_close(node->machine, view.view);
    kv_buf_deinit(&entry);
    return status;
}

/* ---------------------------------------------------------------- the command */

static void tell(const struct kv_stopped_node *node)
{
    printf("node %" PRIu64 " of cluster %" PRIu64 ": the log ends at term %" PRIu64
           ", index %" PRIu64 "\n",
           node->node_id,
           node->cluster_id,
           node->log.last_term,
           node->log.last_index);
    for (size_t i = 0; i < node->members.n; i++) {
        printf("  member %" PRIu64 " at %s%s\n",
               node->members.list[i].id,
               node->members.list[i].address,
               node->members.list[i].id == node->node_id ? ", this node" : "");
    }
}

/* Returns the mark for this process, whose own death then counts, too. */
static struct kv_apply_mark *tell_deaths(const char *directory)
{
    struct kv_deaths deaths;
    struct kv_apply_mark *mark = kv_deaths_open(directory, &deaths);

    if (deaths.count > 0 && deaths.command != KV_APPLY_NO_COMMAND) {
        (void)fprintf(stderr,
                      "kvd recover: the last process died while it applied command %" PRIu64
                      ".%" PRIu32 " (deaths in that entry: %" PRIu32 ")\n",
                      deaths.entry,
                      deaths.command,
                      deaths.count);
    }
    return mark;
}

static int recover_all(const struct arguments *arguments,
                       const struct kv_disk *disk,
                       struct kv_stopped_node *node,
                       struct kv_error *ret_error)
{
    const struct kv_replay_options options = {.mark = tell_deaths(arguments->directory)};
    int status = kv_stopped_node_replay(disk, arguments->is_forced, options, node, ret_error);

    if (status == 0) {
        tell(node);
    }
    if (status == 0 && arguments->is_forced) {
        status = check_majority(node, ret_error);
        status = status ? status : ask_consent(arguments, disk, node, ret_error);
        status = status ? status : make_cluster(disk, node, &arguments->left_out, ret_error);
    }
    return status;
}

/* Checks everything before it applies the log, since a wrong number may end this process. */
static int recover_without(struct arguments *arguments,
                           const struct kv_disk *disk,
                           struct kv_stopped_node *node,
                           struct kv_error *ret_error)
{
    const struct kv_replay_options options = {&arguments->left_out,
                                              tell_deaths(arguments->directory)};
    int status = kv_stopped_node_replay(disk, false, options, node, ret_error);

    if (status == 0) {
        tell(node);
        status = kv_left_out_tell(&arguments->left_out, ret_error);
    }
    if (status == 0 && arguments->is_forced) {
        status = check_all_stopped(node, ret_error);
        status = status ? status : ask_consent(arguments, disk, node, ret_error);
        (void)fflush(stdout);
        status = status ? status : kv_stopped_node_replay(disk, true, options, node, ret_error);
        status = status ? status : make_cluster(disk, node, &arguments->left_out, ret_error);
    }
    return status;
}

static int recover(struct arguments *arguments, struct kv_error *ret_error)
{
    struct kv_stopped_node *node = calloc(1, sizeof *node);
    struct kv_disk_posix *posix = NULL;
    struct kv_disk disk;
    struct stat what;
    int status;

    if (!node) {
        return kv_error_set(ret_error, KV_NO_MEMORY, "no memory");
    }
    status = stat(arguments->directory, &what) == 0
                 ? kv_disk_posix_open(arguments->directory, &posix, ret_error)
                 : kv_error_set(ret_error,
                                KV_NOT_FOUND,
                                "cannot read %.300s: %s",
                                arguments->directory,
                                strerror(errno));
    if (status == 0) {
        disk = kv_disk_posix_disk(posix);
        status = kv_meta_lock(&disk, ret_error);
    }
    if (status == 0) {
        status = arguments->left_out.n > 0 ? recover_without(arguments, &disk, node, ret_error)
                                           : recover_all(arguments, &disk, node, ret_error);
    }
    kv_stopped_node_free(node);
    free(node);
    kv_disk_posix_close(posix);
    return status;
}

int kv_recover_main(int argc, char *const *argv)
{
    struct arguments arguments = {0};
    struct kv_error error = {0};
    bool is_wrong = false;
    int status;

    for (int i = 0; i < argc; i++) {
        const char *directory = kv_offline_option(argc, argv, &i, "data-dir");
        const char *name = directory ? NULL : kv_offline_option(argc, argv, &i, "yes-lose");
        const char *command =
            directory || name ? NULL : kv_offline_option(argc, argv, &i, "leave-out");

        if (directory) {
            arguments.directory = directory;
        } else if (name) {
            arguments.name = name;
        } else if (command) {
            is_wrong = !kv_left_out_add(&arguments.left_out, command) || is_wrong;
        } else if (strcmp(argv[i], "--force-new-cluster") == 0) {
            arguments.is_forced = true;
        } else if (strcmp(argv[i], "--help") == 0) {
            fputs(usage, stdout);
            kv_left_out_free(&arguments.left_out);
            return 0;
        } else {
            is_wrong = true;
        }
    }
    if (is_wrong || !arguments.directory || (arguments.name && !arguments.is_forced)) {
        fputs(usage, stderr);
        kv_left_out_free(&arguments.left_out);
        return kv_offline_exit_code(KV_INVALID);
    }
    status = recover(&arguments, &error);
    kv_left_out_free(&arguments.left_out);
    if (status != 0) {
        fflush(stdout);
        fprintf(stderr, "kvd recover: %s\n", error.message);
    }
    return kv_offline_exit_code(status);
}
