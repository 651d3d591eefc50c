/* `kvctl auth report`: the rows of all members as one list, each with the command that grants what
 * was missing. Clients have chosen the keys in it, so each is quoted. */
#include "client/kvctl/access/access.h"
#include "client/kvctl/admin/members.h"
#include "client/kvctl/cli/login.h"
#include "client/lib/bytes.h"
#include "common/bytes.h"
#include "proto/commands.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { ROWS_MAX = KV_MEMBERS_MAX * KV_TRIAL_ROWS_MAX };

struct report {
    struct kvctl *kvctl;
    Kv__Reply *replies[KV_MEMBERS_MAX]; /* owned */
    size_t n_replies;
    Kv__AuthRefusal *rows[ROWS_MAX]; /* in the replies */
    size_t n_rows;
    uint64_t others;
    uint64_t missing[KV_MEMBERS_MAX]; /* ids of the members that have not answered */
    size_t n_missing;
};

/* ---------------------------------------------------------------- asking */

static void take_reply(struct report *report, Kv__Reply *reply)
{
    const Kv__AuthReportResult *result = reply->auth_report;

    report->replies[report->n_replies++] = reply;
    report->others += result->others;
    for (size_t i = 0; i < result->n_refusals; i++) {
        if (report->n_rows < ROWS_MAX) {
            report->rows[report->n_rows++] = result->refusals[i];
        } else {
            report->others += result->refusals[i]->count;
        }
    }
}

static int
ask_member(struct report *report, const struct kvctl_member *member, struct kv_error *ret_error)
{
    struct kvctl *kvctl = report->kvctl;
    Kv__AuthReport command = KV__AUTH_REPORT__INIT;
    Kv__Request request = KV__REQUEST__INIT;
    Kv__Reply *reply;
    int status;

    command.reset = kvctl->args.set[KVCTL_RESET];
    request.command_case = KV__REQUEST__COMMAND_AUTH_REPORT;
    request.auth_report = &command;
    status = kvctl_ask_member(kvctl, member, &request, &reply, ret_error);
    if (status == 0) {
        take_reply(report, reply);
    }
    return status;
}

static int ask_members(struct report *report)
{
    struct kvctl_members members;
    const int code = kvctl_find_members(report->kvctl, &members);

    for (size_t i = 0; i < members.n && code == KVCTL_OK; i++) {
        struct kv_error error;
        const int status = ask_member(report, &members.list[i], &error);

        /* Rows that a member has reset already are printed in any case. */
        if ((kvctl_is_denied(status) || status == KV_UNSUPPORTED) && report->n_replies == 0) {
            return kvctl_fail(report->kvctl, &error);
        }
        if (status < 0) {
            report->missing[report->n_missing++] = members.list[i].id;
            fprintf(report->kvctl->err,
                    "kvctl auth report: the rows of node %" PRIu64 " are missing: %s\n",
                    members.list[i].id,
                    error.message);
        }
    }
    return code;
}

/* ---------------------------------------------------------------- merging */

/* Returns the size of the example's first part, with its "/" or ":"; 0: it has no such part. */
static size_t prefix_size_of(const Kv__AuthRefusal *row)
{
    for (size_t i = 1; i < row->example.len; i++) {
        if (row->example.data[i] == '/' || row->example.data[i] == ':') {
            return i + 1;
        }
    }
    return 0;
}

/* Returns the names that a grant would cover: the first part, else the whole example. */
static struct kv_slice subject_of(const Kv__AuthRefusal *row)
{
    const size_t size = prefix_size_of(row);

    return kv_slice_of(row->example.data, size ? size : row->example.len);
}

static int compare_rows(const void *a, const void *b)
{
    const Kv__AuthRefusal *left = *(Kv__AuthRefusal *const *)a;
    const Kv__AuthRefusal *right = *(Kv__AuthRefusal *const *)b;
    int order = strcmp(left->user, right->user);

    order = order ? order : kv_slice_compare(subject_of(left), subject_of(right));
    return order ? order : strcmp(left->right, right->right);
}

/* Keeps the newest of equal rows, with the sum of their counts. */
static void merge(struct report *report)
{
    size_t n = 0;

    qsort(report->rows, report->n_rows, sizeof(Kv__AuthRefusal *), compare_rows);
    for (size_t i = 0; i < report->n_rows; i++) {
        Kv__AuthRefusal *row = report->rows[i];

        if (n > 0 && compare_rows(&report->rows[n - 1], &row) == 0) {
            Kv__AuthRefusal *kept = report->rows[--n];
            const uint64_t count = kept->count + row->count;

            row = kept->ago_ms < row->ago_ms ? kept : row;
            row->count = count;
        }
        report->rows[n++] = row;
    }
    report->n_rows = n;
}

/* ---------------------------------------------------------------- the command that grants it */

static bool is_right(const Kv__AuthRefusal *row, const char *right)
{
    return strcmp(row->right, right) == 0;
}

/* Returns the rule of proto/commands.h; "" for a command of a later server. */
static const char *rule_of(const Kv__AuthRefusal *row)
{
    static const char *const rules[][2] = {
#define ROW(name, tag, effect, flags, rule) {#name, #rule},
        KV_COMMAND_MAP(ROW)
#undef ROW
    };

    for (size_t i = 0; i < sizeof rules / sizeof rules[0]; i++) {
        if (strcmp(rules[i][0], row->command) == 0) {
            return rules[i][1];
        }
    }
    return "";
}

/* Says whether the example is one whole name. Otherwise it may be cut, or the start of a range. */
static bool is_one_name(const Kv__AuthRefusal *row)
{
    static const char *const with_ranges[] = {"count",
                                              "database_swap",
                                              "delete",
                                              "key_random",
                                              "range",
                                              "subscribe",
                                              "topic_list",
                                              "txn",
                                              "watch"};

    for (size_t i = 0; i < sizeof with_ranges / sizeof with_ranges[0]; i++) {
        if (strcmp(with_ranges[i], row->command) == 0) {
            return false;
        }
    }
    return prefix_size_of(row) == 0 && row->example.len < KV_TRIAL_NAME_BYTES;
}

/* False: the row is not about keys or topics. */
static bool make_grant(const Kv__AuthRefusal *row, Kv__Grant *grant)
{
    const struct kv_slice subject = subject_of(row);

    grant->topics = is_right(row, "subscribe") || is_right(row, "publish");
    grant->write = is_right(row, "write") || is_right(row, "publish");
    grant->read = is_right(row, "read") || is_right(row, "subscribe") ||
                  (grant->write && strcmp(rule_of(row), "BOTH") == 0);
    grant->range->start = kv_proto_of_slice(subject);
    if (subject.size == 0) {
        grant->range->special = KV__KEY_RANGE__SPECIAL__ALL;
    } else if (!is_one_name(row)) {
        grant->range->special = KV__KEY_RANGE__SPECIAL__PREFIX;
    }
    /* No word has a zero byte: bash would cut it there, and grant more. */
    return (grant->read || grant->write) &&
           (subject.size == 0 || !memchr(subject.data, '\0', subject.size));
}

/* Prints nothing if no command should be proposed: clients without a login get no root. */
static void print_command(const struct kvctl *kvctl, FILE *out, const Kv__AuthRefusal *row)
{
    const char *program = kvctl->in_shell ? "" : "kvctl ";
    const struct kv_bytes user = kv_bytes_str(row->user[0] ? row->user : "default");
    const bool has_login = row->user[0] && strcmp(row->user, "default") != 0;
    Kv__KeyRange range = KV__KEY_RANGE__INIT;
    Kv__Grant grant = KV__GRANT__INIT;

    grant.range = &range;
    if (make_grant(row, &grant)) {
        fprintf(out, "%suser grant ", program);
        kvctl_print_word(kvctl, out, user);
        fputc(' ', out);
        kvctl_print_grant(kvctl, out, &grant);
    } else if (has_login && (is_right(row, "root") || is_right(row, "operate"))) {
        fprintf(out, "%suser set ", program);
        kvctl_print_word(kvctl, out, user);
        fputs(is_right(row, "root") ? " --role root" : " --role operators", out);
    }
}

/* Returns owned; NULL: no memory. */
static char *command_of(const struct kvctl *kvctl, const Kv__AuthRefusal *row)
{
    char *text = NULL;
    size_t size;
    FILE *file = open_memstream(&text, &size);

    if (!file) {
        return NULL;
    }
    print_command(kvctl, file, row);
    if (fclose(file) != 0) {
        free(text);
        return NULL;
    }
    return text;
}

/* ---------------------------------------------------------------- printing */

/* Returns what the operator must know besides the command; NULL: nothing. */
static const char *remark_of(const Kv__AuthRefusal *row, const char *command)
{
    if (is_right(row, "lease")) {
        return "the lease is another user's: grant write on all its keys";
    }
    if (!command[0]) {
        return row->user[0] && strcmp(row->user, "default") != 0
                   ? NULL
                   : "give the client a user of its own";
    }
    if (!row->user[0]) {
        return "give the client a user, or first: kvctl user add default --no-password";
    }
    return is_right(row, "operate") ? "first, once: kvctl role add operators --operate" : NULL;
}

static void print_lines(const struct kvctl *kvctl, const Kv__AuthRefusal *row, const char *command)
{
    const char *remark = remark_of(row, command);
    FILE *out = kvctl->out;

    fprintf(out,
            "%s lacks %s: %" PRIu64 " request%s, the last %" PRIu64 " s ago: %s",
            row->user[0] ? row->user : "(no login)",
            row->right,
            row->count,
            row->count == 1 ? "" : "s",
            row->ago_ms / 1000,
            row->command);
    if (row->example.len > 0) {
        fputc(' ', out);
        kvctl_print_word(kvctl, out, kv_bytes_of_proto(row->example));
    }
    fputc('\n', out);
    if (remark) {
        fprintf(out, "  # %s\n", remark);
    }
    if (command[0]) {
        fprintf(out, "  %s\n", command);
    }
}

static void write_row(struct kvctl_out *out, const Kv__AuthRefusal *row, const char *command)
{
    kvctl_out_begin(out, NULL);
    kvctl_out_string(out, "user", row->user);
    kvctl_out_string(out, "right", row->right);
    kvctl_out_key(out, "example", kv_bytes_of_proto(row->example));
    kvctl_out_string(out, "command", row->command);
    kvctl_out_u64(out, "count", row->count);
    kvctl_out_u64(out, "ago_ms", row->ago_ms);
    kvctl_out_string(out, "grant", command);
    kvctl_out_end(out);
}

static void print_end(const struct report *report, struct kvctl_out *out)
{
    const struct kvctl *kvctl = report->kvctl;

    if (kvctl->args.format == KVCTL_JSON) {
        kvctl_out_end_list(out);
        kvctl_out_u64(out, "others", report->others);
        kvctl_out_begin_list(out, "missing_nodes");
        for (size_t i = 0; i < report->n_missing; i++) {
            kvctl_out_u64(out, NULL, report->missing[i]);
        }
        kvctl_out_end_list(out);
        kvctl_out_end(out);
    } else if (report->others > 0) {
        fprintf(kvctl->err,
                "kvctl auth report: %" PRIu64
                " more requests found no row: grant these rights, and use --reset\n",
                report->others);
    }
}

static int print_report(const struct report *report)
{
    const struct kvctl *kvctl = report->kvctl;
    struct kvctl_out out = kvctl_out_of(kvctl);

    kvctl_out_begin(&out, NULL);
    kvctl_out_begin_list(&out, "refusals");
    for (size_t i = 0; i < report->n_rows; i++) {
        char *command = command_of(kvctl, report->rows[i]);

        if (!command) {
            fputs("kvctl auth report: out of memory\n", kvctl->err);
            return KVCTL_LOCAL;
        }
        if (kvctl->args.format == KVCTL_JSON) {
            write_row(&out, report->rows[i], command);
        } else if (kvctl->args.format == KVCTL_TEXT) {
            print_lines(kvctl, report->rows[i], command);
        } else if (command[0]) {
            fprintf(kvctl->out, "%s\n", command);
        }
        free(command);
    }
    print_end(report, &out);
    return report->n_missing > 0 ? KVCTL_UNAVAILABLE : KVCTL_OK;
}

/* An empty report proves nothing unless the trial runs. */
static void explain_empty(struct kvctl *kvctl)
{
    Kv__Reply *reply;

    if (kvctl_ask_who(kvctl, &reply, NULL) < 0) {
        return;
    }
    if (reply->who_am_i->mode == KV__AUTH_MODE__AUTH_TRIAL) {
        fputs("nothing would have been refused\n", kvctl->out);
    } else {
        fprintf(kvctl->out,
                "nothing is counted: auth is %s, not trial\n",
                kvctl_mode_name(reply->who_am_i->mode));
    }
    kv_reply_free(reply);
}

int kvctl_run_auth_report(struct kvctl *kvctl)
{
    struct report *report = calloc(1, sizeof *report);
    int code;

    if (!report) {
        fputs("kvctl auth report: out of memory\n", kvctl->err);
        return KVCTL_LOCAL;
    }
    report->kvctl = kvctl;
    code = ask_members(report);
    if (code == KVCTL_OK) {
        merge(report);
        code = print_report(report);
    }
    if (code == KVCTL_OK && report->n_rows == 0 && kvctl->args.format == KVCTL_TEXT) {
        explain_empty(kvctl);
    }
    for (size_t i = 0; i < report->n_replies; i++) {
        kv_reply_free(report->replies[i]);
    }
    free(report);
    return code;
}
