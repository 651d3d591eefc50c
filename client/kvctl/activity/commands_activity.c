/* clients, slowlog, hotkeys and log-level: from their words to an Activity, and the notes that
 * explain an answer. */
#include "client/kvctl/activity/activity.h"
#include "client/kvctl/cli/screen.h"
#include "common/format.h"
#include "common/math/min_max.h"
#include "proto/activity/join.h"
#include "proto/bytes.h"

#include <inttypes.h>
#include <string.h>

enum {
    ROWS_DEFAULT = 20, /* with the titles and a note they fill a small terminal */
    HOT_ROWS_DEFAULT = 10,
    SINCE_DEFAULT_MS = 10 * 60 * 1000,
    WAIT_MAX_MS = 5000,     /* of ActivityResult.wait_ms */
    MANY_CONNECTIONS = 200, /* more than the pools of most programs have */
};

#define FILTER_OPTIONS KVCTL_CLIENT_ID, KVCTL_PROTOCOL, KVCTL_OF_USER, KVCTL_ADDRESS, KVCTL_NAME
#define LIST_OPTIONS KVCTL_NODE, KVCTL_LIMIT, KVCTL_ORDER
#define LEVELS "debug|info|warn|error|off"

/* ---------------------------------------------------------------- words */

/* Returns the position of a word in a list such as "a|b|c", from 1 on; 0: it is not there. */
static unsigned position_of(const char *word, const char *list)
{
    for (unsigned position = 1; *list; position++) {
        const size_t size = strcspn(list, "|");

        if (strlen(word) == size && memcmp(word, list, size) == 0) {
            return position;
        }
        list += size + (list[size] == '|');
    }
    return 0;
}

static int check_choice(struct kvctl *kvctl, const char *what, const char *word, const char *list)
{
    if (word && position_of(word, list) == 0) {
        return kvctl_usage(kvctl, "%s must be one of %s, not \"%.100s\"", what, list, word);
    }
    return KVCTL_OK;
}

static int check_options(struct kvctl *kvctl)
{
    const struct kvctl_args *args = &kvctl->args;
    const char *orders = kvctl_activity_orders(args->command);
    const char *groups = kvctl_options[KVCTL_GROUP_BY].argument;
    const int64_t limit = args->numbers[KVCTL_LIMIT];

    /* In the request, 0 and an empty text select everything. */
    for (const enum kvctl_option_id *id = KVCTL_OPTIONS(KVCTL_NODE, FILTER_OPTIONS);
         *id != KVCTL_N_OPTIONS;
         id++) {
        const bool is_number = kvctl_options[*id].type == KVCTL_NUMBER;

        if (args->set[*id] && (is_number ? args->numbers[*id] == 0 : !args->strings[*id][0])) {
            return kvctl_usage(
                kvctl, "--%s must not be %s", kvctl_options[*id].name, is_number ? "0" : "empty");
        }
    }
    if (args->set[KVCTL_LIMIT] && (limit < 1 || limit > KV_ACTIVITY_ROWS_MAX)) {
        return kvctl_usage(kvctl, "--limit must be 1 to %d", KV_ACTIVITY_ROWS_MAX);
    }
    if (args->set[KVCTL_CLIENT_ID] && !args->set[KVCTL_NODE]) {
        return kvctl_usage(kvctl, "each node numbers its own clients: add --node ID to --id");
    }
    if (check_choice(kvctl, "--sort", args->strings[KVCTL_ORDER], orders) ||
        check_choice(kvctl, "--by", args->strings[KVCTL_GROUP_BY], groups) ||
        check_choice(kvctl, "--protocol", args->strings[KVCTL_PROTOCOL], KVCTL_PROTOCOLS)) {
        return KVCTL_USAGE;
    }
    return KVCTL_OK;
}

/* Returns the option's text as a request borrows it; "": it is not given. */
static char *text_of(const struct kvctl_args *args, enum kvctl_option_id id)
{
    return (char *)(uintptr_t)(args->set[id] ? args->strings[id] : "");
}

static bool has_any(const struct kvctl_args *args, const enum kvctl_option_id *list)
{
    for (; *list != KVCTL_N_OPTIONS; list++) {
        if (args->set[*list]) {
            return true;
        }
    }
    return false;
}

/* ---------------------------------------------------------------- a command */

struct inquiry {
    Kv__Activity asked;
    struct kvctl_activity_shards shards;
    struct kvctl_activity answer;
};

/* Adds the options to inquiry->asked, and sends it. After KVCTL_OK the caller ends the answer. */
static int inquire(struct kvctl *kvctl, struct inquiry *inquiry)
{
    /* As in Activity.Order. */
    static const char orders[] = "requests|reads|writes|bytes|work|memory|age|time";
    const struct kvctl_args *args = &kvctl->args;
    Kv__Activity *asked = &inquiry->asked;
    int code = check_options(kvctl);

    code = code ? code : kvctl_activity_find_shards(kvctl, &inquiry->shards);
    if (code != KVCTL_OK) {
        return code;
    }
    if (args->set[KVCTL_CLIENT_ID] && inquiry->shards.n > 1) {
        return kvctl_usage(kvctl, "each shard numbers its own nodes: add --shard N to --id");
    }
    asked->limit = args->set[KVCTL_LIMIT] ? (uint32_t)args->numbers[KVCTL_LIMIT] : asked->limit;
    asked->order = position_of(text_of(args, KVCTL_ORDER), orders);
    asked->group =
        position_of(text_of(args, KVCTL_GROUP_BY), kvctl_options[KVCTL_GROUP_BY].argument);
    asked->node_id = (uint64_t)args->numbers[KVCTL_NODE];
    asked->client_id = (uint64_t)args->numbers[KVCTL_CLIENT_ID];
    asked->protocol = text_of(args, KVCTL_PROTOCOL);
    asked->address = text_of(args, KVCTL_ADDRESS);
    asked->user = kv_proto_of_slice(kv_slice_str(text_of(args, KVCTL_OF_USER)));
    asked->name = kv_proto_of_slice(kv_slice_str(text_of(args, KVCTL_NAME)));
    kvctl_activity_ask(kvctl, &inquiry->shards, asked, &inquiry->answer);
    return KVCTL_OK;
}

static bool is_for_people(const struct kvctl *kvctl)
{
    return kvctl->args.format == KVCTL_TEXT && (kvctl->args.table || kvctl_is_for_screen(kvctl));
}

/* Prints the rows, then the notes of `explain`, then what is missing. `explain` may be NULL. */
static int conclude(struct kvctl *kvctl,
                    struct inquiry *inquiry,
                    void (*explain)(struct kvctl *kvctl, const struct inquiry *inquiry))
{
    int code = KVCTL_OK;
    int last_code;

    if (is_for_people(kvctl)) {
        code = kvctl_activity_show(kvctl, &inquiry->asked, &inquiry->answer);
    } else {
        kvctl_activity_write(kvctl, &inquiry->asked, &inquiry->answer);
    }
    if (explain && inquiry->answer.has_result) {
        explain(kvctl, inquiry);
    }
    last_code = kvctl_activity_finish(kvctl, &inquiry->answer);
    return code ? code : last_code;
}

static struct inquiry inquiry_of(Kv__Activity__View view, uint32_t limit)
{
    struct inquiry inquiry = {.asked = KV__ACTIVITY__INIT};

    inquiry.asked.view = view;
    inquiry.asked.limit = limit;
    return inquiry;
}

/* Says so if the limit has left out some of the selected connections or requests. */
static void note_rest(struct kvctl *kvctl, const struct inquiry *inquiry, const char *what)
{
    const Kv__ActivityResult *result = &inquiry->answer.result;
    uint64_t shown = result->n_slow_requests;

    for (size_t i = 0; i < result->n_clients; i++) {
        shown += result->clients[i]->connections;
    }
    if (shown < result->selected && !kvctl->args.set[KVCTL_LIMIT]) {
        kvctl_activity_note(kvctl,
                            "these are %" PRIu64 " of %" PRIu64 " %s; --limit N shows more",
                            shown,
                            result->selected,
                            what);
    }
}

/* ---------------------------------------------------------------- clients */

/* Names the largest group if it has most of the connections. True: the note has named its host. */
static bool note_crowd(struct kvctl *kvctl, const struct inquiry *inquiry, Kv__Activity__Group by)
{
    Kv__Activity asked = inquiry->asked;
    struct kvctl_activity answer;
    const Kv__ActiveClient *crowd;
    bool has_host = false;

    asked.group = by;
    asked.order = KV__ACTIVITY__ORDER__BY_DEFAULT;
    kvctl_activity_ask(kvctl, &inquiry->shards, &asked, &answer);
    crowd = answer.result.n_clients > 0 ? answer.result.clients[0] : nullptr;
    if (crowd && crowd->connections > answer.result.selected / 2 &&
        (crowd->name.len > 0 || by == KV__ACTIVITY__GROUP__BY_HOST)) {
        char name[300] = "";

        if (crowd->name.len > 0) {
            const int size = (int)kv_min_size(crowd->name.len, 255);

            kv_format(name, sizeof name, "\"%.*s\" at ", size, (const char *)crowd->name.data);
        }
        has_host = crowd->address[0] != '\0';
        kvctl_activity_note(kvctl,
                            "%" PRIu64 " of %" PRIu64 " connections come from %s%s: see --by %s",
                            crowd->connections,
                            answer.result.selected,
                            name,
                            has_host ? crowd->address : "several hosts",
                            by == KV__ACTIVITY__GROUP__BY_HOST ? "host" : "name");
    }
    kvctl_activity_free(&answer);
    return has_host;
}

static void explain_clients(struct kvctl *kvctl, const struct inquiry *inquiry)
{
    const uint64_t selected = inquiry->answer.result.selected;

    if (selected == 0) {
        kvctl_activity_note(kvctl, "no connection matches");
    }
    note_rest(kvctl, inquiry, "connections");
    /* Leaked connections are idle, so they are the last rows. */
    if (selected >= MANY_CONNECTIONS &&
        !has_any(&kvctl->args, KVCTL_OPTIONS(KVCTL_GROUP_BY, KVCTL_NAME, KVCTL_ADDRESS)) &&
        !note_crowd(kvctl, inquiry, KV__ACTIVITY__GROUP__BY_NAME)) {
        (void)note_crowd(kvctl, inquiry, KV__ACTIVITY__GROUP__BY_HOST);
    }
}

static int run_kill(struct kvctl *kvctl)
{
    struct inquiry inquiry = inquiry_of(KV__ACTIVITY__VIEW__CLIENTS, 1);
    uint64_t closed;
    int code;

    if (!has_any(&kvctl->args, KVCTL_OPTIONS(FILTER_OPTIONS))) {
        return kvctl_usage(kvctl, "--kill needs --id, --name, --address, --of-user or --protocol");
    }
    if (has_any(&kvctl->args, KVCTL_OPTIONS(KVCTL_GROUP_BY, KVCTL_LIMIT, KVCTL_ORDER))) {
        return kvctl_usage(
            kvctl, "--kill closes all connections that match: leave out --by, --limit and --sort");
    }
    inquiry.asked.kill = true;
    code = inquire(kvctl, &inquiry);
    if (code != KVCTL_OK) {
        return code;
    }
    closed = inquiry.answer.result.selected;
    if (inquiry.answer.has_result) {
        kvctl_print_number(kvctl, "closed", closed);
    }
    code = kvctl_activity_finish(kvctl, &inquiry.answer);
    return code == KVCTL_OK && closed == 0 ? KVCTL_NOT_MET : code;
}

static int run_clients(struct kvctl *kvctl)
{
    struct inquiry inquiry = inquiry_of(KV__ACTIVITY__VIEW__CLIENTS, ROWS_DEFAULT);
    int code;

    if (kvctl->args.set[KVCTL_KILL]) {
        return run_kill(kvctl);
    }
    code = inquire(kvctl, &inquiry);
    return code ? code : conclude(kvctl, &inquiry, explain_clients);
}

/* ---------------------------------------------------------------- slowlog */

static void explain_slowlog(struct kvctl *kvctl, const struct inquiry *inquiry)
{
    const Kv__ActivityResult *result = &inquiry->answer.result;
    const char *which = has_any(&kvctl->args, KVCTL_OPTIONS(FILTER_OPTIONS)) ? "such " : "";
    char since[KV_AMOUNT_TEXT_BYTES], threshold[KV_AMOUNT_TEXT_BYTES], older[64] = "";
    int64_t highest_us = -1;
    size_t n_off = 0;

    for (size_t i = 0; i < result->n_nodes; i++) {
        const Kv__ActivityNode *node = result->nodes[i];

        if (node->error[0] == '\0') {
            n_off += node->slower_than_us < 0;
            highest_us = node->slower_than_us > highest_us ? node->slower_than_us : highest_us;
        }
    }
    if (result->older > 0) {
        kv_format(older, sizeof older, "; a longer --since shows %" PRIu64 " older", result->older);
    }
    if (result->selected == 0 && (highest_us >= 0 || result->older > 0)) {
        kvctl_activity_note(kvctl,
                            "no %sslow request in the last %s (threshold %s)%s",
                            which,
                            kv_format_time(inquiry->asked.age_ms, since),
                            highest_us < 0 ? "off"
                                           : kvctl_rounded_time((double)highest_us, threshold),
                            older);
    }
    if (n_off > 0) {
        kvctl_activity_note(kvctl,
                            "the slow log is off on %zu of %zu nodes; --threshold 10ms starts it",
                            n_off,
                            result->n_nodes);
    }
    note_rest(kvctl, inquiry, "slow requests");
}

/* Reads "off", a time, or microseconds such as 500us. */
static bool parse_threshold(const char *text, int64_t *ret_us)
{
    const size_t size = strspn(text, "0123456789");
    char digits[16];
    uint64_t ms;

    if (strcmp(text, "off") == 0) {
        *ret_us = -1;
        return true;
    }
    if (size < sizeof digits && strcmp(text + size, "us") == 0) {
        kv_format(digits, sizeof digits, "%.*s", (int)size, text);
        return kvctl_parse_number(digits, 0, INT64_MAX, ret_us);
    }
    if (kv_parse_time(text, &ms) != 0 || ms > KVCTL_DURATION_MAX_MS) {
        return false;
    }
    *ret_us = (int64_t)ms * 1000;
    return true;
}

static int run_threshold(struct kvctl *kvctl)
{
    struct inquiry inquiry = inquiry_of(KV__ACTIVITY__VIEW__NODES, 0);
    const char *text = kvctl->args.strings[KVCTL_THRESHOLD];
    int code;

    if (has_any(&kvctl->args,
                KVCTL_OPTIONS(FILTER_OPTIONS, KVCTL_SINCE, KVCTL_LIMIT, KVCTL_ORDER))) {
        return kvctl_usage(kvctl, "--threshold lists no requests: give it alone, or with --node");
    }
    if (!parse_threshold(text, &inquiry.asked.slower_than_us)) {
        return kvctl_usage(
            kvctl,
            "--threshold must be off, or a time such as 500us or 10ms, not \"%.100s\"",
            text);
    }
    inquiry.asked.threshold_case = KV__ACTIVITY__THRESHOLD_SLOWER_THAN_US;
    code = inquire(kvctl, &inquiry);
    return code ? code : conclude(kvctl, &inquiry, nullptr);
}

static int run_slowlog(struct kvctl *kvctl)
{
    struct inquiry inquiry = inquiry_of(KV__ACTIVITY__VIEW__SLOW_REQUESTS, ROWS_DEFAULT);
    const int64_t since_ms = kvctl->args.numbers[KVCTL_SINCE];
    int code;

    if (kvctl->args.set[KVCTL_THRESHOLD]) {
        return run_threshold(kvctl);
    }
    inquiry.asked.age_ms = since_ms > 0 ? (uint64_t)since_ms : SINCE_DEFAULT_MS;
    code = inquire(kvctl, &inquiry);
    return code ? code : conclude(kvctl, &inquiry, explain_slowlog);
}

/* ---------------------------------------------------------------- hotkeys */

/* Waits for the denser sample. The load may end meanwhile, so the larger sample counts. */
static void ask_again(struct kvctl *kvctl, struct inquiry *inquiry)
{
    const uint64_t wait_ms = kv_min_u64(inquiry->answer.result.wait_ms, WAIT_MAX_MS);
    const int64_t until_ms = kvctl_now_ms() + (int64_t)wait_ms;
    char text[KV_AMOUNT_TEXT_BYTES];
    struct kvctl_activity second;

    if (kvctl_screen_width(kvctl->err) > 0) {
        kvctl_activity_note(
            kvctl, "sampling for %s", kvctl_rounded_time(1e3 * (double)wait_ms, text));
    }
    while (kvctl_now_ms() < until_ms && !kvctl_interrupted()) {
        kvctl_pause();
    }
    kvctl_activity_ask(kvctl, &inquiry->shards, &inquiry->asked, &second);
    if (second.has_result && second.result.samples >= inquiry->answer.result.samples) {
        kvctl_activity_free(&inquiry->answer);
        inquiry->answer = second;
    } else {
        kvctl_activity_free(&second);
    }
}

static void explain_hotkeys(struct kvctl *kvctl, const struct inquiry *inquiry)
{
    const Kv__ActivityResult *result = &inquiry->answer.result;

    if (result->samples == 0) {
        kvctl_activity_note(kvctl, "the sample of the last seconds has no request with a key");
    } else if (is_for_people(kvctl) || result->n_keys + result->n_prefixes == 0) {
        kvctl_activity_note(kvctl,
                            "%s%.0f requests a second name a key, by a sample of %" PRIu64,
                            result->n_keys == 0 ? "no key stands out; " : "",
                            result->requests_per_s,
                            result->samples);
    }
}

static int run_hotkeys(struct kvctl *kvctl)
{
    struct inquiry inquiry = inquiry_of(KV__ACTIVITY__VIEW__HOT_KEYS, HOT_ROWS_DEFAULT);
    const int code = inquire(kvctl, &inquiry);

    if (code == KVCTL_OK && inquiry.answer.result.wait_ms > 0) {
        ask_again(kvctl, &inquiry);
    }
    return code ? code : conclude(kvctl, &inquiry, explain_hotkeys);
}

/* ---------------------------------------------------------------- log-level */

static int run_log_level(struct kvctl *kvctl)
{
    struct inquiry inquiry = inquiry_of(KV__ACTIVITY__VIEW__NODES, 0);
    const char *level = kvctl->args.n_arguments > 0 ? kvctl->args.arguments[0] : nullptr;
    int code = check_choice(kvctl, "the level", level, LEVELS);

    inquiry.asked.log_level = (char *)(uintptr_t)(level ? level : "");
    code = code ? code : inquire(kvctl, &inquiry);
    return code ? code : conclude(kvctl, &inquiry, nullptr);
}

/* ---------------------------------------------------------------- rows */

const char *kvctl_activity_orders(const struct kvctl_command *command)
{
    if (command && command->run == run_clients) {
        return "requests|bytes|work|memory|age";
    }
    if (command && command->run == run_slowlog) {
        return "time|work|bytes|age";
    }
    return "requests|reads|writes|bytes|work";
}

#define OF_ALL_NODES                                                                            \
    "\nIt asks all nodes of all shards, and needs the right operate, but no leader. If a node " \
    "does not answer, the\nothers are printed, and the exit code is 3."

static const struct kvctl_command commands[] = {
    {.name = "clients",
     .arguments = "",
     .options = KVCTL_OPTIONS(LIST_OPTIONS, FILTER_OPTIONS, KVCTL_GROUP_BY, KVCTL_KILL),
     .summary = "list or close the connections of all protocols",
     .details =
         "Prints 20 connections: first those that do not read their output, then the "
         "busiest by requests, bytes and\nwork together. WAITS closed sums a client's short "
         "connections. --sort takes requests, bytes, work, memory or\nage. Rates are of about the "
         "last 2 s, and WORK is a part of one core. With shards, NODE is\nSHARD/NODE. "
         "--kill prints how many it has closed; with none the exit code is 2." OF_ALL_NODES,
     .example = "kvctl clients --by host",
     .run = run_clients},
    {.name = "slowlog",
     .arguments = "",
     .options = KVCTL_OPTIONS(LIST_OPTIONS, FILTER_OPTIONS, KVCTL_SINCE, KVCTL_THRESHOLD),
     .summary = "list slow requests, and where their time went",
     .details = "Prints 20 requests: first those whose own work was slow, then those that have "
                "waited longest. --sort takes\ntime, work, bytes or age. The phases are "
                "rate-limit, queue, disk, quorum, apply and reply. A key is (hidden)\nunless you "
                "may read it. --threshold lasts until a node restarts." OF_ALL_NODES,
     .example = "kvctl slowlog --since 1h --protocol etcd",
     .run = run_slowlog},
    {.name = "hotkeys",
     .arguments = "",
     .options = KVCTL_OPTIONS(LIST_OPTIONS),
     .summary = "list the keys and prefixes with the most requests",
     .details = "Prints 10 keys and 10 prefixes, from a sample of the last 5 to 10 s. If the "
                "sample is small, kvctl waits up to\n5 s for a larger one. ERROR is two standard "
                "deviations of reads and writes together. --sort takes requests,\nreads, writes, "
                "bytes or work. A key is (hidden) unless you may read it." OF_ALL_NODES,
     .example = "kvctl hotkeys --sort bytes",
     .run = run_hotkeys},
    {.name = "log-level",
     .arguments = "[" LEVELS "]",
     .options = KVCTL_OPTIONS(KVCTL_NODE),
     .summary = "print or change the log level of each node",
     .details = "A new level lasts until the node restarts. Also prints the threshold of "
                "slowlog." OF_ALL_NODES,
     .example = "kvctl log-level debug --node 2",
     .run = run_log_level},
};
const struct kvctl_group kvctl_activity_group =
    KVCTL_GROUP("activity", "what the clients do", commands);
