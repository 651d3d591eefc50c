/* `shard report`: the rows of all members as one list. Clients have chosen the names in it. */
#include "client/kvctl/shards/report.h"
#include "client/kvctl/admin/members.h"
#include "client/kvctl/cli/login.h"
#include "client/lib/bytes.h"
#include "common/format.h"

#include <inttypes.h>
#include <string.h>

enum { ROWS_MAX = KV_MEMBERS_MAX * KV_TRIAL_ROWS_MAX };

struct report {
    Kv__Reply *replies[KV_SHARDS_MAX * KV_MEMBERS_MAX]; /* owned */
    Kv__ShardRefusal *rows[ROWS_MAX];                   /* in the replies */
    size_t n_replies, n_rows;
    uint64_t others;
};

static const struct reason {
    const char *name;
    const char *advice;
    bool is_of_state; /* all members count the same things */
} reasons[] = {
    {"slots", "names of several slots: give them one {tag}, or a home prefix", false},
    {"range",
     "a range over several slots: use a client that routes, a {tag} or a home prefix",
     false},
    {"lease", "a lease on a key outside home: add a home prefix", false},
    {"topic", "a retained message outside home: add a home prefix", false},
    {"pattern", "a pattern over several slots: begin it with a {tag} or a home prefix", false},
    {"port", "a key outside home on a port that cannot route: add a home prefix", false},
    {"leased-keys", "leased keys outside home, whose slots cannot move: add a home prefix", true},
    {"retained-topics", "retained topics outside home: add a home prefix", true},
    {"client", "a client that does not route: upgrade its library", false},
    {"ask",
     "a home name in a Redis pipeline or transaction, where some clients do not follow ASK: add a "
     "tag whose slot is on shard 1, such as {configs}",
     false},
};

static struct reason reason_of(const Kv__ShardRefusal *row)
{
    for (size_t i = 0; i < sizeof reasons / sizeof reasons[0]; i++) {
        if (strcmp(reasons[i].name, row->reason) == 0) {
            return reasons[i];
        }
    }
    return (struct reason){row->reason, row->reason, false};
}

static bool is_same(const Kv__ShardRefusal *a, const Kv__ShardRefusal *b)
{
    return strcmp(a->reason, b->reason) == 0 && strcmp(a->user, b->user) == 0 &&
           strcmp(a->command, b->command) == 0 &&
           kv_slice_equal(kv_slice_of(a->example.data, a->example.len),
                          kv_slice_of(b->example.data, b->example.len));
}

static void add_row(struct report *report, Kv__ShardRefusal *row)
{
    for (size_t i = 0; i < report->n_rows; i++) {
        Kv__ShardRefusal *kept = report->rows[i];

        if (is_same(kept, row)) {
            kept->count += reason_of(row).is_of_state ? 0 : row->count;
            kept->ago_ms = row->ago_ms < kept->ago_ms ? row->ago_ms : kept->ago_ms;
            return;
        }
    }
    if (report->n_rows < ROWS_MAX) {
        report->rows[report->n_rows++] = row;
    } else {
        report->others += row->count;
    }
}

static void print_part(FILE *file, const char *title, struct kv_bytes text)
{
    if (text.size > 0) {
        fputs(title, file);
        kvctl_print_escaped(file, text);
    }
}

static void print_text(FILE *file, const Kv__ShardRefusal *row)
{
    kvctl_print_line(file, "%s", reason_of(row).advice);
    fprintf(file, "  count %" PRIu64, row->count);
    print_part(file, ", user ", kv_bytes_str(row->user));
    print_part(file, ", command ", kv_bytes_str(row->command));
    print_part(file, ", such as ", kv_bytes_of_proto(row->example));
    print_part(file, " and ", kv_bytes_of_proto(row->other));
    fputc('\n', file);
}

static void print_row(struct kvctl_out *out, const Kv__ShardRefusal *row)
{
    if (out->format != KVCTL_JSON) {
        print_text(out->file, row);
        return;
    }
    kvctl_out_begin(out, NULL);
    kvctl_out_string(out, "reason", row->reason);
    kvctl_out_string(out, "user", row->user);
    kvctl_out_string(out, "command", row->command);
    kvctl_out_key(out, "example", kv_bytes_of_proto(row->example));
    kvctl_out_key(out, "other", kv_bytes_of_proto(row->other));
    kvctl_out_u64(out, "count", row->count);
    kvctl_out_u64(out, "ago_ms", row->ago_ms);
    kvctl_out_end(out);
}

/* Prints the redirects, or the other rows. Returns their number. */
static size_t print_rows(struct kvctl_out *out, const struct report *report, bool of_redirects)
{
    size_t n = 0;

    kvctl_out_begin_list(out, of_redirects ? "redirects" : "refusals");
    for (size_t i = 0; i < report->n_rows; i++) {
        if ((strcmp(report->rows[i]->reason, "ask") == 0) == of_redirects) {
            print_row(out, report->rows[i]);
            n++;
        }
    }
    kvctl_out_end_list(out);
    return n;
}

/* Returns the number of refusals. A redirect is only a warning. */
static size_t print_report(struct kvctl_shards *shards, const struct report *report)
{
    struct kvctl_out out = kvctl_out_of(shards->kvctl), warnings;
    size_t n;

    kvctl_out_begin(&out, NULL);
    kvctl_out_show(&out, KVCTL_IN_JSON);
    n = print_rows(&out, report, false);
    kvctl_out_u64(&out, "others", report->others);
    warnings = out;
    warnings.file = shards->kvctl->err;
    (void)print_rows(out.format == KVCTL_JSON ? &out : &warnings, report, true);
    kvctl_out_end(&out);
    if (report->others > 0) {
        kvctl_shards_note(shards,
                          "%" PRIu64 " more requests found no row: mend these, and use --reset",
                          report->others);
    }
    return n;
}

/* Returns an exit code. */
static int
ask_members(struct kvctl_shards *shards, const struct kvctl_members *members, struct report *report)
{
    Kv__ShardReport command = KV__SHARD_REPORT__INIT;
    const Kv__Request *request = KVCTL_REQUEST(SHARD_REPORT, shard_report, &command);
    int code = KVCTL_OK;

    command.reset = shards->kvctl->args.set[KVCTL_RESET];
    for (size_t i = 0; i < members->n; i++) {
        Kv__Reply *reply = NULL;
        struct kv_error error;

        if (kvctl_ask_member(shards->kvctl, &members->list[i], request, &reply, &error) != 0) {
            kvctl_shards_note(shards,
                              "the rows of node %" PRIu64 " are missing: %s",
                              members->list[i].id,
                              error.message);
            code = kvctl_exit_of(error.status, false);
            kv_reply_free(reply);
            continue;
        }
        report->replies[report->n_replies++] = reply;
        report->others += reply->shard_report->others;
        for (size_t k = 0; k < reply->shard_report->n_refusals; k++) {
            add_row(report, reply->shard_report->refusals[k]);
        }
    }
    return code;
}

static void list_members(const Kv__Shard *shard, struct kvctl_members *ret_members)
{
    for (ret_members->n = 0;
         ret_members->n < shard->n_members && ret_members->n < KV_MEMBERS_MAX;) {
        const Kv__ShardMember *listed = shard->members[ret_members->n];
        struct kvctl_member *member = &ret_members->list[ret_members->n++];

        member->id = listed->node_id;
        kv_format(member->address, sizeof member->address, "%s", listed->client_address);
    }
}

/* Returns the exit code of shard 1. The other shards have only redirects. */
static int ask_shards(struct kvctl_shards *shards, struct report *report)
{
    struct kvctl_members members;

    for (uint32_t n = KV_HOME_SHARD + 1; n <= KV_SHARDS_MAX; n++) {
        const Kv__ShardState *state = shards->states.of[n];

        if (state) {
            list_members(state->self, &members);
        }
        if (shards->listed[n] && (!state || ask_members(shards, &members, report) != KVCTL_OK)) {
            kvctl_shards_note(shards, "the rows of shard %u are incomplete", n);
        }
    }
    list_members(shards->states.of[KV_HOME_SHARD]->self, &members);
    return ask_members(shards, &members, report);
}

static void report_deinit(struct report *report)
{
    for (size_t i = 0; i < report->n_replies; i++) {
        kv_reply_free(report->replies[i]);
    }
}

void kvctl_shards_warn_of_report(struct kvctl_shards *shards)
{
    struct report report = {.n_rows = 0};
    struct kvctl_members members;

    if (kvctl_find_members(shards->kvctl, &members) == KVCTL_OK) {
        (void)ask_members(shards, &members, &report);
    }
    for (size_t i = 0; i < report.n_rows; i++) {
        print_text(shards->kvctl->err, report.rows[i]);
    }
    if (report.n_rows > 0) {
        kvctl_shards_note(
            shards,
            "warning: the trial has reported the above, and such requests can fail from now on. "
            "`kvctl shard home` changes the home prefixes, and `kvctl shard off` ends the checks");
    }
    report_deinit(&report);
}

int kvctl_shard_report(struct kvctl_shards *shards)
{
    struct kvctl *kvctl = shards->kvctl;
    struct report report = {.n_rows = 0};
    struct kvctl_members members;
    int code = kvctl_shards_survey(shards);

    code = code ? code : kvctl_shards_check(shards, KV_HOME_SHARD);
    code = code ? code : kvctl_find_members(kvctl, &members);
    if (code != KVCTL_OK) {
        return code;
    }
    code = shards->states.of[KV_HOME_SHARD]->map->n_shards > 1 && !kvctl->login->local_dir
               ? ask_shards(shards, &report)
               : ask_members(shards, &members, &report);
    if (print_report(shards, &report) == 0 && code == KVCTL_OK &&
        kvctl->args.format == KVCTL_TEXT) {
        fputs(shards->states.of[KV_HOME_SHARD]->mode == KV__SHARD_MODE__SHARDS_TRIAL
                  ? "nothing would have been refused\n"
                  : "no request is counted: the mode is on, not trial\n",
              kvctl->out);
    }
    report_deinit(&report);
    return code;
}
