/* `shard link`: the links between the nodes of shards (docs/internals/shards/links.md). Shards drop
 * their old secret only when all have the new one. So links work wherever the command is killed. */
#include "client/kvctl/cli/login.h"
#include "client/kvctl/shards/shards.h"
#include "proto/shards/link.h"
#include "tls/crypto.h"

#include <inttypes.h>
#include <signal.h>
#include <sys/prctl.h>
#include <sys/wait.h>
#include <unistd.h>

enum {
    LINK_PATIENCE_MS = 3000, /* longer than a node waits for the answer to a hello */
    LIST_PATIENCE_MS = 300,  /* for a new hello, where the last one has failed */
    POLL_MS = 20,
    PAUSE_MAX_S = 32, /* between two tries of a controller */
};

/* A walk over all nodes. */
struct probe {
    struct kvctl_shards *shards;
    struct kvctl_out *out; /* NULL: broken links are only notes */
    int64_t patience_ms;   /* what is left for all nodes together */
    unsigned n_broken;
};

static bool is_up(struct kvctl_shards *shards, uint32_t shard)
{
    return shards->states.of[shard] && kvctl_shards_check(shards, shard) == 0;
}

bool kvctl_shards_are_linked(const struct kvctl_shards *shards)
{
    for (uint32_t n = 1; n <= KV_SHARDS_MAX; n++) {
        if (shards->states.of[n] && shards->states.of[n]->is_linked) {
            return true;
        }
    }
    return false;
}

/* ---------------------------------------------------------------- asking the nodes */

/* Returns why the node does not reach the shard; NULL: it does. */
static const char *fault_in(const Kv__LinkReportResult *report, uint32_t shard)
{
    for (size_t i = 0; i < report->n_links; i++) {
        const Kv__LinkState *link = report->links[i];

        if (link->shard == shard) {
            return link->is_reached ? NULL : link->error[0] ? link->error : "no answer yet";
        }
    }
    return "its map lacks that shard: run `kvctl shard link`";
}

/* Returns the next shard that answers kvctl, but not the node; 0: there is none. */
static uint32_t next_broken(struct kvctl_shards *shards, const Kv__Reply *reply, uint32_t after)
{
    for (uint32_t n = after + 1; n <= KV_SHARDS_MAX; n++) {
        if (is_up(shards, n) && fault_in(reply->link_report, n)) {
            return n;
        }
    }
    return 0;
}

/* Asks until the node reaches all shards, or the patience is used up. Returns an owned reply. */
static Kv__Reply *
ask(struct probe *probe, const Kv__ShardMember *member, struct kv_error *ret_error)
{
    struct kvctl_shards *shards = probe->shards;
    struct kv_client_options options = kvctl_client_options(shards->kvctl, member->client_address);
    const struct kv_call_options call = kvctl_call_options(shards->kvctl);
    Kv__LinkReport command = KV__LINK_REPORT__INIT;
    const Kv__Request *request = KVCTL_REQUEST(LINK_REPORT, link_report, &command);
    struct kv_client *client = NULL;
    Kv__Reply *reply = NULL;
    int status;

    options.direct = true;
    options.shard = 0;
    status = member->reachable ? kv_client_open(&options, &client, ret_error)
                               : kv_error_set(ret_error, KV_CLOSED, "it is not connected");
    while (status == 0 && kvctl_ask(client, request, &call, &reply, ret_error) == 0 &&
           next_broken(shards, reply, 0) != 0 && probe->patience_ms > 0 &&
           kvctl_shards_sleep(shards, POLL_MS) == 0) {
        probe->patience_ms -= POLL_MS;
        kv_reply_free(reply);
        reply = NULL;
    }
    kv_client_close(client);
    return reply;
}

static void probe_member(struct probe *probe, uint32_t shard, const Kv__ShardMember *member)
{
    struct kvctl_shards *shards = probe->shards;
    struct kvctl_out *out = probe->out;
    struct kv_error error;
    Kv__Reply *reply = ask(probe, member, &error);

    if (!reply) {
        probe->n_broken++;
        kvctl_shards_note(shards,
                          "the links of node %" PRIu64 " of shard %u are unknown: %s",
                          member->node_id,
                          shard,
                          error.message);
    }
    for (uint32_t to = 0; reply && (to = next_broken(shards, reply, to)) != 0;) {
        const char *fault = fault_in(reply->link_report, to);

        probe->n_broken++;
        if (out && out->format == KVCTL_JSON) {
            kvctl_out_begin(out, NULL);
            kvctl_out_u64(out, "shard", shard);
            kvctl_out_u64(out, "node", member->node_id);
            kvctl_out_u64(out, "to_shard", to);
            kvctl_out_string(out, "error", fault);
            kvctl_out_end(out);
        } else {
            kvctl_shards_note(shards,
                              "node %" PRIu64 " of shard %u does not reach shard %u: %s",
                              member->node_id,
                              shard,
                              to,
                              fault);
        }
    }
    kv_reply_free(reply);
}

static void probe_shard(struct probe *probe, uint32_t shard)
{
    const Kv__Shard *self = probe->shards->states.of[shard]->self;

    for (size_t i = 0; i < self->n_members && !kvctl_interrupted(); i++) {
        probe_member(probe, shard, self->members[i]);
    }
}

void kvctl_shards_list_links(struct kvctl_shards *shards, struct kvctl_out *out)
{
    struct probe probe = {.shards = shards, .out = out, .patience_ms = LIST_PATIENCE_MS};
    bool are_all_linked = kvctl_shards_are_linked(shards), lack_links = false;

    kvctl_out_begin_list(out, "broken_links");
    for (uint32_t n = 1; n <= KV_SHARDS_MAX; n++) {
        const Kv__ShardState *state = is_up(shards, n) ? shards->states.of[n] : NULL;

        if (state && !state->is_linked) {
            are_all_linked = false;
            lack_links |= state->map->n_shards > 1 && state->machine_version >= KV_LINKS_VERSION;
        } else if (state && !shards->kvctl->login->local_dir) {
            probe_shard(&probe, n);
        }
    }
    kvctl_out_end_list(out);
    kvctl_out_bool(out, "linked", are_all_linked);
    if (lack_links && out->format != KVCTL_JSON) {
        kvctl_shards_note(shards, "plain pub/sub does not span all shards: run `kvctl shard link`");
    }
}

/* ---------------------------------------------------------------- linking */

/* Sends the change to each shard that is up, also after a failure. Fails unless all have it. */
static int change_all(struct kvctl_shards *shards, Kv__ShardSet set)
{
    struct kv_error first = {0};

    for (uint32_t n = 1; n <= KV_SHARDS_MAX; n++) {
        if (shards->listed[n] &&
            (kvctl_shards_check(shards, n) != 0 || kvctl_shards_set(shards, n, set) != 0) &&
            first.status == 0) {
            first = shards->error;
        }
    }
    shards->error = first;
    return first.status;
}

static int check_versions(struct kvctl_shards *shards)
{
    for (uint32_t n = 1; n <= KV_SHARDS_MAX; n++) {
        if (shards->states.of[n] && shards->states.of[n]->machine_version < KV_LINKS_VERSION) {
            return kvctl_shards_refuse(shards,
                                       "shard %u has the active version %" PRIu64
                                       ", and links need %d: upgrade all its nodes",
                                       n,
                                       shards->states.of[n]->machine_version,
                                       KV_LINKS_VERSION);
        }
    }
    return 0;
}

/* Fails unless every node reaches every shard with a new secret. */
static int renew_secret(struct kvctl_shards *shards)
{
    struct probe probe = {.shards = shards, .patience_ms = LINK_PATIENCE_MS};
    uint8_t bytes[KV_LINK_SECRET_BYTES];
    const ProtobufCBinaryData secret = {sizeof bytes, bytes};
    int status =
        kv_crypto_random(bytes, sizeof bytes) == 0
            ? change_all(shards, KVCTL_CHANGE(LINK_OFFER, link_offer, secret))
            : kv_error_set(&shards->error, KV_INTERNAL, "the system gives no random bytes");

    /* A node answers only when it has applied the offer. */
    for (uint32_t n = 1; n <= KV_SHARDS_MAX && status == 0; n++) {
        if (shards->listed[n]) {
            probe_shard(&probe, n);
        }
    }
    status = status ? status : change_all(shards, KVCTL_CHANGE(LINK_KEEP, link_keep, secret));
    kv_crypto_cleanse(bytes, sizeof bytes);
    if (status != 0 || probe.n_broken == 0) {
        return status;
    }
    return kvctl_shards_refuse(shards,
                               "not every node reaches the client ports of every shard: check the "
                               "nodes, their client-address and link-tls-ca, and the firewall");
}

static int link_all(struct kvctl_shards *shards)
{
    const Kv__ShardSet on = KVCTL_CHANGE(LINK_ON, link_on, true);
    struct kv_error failure;

    if (check_versions(shards) != 0) {
        return shards->error.status;
    }
    if (renew_secret(shards) == 0) {
        return change_all(shards, on);
    }
    /* Subscribers at linked shards count on the messages of a new one. */
    failure = shards->error;
    if (kvctl_shards_are_linked(shards)) {
        (void)change_all(shards, on);
    }
    shards->error = failure;
    return failure.status;
}

void kvctl_shards_link(struct kvctl_shards *shards)
{
    if (link_all(shards) != 0 && !kvctl_interrupted()) {
        kvctl_shards_note(shards,
                          "%s: %s; then run `kvctl shard link`",
                          kvctl_shards_are_linked(shards) ? "the links are incomplete"
                                                          : "the shards are not linked",
                          shards->error.message);
    }
}

int kvctl_shard_link(struct kvctl_shards *shards)
{
    int status = kvctl_shards_survey_all(shards);

    status = status ? status : check_versions(shards);
    if (status == 0) {
        kvctl_shards_lock(shards);
        kvctl_shards_spread_hints(shards);
        status = kvctl_shards_check(shards, KV_HOME_SHARD);
    }
    status = status ? status : link_all(shards);
    for (uint32_t n = 1; n <= KV_SHARDS_MAX && status == 0; n++) {
        if (shards->listed[n]) {
            kvctl_shards_tell(shards,
                              n,
                              true,
                              shards->states.of[n]->is_linked ? "has a new secret for its links"
                                                              : "is linked");
        }
    }
    return status;
}

/* ---------------------------------------------------------------- shard controller --link */

/* Returns 1 if the shards can be linked and are not, 0 if they are, or else a status. */
static int want_links(struct kvctl_shards *shards)
{
    int status = kvctl_shards_survey_all(shards);

    status = status ? status : check_versions(shards);
    for (uint32_t n = 1; n <= KV_SHARDS_MAX && status == 0; n++) {
        const Kv__ShardState *state = shards->states.of[n];

        if (state && !state->is_linked) {
            status = state->mode == KV__SHARD_MODE__SHARDS_ON ? 1 : KV_CONDITION_FAILED;
        }
    }
    return status;
}

/* KVCTL_NOT_MET: try again. */
static int try_linking(struct kvctl_shards *shards)
{
    int wanted = want_links(shards);

    if (wanted > 0) {
        /* Another controller, or `shard add`, may be at it. */
        kvctl_shards_lock(shards);
        wanted = want_links(shards);
    }
    if (wanted > 0) {
        kvctl_shards_link(shards);
    }
    return wanted == 0 || kvctl_interrupted() ? KVCTL_OK : KVCTL_NOT_MET;
}

static _Noreturn void link_when_possible(struct kvctl *kvctl, pid_t controller)
{
    unsigned pause_s = 1;

    (void)prctl(PR_SET_PDEATHSIG, SIGKILL);
    while (getppid() == controller && kvctl_shards_run(kvctl, try_linking) == KVCTL_NOT_MET) {
        sleep(pause_s);
        pause_s *= pause_s < PAUSE_MAX_S ? 2 : 1;
    }
    _exit(KVCTL_OK);
}

/* A child does the linking. It waits for the lock and for silent nodes, which a controller must
 * not. */
int kvctl_run_controller(struct kvctl *kvctl)
{
    const pid_t controller = getpid();
    pid_t child;
    int code;

    if (!kvctl->args.set[KVCTL_LINK]) {
        return kvctl_shards_run(kvctl, kvctl_shard_controller);
    }
    fflush(NULL);
    child = fork();
    if (child < 0) {
        fputs("kvctl: cannot start the process for --link\n", kvctl->err);
        return KVCTL_LOCAL;
    }
    if (child == 0) {
        link_when_possible(kvctl, controller);
    }
    code = kvctl_shards_run(kvctl, kvctl_shard_controller);
    kill(child, SIGKILL);
    (void)waitpid(child, NULL, 0);
    return code;
}

/* ---------------------------------------------------------------- replaced shards */

/* An empty cluster may have the id of the lost one. */
static bool is_replaced(const struct kvctl_shards *shards, const Kv__Shard *entry)
{
    const Kv__ShardState *state = shards->states.of[entry->number];

    return entry->cluster_id != 0 && (!state || state->self->cluster_id != entry->cluster_id);
}

int kvctl_shards_note_replaced(struct kvctl_shards *shards)
{
    int status = 0;

    for (uint32_t n = 1; n <= KV_SHARDS_MAX; n++) {
        const Kv__ShardState *state = shards->states.of[n];

        if (!state || state->needs_repair || state->machine_version < KV_LINKS_VERSION) {
            continue;
        }
        for (size_t i = 0; i < state->map->n_shards && status == 0; i++) {
            const Kv__Shard *entry = state->map->shards[i];

            if (is_replaced(shards, entry)) {
                status = kvctl_shards_set(
                    shards, n, KVCTL_CHANGE(LINK_REPLACED, link_replaced, entry->cluster_id));
            }
        }
    }
    return status;
}
