/* kvctl's commands on the consumer groups of stream keys. */
#include "client/kvctl/data/data.h"
#include "client/kvctl/data/xstream.h"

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
        command->positions[0] = kvctl_new(call, &kv__stream_position__descriptor);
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
static int end_at(struct kvctl_call *call, const Kv__Reply *reply, const Kv__StreamId *next)
{
    const struct kv_xid id = kv_xid_of_proto(next);
    struct kvctl_out *out = &call->out;
    char text[KV_XID_TEXT_SIZE];

    kvctl_out_end_list(out);
    if (!kv_xid_is_zero(id) && out->format == KVCTL_JSON) {
        kvctl_out_bool(out, "more", true);
        kvctl_out_xid(out, "next", id);
    } else if (!kv_xid_is_zero(id)) {
        fprintf(call->kvctl->err,
                "kvctl: there is more: continue with MIN %s\n",
                kv_xid_format(id, text));
    }
    return kvctl_show_end(call, reply);
}

static int print_claim(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__GroupClaimResult *result = reply->group_claim;
    struct kvctl_out *out = kvctl_show_begin_list(call, "entries");

    kvctl_show_xentries(call, NULL, result->entries, result->n_entries);
    kvctl_out_end_list(out);
    kvctl_out_show(out, KVCTL_IN_JSON);
    kvctl_out_begin_list(out, "deleted");
    for (size_t i = 0; i < result->n_deleted; i++) {
        const struct kv_xid id = kv_xid_of_proto(result->deleted[i]);
        char text[KV_XID_TEXT_SIZE];

        kvctl_out_xid(out, NULL, id);
        kvctl_out_prose(out, "%s\t(deleted)\n", kv_xid_format(id, text));
    }
    return end_at(call, reply, result->next);
}

/* ---------------------------------------------------------------- xpending, xinfo */

static int print_xpending(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__GroupPendingResult *result = reply->group_pending;
    struct kvctl_out *out = kvctl_show_begin_list(call, "pending");

    for (size_t i = 0; i < result->n_pending; i++) {
        const Kv__StreamPending *pending = result->pending[i];

        kvctl_out_begin(out, NULL);
        kvctl_out_xid(out, "id", kv_xid_of_proto(pending->id));
        kvctl_out_show(out, KVCTL_IN_JSON_AND_TEXT);
        kvctl_out_bytes(out, "consumer", kv_bytes_of_proto(pending->consumer));
        kvctl_out_u64(out, "idle_ms", kv_xstream_idle_ms(result->now_ms, pending->delivered_ms));
        kvctl_out_u64(out, "deliveries", pending->deliveries);
        kvctl_out_end(out);
    }
    return end_at(call, reply, result->next);
}

static int print_stream(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__StreamInfoResult *info = reply->stream_info;
    struct kvctl_out *out = kvctl_show_begin(call);

    kvctl_out_u64(out, "length", info->length);
    kvctl_out_show(out, KVCTL_IN_JSON_AND_TEXT);
    kvctl_out_xid(out, "first_id", kv_xid_of_proto(info->first_id));
    kvctl_out_xid(out, "last_id", kv_xid_of_proto(info->last_id));
    kvctl_out_u64(out, "entries_added", info->entries_added);
    kvctl_out_u64(out, "groups", info->group_count);
    return kvctl_show_end(call, reply);
}

static int print_groups(struct kvctl_call *call, const Kv__Reply *reply)
{
    struct kvctl_out *out = kvctl_show_begin_list(call, "groups");

    for (size_t i = 0; i < reply->stream_info->n_groups; i++) {
        const Kv__StreamGroup *group = reply->stream_info->groups[i];

        kvctl_out_begin(out, NULL);
        kvctl_out_bytes(out, "name", kv_bytes_of_proto(group->name));
        kvctl_out_show(out, KVCTL_IN_JSON_AND_TEXT);
        kvctl_out_xid(out, "last_id", kv_xid_of_proto(group->last_id));
        if (group->lag == -1) {
            kvctl_out_null(out, "lag", "?");
        } else {
            kvctl_out_i64(out, "lag", group->lag);
        }
        kvctl_out_u64(out, "pending", group->pending_count);
        kvctl_out_u64(out, "consumers", group->consumer_count);
        kvctl_out_end(out);
    }
    return kvctl_show_end_list(call, reply);
}

static int print_consumers(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__StreamInfoResult *info = reply->stream_info;
    const size_t n = info->n_groups > 0 ? info->groups[0]->n_consumers : 0;
    struct kvctl_out *out = kvctl_show_begin_list(call, "consumers");

    for (size_t i = 0; i < n; i++) {
        const Kv__StreamConsumer *consumer = info->groups[0]->consumers[i];

        kvctl_out_begin(out, NULL);
        kvctl_out_bytes(out, "name", kv_bytes_of_proto(consumer->name));
        kvctl_out_show(out, KVCTL_IN_JSON_AND_TEXT);
        kvctl_out_u64(out, "pending", consumer->pending_count);
        kvctl_out_u64(out, "idle_ms", kv_xstream_idle_ms(info->now_ms, consumer->seen_ms));
        kvctl_out_end(out);
    }
    return kvctl_show_end_list(call, reply);
}

/* ---------------------------------------------------------------- the table */

#define AFTER_HELP "The group delivers the entries after the id AFTER; $ is the stream's last id."
#define CLAIM_HELP                                                                               \
    "Prints the claimed entries. An entry that is not in the stream any more is (deleted), and " \
    "stops being pending."

static const struct kvctl_command xgroup_commands[] = {
    {.name = "xgroup create",
     .arguments = "KEY GROUP [AFTER]",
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
     .summary = "set where the deliveries of a group go on",
     .details = AFTER_HELP,
     .example = "kvctl xgroup setid orders packers 0",
     .request = KV__REQUEST__COMMAND_GROUP_SET,
     .fields = "key group action=GROUP_MOVE",
     .fill = fill_after,
     .print = kvctl_show_done},
    {.name = "xgroup createconsumer",
     .arguments = "KEY GROUP CONSUMER",
     .summary = "create a consumer",
     .details = "Prints 1, or 0 if it exists. A read or a claim creates its consumer, too.",
     .example = "kvctl xgroup createconsumer orders packers eve",
     .request = KV__REQUEST__COMMAND_GROUP_CONSUMER,
     .fields = "key group consumer",
     .print = kvctl_show_count},
    {.name = "xgroup delconsumer",
     .arguments = "KEY GROUP CONSUMER",
     .summary = "delete a consumer",
     .details = "Prints the number of its pending entries. They are not delivered again: claim "
                "them first.",
     .example = "kvctl xgroup delconsumer orders packers eve",
     .request = KV__REQUEST__COMMAND_GROUP_CONSUMER,
     .fields = "key group consumer remove=true",
     .print = kvctl_show_count},
    {.name = "xgroup destroy",
     .arguments = "KEY GROUP",
     .summary = "delete a group with its consumers and pending entries",
     .details = "The exit code is 2 if there is no such group.",
     .example = "kvctl xgroup destroy orders packers",
     .request = KV__REQUEST__COMMAND_GROUP_SET,
     .fields = "key group action=GROUP_DESTROY",
     .print = print_destroy},
    {.name = "xreadgroup",
     .arguments = "KEY GROUP CONSUMER",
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
     .summary = "acknowledge entries",
     .details = "Prints the number of entries that were pending.",
     .example = "kvctl xack orders packers 1700000000000-0",
     .request = KV__REQUEST__COMMAND_GROUP_ACK,
     .fields = "key group ids",
     .print = kvctl_show_count},
    {.name = "xpending",
     .arguments = "KEY GROUP [MIN]",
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
     .columns = "LENGTH\tFIRST\tLAST\tADDED\tGROUPS",
     .summary = "describe a stream",
     .details = "Text: length, id of the oldest entry, last id, entries ever added, groups.",
     .example = "kvctl xinfo stream orders -o table",
     .request = KV__REQUEST__COMMAND_STREAM_INFO,
     .fields = "key detail=INFO_STREAM",
     .print = print_stream},
    {.name = "xinfo groups",
     .arguments = "KEY",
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
     .columns = "CONSUMER\tPENDING\tIDLE_MS",
     .summary = "list the consumers of a group",
     .details = "Text: name, pending entries, milliseconds since its last read or claim.",
     .example = "kvctl xinfo consumers orders packers",
     .request = KV__REQUEST__COMMAND_STREAM_INFO,
     .fields = "key group detail=INFO_CONSUMERS",
     .print = print_consumers},
};
const struct kvctl_group kvctl_xgroup_group =
    KVCTL_GROUP("consumers", "consumer groups of stream keys", xgroup_commands);
