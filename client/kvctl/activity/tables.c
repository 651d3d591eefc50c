/* The output for people. A narrow terminal loses the last columns, so these matter least. */
#include "client/kvctl/activity/activity.h"
#include "client/kvctl/cli/screen.h"
#include "client/kvctl/output/columns.h"
#include "common/format.h"
#include "proto/activity/join.h"
#include "proto/bytes.h"

#include <inttypes.h>

enum {
    PHASES_SHOWN = 2,
    PHASE_PERCENT_MIN = 10, /* a shorter phase does not explain a slow request */
};

#define CLIENT_TITLES "NAME\tUSER\tWAITS\tAGE\tREQ/S\tBYTES/S\tMEMORY\tWORK"
#define HOT_TITLES "READS/S\tWRITES/S\tERROR\tSHARE\tBYTES/S\tWORK"

/* ---------------------------------------------------------------- cells */

const char *kvctl_rounded_time(double us, char ret_text[KV_AMOUNT_TEXT_BYTES])
{
    static const struct {
        const char *name;
        double next, max; /* the next unit in this one, and the value from which it is used */
    } units[] = {{"us", 1000, 999.5},
                 {"ms", 1000, 999.5},
                 {"s", 60, 99.5},
                 {"m", 60, 99.5},
                 {"h", 24, 48},
                 {"d", 0, 0}};
    size_t unit = 0;
    uint64_t tenths;

    for (; units[unit].next > 0 && us >= units[unit].max; unit++) {
        us /= units[unit].next;
    }
    tenths = (uint64_t)(us * 10 + 0.5);
    kv_format(ret_text,
              KV_AMOUNT_TEXT_BYTES,
              "%.*f%s",
              tenths < 100 && tenths % 10 != 0,
              us,
              units[unit].name);
    return ret_text;
}

/* Each of the put_ functions prints a cell, and the tab after it. */

static void put_bytes(FILE *file, ProtobufCBinaryData bytes)
{
    kvctl_print_escaped(file, kv_bytes_of(bytes.data, bytes.len));
    fputs(bytes.len > 0 ? "\t" : "-\t", file);
}

static void put_word(FILE *file, const char *text)
{
    put_bytes(file, kv_proto_of_slice(kv_slice_str(text)));
}

static void put_time(FILE *file, double us)
{
    fprintf(file, "%s\t", kvctl_rounded_time(us, (char[KV_AMOUNT_TEXT_BYTES]){}));
}

static void put_age(FILE *file, uint64_t ms)
{
    const uint64_t seconds = ms / 1000;

    if (seconds == 0) {
        fputs("0s\t", file);
    } else {
        put_time(file, (double)seconds * 1e6);
    }
}

static void put_size(FILE *file, double bytes)
{
    const uint64_t whole = bytes > 0 && bytes < 0x1p63 ? (uint64_t)bytes : 0;

    fprintf(file, "%s\t", kvctl_rounded_size(whole, (char[KV_AMOUNT_TEXT_BYTES]){}));
}

/* Has a decimal only where a whole number would hide a small amount. */
static void put_amount(FILE *file, const char *before, double amount, const char *after)
{
    fprintf(file, "%s%.*f%s\t", before, amount >= 0.05 && amount < 9.95, amount, after);
}

/* Prints the work as a part of one core. */
static void put_work(FILE *file, double us_per_s)
{
    put_amount(file, "", us_per_s / 1e4, "%");
}

static void put_node(FILE *file, const struct kvctl_activity_node *node)
{
    if (node->shard != 0) {
        fprintf(file, "%u/", node->shard);
    }
    fprintf(file, "%" PRIu64 "\t", node->id);
}

static void print_name(FILE *file, ProtobufCBinaryData key)
{
    /* No key passes for (hidden). */
    fputs(key.len > 0 && key.data[0] == '(' ? "\\" : "", file);
    kvctl_print_key(file, kv_bytes_of(key.data, key.len), true);
}

/* NULL: the request has no key. */
static void print_key(FILE *file, const Kv__KeyShown *key)
{
    if (!key || key->is_hidden) {
        fputs(key ? "(hidden)" : "-", file);
        return;
    }
    if ((key->is_prefix || key->is_range) && key->key.len + key->end.len == 0) {
        fputs(key->is_topic ? "(all topics)" : "(all keys)", file);
        return;
    }
    fputs(key->is_topic ? "[topic] " : "", file);
    print_name(file, key->key);
    if (key->is_range && !key->is_prefix) {
        fputs(key->end.len > 0 ? " to " : " to the end", file);
        print_name(file, key->end);
    }
    fputs(key->is_cut ? "…" : "", file);
    fputs(key->is_prefix ? "*" : "", file);
}

/* Prints the phases that have taken the time, the longest first. */
static void put_phases(FILE *file, const Kv__SlowRequest *slow)
{
    enum { QUEUE = 1, PHASES = 6 };
    static const char *const names[PHASES] = {
        "rate-limit", "queue", "disk", "quorum", "apply", "reply"};
    uint64_t us[PHASES] = {slow->rate_limit_us,
                           slow->queue_us,
                           slow->disk_us,
                           slow->quorum_us,
                           slow->apply_us,
                           slow->reply_us};

    for (size_t n = 0; n < PHASES_SHOWN && slow->total_us > 0; n++) {
        size_t longest = 0;
        double percent;

        for (size_t i = 1; i < PHASES; i++) {
            longest = us[i] > us[longest] ? i : longest;
        }
        percent = 100 * (double)us[longest] / (double)slow->total_us;
        if (percent < (double)PHASE_PERCENT_MIN) {
            break;
        }
        fprintf(file, "%s%s", n > 0 ? ", " : "", names[longest]);
        if (longest == QUEUE && slow->queue_reason[0] != '\0') {
            fputc('(', file);
            kvctl_print_escaped(file, kv_bytes_str(slow->queue_reason));
            fputc(')', file);
        }
        fprintf(file, " %.0f%%", percent);
        us[longest] = 0;
    }
    fputc('\t', file);
}

/* Prints "ann@10.0.0.7 billing". The port would take room from these. */
static void put_sender(FILE *file, const Kv__SlowRequest *slow)
{
    kvctl_print_escaped(file, kv_bytes_of(slow->user.data, slow->user.len));
    fputs(slow->user.len > 0 ? "@" : "", file);
    kvctl_print_escaped(file, kv_bytes_of(slow->address, kv_activity_host_size(slow->address)));
    fputs(slow->name.len > 0 ? " " : "", file);
    kvctl_print_escaped(file, kv_bytes_of(slow->name.data, slow->name.len));
    fputc('\t', file);
}

/* ---------------------------------------------------------------- rows */

static void print_node(FILE *file, const struct kvctl_activity *answer, size_t i)
{
    const Kv__ActivityNode *node = answer->result.nodes[i];

    if (node->error[0] != '\0') {
        return;
    }
    put_node(file, &answer->nodes[i]);
    put_word(file, node->log_level);
    if (node->slower_than_us < 0) {
        put_word(file, "off");
    } else {
        put_time(file, (double)node->slower_than_us);
    }
    fputc('\n', file);
}

static void print_load(FILE *file, const Kv__ActiveClient *client)
{
    put_word(file, client->protocol);
    put_word(file, client->address);
    put_bytes(file, client->name);
    put_bytes(file, client->user);
    put_word(file, client->waits_for);
    put_age(file, client->age_ms);
    put_amount(file, "", client->requests_per_s, "");
    put_size(file, client->received_bytes_per_s + client->sent_bytes_per_s);
    put_size(file, (double)client->memory_bytes);
    put_work(file, client->work_us_per_s);
    fputc('\n', file);
}

static void print_client(FILE *file, const struct kvctl_activity *answer, size_t i)
{
    const Kv__ActiveClient *client = answer->result.clients[i];

    put_node(file, &answer->nodes[client->node_id]);
    fprintf(file, "%" PRIu64 "\t", client->id);
    print_load(file, client);
}

static void print_group(FILE *file, const struct kvctl_activity *answer, size_t i)
{
    fprintf(file, "%" PRIu64 "\t", answer->result.clients[i]->connections);
    print_load(file, answer->result.clients[i]);
}

static void print_slow(FILE *file, const struct kvctl_activity *answer, size_t i)
{
    const Kv__SlowRequest *slow = answer->result.slow_requests[i];

    put_age(file, slow->age_ms);
    put_node(file, &answer->nodes[slow->node_id]);
    kvctl_print_escaped(file, kv_bytes_str(slow->protocol));
    fputc(' ', file);
    put_word(file, slow->command);
    print_key(file, slow->key);
    if (slow->keys > 1) {
        fprintf(file, " +%" PRIu64, slow->keys - 1);
    }
    fputc('\t', file);
    put_sender(file, slow);
    put_time(file, (double)slow->total_us);
    put_phases(file, slow);
    put_size(file, (double)slow->request_bytes);
    put_size(file, (double)slow->reply_bytes);
    kvctl_print_escaped(file, kv_bytes_str(slow->error));
    fputc('\n', file);
}

static void print_hot(FILE *file, const Kv__ActivityResult *result, const Kv__HotKey *hot)
{
    print_key(file, hot->key);
    fputc('\t', file);
    put_amount(file, "", hot->reads_per_s, "");
    put_amount(file, "", hot->writes_per_s, "");
    put_amount(file, "±", hot->error_per_s, "");
    put_amount(file, "", 100 * kvctl_activity_share(result, hot), "%");
    put_size(file, hot->bytes_per_s);
    put_work(file, hot->work_us_per_s);
    fputc('\n', file);
}

static void print_hot_key(FILE *file, const struct kvctl_activity *answer, size_t i)
{
    print_hot(file, &answer->result, answer->result.keys[i]);
}

static void print_hot_prefix(FILE *file, const struct kvctl_activity *answer, size_t i)
{
    print_hot(file, &answer->result, answer->result.prefixes[i]);
}

/* ---------------------------------------------------------------- tables */

struct table {
    size_t n_rows;
    void (*print_row)(FILE *file, const struct kvctl_activity *answer, size_t i);
    const char *titles;
};

static bool print_table(FILE *out, const struct table *table, const struct kvctl_activity *answer)
{
    FILE *file = kvctl_columns_open(out, table->titles, kvctl_table_width(out));
    bool is_printed;

    if (!file) {
        return false;
    }
    for (size_t i = 0; i < table->n_rows; i++) {
        table->print_row(file, answer, i);
    }
    is_printed = fflush(file) == 0 && !ferror(file);
    return fclose(file) == 0 && is_printed;
}

int kvctl_activity_show(const struct kvctl *kvctl,
                        const Kv__Activity *asked,
                        const struct kvctl_activity *answer)
{
    const Kv__ActivityResult *result = &answer->result;
    const bool is_grouped = asked->group != KV__ACTIVITY__GROUP__BY_NOTHING;
    const struct table tables[] = {
        {asked->view == KV__ACTIVITY__VIEW__NODES ? result->n_nodes : 0,
         print_node,
         "NODE\tLOG LEVEL\tSLOWLOG THRESHOLD"},
        {is_grouped ? 0 : result->n_clients,
         print_client,
         "NODE\tID\tPROTO\tADDRESS\t" CLIENT_TITLES},
        {is_grouped ? result->n_clients : 0,
         print_group,
         "CONNECTIONS\tPROTO\tHOST\t" CLIENT_TITLES},
        {result->n_slow_requests,
         print_slow,
         "AGO\tNODE\tCOMMAND\tKEY\tCLIENT\tTOTAL\tWHERE\tIN\tOUT\tERROR"},
        {result->n_keys, print_hot_key, "KEY\t" HOT_TITLES},
        {result->n_prefixes, print_hot_prefix, "PREFIX\t" HOT_TITLES},
    };
    const char *gap = "";

    for (size_t i = 0; i < sizeof tables / sizeof tables[0]; i++) {
        if (tables[i].n_rows == 0) {
            continue;
        }
        fputs(gap, kvctl->out);
        gap = "\n";
        /* The caller of a command reports a failure of the output itself. */
        if (!print_table(kvctl->out, &tables[i], answer) && !ferror(kvctl->out)) {
            kvctl_activity_note(kvctl, "out of memory for the table: use --output text");
            return KVCTL_LOCAL;
        }
    }
    return KVCTL_OK;
}
