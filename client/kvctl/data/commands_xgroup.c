/* kvctl's commands on the consumer groups of stream keys. */
#include "client/kvctl/data/data.h"
#include "client/kvctl/data/xstream.h"

#include <inttypes.h>
#include <string.h>

enum { AUTOCLAIM_LIMIT_DEFAULT = 100 };

/* ---------------------------------------------------------------- xgroup */

static int fill_after(struct kvctl_call *call)
{
    Kv__GroupSet *command = call->request.group_set;
    const char *after = call->args->arguments[2];

    command->at_end = after && strcmp(after, "$") == 0;
    return after && !command->at_end ? kvctl_xid(call, after, "AFTER", &command->last_id)
                                     : KVCTL_OK;
}

static int print_destroy(struct kvctl_call *call, const Kv__Reply *reply)
{
    if (reply->group_set->done) {
        return kvctl_show_done(call, reply);
    }
    kvctl_show_nil(call);
    return KVCTL_NOT_MET;
}

/* ---------------------------------------------------------------- deliveries */

static int fill_xreadgroup(struct kvctl_call *call)
{
    Kv__GroupRead *command = call->request.group_read;
    const struct kvctl_args *args = call->args;

    if (args->set[KVCTL_PENDING] && args->set[KVCTL_BLOCK]) {
        return kvctl_usage(call->kvctl, "xreadgroup --pending does not wait: leave out --block");
    }
    command->n_keys = 1;
    command->group = kvctl_word(call, 1);
    command->consumer = kvctl_word(call, 2);
    if (args->set[KVCTL_PENDING]) {
        command->n_positions = 1;
        command->positions = kvctl_alloc(call, sizeof(Kv__StreamPosition *));
        command->positions[0] = kvctl_alloc(call, sizeof(Kv__StreamPosition));
        kv__stream_position__init(command->positions[0]);
    }
    return kvctl_xblock(call, &command->block_ms);
}

static int fill_xautoclaim(struct kvctl_call *call)
{
    Kv__GroupClaim *command = call->request.group_claim;

    command->scan = command->scan > 0 ? command->scan : AUTOCLAIM_LIMIT_DEFAULT;
    return KVCTL_OK;
}

/* Ends a list that goes on at `next`, unless that is 0-0. */
static void end_at(struct kvctl_call *call, const Kv__Reply *reply, const Kv__StreamId *next)
{
    const bool is_json = call->args->format == KVCTL_JSON;
    FILE *file = is_json ? call->kvctl->out : call->kvctl->err;

    if (!kv_xid_is_zero(kv_xid_of_proto(next))) {
        fputs(is_json ? ",\"more\":true,\"next\":\"" : "kvctl: there is more: continue with MIN ",
              file);
        kvctl_print_xid(file, next);
        fputc(is_json ? '"' : '\n', file);
    }
    if (is_json) {
        kvctl_show_end(call, reply);
    }
}

static int print_claim(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__GroupClaimResult *result = reply->group_claim;
    const bool is_json = call->args->format == KVCTL_JSON;
    FILE *out = call->kvctl->out;

    fputs(is_json ? "{" : "", out);
    kvctl_show_xentries(call, result->entries, result->n_entries);
    fputs(is_json ? ",\"deleted\":[" : "", out);
    for (size_t i = 0; i < result->n_deleted && call->args->format != KVCTL_VALUE; i++) {
        fputs(!is_json ? "" : i > 0 ? ",\"" : "\"", out);
        kvctl_print_xid(out, result->deleted[i]);
        fputs(is_json ? "\"" : "\t(deleted)\n", out);
    }
    fputs(is_json ? "]" : "", out);
    end_at(call, reply, result->next);
    return KVCTL_OK;
}

/* ---------------------------------------------------------------- rows of a listing */

/* One row: cells with tabs between them, or a JSON object. --output value has the first cell. */
struct row {
    struct kvctl_call *call;
    size_t n_cells;
};

/* Begins a cell. False: it is not shown. */
static bool begin_cell(struct row *row)
{
    const enum kvctl_format format = row->call->args->format;
    const bool is_first = row->n_cells++ == 0;

    if (format == KVCTL_JSON) {
        fputc(is_first ? '{' : ',', row->call->kvctl->out);
    } else if (format == KVCTL_TEXT && !is_first) {
        fputc('\t', row->call->kvctl->out);
    }
    return is_first || format != KVCTL_VALUE;
}

static void put_bytes(struct row *row, const char *name, ProtobufCBinaryData bytes)
{
    if (begin_cell(row)) {
        kvctl_show_bytes(row->call, name, kv_bytes_of(bytes.data, bytes.len));
    }
}

static void put_id(struct row *row, const char *name, const Kv__StreamId *id)
{
    char text[KV_XID_TEXT_SIZE];

    if (begin_cell(row)) {
        kvctl_show_bytes(row->call, name, kv_bytes_str(kv_xid_format(kv_xid_of_proto(id), text)));
    }
}

/* -1 is unknown. */
static void put_number(struct row *row, const char *name, int64_t number)
{
    const bool is_json = row->call->args->format == KVCTL_JSON;
    FILE *out = row->call->kvctl->out;

    if (!begin_cell(row)) {
        return;
    }
    if (is_json) {
        fprintf(out, "\"%s\":", name);
    }
    if (number == -1) {
        fputs(is_json ? "null" : "?", out);
    } else {
        fprintf(out, "%" PRId64, number);
    }
}

static void end_row(struct row *row, bool is_last)
{
    const bool is_json = row->call->args->format == KVCTL_JSON;

    fputs(!is_json ? "\n" : is_last ? "}" : "},", row->call->kvctl->out);
}

static void begin_rows(struct kvctl_call *call, const char *name)
{
    if (call->args->format == KVCTL_JSON) {
        fprintf(call->kvctl->out, "{\"%s\":[", name);
    }
}

static int end_rows(struct kvctl_call *call, const Kv__Reply *reply, const Kv__StreamId *next)
{
    fputs(call->args->format == KVCTL_JSON ? "]" : "", call->kvctl->out);
    end_at(call, reply, next);
    return KVCTL_OK;
}

/* ---------------------------------------------------------------- xpending, xinfo */

static int print_xpending(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__GroupPendingResult *result = reply->group_pending;

    begin_rows(call, "pending");
    for (size_t i = 0; i < result->n_pending; i++) {
        const Kv__StreamPending *pending = result->pending[i];
        struct row row = {call, 0};

        put_id(&row, "id", pending->id);
        put_bytes(&row, "consumer", pending->consumer);
        put_number(
            &row, "idle_ms", (int64_t)kv_xstream_idle_ms(result->now_ms, pending->delivered_ms));
        put_number(&row, "deliveries", (int64_t)pending->deliveries);
        end_row(&row, i + 1 == result->n_pending);
    }
    return end_rows(call, reply, result->next);
}

static int print_stream(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__StreamInfoResult *info = reply->stream_info;
    struct row row = {call, 0};

    put_number(&row, "length", (int64_t)info->length);
    put_id(&row, "first_id", info->first_id);
    put_id(&row, "last_id", info->last_id);
    put_number(&row, "entries_added", (int64_t)info->entries_added);
    put_number(&row, "groups", (int64_t)info->group_count);
    if (call->args->format == KVCTL_JSON) {
        kvctl_show_end(call, reply);
    } else {
        end_row(&row, true);
    }
    return KVCTL_OK;
}

static int print_groups(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__StreamInfoResult *info = reply->stream_info;

    begin_rows(call, "groups");
    for (size_t i = 0; i < info->n_groups; i++) {
        const Kv__StreamGroup *group = info->groups[i];
        struct row row = {call, 0};

        put_bytes(&row, "name", group->name);
        put_id(&row, "last_id", group->last_id);
        put_number(&row, "lag", group->lag);
        put_number(&row, "pending", (int64_t)group->pending_count);
        put_number(&row, "consumers", (int64_t)group->consumer_count);
        end_row(&row, i + 1 == info->n_groups);
    }
    return end_rows(call, reply, NULL);
}

static int print_consumers(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__StreamInfoResult *info = reply->stream_info;
    const size_t n = info->n_groups > 0 ? info->groups[0]->n_consumers : 0;

    begin_rows(call, "consumers");
    for (size_t i = 0; i < n; i++) {
        const Kv__StreamConsumer *consumer = info->groups[0]->consumers[i];
        struct row row = {call, 0};

        put_bytes(&row, "name", consumer->name);
        put_number(&row, "pending", (int64_t)consumer->pending_count);
        put_number(&row, "idle_ms", (int64_t)kv_xstream_idle_ms(info->now_ms, consumer->seen_ms));
        end_row(&row, i + 1 == n);
    }
    return end_rows(call, reply, NULL);
}

/* ---------------------------------------------------------------- the table */

#define AFTER_HELP "The group delivers the entries after the id AFTER; $ is the stream's last id."
#define CLAIM_HELP                                                                               \
    "Prints the claimed entries. An entry that is not in the stream any more is (deleted), and " \
    "stops being pending."

static const struct kvctl_command xgroup_commands[] = {
    {.name = "xgroup create",
     .arguments = "KEY GROUP [AFTER]",
     .min_arguments = 2,
     .max_arguments = 3,
     .options = KVCTL_OPTIONS(KVCTL_CREATE_STREAM),
     .summary = "create a group of consumers",
     .details = AFTER_HELP " Without AFTER it delivers all.\nThe exit code is 2 if the group "
                           "exists, or the key does not.",
     .example = "kvctl xgroup create orders packers --create",
     .request = KV__REQUEST__COMMAND_GROUP_SET,
     .fields = "key group action=GROUP_CREATE create_stream=--create",
     .fill = fill_after,
     .print = kvctl_show_done},
    {.name = "xgroup setid",
     .arguments = "KEY GROUP AFTER",
     .min_arguments = 3,
     .max_arguments = 3,
     .summary = "set where the deliveries of a group go on",
     .details = AFTER_HELP,
     .example = "kvctl xgroup setid orders packers 0",
     .request = KV__REQUEST__COMMAND_GROUP_SET,
     .fields = "key group action=GROUP_MOVE",
     .fill = fill_after,
     .print = kvctl_show_done},
    {.name = "xgroup createconsumer",
     .arguments = "KEY GROUP CONSUMER",
     .min_arguments = 3,
     .max_arguments = 3,
     .summary = "create a consumer",
     .details = "Prints 1, or 0 if it exists. A read or a claim creates its consumer, too.",
     .example = "kvctl xgroup createconsumer orders packers eve",
     .request = KV__REQUEST__COMMAND_GROUP_CONSUMER,
     .fields = "key group consumer",
     .print = kvctl_show_count},
    {.name = "xgroup delconsumer",
     .arguments = "KEY GROUP CONSUMER",
     .min_arguments = 3,
     .max_arguments = 3,
     .summary = "delete a consumer",
     .details = "Prints the number of its pending entries. They are not delivered again: claim "
                "them first.",
     .example = "kvctl xgroup delconsumer orders packers eve",
     .request = KV__REQUEST__COMMAND_GROUP_CONSUMER,
     .fields = "key group consumer remove=true",
     .print = kvctl_show_count},
    {.name = "xgroup destroy",
     .arguments = "KEY GROUP",
     .min_arguments = 2,
     .max_arguments = 2,
     .summary = "delete a group with its consumers and pending entries",
     .details = "The exit code is 2 if there is no such group.",
     .example = "kvctl xgroup destroy orders packers",
     .request = KV__REQUEST__COMMAND_GROUP_SET,
     .fields = "key group action=GROUP_DESTROY",
     .print = print_destroy},
    {.name = "xreadgroup",
     .arguments = "KEY GROUP CONSUMER",
     .min_arguments = 3,
     .max_arguments = 3,
     .options = KVCTL_OPTIONS(KVCTL_LIMIT, KVCTL_BLOCK, KVCTL_NO_ACK, KVCTL_PENDING),
     .summary = "take the entries that no consumer of the group has got",
     .details = "Each entry is pending with CONSUMER until xack. Without an entry: (nil) and exit "
                "code 2.\n" KVCTL_ENTRIES_HELP,
     .example = "kvctl xreadgroup orders packers ada --limit 1 --block 5s",
     .session = true,
     .request = KV__REQUEST__COMMAND_GROUP_READ,
     .fields = "keys no_ack=--no-ack",
     .fill = fill_xreadgroup,
     .print = kvctl_show_xread},
    {.name = "xack",
     .arguments = "KEY GROUP ID...",
     .min_arguments = 3,
     .max_arguments = -1,
     .summary = "acknowledge entries",
     .details = "Prints the number of entries that were pending.",
     .example = "kvctl xack orders packers 1700000000000-0",
     .request = KV__REQUEST__COMMAND_GROUP_ACK,
     .fields = "key group ids",
     .print = kvctl_show_count},
    {.name = "xpending",
     .arguments = "KEY GROUP [MIN]",
     .min_arguments = 2,
     .max_arguments = 3,
     .options = KVCTL_OPTIONS(KVCTL_LIMIT, KVCTL_IDLE, KVCTL_CONSUMER),
     .columns = "ID\tCONSUMER\tIDLE_MS\tDELIVERIES",
     .summary = "list the entries that are delivered and not acknowledged",
     .details = "Text: id, consumer, milliseconds since the last delivery, number of deliveries. "
                "MIN is the first id.",
     .example = "kvctl xpending orders packers --idle 1m",
     .request = KV__REQUEST__COMMAND_GROUP_PENDING,
     .fields = "key group min consumer=--consumer",
     .print = print_xpending},
    {.name = "xclaim",
     .arguments = "KEY GROUP CONSUMER ID...",
     .min_arguments = 4,
     .max_arguments = -1,
     .options = KVCTL_OPTIONS(KVCTL_IDLE),
     .columns = "ID\tFIELDS",
     .summary = "give pending entries to another consumer",
     .details = CLAIM_HELP,
     .example = "kvctl xclaim orders packers bob 1700000000000-0 --idle 1m",
     .request = KV__REQUEST__COMMAND_GROUP_CLAIM,
     .fields = "key group consumer ids",
     .print = print_claim},
    {.name = "xautoclaim",
     .arguments = "KEY GROUP CONSUMER [MIN]",
     .min_arguments = 3,
     .max_arguments = 4,
     .options = KVCTL_OPTIONS(KVCTL_LIMIT, KVCTL_IDLE),
     .columns = "ID\tFIELDS",
     .summary = "give the first pending entries that are idle to another consumer",
     .details = "Claims up to 100 entries, or --limit, from the id MIN on.\n" CLAIM_HELP,
     .example = "kvctl xautoclaim orders packers bob --idle 1m",
     .request = KV__REQUEST__COMMAND_GROUP_CLAIM,
     .fields = "key group consumer start scan=--limit",
     .fill = fill_xautoclaim,
     .print = print_claim},
    {.name = "xinfo stream",
     .arguments = "KEY",
     .min_arguments = 1,
     .max_arguments = 1,
     .columns = "LENGTH\tFIRST\tLAST\tADDED\tGROUPS",
     .summary = "describe a stream",
     .details = "Text: length, id of the oldest entry, last id, entries ever added, groups.",
     .example = "kvctl xinfo stream orders -o table",
     .request = KV__REQUEST__COMMAND_STREAM_INFO,
     .fields = "key detail=INFO_STREAM",
     .print = print_stream},
    {.name = "xinfo groups",
     .arguments = "KEY",
     .min_arguments = 1,
     .max_arguments = 1,
     .columns = "GROUP\tDELIVERED\tLAG\tPENDING\tCONSUMERS",
     .summary = "list the groups of a stream",
     .details = "Text: name, last delivered id, entries not delivered yet, pending entries, "
                "consumers. The third is ?\nafter a deletion among these entries.",
     .example = "kvctl xinfo groups orders -o table",
     .request = KV__REQUEST__COMMAND_STREAM_INFO,
     .fields = "key detail=INFO_GROUPS",
     .print = print_groups},
    {.name = "xinfo consumers",
     .arguments = "KEY GROUP",
     .min_arguments = 2,
     .max_arguments = 2,
     .columns = "CONSUMER\tPENDING\tIDLE_MS",
     .summary = "list the consumers of a group",
     .details = "Text: name, pending entries, milliseconds since its last read or claim.",
     .example = "kvctl xinfo consumers orders packers",
     .request = KV__REQUEST__COMMAND_STREAM_INFO,
     .fields = "key group detail=INFO_CONSUMERS",
     .print = print_consumers},
};
const struct kvctl_group kvctl_xgroup_group = {
    "consumer groups of stream keys",
    xgroup_commands,
    sizeof xgroup_commands / sizeof xgroup_commands[0],
};
