/* One request to a node of each shard, and the joined answer. No step needs a leader. */
#include "client/kvctl/activity/activity.h"
#include "client/kvctl/cli/login.h"
#include "common/format.h"
#include "proto/activity/join.h"

#include <inttypes.h>
#include <uv.h>

enum {
    LIST_DEADLINE_MS = 1000, /* for shard 1: if it is away, the list of another shard will do */
    /* The rows of 128 shards at the highest limit need a fifth of it for their order. */
    ARENA_BYTES_MAX = 512 << 20,
};

/* The request to one shard, and its outcome. */
struct kvctl_activity_part {
    struct kv_client *client;
    Kv__Activity asked;
    struct kv_call_options options;
    uv_thread_t thread;
    bool has_thread;
    unsigned shard;
    Kv__Reply *reply; /* owned; NULL: `error` says why */
    struct kv_error error;
};

void kvctl_activity_note(const struct kvctl *kvctl, const char *format, ...)
{
    char text[2048];
    va_list arguments;

    va_start(arguments, format);
    kv_vformat(text, sizeof text, format, arguments);
    va_end(arguments);
    fflush(kvctl->out);
    kvctl_print_line(kvctl->err, "kvctl %s: %s", kvctl->args.command->name, text);
}

/* ---------------------------------------------------------------- the shards */

/* Takes the list of the shard that the options name. Returns a status. */
static int read_list(struct kvctl *kvctl,
                     const struct kv_call_options *options,
                     struct kvctl_activity_shards *shards,
                     struct kv_error *ret_error)
{
    Kv__Reply *reply = nullptr;
    const int status = kvctl_ask_shard(kvctl->client, options, &reply, ret_error);
    const Kv__ShardMap *map = status == 0 ? reply->shard_get->map : nullptr;

    /* A restored shard may list shards of the original cluster, which still run. */
    if (map && map->n_shards > 0 && !reply->shard_get->needs_repair) {
        for (shards->n = 0; shards->n < map->n_shards && shards->n < KV_SHARDS_MAX; shards->n++) {
            shards->numbers[shards->n] = map->shards[shards->n]->number;
        }
    }
    kv_reply_free(reply);
    return status;
}

int kvctl_activity_find_shards(struct kvctl *kvctl, struct kvctl_activity_shards *ret_shards)
{
    struct kv_call_options options = kvctl_call_options(kvctl);
    Kv__Status ask = KV__STATUS__INIT;
    Kv__Reply *reply = nullptr;
    struct kv_error error;
    unsigned own;

    *ret_shards = (struct kvctl_activity_shards){.n = 1};
    if (kvctl->login->local_dir || kvctl->login->shard) {
        return KVCTL_OK;
    }
    if (kvctl_ask(kvctl->client, KVCTL_REQUEST(STATUS, status, &ask), &options, &reply, &error)) {
        return kvctl_fail(kvctl, &error);
    }
    own = reply->status->shard_mode == KV__SHARD_MODE__SHARDS_ON ? reply->status->shard : 0;
    kv_reply_free(reply);
    if (own == 0) {
        return KVCTL_OK;
    }
    options.serializable = true;
    if (read_list(kvctl, &options, ret_shards, &error) != 0) {
        return kvctl_fail(kvctl, &error);
    }
    if (own != KV_HOME_SHARD && ret_shards->numbers[0] != 0) {
        options.shard = KV_HOME_SHARD;
        options.deadline_ms = LIST_DEADLINE_MS;
        (void)read_list(kvctl, &options, ret_shards, nullptr);
    }
    return KVCTL_OK;
}

/* ---------------------------------------------------------------- the answer */

static void ask_part(void *arg)
{
    struct kvctl_activity_part *part = arg;
    const Kv__Request *request = KVCTL_REQUEST(ACTIVITY, activity, &part->asked);

    if (kvctl_ask(part->client, request, &part->options, &part->reply, &part->error) ==
        KV_UNSUPPORTED) {
        kv_error_set(&part->error,
                     KV_UNSUPPORTED,
                     "the node runs a kvd before 0.13.0, which lacks this command: upgrade it, or "
                     "name a newer node in --endpoints");
    }
}

/* Returns the index of a part's member in the joined list, which has the part's members from
 * `first` on. A row of no listed member gets `none`. */
static size_t index_of(const Kv__ActivityResult *part, uint64_t id, size_t first, size_t none)
{
    for (size_t i = 0; i < part->n_nodes; i++) {
        if (part->nodes[i]->id == id) {
            return first + i;
        }
    }
    return none;
}

/* Returns a status. */
static int join(struct kvctl_activity *answer, const Kv__Activity *asked)
{
    Kv__ActivityResult *results[KV_SHARDS_MAX];
    size_t n_results = 0, n_nodes = 0;

    for (size_t i = 0; i < answer->n_parts; i++) {
        n_nodes += answer->parts[i].reply ? answer->parts[i].reply->activity->n_nodes : 0;
    }
    answer->nodes = kv_arena_alloc(&answer->arena, (n_nodes + 1) * sizeof *answer->nodes);
    if (!answer->nodes) {
        return KV_NO_MEMORY;
    }
    answer->nodes[n_nodes] = (struct kvctl_activity_node){};
    for (size_t i = 0, first = 0; i < answer->n_parts; i++) {
        const struct kvctl_activity_part *part = &answer->parts[i];
        Kv__ActivityResult *result = part->reply ? part->reply->activity : nullptr;

        if (!result) {
            continue;
        }
        for (size_t k = 0; k < result->n_clients; k++) {
            Kv__ActiveClient *client = result->clients[k];

            client->node_id = index_of(result, client->node_id, first, n_nodes);
        }
        for (size_t k = 0; k < result->n_slow_requests; k++) {
            Kv__SlowRequest *slow = result->slow_requests[k];

            slow->node_id = index_of(result, slow->node_id, first, n_nodes);
        }
        for (size_t k = 0; k < result->n_nodes; k++) {
            answer->nodes[first++] =
                (struct kvctl_activity_node){part->shard, result->nodes[k]->id};
        }
        results[n_results++] = result;
    }
    answer->has_result = n_results > 0;
    return kv_activity_join(&answer->arena, asked, results, n_results, &answer->result);
}

void kvctl_activity_ask(struct kvctl *kvctl,
                        const struct kvctl_activity_shards *shards,
                        const Kv__Activity *asked,
                        struct kvctl_activity *ret_answer)
{
    struct kvctl_activity_part *parts;

    *ret_answer = (struct kvctl_activity){.result = KV__ACTIVITY_RESULT__INIT};
    kv_arena_init(&ret_answer->arena, ARENA_BYTES_MAX);
    parts = kv_arena_alloc(&ret_answer->arena, shards->n * sizeof *parts);
    if (!parts) {
        return;
    }
    for (size_t i = 0; i < shards->n; i++) {
        struct kvctl_activity_part *part = &parts[i];

        *part = (struct kvctl_activity_part){
            .client = kvctl->client,
            .asked = *asked,
            .options = kvctl_call_options(kvctl),
            .shard = shards->numbers[i] ? shards->numbers[i] : kvctl->login->shard,
        };
        part->options.shard = shards->numbers[i];
        /* The largest sum over all shards need not be among the first rows of each. */
        if (shards->n > 1 && asked->limit < KV_ACTIVITY_ROWS_DEFAULT) {
            part->asked.limit = KV_ACTIVITY_ROWS_DEFAULT;
        }
        part->has_thread = shards->n > 1 && uv_thread_create(&part->thread, ask_part, part) == 0;
    }
    for (size_t i = 0; i < shards->n; i++) {
        if (parts[i].has_thread) {
            uv_thread_join(&parts[i].thread);
        } else {
            ask_part(&parts[i]);
        }
    }
    ret_answer->parts = parts;
    ret_answer->n_parts = shards->n;
    if (join(ret_answer, asked) != 0) {
        kvctl_activity_free(ret_answer);
    }
}

void kvctl_activity_free(struct kvctl_activity *answer)
{
    for (size_t i = 0; i < answer->n_parts; i++) {
        kv_reply_free(answer->parts[i].reply);
    }
    kv_arena_deinit(&answer->arena);
    *answer = (struct kvctl_activity){.result = KV__ACTIVITY_RESULT__INIT};
}

/* ---------------------------------------------------------------- what is missing */

static int name_failures(struct kvctl *kvctl, const struct kvctl_activity *answer)
{
    int code = KVCTL_OK;

    for (size_t i = 0; i < answer->n_parts; i++) {
        const struct kvctl_activity_part *part = &answer->parts[i];
        const int status = part->error.status;

        /* The member of --node need not be in each shard. */
        if (part->reply || (status == KV_NOT_FOUND && answer->has_result)) {
            continue;
        }
        if (answer->n_parts == 1) {
            return kvctl_fail(kvctl, &part->error);
        }
        kvctl_activity_note(
            kvctl, "shard %u: %s: %s", part->shard, kv_status_name(status), part->error.message);
        if (code != KVCTL_UNAVAILABLE) {
            code = answer->has_result ? KVCTL_UNAVAILABLE : kvctl_exit_of(status, false);
        }
    }
    return code;
}

int kvctl_activity_finish(struct kvctl *kvctl, struct kvctl_activity *answer)
{
    int code = name_failures(kvctl, answer);

    if (!answer->parts) {
        kvctl_activity_note(kvctl, "out of memory: use a lower --limit");
        code = KVCTL_LOCAL;
    }
    for (size_t i = 0; i < answer->result.n_nodes; i++) {
        const struct kvctl_activity_node *node = &answer->nodes[i];
        const char *error = answer->result.nodes[i]->error;
        char shard[32] = "";

        if (error[0] == '\0') {
            continue;
        }
        if (node->shard != 0) {
            kv_format(shard, sizeof shard, " of shard %u", node->shard);
        }
        kvctl_activity_note(kvctl, "node %" PRIu64 "%s is missing: %s", node->id, shard, error);
        code = KVCTL_UNAVAILABLE;
    }
    kvctl_activity_free(answer);
    return code;
}
