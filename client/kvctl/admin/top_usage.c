/* Which users and prefixes with a quota are busy: the differences of each node's UsageReport. */
#include "client/kvctl/admin/top.h"
#include "common/bytes.h"

#include <stdlib.h>
#include <string.h>

void kvctl_top_usage_ask(struct kvctl_top_node *node, const struct kv_call_options *options)
{
    Kv__UsageReport command = KV__USAGE_REPORT__INIT;
    Kv__Request request = KV__REQUEST__INIT;
    int status;

    kv_reply_free(node->usage_before);
    node->usage_before = node->usage;
    node->usage = NULL;
    if (!node->answers || node->hides_usage ||
        kvctl_top_status(node)->active_machine_version < KV_USERS_VERSION) {
        return;
    }
    /* The counts of a node begin again at its start. */
    if (node->info.uptime_ms < node->before.uptime_ms) {
        kv_reply_free(node->usage_before);
        node->usage_before = NULL;
    }
    request.command_case = KV__REQUEST__COMMAND_USAGE_REPORT;
    request.usage_report = &command;
    status = kvctl_ask(node->client, &request, options, &node->usage, NULL);
    /* Each further refusal would be a line of the audit log. */
    node->hides_usage = status == KV_PERMISSION;
}

static struct kv_slice name_of(const Kv__Usage *usage)
{
    return kv_slice_of(usage->name.data, usage->name.len);
}

/* Returns NULL if the former counts are not known: the name was not among the busiest. */
static const Kv__Usage *find_former(Kv__Usage *const *former, size_t n, const Kv__Usage *usage)
{
    static const Kv__Usage zero = KV__USAGE__INIT;

    for (size_t i = 0; i < n; i++) {
        if (kv_slice_equal(name_of(former[i]), name_of(usage))) {
            return former[i];
        }
    }
    return n < KV_USAGE_ROWS_MAX ? &zero : NULL;
}

/* Returns NULL if the table is full. */
static Kv__Usage *row_of(struct kvctl_top_usage *table, const Kv__Usage *usage)
{
    for (size_t i = 0; i < table->n_rows; i++) {
        if (kv_slice_equal(name_of(&table->rows[i]), name_of(usage))) {
            return &table->rows[i];
        }
    }
    if (table->n_rows == KVCTL_TOP_USAGE_ROWS_MAX) {
        return NULL;
    }
    kv__usage__init(&table->rows[table->n_rows]);
    table->rows[table->n_rows].name = usage->name;
    return &table->rows[table->n_rows++];
}

/* A count is lower than before if its user or quota was deleted and created again. */
static uint64_t growth(uint64_t former, uint64_t now)
{
    return now >= former ? now - former : now;
}

static void add_refused(const struct kvctl_top_usage *table, Kv__Usage *row, uint64_t n)
{
    if (!table->shares_refusals) {
        row->refused += n;
    } else if (n > row->refused) {
        row->refused = n;
    }
}

static void add_rows(struct kvctl_top_usage *table,
                     Kv__Usage *const *former,
                     size_t n_former,
                     Kv__Usage *const *present,
                     size_t n_present)
{
    for (size_t i = 0; i < n_present; i++) {
        const Kv__Usage *now = present[i];
        const Kv__Usage *then = find_former(former, n_former, now);
        const bool is_busy =
            then && (now->requests != then->requests || now->rate_limited != then->rate_limited ||
                     now->refused != then->refused);
        Kv__Usage *row = is_busy ? row_of(table, now) : NULL;

        if (row) {
            row->requests += growth(then->requests, now->requests);
            row->bytes += growth(then->bytes, now->bytes);
            row->rate_limited += growth(then->rate_limited, now->rate_limited);
            add_refused(table, row, growth(then->refused, now->refused));
        }
    }
}

/* Rows with refusals come first: they are the ones that need attention. */
static int compare_rows(const void *a, const void *b)
{
    const Kv__Usage *left = a;
    const Kv__Usage *right = b;
    const bool left_is_refused = left->refused > 0 || left->rate_limited > 0;
    const bool right_is_refused = right->refused > 0 || right->rate_limited > 0;

    if (left_is_refused != right_is_refused) {
        return left_is_refused ? -1 : 1;
    }
    if (left->requests != right->requests) {
        return left->requests > right->requests ? -1 : 1;
    }
    return kv_slice_compare(name_of(left), name_of(right));
}

void kvctl_top_usage_sum(struct kvctl_top_sample *sample)
{
    sample->has_usage = false;
    sample->quotas.shares_refusals = true;
    sample->users.n_rows = sample->quotas.n_rows = 0;
    for (size_t i = 0; i < sample->n_nodes; i++) {
        const struct kvctl_top_node *node = &sample->nodes[i];

        if (node->usage && node->usage_before) {
            const Kv__UsageReportResult *then = node->usage_before->usage_report;
            const Kv__UsageReportResult *now = node->usage->usage_report;

            sample->has_usage = true;
            add_rows(&sample->users, then->users, then->n_users, now->users, now->n_users);
            add_rows(
                &sample->quotas, then->prefixes, then->n_prefixes, now->prefixes, now->n_prefixes);
        }
    }
    qsort(sample->users.rows, sample->users.n_rows, sizeof(Kv__Usage), compare_rows);
    qsort(sample->quotas.rows, sample->quotas.n_rows, sizeof(Kv__Usage), compare_rows);
}
