/* kvctl's commands on topics and streams: publish and topics are here; what stays and prints is in
 * watch.c and subscribe.c. */
#include "client/kvctl/data/data.h"

#include <inttypes.h>

static int print_publish(struct kvctl_call *call, const Kv__Reply *reply)
{
    struct kvctl_out *out = kvctl_show_begin(call);

    kvctl_out_prose(out, "OK, revision %" PRId64 "\n", reply->publish->revision);
    kvctl_out_show(out, KVCTL_IN_JSON);
    kvctl_out_i64(out, "revision", reply->publish->revision);
    kvctl_out_end(out);
    return KVCTL_OK;
}

static int print_topics(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__TopicListResult *result = reply->topic_list;
    struct kvctl_out *out = kvctl_show_begin_list(call, "topics");
    const ProtobufCBinaryData *last = NULL;

    for (size_t i = 0; i < result->n_topics; i++) {
        const Kv__TopicInfo *topic = result->topics[i];

        last = &topic->topic;
        kvctl_out_begin(out, NULL);
        kvctl_out_bytes(out, "topic", kv_bytes_of_proto(topic->topic));
        if (!call->kvctl->in_table) {
            kvctl_out_prose(out,
                            "\t%" PRIu64 " messages, %" PRIu64 " bytes, %" PRIu64
                            " subscribers here, newest at revision %" PRId64,
                            topic->messages,
                            topic->bytes,
                            topic->subscribers,
                            topic->newest_revision);
            kvctl_out_show(out, KVCTL_IN_JSON);
        }
        kvctl_out_u64(out, "messages", topic->messages);
        kvctl_out_u64(out, "bytes", topic->bytes);
        kvctl_out_u64(out, "subscribers", topic->subscribers);
        kvctl_out_i64(out, "newest_revision", topic->newest_revision);
        kvctl_out_end(out);
    }
    return kvctl_show_end_page(call, reply, result->more ? last : NULL);
}

static const struct kvctl_command stream_commands[] = {
    {.name = "watch",
     .arguments = "KEY | --prefix P | --all",
     .min_arguments = 0,
     .max_arguments = 1,
     .options = KVCTL_OPTIONS(KVCTL_IS_PREFIX,
                              KVCTL_ALL,
                              KVCTL_START_REVISION,
                              KVCTL_PREV,
                              KVCTL_KINDS,
                              KVCTL_EXEC,
                              KVCTL_COUNT,
                              KVCTL_KEYS_ONLY),
     .stays = true,
     .summary = "print the changes of keys as they happen",
     .details =
         "Text: revision, kind (put, delete, expire), key, value; for a collection its changes. "
         "Each event is printed\nonce and in order, also after the loss of nodes or connections. "
         "--rev starts at a revision that is still\nkept; otherwise the command fails with "
         "COMPACTED. --exec runs a command for each event, one after the other.\nThe command gets "
         "the event as JSON on standard input, and in the variables KV_EVENT_KIND, _KEY, "
         "_VALUE,\n_REVISION, _TYPE, _VERSION and, with --prev, _PREVIOUS, if the values fit. The "
         "watch ends with ctrl-C (exit\ncode 130), or after --count events (exit code 0). With "
         "--count, --timeout ends the wait (exit code 2).",
     .example = "kvctl watch config/ --prefix",
     .run = kvctl_run_watch},
    {.name = "publish",
     .arguments = "TOPIC PAYLOAD",
     .summary = "append a message to a topic",
     .details = "PAYLOAD is a text, - for standard input, @FILE for the content of a file, or "
                "@@TEXT for the text @TEXT.\nPrints the revision of the message.",
     .example = "kvctl publish chat/general \"hello, all\"",
     .request = KV__REQUEST__COMMAND_PUBLISH,
     .fields = "topic @payload",
     .print = print_publish},
    {.name = "subscribe",
     .arguments = "[TOPIC]",
     .options = KVCTL_OPTIONS(KVCTL_PATTERN, KVCTL_LAST, KVCTL_START_REVISION, KVCTL_COUNT),
     .stays = true,
     .summary = "print the messages of topics as they arrive",
     .details = "Text: revision, topic, payload. --last starts with messages that are kept, --rev "
                "with those of a revision. A\ngap, where messages are no longer kept, is reported "
                "on standard error, and in JSON as\n{\"gap_from\":..,\"gap_to\":..}. The command "
                "ends with ctrl-C (exit code 130), or after --count messages (exit\ncode 0). With "
                "--count, --timeout ends the wait (exit code 2).",
     .example = "kvctl subscribe --pattern \"chat/*\" --last 10",
     .run = kvctl_run_subscribe},
    {.name = "topics",
     .arguments = "[PREFIX]",
     .options = KVCTL_OPTIONS(KVCTL_IS_PREFIX, KVCTL_LIMIT, KVCTL_CURSOR),
     .columns = "TOPIC\tMESSAGES\tBYTES\tSUBSCRIBERS\tREVISION",
     .summary = "list topics and the messages that are kept",
     .details = "The number of subscribers is that of the node that answers.",
     .example = "kvctl topics chat/",
     .request = KV__REQUEST__COMMAND_TOPIC_LIST,
     .fields = "prefix",
     .print = print_topics},
};
const struct kvctl_group kvctl_stream_group =
    KVCTL_GROUP("watches", "watches and topics", stream_commands);
