/* What the commands for streams and groups share, and what waiting needs of them. */
#ifndef KV_MACHINE_COMMANDS_STREAM_H
#define KV_MACHINE_COMMANDS_STREAM_H

#include "server/machine/commands/command.h"
#include "server/machine/types/stream_group.h"

/* --- stream_answer.c --- */
/* Checks the name of a group or consumer; `what` says which. KV_TOO_LARGE. */
int kv_check_stream_name(ProtobufCBinaryData name,
                         const char *what,
                         struct kv_error *ret_error) KV_MUST_CHECK;
/* Checks the key, and the name of the group. */
int kv_check_group(ProtobufCBinaryData key,
                   ProtobufCBinaryData group,
                   const struct kv_machine_settings *settings,
                   struct kv_error *ret_error) KV_MUST_CHECK;
/* Checks the strings of an entry. KV_INVALID, KV_TOO_LARGE. */
int kv_check_pairs(const ProtobufCBinaryData *pairs,
                   size_t n,
                   const struct kv_machine_settings *settings,
                   struct kv_error *ret_error) KV_MUST_CHECK;
/* KV_INVALID: the counter with this name is 2^63 or more. */
int kv_check_stream_count(uint64_t count,
                          const char *what,
                          struct kv_error *ret_error) KV_MUST_CHECK;

/* Returns kv_present_ms() as a Unix time. */
static inline int64_t kv_streams_now_ms(const struct kv_machine *machine)
{
    return (int64_t)(machine->settings.epoch_ms + (uint64_t)kv_present_ms(machine));
}

/* Returns whether the last delivery is at least so long ago. */
bool kv_is_idle(const struct kv_machine *machine,
                const struct kv_groups_pending *pending,
                uint64_t min_idle_ms);

/* As kv_streams_open(). */
int kv_open_stream(struct kv_machine *machine,
                   ProtobufCBinaryData key,
                   int64_t revision,
                   struct kv_answer *answer,
                   struct kv_machine_stream *ret_stream) KV_MUST_CHECK;
/* KV_NOT_FOUND: the stream does not exist. `group` is for the hint, and may be NULL. */
int kv_require_stream(const struct kv_machine_stream *stream,
                      const ProtobufCBinaryData *group,
                      struct kv_answer *answer) KV_MUST_CHECK;
/* A stream as it is now, and one of its groups, which points to the stream. */
struct kv_opened_group {
    struct kv_machine_stream stream;
    struct kv_machine_group group;
};
/* KV_WRONG_TYPE, KV_NOT_FOUND. */
int kv_open_group(struct kv_machine *machine,
                  ProtobufCBinaryData key,
                  ProtobufCBinaryData group,
                  struct kv_answer *answer,
                  struct kv_opened_group *ret_opened) KV_MUST_CHECK;
/* Frees as much garbage as the command can afford, at most n elements. */
void kv_free_garbage(struct kv_machine *machine, struct kv_machine_stream *stream, uint64_t n);
/* KV_BUSY: trimmed entries from this id on are not freed yet. */
int kv_check_garbage(struct kv_machine_stream *stream,
                     struct kv_streams_id id,
                     struct kv_answer *answer) KV_MUST_CHECK;
/* Makes the key's new record, if the stream has changed. KV_TOO_LARGE. */
int kv_commit_stream(struct kv_machine *machine,
                     struct kv_machine_stream *stream,
                     struct kv_answer *answer) KV_MUST_CHECK;

/* What a part of a reply takes. */
struct kv_streams_cost {
    uint64_t bytes;
    uint64_t work;
};
/* Returns the work of an entry with so many strings. */
static inline uint64_t kv_entry_work(size_t n_strings)
{
    return 1 + n_strings / 16;
}
/* Takes NULL as an entry without pairs. */
struct kv_streams_cost kv_cost_of_entry(const struct kv_record *entry);
/* Of a group, consumer or pending entry with this name. */
struct kv_streams_cost kv_cost_of_name(struct kv_slice name);

/* What is left of a reply. */
struct kv_streams_room {
    struct kv_machine *machine;
    struct kv_answer *answer;
    uint64_t bytes;
    bool is_used;
    bool is_full; /* a part did not fit */
    int status;   /* of the first failure */
};
struct kv_streams_room kv_streams_room(struct kv_machine *machine, struct kv_answer *answer);
/* Takes the room and counts the work. False: the room is full, or has failed. The first part always
 * fits, and fails beyond the work limit. */
bool kv_room_take(struct kv_streams_room *room, struct kv_streams_cost cost);
/* The same for a reply that must be whole: a part that does not fit is KV_TOO_LARGE. */
bool kv_room_demand(struct kv_streams_room *room, struct kv_streams_cost cost);

/* These return memory of the reply, which borrows from records. */
Kv__StreamId *kv_reply_id(struct kv_machine *machine, struct kv_streams_id id);
/* `entry` may be NULL, for the id alone. */
Kv__StreamEntry *
kv_reply_entry(struct kv_machine *machine, struct kv_streams_id id, const struct kv_record *entry);
/* The same, and of a copy it keeps only the value: `entry` is not valid afterwards. */
Kv__StreamEntry *kv_reply_take_entry(struct kv_machine *machine,
                                     struct kv_streams_id id,
                                     const struct kv_record *entry);
Kv__StreamPending *kv_reply_pending(struct kv_machine *machine,
                                    const struct kv_groups_pending *pending);
/* Without counts, as is the next one. */
Kv__StreamConsumer *kv_reply_consumer(struct kv_machine *machine,
                                      const struct kv_groups_consumer *consumer);
Kv__StreamGroup *kv_reply_group(struct kv_machine *machine, const struct kv_machine_group *group);
/* Returns an array of n pointers with room for one more: itself, or a larger copy. */
void *kv_reply_extend(struct kv_machine *machine, void *array, size_t n);
/* Appends to a repeated field of messages that only this macro has filled. */
#define KV_REPLY_APPEND(machine, message, field, item)                                       \
    do {                                                                                     \
        (message)->field = kv_reply_extend(machine, (message)->field, (message)->n_##field); \
        (message)->field[(message)->n_##field] = (item);                                     \
        (message)->n_##field++;                                                              \
    } while (0)
/* Appends the entries of the walk, at most `limit` (0: all), while they fit. Each costs `extra` in
 * addition. */
void kv_collect_entries(struct kv_streams_room *room,
                        struct kv_streams_walk *walk,
                        uint64_t limit,
                        struct kv_streams_cost extra,
                        Kv__StreamEntries *result);

/* --- stream_delete.c --- */
/* Takes NULL, which is KV_INVALID. */
int kv_check_retention(const Kv__StreamRetention *trim, struct kv_error *ret_error) KV_MUST_CHECK;
/* Trims the stream, and counts the deleted entries. KV_TOO_LARGE. */
int kv_apply_retention(struct kv_machine *machine,
                       struct kv_machine_stream *stream,
                       const Kv__StreamRetention *trim,
                       struct kv_answer *answer,
                       uint64_t *ret_n) KV_MUST_CHECK;

/* --- stream_read.c --- */
/* Returns whether a valid StreamRead or GroupRead finds neither an entry nor an error. */
bool kv_streams_must_wait(struct kv_machine *machine, const struct kv_command_wait *wait);
/* Returns a copy of a StreamRead that must wait, with an id for each key, in memory of the reply.
 */
Kv__StreamRead *kv_streams_fix_positions(struct kv_machine *machine, const Kv__StreamRead *command);
/* Returns whether the waiters of a stream's queue would get an entry, or an error. */
bool kv_streams_is_due(struct kv_store *store, const struct kv_waiters_queue *queue);

#endif
