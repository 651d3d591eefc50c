/* Rights for what the node answers itself, and the report of the mode AUTH_TRIAL. The machine
 * checks its own commands, and node_subscription.c the subscriptions (docs/internals/access.md). */
#include "server/machine/access/users.h"
#include "server/node/node_internal.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

const struct kv_machine *kv_node_machine(const struct kv_node *node)
{
    return node->machine;
}

uint64_t kv_node_rules_revision(const struct kv_node *node)
{
    return kv_machine_users(node->machine)->revision + node->shards.n_changes;
}

bool kv_node_permits(struct kv_node *node, struct kv_op *op)
{
    struct kv_error error;
    const int status = kv_machine_check_request(node->machine, op->request, &error);

    op->rules_revision = kv_node_rules_revision(node);
    if (status != 0) {
        kv_node_fail(node, op, status, "%s", error.message);
    }
    return status == 0;
}

bool kv_node_still_permits(struct kv_node *node, struct kv_op *op)
{
    return op->rules_revision == kv_node_rules_revision(node) ||
           (kv_node_permits(node, op) && kv_node_still_serves(node, op));
}

static int is_privileged(void *arg, const struct kv_need *need)
{
    (void)arg;
    return need->kind != KV_NEED_LOGIN;
}

bool kv_node_needs_index(const struct kv_node *node, const struct kv_op *op)
{
    const struct kv_replica_status *status = &node->replica_status;
    const Kv__Request *request = op->request;

    if (request->command_case == KV__REQUEST__COMMAND_LOGIN) {
        return status->leader_id != 0 && node->unfit_index == 0;
    }
    /* A new feed must not begin with messages that this node has yet to apply. */
    if (request->command_case == KV__REQUEST__COMMAND_LINK_READ) {
        return request->link_read->revision == 0;
    }
    /* These read the state, so they must not meet a paused command. */
    if (request->command_case == KV__REQUEST__COMMAND_SHARD_REPORT ||
        request->command_case == KV__REQUEST__COMMAND_LINK_REPORT) {
        return true;
    }
    /* The reports are about nodes, change nothing in the cluster, and must work without a leader.
     */
    if (request->identity == KV_IDENTITY_ADMINISTRATOR ||
        request->command_case == KV__REQUEST__COMMAND_AUTH_REPORT ||
        request->command_case == KV__REQUEST__COMMAND_USAGE_REPORT ||
        request->command_case == KV__REQUEST__COMMAND_ACTIVITY ||
        !kv_command_needs(request, is_privileged, NULL)) {
        return false;
    }
    /* Users are made before they are switched on. A new leader may not have applied either yet. */
    return kv_machine_users(node->machine)->n > 0 ||
           (node->led_term != 0 && status->applied_index < node->led_index);
}

/* ---------------------------------------------------------------- the trial */

static size_t group_size_of(struct kv_slice example)
{
    for (size_t i = 1; i < example.size; i++) {
        if (example.data[i] == '/' || example.data[i] == ':') {
            return i + 1;
        }
    }
    return 0;
}

/* NULL: there is no room for a new one. */
static struct kv_trial_row *
row_of(struct kv_trial *trial, const struct kv_trial_refusal *refusal, struct kv_slice group)
{
    struct kv_trial_row *row;

    for (size_t i = 0; i < trial->n; i++) {
        row = &trial->rows[i];
        if (kv_slice_equal(group, kv_slice_of(row->example, row->group_size)) &&
            strcmp(row->right, refusal->right) == 0 && strcmp(row->user, refusal->user) == 0 &&
            (!trial->is_by_command || row->command == refusal->command)) {
            return row;
        }
    }
    if (!trial->rows) {
        trial->rows = malloc(KV_TRIAL_ROWS_MAX * sizeof *trial->rows);
    }
    if (!trial->rows || trial->n == KV_TRIAL_ROWS_MAX) {
        return NULL;
    }
    row = &trial->rows[trial->n++];
    *row = (struct kv_trial_row){.right = refusal->right, .group_size = group.size};
    (void)snprintf(row->user, sizeof row->user, "%s", refusal->user);
    return row;
}

struct kv_trial_row *kv_trial_note(const struct kv_node *node,
                                   struct kv_trial *trial,
                                   const struct kv_trial_refusal *refusal)
{
    const struct kv_slice example = kv_slice_of(
        refusal->name.data,
        refusal->name.size < KV_TRIAL_NAME_BYTES ? refusal->name.size : KV_TRIAL_NAME_BYTES);
    /* Without a command the name is a client's. */
    const size_t group_size = refusal->command ? group_size_of(example) : example.size;
    struct kv_trial_row *row = row_of(trial, refusal, kv_slice_of(example.data, group_size));

    if (!row) {
        trial->others++;
        return NULL;
    }
    if (example.size > 0) {
        memcpy(row->example, example.data, example.size);
    }
    row->example_size = example.size;
    row->command = refusal->command;
    row->count++;
    row->newest_ms = node->busy.began_ns / 1000000;
    return row;
}

void kv_trial_clear(struct kv_trial *trial)
{
    trial->n = 0;
    trial->others = 0;
}

void kv_node_note_trial(void *arg, const struct kv_trial_refusal *refusal)
{
    struct kv_node *node = arg;

    (void)kv_trial_note(node, &node->trial, refusal);
}

static void fill_refusal(struct kv_trial_row *row, uint64_t now_ms, Kv__AuthRefusal *refusal)
{
    const ProtobufCFieldDescriptor *command =
        protobuf_c_message_descriptor_get_field(&kv__request__descriptor, (unsigned)row->command);

    kv__auth_refusal__init(refusal);
    refusal->user = row->user;
    refusal->right = (char *)(uintptr_t)row->right;
    refusal->example = (ProtobufCBinaryData){row->example_size, row->example};
    refusal->command = (char *)(uintptr_t)command->name;
    refusal->count = row->count;
    refusal->ago_ms = now_ms - row->newest_ms;
}

void kv_node_answer_trial(struct kv_node *node, struct kv_op *op)
{
    struct kv_trial *trial = &node->trial;
    const bool resets = op->request->auth_report->reset;
    Kv__AuthRefusal *refusals = malloc((trial->n + 1) * sizeof *refusals);
    Kv__AuthRefusal *pointers[KV_TRIAL_ROWS_MAX];
    Kv__AuthReportResult result = KV__AUTH_REPORT_RESULT__INIT;
    Kv__Reply reply = KV__REPLY__INIT;

    if (!refusals) {
        kv_node_fail(node, op, KV_BUSY, "no memory for the answer now");
        return;
    }
    for (size_t i = 0; i < trial->n; i++) {
        fill_refusal(&trial->rows[i], kv_node_now_ns(node) / 1000000, &refusals[i]);
        pointers[i] = &refusals[i];
    }
    result.refusals = pointers;
    result.n_refusals = trial->n;
    result.others = trial->others;
    reply.result_case = KV__REPLY__RESULT_AUTH_REPORT;
    reply.auth_report = &result;
    kv_node_finish(node, op, &reply);
    free(refusals);
    if (resets) {
        kv_trial_clear(trial);
    }
}
