/* The list of all groups of commands, and the rows of the one group that spans several folders. */
#include "client/kvctl/activity/activity.h"
#include "client/kvctl/admin/admin.h"
#include "client/kvctl/admin/save.h"
#include "client/kvctl/config/config.h"
#include "client/kvctl/config/protect.h"
#include "client/kvctl/data/data.h"
#include "client/kvctl/kvctl.h"
#include "client/kvctl/shell/shell.h"

#ifndef KVCTL_VERSION_TEXT
#define KVCTL_VERSION_TEXT "unknown"
#endif

static int run_version(struct kvctl *kvctl)
{
    fprintf(kvctl->out, "kvctl " KVCTL_VERSION_TEXT "\n");
    return KVCTL_OK;
}

static const struct kvctl_command cluster_commands[] = {
    {.name = "config list",
     .arguments = "",
     .options = KVCTL_OPTIONS(KVCTL_ALL_SETTINGS),
     .columns = "NAME\tVALUE\tUNIT\tDEFAULT\tMEANING",
     .summary = "list the settings of the cluster",
     .example = "kvctl config list",
     .run = kvctl_run_config_list},
    {.name = "config get",
     .arguments = "NAME",
     .summary = "print a setting",
     .example = "kvctl config get value-limit",
     .run = kvctl_run_config_get},
    {.name = "config set",
     .arguments = "NAME VALUE",
     .writes = true,
     .summary = "change a setting on all nodes",
     .details =
         "VALUE is a number in the unit that config list shows, or a time or size with a "
         "unit: 10m, 2MiB.\nA flag also takes on and off, short-history also auto, and "
         "maxmemory-policy the names of Redis.\ncache-prefix is a text. Prints the previous value "
         "and the new one. Standard error names other\nsettings that change with it.",
     .example = "kvctl config set history-age 1h",
     .run = kvctl_run_config_set},
    {.name = "apply",
     .arguments = "FILE | --print",
     .min_arguments = 0,
     .max_arguments = 1,
     .options = KVCTL_OPTIONS(KVCTL_DRY_RUN, KVCTL_PRUNE, KVCTL_YES, KVCTL_PRINT),
     .writes = true,
     .opens = true,
     .summary = "make users, roles, quotas, protection and settings match a file",
     .details =
         "FILE is YAML or JSON, with the sections users, roles, quotas, protected and settings; - "
         "is standard input.\nIt names each secret as {file: PATH} or {env: VARIABLE}. kvctl "
         "checks "
         "the whole file first, skips what is equal,\nand prints what it changes. --prune needs "
         "--yes to delete more than half of a section.",
     .example = "kvctl apply cluster.yaml --dry-run",
     .run = kvctl_run_apply},
    {.name = "status",
     .arguments = "",
     .columns = "ENDPOINT\tNODE\tROLE\tSTATE\tLEADER\tREVISION\tKEYS\tBYTES\tTERM\tVERSION",
     .summary = "print the state of each endpoint and its leader",
     .details = "The exit code is 3 if an endpoint does not answer; the others are printed anyway. "
                "Warnings of the nodes\ngo to standard error.",
     .example = "kvctl status -o json",
     .run = kvctl_run_status},
    {.name = "health",
     .arguments = "",
     .options = KVCTL_OPTIONS(KVCTL_WRITES),
     .columns = "ENDPOINT\tHEALTH",
     .summary = "check whether each endpoint answers a linearizable read",
     .details =
         "The exit code is 0 if all endpoints answer, and 3 if one does not. Standard error names "
         "stalled disks.\n--writes asks each node what it knows, and writes nothing.",
     .example = "kvctl health",
     .run = kvctl_run_health},
    {.name = "member list",
     .arguments = "",
     .columns = "NODE\tROLE\tSTATE\tPEER\tCLIENT",
     .summary = "list the members of the cluster",
     .example = "kvctl member list",
     .run = kvctl_run_member_list},
    {.name = "member remove",
     .arguments = "NODE",
     .options = KVCTL_OPTIONS(KVCTL_YES),
     .writes = true,
     .summary = "remove a member from the cluster",
     .details = "NODE is the id of a member. The node stops by itself and never becomes a member "
                "again. --yes removes it also\nif the cluster can then lose no other node.",
     .example = "kvctl member remove 3",
     .run = kvctl_run_member_remove},
    {.name = "member promote",
     .arguments = "NODE",
     .options = KVCTL_OPTIONS(KVCTL_YES),
     .writes = true,
     .summary = "make a standby a voter now",
     .details = "The cluster does this automatically if the number of voters is odd afterwards. "
                "--yes promotes the node also if\nboth of two nodes are then needed to write.",
     .example = "kvctl member promote 4",
     .run = kvctl_run_member_promote},
    {.name = "member update",
     .arguments = "NODE HOST:PORT",
     .writes = true,
     .summary = "change the address at which the other nodes reach a member",
     .details = "A node that starts with another --peer-address does this by itself.",
     .example = "kvctl member update 3 node3.example:4701",
     .run = kvctl_run_member_update},
    {.name = "member wait",
     .arguments = "",
     .options = KVCTL_OPTIONS(KVCTL_VOTERS, KVCTL_REMOVED),
     .waits = true,
     .summary = "wait until a change of the members is complete",
     .details =
         "Without options it waits until every member is a reachable voter. It also waits for "
         "nodes to start, and for a\nleader. After 5 minutes in which no member catches up, or "
         "after --timeout, the exit code is 2; it is 3 if\nno majority answers then.",
     .example = "kvctl member wait --removed 3",
     .run = kvctl_run_member_wait},
    {.name = "top",
     .arguments = "",
     .options = KVCTL_OPTIONS(KVCTL_COUNT, KVCTL_INTERVAL),
     .summary = "show the activity of the cluster",
     .details = "Shows the nodes, the leader, rates, latencies (upper bounds of the median and the "
                "99th percentile) and the\nbusiest prefixes: keys up to the first / : . or |. On a "
                "terminal the screen is updated every --interval until\nq or ctrl-C; elsewhere "
                "kvctl prints lines, or with --json an object per update. --count N stops "
                "it.\nWith the right operate it also shows the busiest users and quotas. The "
                "busiest prefixes need read on all keys.",
     .example = "kvctl top --interval 2s",
     .run = kvctl_run_top},
    {.name = "snapshot take",
     .arguments = "",
     .lasts = true,
     .summary = "write a snapshot on each endpoint now",
     .details = "Waits until the snapshot is written. The node can then delete older log. kvctl "
                "gives up after 10 minutes\nwithout progress, or after --timeout.",
     .example = "kvctl snapshot take",
     .run = kvctl_run_snapshot_take},
    {.name = "snapshot save",
     .arguments = "FILE|DIR|-",
     .options = KVCTL_OPTIONS(KVCTL_KEEP_SETS, KVCTL_NO_HISTORY, KVCTL_NO_REPORT),
     .opens = true,
     .lasts = true,
     .summary = "save a backup of all data in a file",
     .details =
         "The backup has every write that was acknowledged before. --serializable also works "
         "without a majority, with\nwhat one node knows. In a directory the file gets the "
         "time as its name. `kvd restore` makes a new cluster of\na backup, `kvd inspect "
         "snapshot FILE --load` checks it. With several shards, DIR gets a backup set of all\nof "
         "them, and a FILE needs --shard. kvctl gives up after 10 minutes without progress.",
     .example = "kvctl snapshot save /var/backups/kvd --keep 48",
     .run = kvctl_run_snapshot_save},
    {.name = "snapshot follow",
     .arguments = "DIR",
     .options = KVCTL_OPTIONS(KVCTL_KEEP_SETS, KVCTL_NO_REPORT, KVCTL_STANDBY),
     .stays = true,
     .lasts = true,
     .summary = "save a backup in a directory, and each change after it",
     .details =
         "Runs until it is interrupted, and copies new changes every second. `kvd restore DIR "
         "--to TIME` makes a new\ncluster of the state at any time that `kvctl snapshot list DIR` "
         "shows. With --standby it sets last-standby\nevery 30 seconds, which the alert "
         "KvdStandbyBehind watches.",
     .example = "kvctl snapshot follow /var/backups/kvd --keep 7",
     .run = kvctl_run_snapshot_follow},
    {.name = "snapshot list",
     .arguments = "DIR",
     .offline = true,
     .summary = "show the revisions and times that a directory of backups can restore",
     .details =
         "Prints a line for each backup, and for each gap that `kvd restore DIR --to` "
         "refuses. It needs no cluster.\nIt reads all files and verifies their checksums. "
         "The exit code is 2 if no backup can be restored.\nA terminal and JSON also get the "
         "cluster and the number of keys of each backup.",
     .example = "kvctl snapshot list /var/backups/kvd",
     .run = kvctl_run_snapshot_list},
    {.name = "leader transfer",
     .arguments = "[NODE]",
     .writes = true,
     .summary = "transfer the leadership to another node",
     .details = "NODE is the id of a node; without it the leader chooses one.",
     .example = "kvctl leader transfer 2",
     .run = kvctl_run_leader_transfer},
    {.name = "cluster upgrade",
     .arguments = "",
     .options = KVCTL_OPTIONS(KVCTL_HOLD, KVCTL_RESUME, KVCTL_WITHOUT),
     .writes = true,
     .summary = "activate the features of a newer kvd after all nodes run it",
     .details = "The cluster does this automatically an hour after the upgrade of the last node. "
                "After that, no node can\nreturn to an older kvd. kvctl status shows what the "
                "cluster is waiting for.",
     .example = "kvctl cluster upgrade",
     .run = kvctl_run_cluster_upgrade},
    {.name = "cluster restart",
     .arguments = "",
     .options = KVCTL_OPTIONS(KVCTL_EXEC, KVCTL_YES),
     .lasts = true,
     .summary = "restart the nodes one after the other, while the others serve",
     .details =
         "Says which node may be restarted now, waits until it serves again, and goes on with the "
         "next; the leader is the\nlast. If a node is away or lacks data, no other one may be "
         "restarted: kvctl says what to do, and ends with code 2.\n--exec CMD restarts them: it "
         "gets KV_NODE, the id, and KV_ENDPOINT, the address. kvctl then gives up after\n5 "
         "minutes without progress, or after --timeout. --yes also restarts clusters of one or two "
         "voters, which\ndo not serve meanwhile.",
     .example = "kvctl cluster restart --exec 'ssh ${KV_ENDPOINT%:*} sudo systemctl restart kvd'",
     .run = kvctl_run_cluster_restart},
    {.name = "help",
     .arguments = "[COMMAND|GROUP|options]",
     .options = KVCTL_OPTIONS(KVCTL_SEARCH, KVCTL_ALL_COMMANDS),
     .min_arguments = 0,
     .max_arguments = 2,
     .offline = true,
     .summary = "print this help, or the help of a command",
     .details = "On a terminal the help is one screen, which names the groups. Elsewhere it lists "
                "all commands.",
     .example = "kvctl help put",
     .run = kvctl_run_help},
    {.name = "version",
     .arguments = "",
     .offline = true,
     .options = KVCTL_OPTIONS(KVCTL_VERSION),
     .summary = "print the version of kvctl",
     .example = "kvctl version",
     .run = run_version},
    {.name = "shell",
     .arguments = "",
     .summary = "run commands from a prompt, or from the lines of standard input",
     .details =
         "Spaces separate words. Text in single quotes is used as it is; double quotes allow \\n "
         "\\t \\\\ \\\" \\xNN.\nA word that begins with # starts a comment. Tab completes "
         "commands, options and keys; help COMMAND prints\nhelp; exit or ctrl-d ends the shell. "
         "The lines, with their values, are kept in\n$XDG_STATE_HOME/kvd/kvctl_history (default "
         "~/.local/state), which only you can read. A line that begins with\na space is not kept. "
         "KVCTL_HISTORY names another file; if it is empty, no history is kept. Without a "
         "terminal\nthere is no prompt, and the exit code is that of the last failed line.",
     .example = "kvctl shell",
     .session = true,
     .run = kvctl_run_shell},
    {.name = "pipe",
     .arguments = "",
     .options = KVCTL_OPTIONS(KVCTL_NOTATION),
     .summary = "run many commands of kvctl or redis from standard input",
     .details = "Sends the commands in batches, in their order, and prints a summary instead of "
                "their replies. Each line that\nfails is named on standard error. The input is the "
                "lines of kvctl shell, or what redis-cli --pipe takes. It is\nthe latter if it "
                "begins with * or with a command of redis in capitals; --format kvctl or redis "
                "overrides this.\nThe exit code is that of the last failed line. If the cluster is "
                "unavailable, pipe stops and names the first\nline that was not run.",
     .example = "kvctl pipe --format redis",
     .session = true,
     .run = kvctl_run_pipe},
};
static const struct kvctl_group cluster_group =
    KVCTL_GROUP("cluster", "the cluster, and kvctl itself", cluster_commands);

const struct kvctl_group *const kvctl_groups[] = {
    &kvctl_string_group,  &kvctl_counter_group,       &kvctl_hash_group,     &kvctl_list_group,
    &kvctl_set_group,     &kvctl_zset_group,          &kvctl_xstream_group,  &kvctl_xgroup_group,
    &kvctl_bit_group,     &kvctl_geo_group,           &kvctl_sort_group,     &kvctl_key_group,
    &kvctl_script_group,  &kvctl_configuration_group, &kvctl_time_group,     &kvctl_stream_group,
    &kvctl_lock_group,    &kvctl_flag_group,          &cluster_group,        &kvctl_auth_group,
    &kvctl_user_group,    &kvctl_role_group,          &kvctl_quota_group,    &kvctl_cert_group,
    &kvctl_protect_group, &kvctl_shard_group,         &kvctl_activity_group,
};
const size_t kvctl_n_groups = sizeof kvctl_groups / sizeof kvctl_groups[0];
