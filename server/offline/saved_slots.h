/* The slots of a backup set, as the source of a move (docs/internals/shards/slots.md, "Restore and
 * repair"). For `kvctl shard repair --from`. It changes no file, and is synchronous. */
#ifndef KV_OFFLINE_SAVED_SLOTS_H
#define KV_OFFLINE_SAVED_SLOTS_H

#include "proto/shards/slot.h"

#include <limits.h>

struct kv_machine;

struct kv_saved_slots {
    char path[PATH_MAX]; /* of the set, or of the only file */
    bool is_set;
    uint8_t holders[KV_ALL_SLOTS]; /* the shard whose file has all keys of the slot; 0: none has */
    struct kv_machine *machine;    /* the state of one file; NULL: none is loaded */
    uint32_t loaded;               /* the shard of that file */
};

/* Reads the beginning of each file. `path` is a set, a folder whose newest backup is a set, or one
 * backup. KV_INVALID: it does not fit the sharded cluster of `model`. Also the errors of
 * kv_backup_set_read() and kv_backup_open(). */
int kv_saved_slots_init(struct kv_saved_slots *saved,
                        const char *path,
                        const Kv__ShardState *model,
                        struct kv_error *ret_error) KV_MUST_CHECK;
/* Also takes one that is zero. */
void kv_saved_slots_deinit(struct kv_saved_slots *saved);

/* Loads the file of a holder in place of the former one. That takes as much memory as the data of
 * that shard. Errors of kv_backup_load(). */
int kv_saved_slots_load(struct kv_saved_slots *saved,
                        uint32_t holder,
                        struct kv_error *ret_error) KV_MUST_CHECK;

/* Makes the loaded state the fenced source of a move of slots that it holds. `version` is the
 * target's machine version. KV_UNSUPPORTED: the file has a higher one. */
int kv_saved_slots_fence(struct kv_saved_slots *saved,
                         const Kv__Move *move,
                         uint64_t version,
                         uint64_t *ret_keys,
                         struct kv_error *ret_error) KV_MUST_CHECK;
/* Answers a MoveRead of that move. The reply lives only during the call of fn. */
void kv_saved_slots_read(struct kv_saved_slots *saved,
                         Kv__MoveRead *read,
                         void (*fn)(void *arg, Kv__Reply *reply),
                         void *arg);

#endif
