#include "server/net/usage/usage_report.h"

#include "common/crc32c.h"
#include "server/machine/commands/cluster/access.h"
#include "server/machine/store/bounds.h"
#include "server/machine/store/quotas.h"
#include "server/net/metrics/metrics.h"
#include "server/net/net_internal.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>

_Static_assert(KV_QUOTA_AMOUNTS == 3, "as in struct kv_quota_row");

/* The places with the highest scores, the highest first. */
struct top {
    size_t n;
    struct {
        double score;
        size_t place;
    } rows[KV_USAGE_ROWS_MAX];
};

static void offer(struct top *top, size_t place, double score)
{
    size_t at = top->n < KV_USAGE_ROWS_MAX ? top->n++ : KV_USAGE_ROWS_MAX;

    for (; at > 0 && top->rows[at - 1].score < score; at--) {
        if (at < KV_USAGE_ROWS_MAX) {
            top->rows[at] = top->rows[at - 1];
        }
    }
    if (at < KV_USAGE_ROWS_MAX) {
        top->rows[at].score = score;
        top->rows[at].place = place;
    }
}

static const struct kv_usage_state *
state_at(const struct kv_directory *directory, bool is_user, size_t place)
{
    return is_user ? &directory->users[place]->state->usage
                   : &directory->quotas[place].state->usage;
}

/* Finds the users that have sent most, or the prefixes. */
static void find_busiest(const struct kv_directory *directory,
                         bool is_user,
                         unsigned n_threads,
                         struct top *top)
{
    top->n = 0;
    for (size_t i = 0; i < (is_user ? directory->n_users : directory->n_quotas); i++) {
        const struct kv_usage_state *state = state_at(directory, is_user, i);
        const uint64_t sent = kv_usage_count(state, n_threads, KV_COUNT_REQUESTS) +
                              kv_usage_count(state, n_threads, KV_COUNT_RATE_LIMITED);

        offer(top, i, (double)sent);
    }
}

/* ---------------------------------------------------------------- the core */

static Kv__Usage *fill_row(struct kv_server *server,
                           size_t at,
                           struct kv_slice name,
                           const struct kv_usage_state *state)
{
    Kv__Usage *row = &server->usage_report.rows[at];

    kv__usage__init(row);
    row->name = kv_proto_of_slice(name);
    row->requests = kv_usage_count(state, server->n_threads, KV_COUNT_REQUESTS);
    row->bytes = kv_usage_count(state, server->n_threads, KV_COUNT_BYTES);
    row->rate_limited = kv_usage_count(state, server->n_threads, KV_COUNT_RATE_LIMITED);
    row->refused = kv_usage_count(state, server->n_threads, KV_COUNT_REFUSED);
    server->usage_report.pointers[at] = row;
    return row;
}

void kv_usage_fill_report(struct kv_server *server, Kv__UsageReportResult *result)
{
    const struct kv_machine *machine = kv_node_machine(server->node);
    const struct kv_directory *directory = kv_logins_publish(server->logins, machine);
    struct top top;

    find_busiest(directory, true, server->n_threads, &top);
    result->users = server->usage_report.pointers;
    result->n_users = top.n;
    for (size_t i = 0; i < top.n; i++) {
        const struct kv_directory_user *user = directory->users[top.rows[i].place];

        (void)fill_row(server, i, kv_slice_str(user->name), &user->state->usage);
    }
    find_busiest(directory, false, server->n_threads, &top);
    result->prefixes = server->usage_report.pointers + result->n_users;
    result->n_prefixes = top.n;
    for (size_t i = 0; i < top.n; i++) {
        const struct kv_directory_quota *quota = &directory->quotas[top.rows[i].place];
        const struct kv_quota *counted = kv_quotas_find(kv_machine_quotas(machine), quota->prefix);

        fill_row(server, result->n_users + i, quota->prefix, &quota->state->usage)->refused =
            counted ? counted->refused : 0;
    }
}

/* Writes a label's value in which other bytes than printable ASCII read as \xNN. Different prefixes
 * get different values: the checksum stands for what is cut. */
static void write_label(struct kv_slice prefix, struct kv_quota_row *row)
{
    char *at = row->label;

    for (size_t i = 0; i < prefix.size && i < KV_AUDIT_KEY_BYTES; i++) {
        const uint8_t c = prefix.data[i];

        if (c >= ' ' && c <= '~' && c != '"' && c != '\\') {
            *at++ = (char)c;
        } else {
            at += snprintf(at, sizeof "\\\\xNN", "\\\\x%02x", c);
        }
    }
    *at = '\0';
    if (prefix.size > KV_AUDIT_KEY_BYTES) {
        (void)snprintf(
            at, sizeof "...NNNNNNNN", "...%08" PRIx32, kv_crc32c(prefix.data, prefix.size, 0));
    }
}

/* The fullest quotas come first, since alerts need them. Among empty ones, the largest do. */
static double score_of(const struct kv_quota *quota)
{
    double fullest = 0;

    for (size_t i = 0; i < KV_QUOTA_AMOUNTS; i++) {
        const double part = quota->limit[i] ? (double)quota->used[i] / (double)quota->limit[i] : 0;

        fullest = part > fullest ? part : fullest;
    }
    return fullest > 0 ? fullest : -1 / (1 + (double)quota->used[KV_QUOTA_BYTES]);
}

void kv_usage_copy_quotas(const struct kv_server *server, struct kv_quota_rows *ret_rows)
{
    const struct kv_quotas *quotas =
        server->node ? kv_machine_quotas(kv_node_machine(server->node)) : NULL;
    struct top top;

    top.n = 0;
    for (size_t i = 0; quotas && i < quotas->n; i++) {
        offer(&top, i, score_of(quotas->sorted[i]));
    }
    ret_rows->n = top.n;
    for (size_t i = 0; quotas && i < top.n; i++) {
        const struct kv_quota *quota = quotas->sorted[top.rows[i].place];
        struct kv_quota_row *row = &ret_rows->rows[i];

        write_label(kv_quota_prefix(quota), row);
        memcpy(row->used, quota->used, sizeof row->used);
        memcpy(row->limit, quota->limit, sizeof row->limit);
        row->refused = quota->refused;
    }
}

/* ---------------------------------------------------------------- metrics */

static void add_sample(struct kv_metrics *page, const char *label, const char *text, uint64_t value)
{
    kv_metrics_add(page, "%s{%s=\"%s\"} %" PRIu64 "\n", page->name, label, text, value);
}

static void add_amounts(struct kv_metrics *page, const struct kv_quota_rows *quotas, bool is_limit)
{
    static const char *const amounts[KV_QUOTA_AMOUNTS] = {"keys", "bytes", "leased_keys"};

    for (const struct kv_quota_row *row = quotas->rows; row < quotas->rows + quotas->n; row++) {
        for (size_t k = 0; k < KV_QUOTA_AMOUNTS; k++) {
            if (!is_limit || row->limit[k] != 0) {
                kv_metrics_add(page,
                               "%s{prefix=\"%s\",what=\"%s\"} %" PRIu64 "\n",
                               page->name,
                               row->label,
                               amounts[k],
                               is_limit ? row->limit[k] : row->used[k]);
            }
        }
    }
}

static void add_quotas(struct kv_metrics *page, const struct kv_quota_rows *quotas)
{
    kv_metrics_begin(
        page, "kvd_quota_used", "gauge", "What the keys of a prefix with a quota hold.");
    add_amounts(page, quotas, false);
    kv_metrics_begin(page, "kvd_quota_limit", "gauge", "What the keys of a prefix may hold.");
    add_amounts(page, quotas, true);
    kv_metrics_begin(
        page, "kvd_quota_refused_total", "counter", "Writes that the quota of a prefix refused.");
    for (size_t i = 0; i < quotas->n; i++) {
        add_sample(page, "prefix", quotas->rows[i].label, quotas->rows[i].refused);
    }
}

static void
add_prefix_rates(struct kv_metrics *page, const struct kv_directory *directory, unsigned n_threads)
{
    struct kv_quota_row row;
    struct top top;

    find_busiest(directory, false, n_threads, &top);
    kv_metrics_begin(page,
                     "kvd_quota_rate_limited_total",
                     "counter",
                     "Requests refused or delayed by the rate of a prefix.");
    for (size_t i = 0; i < top.n; i++) {
        const struct kv_directory_quota *quota = &directory->quotas[top.rows[i].place];

        if (quota->requests_per_s != 0) {
            write_label(quota->prefix, &row);
            add_sample(page,
                       "prefix",
                       row.label,
                       kv_usage_count(&quota->state->usage, n_threads, KV_COUNT_RATE_LIMITED));
        }
    }
}

/* The name of a user has no character that a label must escape. */
static void
add_users(struct kv_metrics *page, const struct kv_directory *directory, unsigned n_threads)
{
    static const char *const metrics[KV_COUNTS][2] = {
        [KV_COUNT_REQUESTS] = {"kvd_user_requests_total",
                               "Admitted requests of a user, each operation of a transaction."},
        [KV_COUNT_BYTES] = {"kvd_user_bytes_total", "Bytes of a user's requests and answers."},
        [KV_COUNT_RATE_LIMITED] = {"kvd_rate_limited_total",
                                   "Requests of a user that a rate refused or delayed."},
        [KV_COUNT_REFUSED] = {"kvd_user_refused_total",
                              "Requests of a user that lacked a right or exceeded a quota."},
    };
    struct top top;

    find_busiest(directory, true, n_threads, &top);
    for (enum kv_count count = 0; count < KV_COUNTS; count++) {
        kv_metrics_begin(page, metrics[count][0], "counter", metrics[count][1]);
        for (size_t i = 0; i < top.n; i++) {
            const struct kv_directory_user *user = directory->users[top.rows[i].place];

            add_sample(
                page, "user", user->name, kv_usage_count(&user->state->usage, n_threads, count));
        }
    }
}

struct totals {
    uint64_t logins[KV_LOGIN_RESULTS];
    uint64_t refusals[KV_REFUSALS];
};

static void sum(struct totals *totals, const struct kv_server *server)
{
    for (unsigned i = 0; i < server->n_threads; i++) {
        for (size_t k = 0; k < KV_LOGIN_RESULTS; k++) {
            totals->logins[k] += server->threads[i].usage.logins[k];
        }
        for (size_t k = 0; k < KV_REFUSALS; k++) {
            totals->refusals[k] += server->threads[i].usage.refusals[k];
        }
    }
}

static void add_access(struct kv_metrics *page, Kv__AuthMode mode, const struct totals *totals)
{
    static const char *const modes[] = {"off", "trial", "on"};
    static const char *const results[KV_LOGIN_RESULTS] = {"ok", "wrong", "failed"};
    static const char *const codes[KV_REFUSALS] = {"UNAUTHENTICATED", "PERMISSION", "QUOTA"};

    kv_metrics_begin(page, "kvd_auth_mode", "gauge", "1 for the mode of users that is in force.");
    for (size_t i = 0; i < sizeof modes / sizeof modes[0]; i++) {
        add_sample(page, "mode", modes[i], i == (size_t)mode);
    }
    kv_metrics_begin(page, "kvd_logins_total", "counter", "Logins, by result.");
    for (size_t i = 0; i < KV_LOGIN_RESULTS; i++) {
        add_sample(page, "result", results[i], totals->logins[i]);
    }
    kv_metrics_begin(page,
                     "kvd_access_refused_total",
                     "counter",
                     "Requests that lacked a login or a right, or exceeded a quota.");
    for (size_t i = 0; i < KV_REFUSALS; i++) {
        add_sample(page, "code", codes[i], totals->refusals[i]);
    }
}

int kv_usage_metrics(struct kv_buf *page,
                     const struct kv_server *clients,
                     const struct kv_directory *directory,
                     const struct kv_quota_rows *quotas)
{
    struct kv_audit_log *log = clients->options.audit;
    struct kv_metrics out = {.text = page};
    struct totals totals = {0};

    for (const struct kv_server *each = clients; each; each = each->companion) {
        sum(&totals, each);
    }
    add_access(&out, directory->mode, &totals);
    add_users(&out, directory, clients->n_threads);
    add_quotas(&out, quotas);
    add_prefix_rates(&out, directory, clients->n_threads);
    kv_metrics_begin(
        &out, "kvd_audit_lost_total", "counter", "Lines of the audit log that found no room.");
    kv_metrics_add(&out, "%s %" PRIu64 "\n", out.name, log ? kv_audit_log_lost(log) : 0);
    return out.status;
}
