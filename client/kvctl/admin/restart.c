/* `kvctl cluster restart`: says which node may be restarted now, and waits until it is back. */
#include "client/kvctl/admin/admin.h"
#include "client/kvctl/admin/members.h"
#include "client/kvctl/admin/wait.h"
#include "client/kvctl/cli/login.h"
#include "client/kvctl/process/job.h"
#include "client/kvctl/process/process.h"

#include <inttypes.h>
#include <string.h>

enum {
    LOOK_DEADLINE_MS = 1000, /* for an answer of one node */
    START_MS = 2000,         /* at the start, for what a loaded cluster catches up with by itself */
    SAFE_VOTERS = 3,         /* with fewer, none may be away */
};

struct node {
    uint64_t id;
    char address[KV_CLIENT_ADDRESS_BYTES]; /* "": no node has heard of it */
    struct kv_client *client;              /* NULL: to be opened */
    int64_t started_ms; /* on our clock, or a little earlier; INT64_MAX: not known yet */
    bool is_new;        /* it has been restarted */
    bool leads;
    uint64_t commit_index;
    uint64_t applied_index;
    bool replays; /* it starts, and has applied entries since the look before */
    char version[64];
    char trouble[200]; /* "": it serves */
};

struct restart {
    struct kvctl *kvctl;
    struct node nodes[KV_MEMBERS_MAX];
    size_t n_nodes;
    size_t n_voters;
    /* Committed at the look before: by now each node should have it. 0: not known. */
    uint64_t settled_index;
    bool is_judged; /* the last look could compare with that */
    char said[400]; /* the last line */
    struct kvctl_wait wait;
};

/* ---------------------------------------------------------------- looking at the nodes */

static void note_start(struct node *node, int64_t asked_ms, int64_t answered_ms, uint64_t uptime_ms)
{
    /* It was up for that long at some time between the two; a millisecond is for rounding. */
    node->is_new = node->is_new || asked_ms - (int64_t)uptime_ms - 1 > node->started_ms;
    node->started_ms = answered_ms - (int64_t)uptime_ms + 1;
}

static void note_info(struct node *node, const struct kv_node_info *info)
{
    node->leads = strcmp(info->role, "leader") == 0;
    node->commit_index = info->commit_index;
    node->replays =
        strcmp(info->state, "starting") == 0 && info->applied_index > node->applied_index;
    node->applied_index = info->applied_index;
    snprintf(node->version, sizeof node->version, "%s", info->version);
    node->trouble[0] = '\0';
    if (strcmp(info->state, "serving") != 0) {
        snprintf(node->trouble,
                 sizeof node->trouble,
                 "does not serve (%.60s): wait, or see its log",
                 info->state);
    }
}

static void look_at(struct kvctl *kvctl, struct node *node)
{
    const struct kv_call_options options = {.deadline_ms = LOOK_DEADLINE_MS};
    const int64_t asked_ms = kvctl_now_ms();
    struct kv_node_info info;
    struct kv_error error;
    bool is_right = false;

    if ((node->client || kvctl_open(kvctl, node->address, &node->client) == KVCTL_OK) &&
        kv_status(node->client, &options, &info, &error) == 0) {
        is_right = info.node_id == node->id;
        if (is_right) {
            note_start(node, asked_ms, kvctl_now_ms(), info.uptime_ms);
            note_info(node, &info);
        }
        kv_node_info_free(&info);
    }
    if (!is_right) {
        /* A client that has lost its node goes to another one, and stays there. */
        kv_client_close(node->client);
        node->client = NULL;
        node->leads = node->replays = false;
        snprintf(node->trouble, sizeof node->trouble, "does not answer: start it");
    }
}

static struct node *find_node(struct restart *restart, uint64_t id)
{
    for (size_t i = 0; i < restart->n_nodes; i++) {
        if (restart->nodes[i].id == id) {
            return &restart->nodes[i];
        }
    }
    return NULL;
}

/* One that serves may still lack much of the newest log, which the next restart would wait for. */
static const struct node *find_laggard(struct restart *restart, const struct node *leader)
{
    const struct kv_call_options options = {.deadline_ms = LOOK_DEADLINE_MS};
    const uint64_t settled_index = restart->settled_index;
    struct node *found = NULL;
    struct kv_member_list list;
    struct kv_error error;

    restart->settled_index = 0;
    if (!leader || kv_member_list(leader->client, &options, &list, &error) < 0) {
        return NULL;
    }
    restart->is_judged = settled_index != 0;
    for (size_t i = 0; i < list.n_members && !found; i++) {
        if (list.members[i].match_index < settled_index) {
            found = find_node(restart, list.members[i].node_id);
        }
    }
    if (found) {
        snprintf(found->trouble, sizeof found->trouble, "lacks entries of the log: wait");
    }
    restart->settled_index = leader->commit_index;
    kv_member_list_free(&list);
    return found;
}

/* Looks at all; one that does not serve or lacks entries, or NULL. */
static const struct node *look(struct restart *restart)
{
    const struct node *leader = NULL;
    const struct node *found = NULL;

    restart->is_judged = false;
    for (size_t i = 0; i < restart->n_nodes; i++) {
        struct node *node = &restart->nodes[i];

        look_at(restart->kvctl, node);
        if (!found && node->trouble[0]) {
            found = node;
        }
        leader = node->leads ? node : leader;
    }
    if (found) {
        restart->settled_index = 0;
        return found;
    }
    return find_laggard(restart, leader);
}

/* The same at the start: one that is away is told at once, others have a moment. */
static const struct node *look_first(struct restart *restart)
{
    const int64_t end_ms = kvctl_now_ms() + START_MS;
    const struct node *trouble = look(restart);

    while ((trouble ? trouble->client != NULL : !restart->is_judged) && kvctl_now_ms() < end_ms &&
           !kvctl_interrupted()) {
        kvctl_pause();
        trouble = look(restart);
    }
    if (!trouble && !restart->is_judged) {
        snprintf(restart->nodes[0].trouble,
                 sizeof restart->nodes[0].trouble,
                 "sees no steady leader: wait");
        trouble = &restart->nodes[0];
    }
    return trouble;
}

/* ---------------------------------------------------------------- finding them */

static int find_nodes(struct restart *restart)
{
    struct kvctl_members members;
    const int code = kvctl_find_members(restart->kvctl, &members);

    for (size_t i = 0; i < members.n; i++) {
        struct node *node = &restart->nodes[restart->n_nodes++];

        *node = (struct node){.id = members.list[i].id, .started_ms = INT64_MAX};
        memcpy(node->address, members.list[i].address, sizeof node->address);
        restart->n_voters += members.list[i].votes;
    }
    return code;
}

/* ---------------------------------------------------------------- what is said */

static int refuse(struct restart *restart, const struct node *node, const char *why)
{
    kvctl_wait_end(&restart->wait);
    fprintf(restart->kvctl->err,
            "kvctl cluster restart: node %" PRIu64 " %s. Restart no other node before\n",
            node->id,
            why);
    return KVCTL_NOT_MET;
}

/* A line, unless it is the one before again. In JSON also what is to be done: restart, wait, or
 * nothing any more (restarted). */
static void
say(struct restart *restart, const struct node *node, const char *action, const char *text)
{
    struct kvctl_out out = kvctl_out_of(restart->kvctl);
    char line[sizeof restart->said];

    snprintf(line, sizeof line, "node %" PRIu64 " at %s %s", node->id, node->address, text);
    if (strcmp(line, restart->said) == 0) {
        return;
    }
    memcpy(restart->said, line, sizeof line);
    kvctl_wait_end(&restart->wait);
    kvctl_out_prose(&out, "%s\n", line);
    if (out.format == KVCTL_JSON) {
        kvctl_out_begin(&out, NULL);
        kvctl_out_u64(&out, "node_id", node->id);
        kvctl_out_string(&out, "endpoint", node->address);
        kvctl_out_string(&out, "action", action);
        kvctl_out_string(&out, "message", line);
        kvctl_out_end(&out);
    } else if (out.format == KVCTL_VALUE && strcmp(action, "restart") == 0) {
        kvctl_out_u64(&out, NULL, node->id);
    }
    /* A script may wait for it. */
    fflush(out.file);
}

/* ---------------------------------------------------------------- one after the other */

/* The leader comes last: so leadership moves once. NULL: all are done. */
static struct node *next_node(struct restart *restart)
{
    struct node *next = NULL;

    for (size_t i = 0; i < restart->n_nodes; i++) {
        struct node *node = &restart->nodes[i];

        if (!node->is_new && (!next || next->leads)) {
            next = node;
        }
    }
    return next;
}

static int run_command(struct restart *restart, const struct node *node)
{
    const char *command = restart->kvctl->args.strings[KVCTL_EXEC];
    struct kvctl_variables variables;
    int ended = 0;
    int code = KVCTL_LOCAL;

    kvctl_variables_init(&variables);
    kvctl_variables_set_number(&variables, "KV_NODE", (int64_t)node->id);
    kvctl_variables_set(&variables, "KV_ENDPOINT", kv_bytes_str(node->address));
    if (!variables.no_memory) {
        code = kvctl_exec_alone(restart->kvctl, command, &variables, &ended);
    }
    kvctl_variables_deinit(&variables);
    if (code == KVCTL_OK && ended != 0) {
        fprintf(restart->kvctl->err,
                "kvctl cluster restart: the command for node %" PRIu64
                " ended with exit code %d: no other node is restarted\n",
                node->id,
                ended);
        code = KVCTL_LOCAL;
    }
    return code;
}

static void
say_what_to_wait_for(struct restart *restart, const struct node *node, const struct node *trouble)
{
    if (trouble) {
        say(restart, trouble, "wait", trouble->trouble);
    } else if (!restart->kvctl->args.set[KVCTL_EXEC]) {
        say(restart,
            node,
            "restart",
            "may be restarted now, on its host: sudo systemctl restart kvd");
    }
}

/* Until the node has been restarted, and all serve. */
static int wait_for(struct restart *restart, const struct node *node)
{
    const struct kvctl_args *args = &restart->kvctl->args;
    /* A person who restarts the node may take any time. */
    const bool may_give_up = args->set[KVCTL_TIMEOUT] || args->set[KVCTL_EXEC];
    char text[sizeof node->version + 32];

    kvctl_wait_begin(&restart->wait, restart->kvctl);
    for (;;) {
        const struct node *trouble = look(restart);

        if (!trouble && restart->is_judged && node->is_new) {
            break;
        }
        if (kvctl_interrupted()) {
            return kvctl_interrupt_code();
        }
        if (trouble && trouble->replays) {
            kvctl_wait_advance(&restart->wait);
        } else if (trouble) {
            kvctl_wait_follow_members(&restart->wait);
        }
        if (may_give_up && kvctl_wait_gives_up(&restart->wait)) {
            return refuse(restart,
                          trouble ? trouble : node,
                          trouble ? trouble->trouble : "has not been restarted in time");
        }
        if (trouble || restart->is_judged) {
            say_what_to_wait_for(restart, node, trouble);
        }
        kvctl_pause();
    }
    snprintf(text, sizeof text, "is back with kvd %s", node->version);
    say(restart, node, "restarted", text);
    return KVCTL_OK;
}

static int restart_all(struct restart *restart)
{
    const struct kvctl_args *args = &restart->kvctl->args;
    const struct node *trouble;
    const struct node *node;
    int code = KVCTL_OK;

    for (size_t i = 0; i < restart->n_nodes; i++) {
        if (!restart->nodes[i].address[0]) {
            return refuse(restart, &restart->nodes[i], "is not connected: start it");
        }
    }
    if (restart->n_voters < SAFE_VOTERS && !args->set[KVCTL_YES]) {
        fprintf(restart->kvctl->err,
                "kvctl cluster restart: a cluster with %zu voter%s does not serve while one "
                "restarts; --yes does it\n",
                restart->n_voters,
                restart->n_voters == 1 ? "" : "s");
        return KVCTL_NOT_MET;
    }
    trouble = look_first(restart);
    if (trouble) {
        return refuse(restart, trouble, trouble->trouble);
    }
    while (code == KVCTL_OK && (node = next_node(restart))) {
        if (args->set[KVCTL_EXEC]) {
            say(restart, node, "restart", "is being restarted");
            code = run_command(restart, node);
        }
        if (code == KVCTL_OK) {
            code = wait_for(restart, node);
        }
    }
    return code;
}

int kvctl_run_cluster_restart(struct kvctl *kvctl)
{
    struct restart restart = {.kvctl = kvctl};
    int code;

    if (kvctl->login->local_dir) {
        return kvctl_usage(
            kvctl, "cluster restart asks every node, and --local reaches one: use --endpoints");
    }
    kvctl_interrupts_begin();
    code = find_nodes(&restart);
    if (code == KVCTL_OK) {
        code = restart_all(&restart);
    }
    kvctl_wait_end(&restart.wait);
    if (code == KVCTL_OK && kvctl->args.format == KVCTL_TEXT) {
        fprintf(kvctl->out, "all %zu nodes have restarted\n", restart.n_nodes);
    }
    for (size_t i = 0; i < restart.n_nodes; i++) {
        kv_client_close(restart.nodes[i].client);
    }
    kvctl_interrupts_end();
    return code;
}
