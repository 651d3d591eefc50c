/* Hands the messages and takeovers of this shard's log to the backlog and the feeds. */
#include "proto/bytes.h"
#include "server/machine/commands/shards/piece.h"
#include "server/machine/commands/shards/slots.h"
#include "server/node/node_internal.h"

static void follow_machine(struct kv_node *node)
{
    struct kv_pubsub *pubsub = &node->pubsub;

    if (!kv_slots_share_messages(kv_machine_shard_table(node->machine))) {
        kv_backlog_close(pubsub->backlog);
        pubsub->backlog = NULL;
    } else if (!pubsub->backlog) {
        pubsub->backlog = kv_backlog_open(node);
    }
}

void kv_pubsub_attach(struct kv_node *node)
{
    kv_backlog_close(node->pubsub.backlog);
    node->pubsub.backlog = NULL;
    follow_machine(node);
}

/* The command's reply may free the request. */
void kv_pubsub_begin_command(struct kv_node *node, const Kv__Request *request)
{
    const Kv__MoveWrite *write =
        request->command_case == KV__REQUEST__COMMAND_MOVE_WRITE ? request->move_write : NULL;
    struct kv_piece_head head;

    node->pubsub.source = 0;
    if (node->shards.has_incoming && write && write->id && write->piece && write->piece->is_final &&
        kv_piece_unseal(write->id, write->piece, &head)) {
        node->pubsub.source = write->id->source;
        node->pubsub.source_revision = (int64_t)head.revision;
    }
}

/* A takeover has a revision of its own. */
void kv_pubsub_end_command(struct kv_node *node)
{
    const struct kv_pubsub *pubsub = &node->pubsub;
    Kv__LinkItem takeover = KV__LINK_ITEM__INIT;

    follow_machine(node);
    if (pubsub->backlog && pubsub->source != 0 &&
        !kv_machine_shard_table(node->machine)->is_moving) {
        takeover.revision = kv_machine_revision(node->machine);
        takeover.source = pubsub->source;
        takeover.source_revision = pubsub->source_revision;
        kv_backlog_add(node, &takeover);
        (void)kv_feeds_defer(node, &takeover);
    }
}

bool kv_pubsub_published(struct kv_node *node, const struct kv_topic_message *message)
{
    Kv__LinkItem item = KV__LINK_ITEM__INIT;

    if (message->is_sharded || kv_channel_is_local(message->topic)) {
        return true;
    }
    item.revision = message->position.revision;
    item.number = message->position.number;
    item.channel = kv_proto_of_slice(message->topic);
    item.payload = kv_proto_of_slice(message->payload);
    kv_backlog_add(node, &item);
    return !kv_feeds_defer(node, &item);
}

void kv_pubsub_turn(struct kv_node *node)
{
    kv_relay_turn(node);
    kv_backlog_turn(node);
    kv_feeds_turn(node);
}

void kv_pubsub_deinit(struct kv_node *node)
{
    kv_backlog_close(node->pubsub.backlog);
    kv_feeds_close(node->pubsub.feeds);
    kv_relay_close(node->pubsub.relay);
}
