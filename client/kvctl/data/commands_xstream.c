/* kvctl's commands on stream keys. Those on their groups are in commands_xgroup.c. */
#include "client/kvctl/data/data.h"
#include "client/kvctl/data/xstream.h"
#include "common/bytes.h"
#include "common/limits.h"

#include <poll.h>
#include <string.h>

/* One request of xread --follow waits so long. */
enum { FOLLOW_WAIT_MS = 60000 };

/* ---------------------------------------------------------------- words */

static Kv__StreamId *make_id(struct kvctl_call *call, struct kv_xid id)
{
    Kv__StreamId *message = kvctl_alloc(call, sizeof *message);

    *message = kv_xid_to_proto(id);
    return message;
}

int kvctl_xblock(struct kvctl_call *call, uint64_t *ret_ms)
{
    const int64_t ms = call->args->numbers[KVCTL_BLOCK];

    if (ms > KV_DEADLINE_MAX_MS) {
        return kvctl_usage(call->kvctl,
                           "%s: --block must be at most 10m, not \"%.100s\"",
                           call->args->command->name,
                           call->args->strings[KVCTL_BLOCK]);
    }
    *ret_ms = (uint64_t)ms;
    call->wait_ms = (unsigned)ms;
    return KVCTL_OK;
}

/* ---------------------------------------------------------------- output */

/* FIELD=VALUE in cells of their own, but in one cell of a table. */
static void print_pairs(struct kvctl_call *call, const Kv__StreamEntry *entry)
{
    FILE *file = call->out.file;

    for (size_t i = 0; i + 1 < entry->n_pairs; i += 2) {
        fputc(i > 0 && call->kvctl->in_table ? ' ' : '\t', file);
        kvctl_print_escaped(file, kv_bytes_of_proto(entry->pairs[i]));
        fputc('=', file);
        kvctl_print_escaped(file, kv_bytes_of_proto(entry->pairs[i + 1]));
    }
    fputs(entry->deleted ? "\t(deleted)" : "", file);
}

/* key NULL: it is not shown. */
static void
show_entry(struct kvctl_call *call, const ProtobufCBinaryData *key, const Kv__StreamEntry *entry)
{
    struct kvctl_out *out = &call->out;

    kvctl_out_begin(out, NULL);
    kvctl_out_show(out, KVCTL_IN_JSON_AND_TEXT);
    if (key) {
        kvctl_out_key(out, "key", kv_bytes_of_proto(*key));
    }
    kvctl_out_xid(out, "id", kv_xid_of_proto(entry->id));
    if (out->format == KVCTL_TEXT) {
        print_pairs(call, entry);
        kvctl_out_end(out);
        return;
    }
    if (entry->deleted) {
        kvctl_out_bool(out, "deleted", true);
    }
    kvctl_out_show(out, KVCTL_ALWAYS);
    kvctl_out_begin_list(out, "fields");
    for (size_t i = 0; i + 1 < entry->n_pairs; i += 2) {
        kvctl_out_begin(out, NULL);
        kvctl_out_label(out, "name", kv_bytes_of_proto(entry->pairs[i]));
        kvctl_out_bytes(out, "value", kv_bytes_of_proto(entry->pairs[i + 1]));
        kvctl_out_end(out);
    }
    kvctl_out_end_list(out);
    kvctl_out_end(out);
}

static int end_list(struct kvctl_call *call, const Kv__Reply *reply, bool more)
{
    kvctl_out_end_list(&call->out);
    if (more && call->out.format == KVCTL_JSON) {
        kvctl_out_bool(&call->out, "more", true);
    } else if (more) {
        fputs("kvctl: there is more: continue after the last id\n", call->kvctl->err);
    }
    return kvctl_show_end(call, reply);
}

void kvctl_show_xentries(struct kvctl_call *call,
                         const ProtobufCBinaryData *key,
                         Kv__StreamEntry *const *entries,
                         size_t n)
{
    for (size_t i = 0; i < n; i++) {
        show_entry(call, key, entries[i]);
    }
}

/* Text names the key only if there are several. */
static const ProtobufCBinaryData *shown_key(const struct kvctl_call *call,
                                            const Kv__StreamEntries *stream)
{
    const bool has_several = call->request.command_case == KV__REQUEST__COMMAND_STREAM_READ &&
                             call->request.stream_read->n_keys > 1;

    return has_several || call->args->format == KVCTL_JSON ? &stream->key : NULL;
}

int kvctl_show_xread(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__StreamReadResult *result = reply->stream_read;
    size_t n = 0;
    bool more = false;

    for (size_t i = 0; i < result->n_streams; i++) {
        n += result->streams[i]->n_entries;
        more = more || result->streams[i]->more;
    }
    if (n == 0) {
        kvctl_show_nil(call);
        return KVCTL_NOT_MET;
    }
    kvctl_show_begin_list(call, "entries");
    for (size_t i = 0; i < result->n_streams; i++) {
        const Kv__StreamEntries *stream = result->streams[i];

        kvctl_show_xentries(call, shown_key(call, stream), stream->entries, stream->n_entries);
    }
    return end_list(call, reply, more);
}

/* ---------------------------------------------------------------- adding and deleting */

/* --maxlen or --minid; *ret_trim stays NULL without them. */
static int fill_retention(struct kvctl_call *call, Kv__StreamRetention **ret_trim)
{
    const struct kvctl_args *args = call->args;
    Kv__StreamRetention *trim;

    if (args->set[KVCTL_MAXLEN] && args->set[KVCTL_MIN_ID]) {
        return kvctl_usage(
            call->kvctl, "%s takes --maxlen or --minid, not both", args->command->name);
    }
    if (!args->set[KVCTL_MAXLEN] && !args->set[KVCTL_MIN_ID]) {
        return KVCTL_OK;
    }
    trim = *ret_trim = kvctl_new(call, &kv__stream_retention__descriptor);
    if (args->set[KVCTL_MAXLEN]) {
        trim->keep_case = KV__STREAM_RETENTION__KEEP_MAX_LENGTH;
        trim->max_length = (uint64_t)args->numbers[KVCTL_MAXLEN];
        return KVCTL_OK;
    }
    trim->keep_case = KV__STREAM_RETENTION__KEEP_MIN_ID;
    return kvctl_xid(call, args->strings[KVCTL_MIN_ID], "--minid", &trim->min_id);
}

/* "*", "MS-*" or an id. */
static int fill_new_id(struct kvctl_call *call, const char *word, Kv__StreamAdd *command)
{
    const char *dash = strchr(word, '-');
    char ms[KV_XID_TEXT_SIZE] = "";
    struct kv_xid id;

    if (strcmp(word, "*") == 0) {
        return KVCTL_OK;
    }
    command->next_sequence = dash && strcmp(dash, "-*") == 0 && (size_t)(dash - word) < sizeof ms;
    if (command->next_sequence) {
        memcpy(ms, word, (size_t)(dash - word));
    }
    if (!kv_xid_parse(command->next_sequence ? ms : word, &id)) {
        return kvctl_usage(
            call->kvctl, "xadd: a FIELD lacks its VALUE, or \"%.100s\" is no ID", word);
    }
    command->id = make_id(call, id);
    return KVCTL_OK;
}

static int fill_xadd(struct kvctl_call *call)
{
    Kv__StreamAdd *command = call->request.stream_add;
    const bool has_id = call->args->n_arguments % 2 == 0;
    const size_t first = has_id ? 2 : 1;
    int code = has_id ? fill_new_id(call, call->args->arguments[1], command) : KVCTL_OK;

    command->pairs = kvctl_words(call, first, &command->n_pairs);
    for (size_t i = 1; i < command->n_pairs && code == KVCTL_OK; i += 2) {
        code = kvctl_value(call, first + i, &command->pairs[i]);
    }
    return code == KVCTL_OK ? fill_retention(call, &command->trim) : code;
}

static int print_xadd(struct kvctl_call *call, const Kv__Reply *reply)
{
    struct kvctl_out *out = &call->out;

    if (!reply->stream_add->id) {
        kvctl_show_nil(call);
        return KVCTL_NOT_MET;
    }
    kvctl_out_begin(out, NULL);
    kvctl_out_xid(out, "id", kv_xid_of_proto(reply->stream_add->id));
    kvctl_out_show(out, KVCTL_IN_JSON);
    kvctl_out_u64(out, "length", reply->stream_add->length);
    return kvctl_show_end(call, reply);
}

static int fill_xtrim(struct kvctl_call *call)
{
    Kv__StreamTrim *command = call->request.stream_trim;
    const int code = fill_retention(call, &command->trim);

    if (code == KVCTL_OK && !command->trim) {
        return kvctl_usage(call->kvctl, "xtrim needs --maxlen N or --minid ID");
    }
    return code;
}

/* ---------------------------------------------------------------- xlen, xrange */

static int fill_xrange(struct kvctl_call *call)
{
    Kv__StreamRange *command = call->request.stream_range;
    const struct kvctl_args *args = call->args;
    const char *min = args->n_arguments > 1 ? args->arguments[1] : "-";
    const char *max = args->n_arguments > 2 ? args->arguments[2] : "+";
    int code = strcmp(min, "-") == 0 ? KVCTL_OK : kvctl_xid(call, min, "MIN", &command->min);

    if (code == KVCTL_OK && strcmp(max, "+") != 0) {
        code = kvctl_xid(call, max, "MAX", &command->max);
    }
    if (command->max && !strchr(max, '-')) {
        command->max->sequence = UINT64_MAX;
    }
    return code;
}

static int print_xrange(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__StreamEntries *result = reply->stream_range;

    kvctl_show_begin_list(call, "entries");
    kvctl_show_xentries(call, NULL, result->entries, result->n_entries);
    return end_list(call, reply, result->more);
}

/* Makes the request that of the next page, at the same revision. An id has a neighbour there, since
 * more entries follow it. */
static void turn_page(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__StreamEntries *page = reply->stream_range;
    Kv__StreamRange *command = call->request.stream_range;
    struct kv_xid id = kv_xid_of_proto(page->entries[page->n_entries - 1]->id);

    if (command->descending) {
        id.ms -= id.sequence-- == 0;
        command->max = make_id(call, id);
    } else {
        id.ms += ++id.sequence == 0;
        command->min = make_id(call, id);
    }
    command->limit -= command->limit > 0 ? page->n_entries : 0;
    command->at_revision = command->at_revision ? command->at_revision : reply->revision;
}

static int show_pages(struct kvctl_call *call)
{
    const struct kv_call_options options = kvctl_call_options(call->kvctl);
    bool more = true;

    while (more && !ferror(call->kvctl->out)) {
        struct kv_error error;
        Kv__Reply *reply;

        if (kvctl_ask(call->kvctl->client, &call->request, &options, &reply, &error) != 0) {
            return kvctl_fail(call->kvctl, &error);
        }
        if (call->out.depth == 0) {
            kvctl_show_begin_list(call, "entries");
        }
        kvctl_show_xentries(
            call, NULL, reply->stream_range->entries, reply->stream_range->n_entries);
        more = reply->stream_range->more && reply->stream_range->n_entries > 0;
        if (more) {
            turn_page(call, reply);
        } else {
            end_list(call, reply, false);
        }
        kv_reply_free(reply);
    }
    return KVCTL_OK;
}

static int run_xrange(struct kvctl *kvctl)
{
    return kvctl_run_call(kvctl, show_pages);
}

/* ---------------------------------------------------------------- xread */

static int fill_xread(struct kvctl_call *call)
{
    Kv__StreamRead *command = call->request.stream_read;
    const struct kvctl_args *args = call->args;
    const bool waits = args->set[KVCTL_BLOCK] || args->set[KVCTL_FOLLOW];
    const char *after = args->set[KVCTL_AFTER] ? args->strings[KVCTL_AFTER] : waits ? "$" : "0";
    int code = kvctl_xblock(call, &command->block_ms);

    if (args->set[KVCTL_FOLLOW] && (call->nested || args->set[KVCTL_BLOCK])) {
        return kvctl_usage(call->kvctl,
                           "xread --follow has no end: it works alone, and without --block");
    }
    if (args->set[KVCTL_COUNT] && !args->set[KVCTL_FOLLOW]) {
        return kvctl_usage(call->kvctl, "xread: --count needs --follow; write --limit N");
    }
    if (strcmp(after, "$") == 0) {
        return code;
    }
    command->positions = kvctl_alloc(call, command->n_keys * sizeof(Kv__StreamPosition *));
    while (command->n_positions < command->n_keys && code == KVCTL_OK) {
        Kv__StreamPosition *position = kvctl_new(call, &kv__stream_position__descriptor);

        command->positions[command->n_positions++] = position;
        code = kvctl_xid(call, after, "--after", &position->id);
    }
    return code;
}

/* Puts the last ids of the streams in the place of "$", which would miss the entries that are added
 * between two requests. */
static int fix_positions(struct kvctl_call *call)
{
    const struct kv_call_options options = kvctl_call_options(call->kvctl);
    Kv__StreamRead *command = call->request.stream_read;

    command->positions = kvctl_alloc(call, command->n_keys * sizeof(Kv__StreamPosition *));
    for (size_t i = 0; i < command->n_keys; i++) {
        struct kv_xstream_info info = {0};
        struct kv_error error;
        const int status = kv_xinfo(
            call->kvctl->client, kv_bytes_of_proto(command->keys[i]), &options, &info, &error);

        if (status != 0 && status != KV_NOT_FOUND) {
            return kvctl_fail(call->kvctl, &error);
        }
        command->positions[i] = kvctl_new(call, &kv__stream_position__descriptor);
        command->positions[i]->id = make_id(call, info.last_id);
        kv_xstream_info_free(&info);
    }
    command->n_positions = command->n_keys;
    return KVCTL_OK;
}

/* Prints at most *n_left entries, and moves the stream's position after them. */
static void show_news(struct kvctl_call *call, const Kv__StreamEntries *stream, int64_t *n_left)
{
    const Kv__StreamRead *command = call->request.stream_read;

    for (size_t i = 0; i<stream->n_entries && * n_left> 0; i++, --*n_left) {
        show_entry(call, shown_key(call, stream), stream->entries[i]);
    }
    for (size_t i = 0; i < command->n_keys && stream->n_entries > 0; i++) {
        if (kv_slice_equal(kv_slice_of(command->keys[i].data, command->keys[i].len),
                           kv_slice_of(stream->key.data, stream->key.len))) {
            *command->positions[i]->id =
                kv_xid_to_proto(kv_xid_of_proto(stream->entries[stream->n_entries - 1]->id));
        }
    }
}

/* A read changes nothing, so it is repeated after every failure that can pass. */
static int follow_once(struct kvctl_call *call, int64_t *n_left, bool *is_away)
{
    struct kv_call_options options = kvctl_call_options(call->kvctl);
    struct kv_error error;
    Kv__Reply *reply;
    int status;

    options.deadline_ms = (unsigned)call->request.stream_read->block_ms + KV_DEADLINE_DEFAULT_MS;
    status = kvctl_ask(call->kvctl->client, &call->request, &options, &reply, &error);
    if (status == 0) {
        for (size_t i = 0; i < reply->stream_read->n_streams; i++) {
            show_news(call, reply->stream_read->streams[i], n_left);
        }
        kv_reply_free(reply);
        *is_away = false;
        return fflush(call->kvctl->out) == 0 && !ferror(call->kvctl->out)
                   ? KVCTL_OK
                   : kvctl_failed_write_code();
    }
    if (kvctl_interrupted() || status == KV_DEADLINE) {
        return KVCTL_OK;
    }
    /* A routed call gets MOVED while no shard serves its slot, as before a repair. */
    if (status == KV_MOVED ? call->kvctl->args.set[KVCTL_SHARD]
                           : kv_status_retry(status) == KV_RETRY_NEVER ||
                                 kv_status_retry(status) == KV_RETRY_FATAL) {
        return kvctl_fail(call->kvctl, &error);
    }
    if (!*is_away) {
        fprintf(call->kvctl->err, "kvctl xread: trying again: %s\n", error.message);
    }
    *is_away = true;
    (void)poll(NULL, 0, KVCTL_LOOK_MS);
    return KVCTL_OK;
}

static int follow(struct kvctl_call *call)
{
    struct kvctl_stream_goal goal = kvctl_stream_goal_of(call->kvctl);
    bool is_away = false;
    int code = call->request.stream_read->n_positions == 0 ? fix_positions(call) : KVCTL_OK;

    kvctl_interrupts_begin();
    while (code == KVCTL_OK && goal.n_left > 0) {
        const int64_t left_ms = goal.end_ms - kvctl_now_ms();

        call->request.stream_read->block_ms = left_ms > FOLLOW_WAIT_MS ? FOLLOW_WAIT_MS
                                              : left_ms > 0            ? (uint32_t)left_ms
                                                                       : 1;
        code = follow_once(call, &goal.n_left, &is_away);
        code = code ? code : kvctl_stream_check(call->kvctl, &goal);
    }
    kvctl_interrupts_end();
    return code;
}

static int run_xread(struct kvctl *kvctl)
{
    return kvctl->args.set[KVCTL_FOLLOW] ? kvctl_run_call(kvctl, follow) : kvctl_run_request(kvctl);
}

/* ---------------------------------------------------------------- the table */

static const struct kvctl_command xstream_commands[] = {
    {.name = "xadd",
     .arguments = "KEY [ID] FIELD VALUE...",
     .options = KVCTL_OPTIONS(KVCTL_XX, KVCTL_MAXLEN, KVCTL_MIN_ID),
     .summary = "append an entry to a stream",
     .details = "Prints the id of the entry. Without ID, or with *, the cluster makes it from its "
                "time. ID must be after\nthe stream's last id; MS-* takes the next free one of "
                "that millisecond. VALUE is a text, - for standard\ninput, @FILE for the content "
                "of a file, or @@TEXT for the text @TEXT.",
     .example = "kvctl xadd orders item book count 2 --maxlen 10000",
     .request = KV__REQUEST__COMMAND_STREAM_ADD,
     .fields = "key",
     .fill = fill_xadd,
     .print = print_xadd},
    {.name = "xrange",
     .arguments = "KEY [MIN [MAX]]",
     .options = KVCTL_OPTIONS(KVCTL_LIMIT, KVCTL_DESC, KVCTL_AT),
     .columns = "ID\tFIELDS",
     .summary = "print the entries from MIN to MAX",
     .details = "MIN and MAX are included. They are ids, Unix times in milliseconds, or - and + "
                "for the ends.\n" KVCTL_ENTRIES_HELP,
     .example = "kvctl xrange orders --desc --limit 10",
     .run = run_xrange,
     .request = KV__REQUEST__COMMAND_STREAM_RANGE,
     .fields = "key",
     .fill = fill_xrange,
     .print = print_xrange},
    {.name = "xread",
     .arguments = "KEY...",
     .options = KVCTL_OPTIONS(KVCTL_LIMIT, KVCTL_COUNT, KVCTL_AFTER, KVCTL_BLOCK, KVCTL_FOLLOW),
     .summary = "print the entries after an id, or wait for new ones",
     .details = "Without --after, --block and --follow begin with the next entry that is added. "
                "--follow misses no entry,\nalso when nodes are lost. It ends with ctrl-C (exit "
                "code 130), or after --count entries. Without an\nentry: (nil) and exit code 2. "
                "With several keys each line begins with its key.\n" KVCTL_ENTRIES_HELP,
     .example = "kvctl xread orders --after 0 --limit 10",
     .session = true,
     .run = run_xread,
     .request = KV__REQUEST__COMMAND_STREAM_READ,
     .fields = "keys",
     .fill = fill_xread,
     .print = kvctl_show_xread},
    {.name = "xlen",
     .arguments = "KEY",
     .options = KVCTL_OPTIONS(KVCTL_AT),
     .summary = "print the number of entries of a stream",
     .example = "kvctl xlen orders",
     .request = KV__REQUEST__COMMAND_STREAM_LEN,
     .fields = "key",
     .print = kvctl_show_count},
    {.name = "xtrim",
     .arguments = "KEY --maxlen N | --minid ID",
     .options = KVCTL_OPTIONS(KVCTL_MAXLEN, KVCTL_MIN_ID),
     .summary = "delete the oldest entries",
     .details = "Prints the number of deleted entries. The stream stays, also without entries.",
     .example = "kvctl xtrim orders --maxlen 1000",
     .request = KV__REQUEST__COMMAND_STREAM_TRIM,
     .fields = "key",
     .fill = fill_xtrim,
     .print = kvctl_show_count},
    {.name = "xdel",
     .arguments = "KEY ID...",
     .summary = "delete entries",
     .details = "Prints the number of deleted entries.",
     .example = "kvctl xdel orders 1700000000000-0",
     .request = KV__REQUEST__COMMAND_STREAM_DELETE,
     .fields = "key ids",
     .print = kvctl_show_count},
    {.name = "xsetid",
     .arguments = "KEY ID",
     .summary = "set the id after which new entries come",
     .details = "ID must not be before the newest entry.",
     .example = "kvctl xsetid orders 9000000000000-0",
     .request = KV__REQUEST__COMMAND_STREAM_SET,
     .fields = "key last_id",
     .print = kvctl_show_done},
};
const struct kvctl_group kvctl_xstream_group =
    KVCTL_GROUP("streams", "stream keys", xstream_commands);
