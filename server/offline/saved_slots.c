/* No entry is applied to a loaded state. So its time stands still, and no key expires or is swept.
 */
#include "server/offline/saved_slots.h"

#include "common/assert.h"
#include "server/backups/set.h"
#include "server/machine/commands/shards/move.h"
#include "server/machine/store/deadlines.h"
#include "server/offline/backup.h"

#include <inttypes.h>
#include <string.h>

static int open_file(const struct kv_saved_slots *saved,
                     uint32_t shard,
                     struct kv_backup **ret_backup,
                     struct kv_error *ret_error)
{
    char path[PATH_MAX + 32];

    snprintf(path, sizeof path, "%s/" KV_BACKUP_SET_FILE_FORMAT, saved->path, shard);
    return kv_backup_open(saved->is_set ? path : saved->path, ret_backup, ret_error);
}

/* ---------------------------------------------------------------- the holders */

static int check_table(const struct kv_saved_slots *saved,
                       const struct kv_shard_table *table,
                       const Kv__ShardState *model,
                       struct kv_error *ret_error)
{
    struct kv_homes homes;
    const int status = kv_homes_of(model->home_prefixes, model->n_home_prefixes, &homes, ret_error);

    if (!table || table->sharded_id != model->sharded_id) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "%.300s is no backup of these shards: see `kvctl snapshot list`",
                            saved->path);
    }
    if (status == 0 && memcmp(&homes, &table->homes, sizeof homes) != 0) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "%.300s has other home prefixes than the shards: take a newer backup",
                            saved->path);
    }
    return status;
}

/* A set from the middle of a move has the slots twice. The target's copy is complete only after its
 * takeover, and is the newer one then. */
static void note_holder(struct kv_saved_slots *saved, const struct kv_shard_table *table)
{
    for (unsigned slot = 0; slot < KV_ALL_SLOTS; slot++) {
        const unsigned state = table->states[slot];
        const bool is_source =
            state == KV__SLOT_STATE__SLOT_LEAVING || state == KV__SLOT_STATE__SLOT_FENCED;

        if (state == KV__SLOT_STATE__SLOT_OWNED || (is_source && saved->holders[slot] == 0)) {
            saved->holders[slot] = (uint8_t)table->number;
        }
    }
}

static int survey_file(struct kv_saved_slots *saved,
                       uint32_t shard,
                       const Kv__ShardState *model,
                       struct kv_error *ret_error)
{
    struct kv_backup *backup = NULL;
    struct kv_buf block;
    int status = open_file(saved, shard, &backup, ret_error);

    if (status != 0) {
        return status;
    }
    kv_buf_init(&block, KV_SNAPSHOT_BLOCK_BYTES_MAX);
    do {
        status = kv_backup_next(backup, &block, ret_error);
    } while (status == 1 && !kv_backup_shard_table(backup));
    if (status >= 0) {
        status = check_table(saved, kv_backup_shard_table(backup), model, ret_error);
    }
    if (status == 0) {
        note_holder(saved, kv_backup_shard_table(backup));
    }
    kv_buf_deinit(&block);
    kv_backup_close(backup);
    return status;
}

int kv_saved_slots_init(struct kv_saved_slots *saved,
                        const char *path,
                        const Kv__ShardState *model,
                        struct kv_error *ret_error)
{
    struct kv_backup_set set = {.n_files = 1};
    int status;

    memset(saved, 0, sizeof *saved);
    status = kv_backup_set_find(path, saved->path, ret_error);
    saved->is_set = status == 1;
    if (saved->is_set) {
        status = kv_backup_set_read(saved->path, KV_FOLDER_HEADS, &set, ret_error);
    }
    for (size_t i = 0; i < set.n_files && status == 0; i++) {
        status = survey_file(saved, set.files[i].shard, model, ret_error);
    }
    return status;
}

void kv_saved_slots_deinit(struct kv_saved_slots *saved)
{
    kv_machine_close(saved->machine);
    saved->machine = NULL;
    saved->loaded = 0;
}

/* ---------------------------------------------------------------- the source of a move */

/* A piece has no lease, so such a key would never expire. Its slot has left shard 1 since the
 * backup, which it can only do without leased keys. */
static void delete_leased_keys(struct kv_machine *machine)
{
    struct kv_store *store = &machine->store;
    const size_t mark = kv_copies_mark(&store->copies);
    const struct kv_machine_lease *lease;
    struct kv_tree_cursor cursor;
    struct kv_slice key;

    kv_leases_seek(&machine->leases, 0, &cursor);
    for (; (lease = kv_leases_at(&cursor)); kv_tree_next(&cursor)) {
        while (kv_lease_keys_next(store, kv_machine_lease_id(lease), kv_slice_of(NULL, 0), &key)) {
            kv_store_delete(store, kv_record_key(kv_store_get(store, key)));
            kv_copies_rewind(&store->copies, mark);
        }
    }
    kv_machine_count_revision(machine);
}

int kv_saved_slots_load(struct kv_saved_slots *saved, uint32_t holder, struct kv_error *ret_error)
{
    struct kv_backup *backup = NULL;
    int status;

    if (saved->loaded == holder) {
        return 0;
    }
    kv_saved_slots_deinit(saved);
    status = open_file(saved, holder, &backup, ret_error);
    status = status ? status : kv_backup_load(backup, &saved->machine, ret_error);
    if (status == 0) {
        saved->loaded = holder;
        kv_shards_count(saved->machine->store.shards, &saved->machine->store.tree, SIZE_MAX);
        delete_leased_keys(saved->machine);
    }
    kv_backup_close(backup);
    return status;
}

int kv_saved_slots_fence(struct kv_saved_slots *saved,
                         const Kv__Move *move,
                         uint64_t version,
                         uint64_t *ret_keys,
                         struct kv_error *ret_error)
{
    struct kv_store *store = &saved->machine->store;
    struct kv_moves *moves = kv_moves_of(store);
    const bool has_slots = kv_slot_set_of(move->slots, &moves->slots);
    struct kv_shard_table *table;

    KV_ASSERT(has_slots);
    if (version < kv_machine_version(saved->machine) || version > KV_MACHINE_VERSION) {
        return kv_error_set(ret_error,
                            KV_UNSUPPORTED,
                            "shard %u has the machine version %" PRIu64 ", which is %s",
                            move->id->target,
                            version,
                            version > KV_MACHINE_VERSION
                                ? "newer than this kvctl: use the kvctl of its release"
                                : "older than the backup: run `kvctl cluster upgrade` there");
    }
    saved->machine->settings.version = (uint32_t)version;
    table = kv_shard_table_copy(store->shards->table);
    table->mode = KV__SHARD_MODE__SHARDS_ON;
    table->number = move->id->source;
    table->needs_repair = table->is_replaced = false;
    memset(table->states, KV__SLOT_STATE__SLOT_AWAY, sizeof table->states);
    kv_shards_commit(store->shards, table);
    kv_shards_set_states(store->shards, &moves->slots, KV__SLOT_STATE__SLOT_FENCED, 0);
    moves->stage = KV_MOVE_FENCED;
    moves->peer = move->id->target;
    moves->number = move->id->number;
    *ret_keys = kv_moves_count(store).keys;
    return 0;
}

void kv_saved_slots_read(struct kv_saved_slots *saved,
                         Kv__MoveRead *read,
                         void (*fn)(void *arg, Kv__Reply *reply),
                         void *arg)
{
    Kv__Request request = KV__REQUEST__INIT;

    request.identity = KV_IDENTITY_ADMINISTRATOR;
    request.command_case = KV__REQUEST__COMMAND_MOVE_READ;
    request.move_read = read;
    kv_machine_read(saved->machine, &request, fn, arg);
}
