/* The rows of `kvctl shard`, and the commands that work while there is one shard. */
#include "client/kvctl/admin/admin.h"
#include "client/kvctl/shards/report.h"

struct homes {
    struct kv_homes set;
    ProtobufCBinaryData prefixes[KV_HOMES_MAX];
    Kv__HomePrefixes message;
};

/* Takes kvd's own prefixes, those of --home, and the arguments. */
static int read_homes(struct kvctl *kvctl, struct homes *ret_homes)
{
    const struct kvctl_args *args = &kvctl->args;
    struct kv_error error;

    kv_homes_default(&ret_homes->set);
    for (size_t i = 0; i < args->n_names + args->n_arguments; i++) {
        const char *prefix =
            i < args->n_names ? args->names[i].text.data : args->arguments[i - args->n_names];

        if (kv_homes_add(&ret_homes->set, kv_slice_str(prefix), &error) != 0) {
            return kvctl_usage(kvctl, "\"%.100s\": %s", prefix, error.message);
        }
    }
    kv__home_prefixes__init(&ret_homes->message);
    ret_homes->message.prefixes = ret_homes->prefixes;
    ret_homes->message.n_prefixes = ret_homes->set.n;
    for (size_t i = 0; i < ret_homes->set.n; i++) {
        ret_homes->prefixes[i] =
            (ProtobufCBinaryData){ret_homes->set.sizes[i], ret_homes->set.prefixes[i]};
    }
    return KVCTL_OK;
}

/* An earlier init has done the work, unless this one names a further prefix. */
static int confirm_init(struct kvctl_shards *shards,
                        const Kv__ShardState *state,
                        const struct kv_homes *wanted)
{
    struct kv_homes present;
    int status =
        kv_homes_of(state->home_prefixes, state->n_home_prefixes, &present, &shards->error);

    if (state->self->number == 0) {
        return kvctl_shards_refuse(shards, "this cluster is a removed shard: start a new one");
    }
    for (size_t i = 0; i < wanted->n && status == 0; i++) {
        const struct kv_slice prefix = kv_homes_at(wanted, i);

        if (!kv_homes_have(&present, prefix)) {
            status = kvctl_shards_refuse(shards,
                                         "this is shard %u already, without the home prefix "
                                         "\"%.*s\": `kvctl shard home` changes the prefixes",
                                         state->self->number,
                                         (int)prefix.size,
                                         (const char *)prefix.data);
        }
    }
    if (status == 0) {
        kvctl_shards_tell(shards, state->self->number, false, "exists already");
    }
    return status;
}

static int init(struct kvctl_shards *shards)
{
    const Kv__ShardState *state;
    struct homes homes;
    bool is_on;
    int status = read_homes(shards->kvctl, &homes);

    if (status != 0) {
        return status;
    }
    state = kvctl_shards_look(shards, KVCTL_SEED);
    if (!state || state->sharded_id != 0) {
        return state ? confirm_init(shards, state, &homes.set) : shards->error.status;
    }
    is_on = state->mode == KV__SHARD_MODE__SHARDS_ON;
    if (uv_random(NULL, NULL, &shards->sharded_id, sizeof shards->sharded_id, 0, NULL) != 0) {
        return kv_error_set(&shards->error, KV_IO, "cannot draw a random id");
    }
    shards->sharded_id |= 1; /* 0 stands for none */
    kvctl_shards_adopt(shards, KV_HOME_SHARD);
    status = kvctl_shards_set(shards, KV_HOME_SHARD, KVCTL_CHANGE(INIT, init, &homes.message));
    if (status == 0) {
        kvctl_shards_spread_hints(shards);
        kvctl_shards_tell(
            shards,
            KV_HOME_SHARD,
            true,
            is_on
                ? "has all slots"
                : "has all slots, on trial: read `kvctl shard report`, then run `kvctl shard on`");
    }
    return status;
}

static int change_home_shard(struct kvctl_shards *shards, Kv__ShardSet change)
{
    int status = kvctl_shards_survey(shards);

    status = status ? status : kvctl_shards_set(shards, KV_HOME_SHARD, change);
    if (status == 0) {
        kvctl_print_done(shards->kvctl);
    }
    return status;
}

static int set_homes(struct kvctl_shards *shards)
{
    struct homes homes;
    const int code = read_homes(shards->kvctl, &homes);

    return code ? code : change_home_shard(shards, KVCTL_CHANGE(HOMES, homes, &homes.message));
}

static int set_mode(struct kvctl_shards *shards, Kv__ShardMode mode)
{
    const Kv__ShardState *state = kvctl_shards_look(shards, KVCTL_SEED);

    if (!state) {
        return shards->error.status;
    }
    if (state->mode == mode && (mode == KV__SHARD_MODE__SHARDS_OFF || state->sharded_id != 0)) {
        kvctl_print_done(shards->kvctl);
        return 0;
    }
    if (state->mode == KV__SHARD_MODE__SHARDS_TRIAL && mode == KV__SHARD_MODE__SHARDS_ON) {
        kvctl_shards_warn_of_report(shards);
    }
    return change_home_shard(shards, KVCTL_CHANGE(MODE, mode, mode));
}

static int turn_on(struct kvctl_shards *shards)
{
    return set_mode(shards, KV__SHARD_MODE__SHARDS_ON);
}

static int turn_off(struct kvctl_shards *shards)
{
    return set_mode(shards, KV__SHARD_MODE__SHARDS_OFF);
}

#define DEFINE_RUN(name, function)                \
    static int name(struct kvctl *kvctl)          \
    {                                             \
        return kvctl_shards_run(kvctl, function); \
    }
DEFINE_RUN(run_init, init)
DEFINE_RUN(run_home, set_homes)
DEFINE_RUN(run_report, kvctl_shard_report)
DEFINE_RUN(run_on, turn_on)
DEFINE_RUN(run_off, turn_off)
DEFINE_RUN(run_list, kvctl_shard_list)
DEFINE_RUN(run_add, kvctl_shard_add)
DEFINE_RUN(run_link, kvctl_shard_link)
DEFINE_RUN(run_sync, kvctl_shard_sync)
DEFINE_RUN(run_rebalance, kvctl_shard_rebalance)
DEFINE_RUN(run_move, kvctl_shard_move)
DEFINE_RUN(run_cancel, kvctl_shard_cancel)
DEFINE_RUN(run_remove, kvctl_shard_remove)
DEFINE_RUN(run_repair, kvctl_shard_repair)

static const struct kvctl_command commands[] = {
    {.name = "shard init",
     .arguments = "",
     .options = KVCTL_OPTIONS(KVCTL_HOME),
     .writes = true,
     .opens = true,
     .stays = true,
     .summary = "make this cluster shard 1, with all slots",
     .details = "An existing cluster begins on trial, and refuses nothing. One that was founded "
                "with --sharded is on at once.\nNames with a home prefix stay together on shard 1; "
                "leases and locks need such a name.",
     .example = "kvctl shard init --home /registry/ --home locks/",
     .run = run_init},
    {.name = "shard home",
     .arguments = "PREFIX...",
     .writes = true,
     .opens = true,
     .summary = "replace the home prefixes, while there is one shard",
     .details =
         "The prefixes of kvd itself, such as home/, always stay. shard list prints all of them.",
     .example = "kvctl shard home /registry/ locks/ jobs/",
     .run = run_home},
    {.name = "shard report",
     .arguments = "",
     .options = KVCTL_OPTIONS(KVCTL_RESET),
     .summary = "list what the trial of shards would have refused",
     .details = "Asks every member. Also lists leased keys and retained topics outside home, and "
                "clients that do not route. The\nexit code is 3 if a member does not answer.",
     .example = "kvctl shard report --reset",
     .run = run_report},
    {.name = "shard on",
     .arguments = "",
     .writes = true,
     .summary = "end the trial, and refuse requests of several slots",
     .details = "Warns if shard report is not empty.",
     .example = "kvctl shard on",
     .run = run_on},
    {.name = "shard off",
     .arguments = "",
     .writes = true,
     .opens = true,
     .summary = "make the only shard a cluster without shards",
     .details = "All keys stay.",
     .example = "kvctl shard off",
     .run = run_off},
    {.name = "shard list",
     .arguments = "",
     .opens = true,
     .columns = "SHARD\tLEADER\tSLOTS\tRANGES\tKEYS\tBYTES\tMOVE",
     .summary = "list the shards with their leaders, slots, keys and moves",
     .details = "Also names slots without exactly one owner, broken links, and shards whose users "
                "or settings differ from those\nof shard 1. The exit code is 3 if a shard does not "
                "answer, and "
                "2 if a repair is needed.",
     .example = "kvctl shard list -o table",
     .run = run_list},
    {.name = "shard add",
     .arguments = "ENDPOINTS",
     .writes = true,
     .opens = true,
     .stays = true,
     .summary = "add an empty cluster as a shard without slots",
     .details = "The shard gets the lowest free number, and what shard sync copies. Its users must "
                "be off, or it must accept\nthe same login. The command can be run again.",
     .example = "kvctl shard add kv4:4700,kv5:4700,kv6:4700",
     .run = run_add},
    {.name = "shard link",
     .arguments = "",
     .writes = true,
     .opens = true,
     .summary = "link the shards for pub/sub, or renew the secret of their links",
     .details = "Every node must reach the client ports of every shard. Otherwise the exit code is "
                "2, and the broken links are\nnamed. A renewal interrupts no link. shard add and "
                "shard repair also link the shards.",
     .example = "kvctl shard link",
     .run = run_link},
    {.name = "shard sync",
     .arguments = "",
     .options = KVCTL_OPTIONS(KVCTL_FROM_SHARD, KVCTL_DRY_RUN),
     .writes = true,
     .opens = true,
     .summary = "copy users, roles, quotas, functions and settings from shard 1",
     .details = "Also copies the mode of auth, and deletes what shard 1 does not have. Each shard "
                "keeps its own data-limit and\nvoters. A change that shard 1 has missed is undone, "
                "also the deletion of a user: try --dry-run first.",
     .example = "kvctl shard sync --dry-run",
     .run = run_sync},
    {.name = "shard rebalance",
     .arguments = "",
     .options = KVCTL_OPTIONS(KVCTL_WEIGHT, KVCTL_DRY_RUN),
     .writes = true,
     .opens = true,
     .stays = true,
     .summary = "even out the slots among the shards, while clients write",
     .details = "Finishes an open move first. Then it makes moves of at most 1 GiB, one after the "
                "other, and prints a line for\neach. Slots with leased keys stay. The command can "
                "be run again; weights are not stored.",
     .example = "kvctl shard rebalance --weight 3=2 --dry-run",
     .run = run_rebalance},
    {.name = "shard move",
     .arguments = "SLOTS --to N",
     .options = KVCTL_OPTIONS(KVCTL_TO_SHARD, KVCTL_DRY_RUN),
     .writes = true,
     .opens = true,
     .stays = true,
     .summary = "move slots with their keys to another shard",
     .details = "SLOTS are 0 to 16383, as in 7 or 0-99,200.",
     .example = "kvctl shard move 0-99 --to 2",
     .run = run_move},
    {.name = "shard cancel",
     .arguments = "",
     .writes = true,
     .opens = true,
     .summary = "end the open moves, and leave their slots at the source",
     .details = "A move whose target has taken the slots over is completed instead.",
     .example = "kvctl shard cancel",
     .run = run_cancel},
    {.name = "shard remove",
     .arguments = "N",
     .options = KVCTL_OPTIONS(KVCTL_RETRY_GRACE),
     .writes = true,
     .opens = true,
     .stays = true,
     .summary = "move all slots of a shard away, and take it off the list",
     .details = "Stop the nodes of the shard afterwards. Shard 1 cannot be removed. The command "
                "can be run again.",
     .example = "kvctl shard remove 3",
     .run = run_remove},
    {.name = "shard controller",
     .arguments = "",
     .options = KVCTL_OPTIONS(KVCTL_LINK),
     .opens = true,
     .stays = true,
     .summary = "keep the map of all shards current, and continue abandoned moves",
     .details = "Runs until it is interrupted, and prints a line for each change. It has no state: "
                "run two, and give them\nendpoints of several shards.",
     .example = "kvctl shard controller",
     .run = kvctl_run_controller},
    {.name = "shard repair",
     .arguments = "ENDPOINTS...",
     .options = KVCTL_OPTIONS(KVCTL_FROM_BACKUP, KVCTL_GIVE),
     .writes = true,
     .opens = true,
     .summary = "give each slot one owner after a restore or the loss of a shard",
     .details = "Takes one argument for each shard, also for the healthy ones. N=ENDPOINTS names "
                "an empty cluster that replaces\nthe lost shard N at new addresses. Stop the "
                "replaced nodes first. If a slot has no clear owner, the exit code\nis 2, and the "
                "message asks for --from or --give. The command can be run again, but not twice at "
                "once.\n--from also takes a folder of sets, or one backup. It needs the memory of "
                "the largest shard's data.",
     .example = "kvctl shard repair --from backups kv1:4700,kv2:4700 kv4:4700,kv5:4700",
     .run = run_repair},
};
const struct kvctl_group kvctl_shard_group = KVCTL_GROUP("shards", "shards", commands);
