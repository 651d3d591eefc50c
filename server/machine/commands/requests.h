/* What the commands offer beside the log: checks of requests, and ranges in pieces. */
#ifndef KV_MACHINE_REQUESTS_H
#define KV_MACHINE_REQUESTS_H

#include "proto/commands.h"
#include "server/machine/state/settings.h"

struct kv_machine;

/* Gets the reply to a command; borrows it. */
typedef void (*kv_machine_reply_fn)(void *arg, Kv__Reply *reply);

/* Checks all that can be told without the state: key and value sizes, ranges, option combinations,
 * enums. settings may be older than the state's: apply checks what depends on them again. Pure; any
 * thread. 0, KV_INVALID, KV_TOO_LARGE, KV_UNSUPPORTED; message names field, value and limit. */
int kv_command_validate(const Kv__Request *request,
                        const struct kv_machine_settings *settings,
                        struct kv_error *ret_error) KV_MUST_CHECK;

/* About how many elements a write would touch now; of a single element 0 or 1. size: of the packed
 * request. Looks up the keys that it names, until the sum exceeds KV_BATCH_ELEMENTS_MAX. */
uint64_t
kv_machine_estimate(const struct kv_machine *machine, const Kv__Request *request, size_t size);

/* A streamed range: state between two pieces; holds no pin, reads at a fixed revision.
 * Zero-initialise. */
struct kv_range_stream {
    uint64_t identity; /* for permitted_only; the node checks the rights before each piece */
    bool started;
    int64_t revision;    /* of all pieces */
    uint64_t returned;   /* keys so far */
    uint64_t max_visits; /* looked at for one piece; 0: as many as the work limit says */
    size_t position_size;
    uint8_t position[KV_LONG_KEY_BYTES_MAX + 1]; /* the cursor, then the last key of a piece */
};
/* Gives the next piece of at most max_bytes (at least one key). Returns 1 when more follow, 0 after
 * the last, or a negative status (KV_COMPACTED, KV_INVALID ...): then fn is not called and
 * *ret_error and ret_hint (may be NULL) say why. The RangeResult borrows the machine's memory. */
typedef void (*kv_machine_piece_fn)(void *arg, Kv__RangeResult *result, int64_t revision);
int kv_machine_range_piece(struct kv_machine *machine,
                           const Kv__Range *range,
                           struct kv_range_stream *stream,
                           size_t max_bytes,
                           kv_machine_piece_fn fn,
                           void *arg,
                           struct kv_error *ret_error) KV_MUST_CHECK;

#endif
