#include "server/offline/state.h"

#include "common/arena.h"
#include "proto/entry.h"
#include "raft/members/configuration.h"
#include "raft/members/meta.h"
#include "raft/snapshot/file.h"
#include "server/machine/commands/shards/slots.h"
#include "server/machine/snapshot/snapshot.h"
#include "server/machine/store/memory.h"

#include <inttypes.h>
#include <raft.h>
#include <stdlib.h>

static int read_members(struct kv_slice encoded, struct kv_members *ret_members)
{
    struct raft_configuration configuration;
    int status = kv_configuration_decode(encoded, &configuration);

    if (status == 0) {
        status = kv_members_read(&configuration, ret_members);
        raft_configuration_close(&configuration);
    }
    return status;
}

/* ---------------------------------------------------------------- snapshot */

static int load(const struct kv_disk *disk,
                const struct kv_snapshot_id *id,
                struct kv_stopped_node *node,
                bool loads,
                struct kv_error *ret_error)
{
    struct kv_snapshot_reader *reader = NULL;
    struct kv_machine_loader *loader = NULL;
    char name[KV_SNAPSHOT_NAME_BYTES];
    struct kv_buf raw;
    int status;

    kv_snapshot_name(name, id->index, id->term, KV_SNAPSHOT_COMPLETE);
    kv_buf_init(&raw, KV_SNAPSHOT_BLOCK_BYTES_MAX);
    status = kv_snapshot_reader_open(disk, name, node->cluster_id, &reader, ret_error);
    if (status == 0) {
        status = read_members(kv_snapshot_reader_meta(reader)->configuration, &node->members);
    }
    if (status != 0 || !loads) {
        goto out;
    }
    status = kv_machine_loader_open(&loader);
    while (status == 0 && (status = kv_snapshot_reader_next(reader, &raw, ret_error)) == 1) {
        status = kv_machine_loader_feed(loader, kv_slice_of(raw.data, raw.size), ret_error);
    }
    if (status == 0) {
        status = kv_machine_loader_finish(loader, &node->machine, ret_error);
    }

out:
    kv_machine_loader_close(loader);
    kv_snapshot_reader_close(reader);
    kv_buf_deinit(&raw);
    return status;
}

/* The newest one that is sound, as a start does. *ret_index 0: there is none. */
static int load_newest(const struct kv_disk *disk,
                       struct kv_stopped_node *node,
                       bool loads,
                       uint64_t *ret_index,
                       struct kv_error *ret_error)
{
    struct kv_snapshot_id ids[KV_SNAPSHOT_FILES_MAX];
    size_t n;
    int status = kv_snapshot_list(disk, ids, KV_SNAPSHOT_FILES_MAX, &n, ret_error);

    *ret_index = 0;
    for (size_t i = 0; i < n && status == 0 && *ret_index == 0; i++) {
        status = load(disk, &ids[i], node, loads, ret_error);
        if (status == 0) {
            *ret_index = ids[i].index;
        } else if (status == KV_CORRUPT) {
            status = 0;
        }
    }
    return status;
}

/* ---------------------------------------------------------------- log */

struct replay {
    struct kv_stopped_node *node;
    uint64_t applied_index;
    struct kv_replay_options options;
};

static void *alloc_or_abort(void *arg, size_t size)
{
    (void)arg;
    return kv_machine_alloc(size ? size : 1);
}

static void free_memory(void *arg, void *memory)
{
    (void)arg;
    free(memory);
}

static int apply(struct kv_machine *machine,
                 uint64_t index,
                 struct kv_slice data,
                 int64_t until,
                 struct kv_replay_options options)
{
    ProtobufCAllocator allocator = {alloc_or_abort, free_memory, NULL};
    struct kv_entry_reader reader;
    struct kv_slice bytes;
    bool is_reached = false;

    if (until != 0 && kv_machine_revision(machine) >= until) {
        return 1;
    }
    if (kv_entry_read_head(data, &reader) != 0) {
        return 0;
    }
    kv_machine_halt_at(machine, until);
    if (kv_machine_begin(machine, index, reader.machine_version, reader.cluster_time_ms) != 0) {
        return KV_UNSUPPORTED;
    }
    kv_machine_set_subscribed(machine, reader.subscribed);
    for (uint32_t n = 1; !is_reached && kv_entry_read_request(&reader, &bytes) == 1; n++) {
        Kv__Request *request;

        if (options.left_out && kv_left_out_takes(options.left_out, index, n, bytes)) {
            continue;
        }
        kv_apply_mark_set(options.mark, index, n);
        request = kv__request__unpack(&allocator, bytes.size, bytes.data);
        if (request) {
            struct kv_arena arena;

            kv_arena_init(&arena, SIZE_MAX);
            (void)kv_machine_execute(machine, kv_machine_expand(request, &arena), NULL, NULL);
            kv_arena_deinit(&arena);
            kv__request__free_unpacked(request, &allocator);
        }
        is_reached = until != 0 && kv_machine_revision(machine) >= until;
    }
    kv_apply_mark_set(options.mark, index, KV_APPLY_NO_COMMAND);
    kv_machine_end(machine);
    kv_apply_mark_set(options.mark, index, KV_APPLY_DONE);
    return is_reached;
}

int kv_state_apply(struct kv_machine *machine, uint64_t index, struct kv_slice data, int64_t until)
{
    return apply(machine, index, data, until, (struct kv_replay_options){0});
}

static void show_commands(struct kv_left_out *left_out, uint64_t index, struct kv_slice data)
{
    struct kv_entry_reader reader;
    struct kv_slice bytes;

    if (kv_entry_read_head(data, &reader) != 0) {
        return;
    }
    for (uint32_t n = 1; kv_entry_read_request(&reader, &bytes) == 1; n++) {
        (void)kv_left_out_takes(left_out, index, n, bytes);
    }
}

int kv_state_view_next(void *arg, struct kv_buf *raw, struct kv_error *ret_error)
{
    struct kv_state_view *view = arg;
    int more;

    kv_buf_clear(raw);
    if (view->is_read) {
        return 0;
    }
    more = kv_machine_view_read(view->view, raw, KV_SNAPSHOT_BLOCK_BYTES);
    if (more < 0) {
        return kv_error_set(ret_error, more, "no memory");
    }
    view->is_read = more == 0;
    return 1;
}

static int visit(void *arg, uint64_t index, const struct kv_wal_entry *entry)
{
    struct replay *replay = arg;

    if (index <= replay->applied_index) {
        return 0;
    }
    if (entry->type == RAFT_CHANGE) {
        return read_members(entry->data, &replay->node->members);
    }
    if (entry->type == RAFT_COMMAND && replay->node->machine) {
        return apply(replay->node->machine, index, entry->data, 0, replay->options);
    }
    if (entry->type == RAFT_COMMAND && replay->options.left_out) {
        show_commands(replay->options.left_out, index, entry->data);
    }
    return 0;
}

/* ---------------------------------------------------------------- both */

int kv_stopped_node_read(const struct kv_disk *disk,
                         bool loads,
                         struct kv_stopped_node *ret_node,
                         struct kv_error *ret_error)
{
    return kv_stopped_node_replay(disk, loads, (struct kv_replay_options){0}, ret_node, ret_error);
}

int kv_stopped_node_replay(const struct kv_disk *disk,
                           bool loads,
                           struct kv_replay_options options,
                           struct kv_stopped_node *ret_node,
                           struct kv_error *ret_error)
{
    struct kv_stopped_node node = {0};
    struct replay replay = {.node = &node, .options = options};
    struct kv_meta meta;
    bool is_missing;
    int status = kv_meta_read(disk, &meta, &is_missing, ret_error);

    if (status == 0 && is_missing) {
        status =
            kv_error_set(ret_error, KV_NOT_FOUND, "%s is no data directory of a node", disk->name);
    }
    if (status != 0) {
        return status;
    }
    node.cluster_id = meta.cluster_id;
    node.node_id = meta.node_id;
    status = load_newest(disk, &node, loads, &replay.applied_index, ret_error);
    if (status == 0 && loads && !node.machine) {
        status = kv_machine_open(&node.machine);
    }
    if (status == 0) {
        status = kv_restore_read_log(
            disk, meta.cluster_id, meta.node_id, visit, &replay, &node.log, ret_error);
    }
    if (status == 0 && node.log.first_index > replay.applied_index + 1) {
        status = kv_error_set(ret_error,
                              KV_CORRUPT,
                              "entries are missing in %s: the log begins at index %" PRIu64
                              ", and the newest sound snapshot ends at %" PRIu64,
                              disk->name,
                              node.log.first_index,
                              replay.applied_index);
    }
    if (status == 0 && node.members.n == 0) {
        status = kv_error_set(ret_error,
                              KV_NOT_FOUND,
                              "node %" PRIu64 " stopped before it stored any data in %s: use the "
                              "directory of another node, or a backup",
                              node.node_id,
                              disk->name);
    }
    if (status != 0) {
        kv_stopped_node_free(&node);
        return status;
    }
    *ret_node = node;
    return 0;
}

void kv_stopped_node_free(struct kv_stopped_node *node)
{
    kv_machine_close(node->machine);
    node->machine = NULL;
}

void kv_state_print_shard(const struct kv_machine *machine, const char *prefix, FILE *out)
{
    const struct kv_shard_table *table = kv_machine_shard_table(machine);

    if (table) {
        (void)fprintf(out,
                      "%sshard %" PRIu32 " of sharded cluster %016" PRIx64
                      ": serves %u slots, hides %" PRIu64 " keys of others%s\n",
                      prefix,
                      table->number,
                      table->sharded_id,
                      kv_slot_set_count(&table->served) -
                          kv_shard_table_serves(table, KV_HOME_SLOT),
                      kv_shards_hidden(kv_machine_shards(machine)).keys,
                      table->is_replaced    ? ", was replaced"
                      : table->needs_repair ? ", needs kvctl shard repair"
                                            : "");
    }
}
