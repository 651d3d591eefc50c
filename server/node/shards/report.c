/* ShardReport: what the mode on would refuse. Its rows are kept like those of AuthReport. */
#include "server/node/shards/report.h"

#include "common/math/min_max.h"
#include "server/machine/access/users.h"
#include "server/machine/commands/shards/slots.h"
#include "server/node/node_internal.h"

#include <stdlib.h>
#include <string.h>

/* Leased keys, and retained topics. */
enum { STATE_ROWS_MAX = 2 };

static size_t copy_name(struct kv_slice name, uint8_t to[KV_TRIAL_NAME_BYTES])
{
    const size_t size = kv_min_size(name.size, KV_TRIAL_NAME_BYTES);

    if (size > 0) {
        memcpy(to, name.data, size);
    }
    return size;
}

void kv_node_note_shard_trial(void *arg, const struct kv_slot_refusal *refusal)
{
    struct kv_node *node = arg;
    struct kv_trial_row *row =
        kv_trial_note(node,
                      &node->shard_trial,
                      &(struct kv_trial_refusal){.user = refusal->user,
                                                 .right = refusal->reason,
                                                 .name = refusal->example,
                                                 .command = refusal->command});

    if (row) {
        row->other_size = copy_name(refusal->other, row->other);
    }
}

void kv_node_note_asks(struct kv_node *node, const char *user, struct kv_slice what, uint64_t n)
{
    const struct kv_trial_refusal asks = {.user = user, .right = "ask", .name = what};
    struct kv_trial_row *row = kv_trial_note(node, &node->shard_trial, &asks);

    if (row) {
        row->count += n - 1;
    }
}

struct kv_slice kv_node_recent_asks(const struct kv_node *node, uint64_t time_ms)
{
    for (size_t i = 0; i < node->shard_trial.n; i++) {
        const struct kv_trial_row *row = &node->shard_trial.rows[i];

        if (strcmp(row->right, "ask") == 0 &&
            row->newest_ms + time_ms > kv_node_now_ns(node) / 1000000) {
            return kv_slice_of(row->example, row->example_size);
        }
    }
    return kv_slice_str("");
}

struct report {
    uint64_t now_ms;
    size_t n;
    struct kv_trial_row of_state[STATE_ROWS_MAX];
    Kv__ShardRefusal refusals[STATE_ROWS_MAX + KV_TRIAL_ROWS_MAX];
    Kv__ShardRefusal *pointers[STATE_ROWS_MAX + KV_TRIAL_ROWS_MAX];
};

static void add_row(struct report *report, struct kv_trial_row *row)
{
    const ProtobufCFieldDescriptor *command =
        protobuf_c_message_descriptor_get_field(&kv__request__descriptor, (unsigned)row->command);
    Kv__ShardRefusal *refusal = &report->refusals[report->n];

    kv__shard_refusal__init(refusal);
    refusal->reason = (char *)(uintptr_t)row->right;
    refusal->user = row->user;
    refusal->command = (char *)(uintptr_t)(command ? command->name : "");
    refusal->example = (ProtobufCBinaryData){row->example_size, row->example};
    refusal->other = (ProtobufCBinaryData){row->other_size, row->other};
    refusal->count = row->count;
    refusal->ago_ms = report->now_ms - row->newest_ms;
    report->pointers[report->n++] = refusal;
}

static void add_of_state(void *arg, const struct kv_slot_refusal *refusal)
{
    struct report *report = arg;
    struct kv_trial_row *row = &report->of_state[report->n];

    row->right = refusal->reason;
    row->example_size = copy_name(refusal->example, row->example);
    row->count = refusal->count;
    row->newest_ms = report->now_ms;
    add_row(report, row);
}

void kv_node_answer_shard_trial(struct kv_node *node, struct kv_op *op)
{
    struct kv_trial *trial = &node->shard_trial;
    const bool resets = op->request->shard_report->reset;
    Kv__ShardReportResult result = KV__SHARD_REPORT_RESULT__INIT;
    Kv__Reply reply = KV__REPLY__INIT;
    struct report *report = calloc(1, sizeof *report);

    if (!report) {
        kv_node_fail(node, op, KV_BUSY, "no memory for the answer now");
        return;
    }
    report->now_ms = kv_node_now_ns(node) / 1000000;
    kv_machine_find_outside_home(node->machine, add_of_state, report);
    for (size_t i = 0; i < trial->n; i++) {
        add_row(report, &trial->rows[i]);
    }
    result.refusals = report->pointers;
    result.n_refusals = report->n;
    result.others = trial->others;
    reply.result_case = KV__REPLY__RESULT_SHARD_REPORT;
    reply.shard_report = &result;
    kv_node_finish(node, op, &reply);
    free(report);
    if (resets) {
        kv_trial_clear(trial);
    }
}
