/* Reads that take long, on another thread: a reader is the machine as it was at one moment, between
 * two requests. It answers as kv_machine_read() would have then, while the core goes on. What is
 * replaced meanwhile stays in memory until the reader is closed. */
#ifndef KV_MACHINE_READER_H
#define KV_MACHINE_READER_H

#include "server/machine/machine.h"

struct kv_machine_reader;

/* Some reads look at what a reader does not have: leases, topics, users and quotas. The request is
 * valid. */
bool kv_machine_reader_can(const Kv__Request *request);
/* Core thread; takes constant time. The reader has the rights of the identity. KV_NO_MEMORY. */
int kv_machine_reader_open(struct kv_machine *machine,
                           uint64_t identity,
                           struct kv_machine_reader **ret_reader) KV_MUST_CHECK;
/* Core thread, directly after the opening: copies the dates that KeyHistory tells. Without memory
 * they are unknown. */
void kv_machine_reader_add_dates(const struct kv_machine *machine,
                                 struct kv_machine_reader *reader);
/* Raises its limits to KV_WHOLE_ELEMENTS_MAX and KV_WHOLE_BYTES_MAX, before the first read. */
void kv_machine_reader_widen(struct kv_machine_reader *reader);
/* For a widened reader whose replies only refer to their values: no size is too large. */
void kv_machine_reader_lift_reply_limit(struct kv_machine_reader *reader);
/* Lets its reads take so many bytes, if that is more than their allowance. Also while one has
 * paused. */
void kv_machine_reader_grant(struct kv_machine_reader *reader, uint64_t bytes);
/* Tells whether a part of the running read was refused for its memory. */
bool kv_machine_reader_lacks_memory(const struct kv_machine_reader *reader);
/* Tells whether it holds more than its allowance. */
bool kv_machine_reader_uses_grant(const struct kv_machine_reader *reader);
/* As kv_machine_set_read_time(). */
void kv_machine_reader_set_time(struct kv_machine_reader *reader, int64_t now_ms);
/* Makes a read that has paused (common/fiber.h) fail at its next element. */
void kv_machine_reader_stop(struct kv_machine_reader *reader);
/* Core thread, when nobody reads any more. Takes NULL. */
void kv_machine_reader_close(struct kv_machine *machine, struct kv_machine_reader *reader);
/* Returns its keys, leases' deadlines, scripts and settings, for one thread that walks them. */
struct kv_machine *kv_machine_reader_machine(struct kv_machine_reader *reader);
/* Any one thread. The request is one that it can. */
void kv_machine_reader_read(struct kv_machine_reader *reader,
                            const Kv__Request *request,
                            kv_machine_reply_fn fn,
                            void *arg);
/* The same for one of many small reads: the next one uses the same memory. */
void kv_machine_reader_read_page(struct kv_machine_reader *reader,
                                 const Kv__Request *request,
                                 kv_machine_reply_fn fn,
                                 void *arg);

/* --- for an answer in pieces, on the thread that reads --- */
struct kv_reader_memory {
    uint64_t charged_bytes; /* to the budget already */
    uint64_t other_bytes;
};
/* Returns what the present reply takes. */
struct kv_reader_memory kv_machine_reader_memory(const struct kv_machine_reader *reader);
/* Resolves positions in the collection of a key as ListRange does. Checks no permission. */
void kv_machine_reader_clamp(struct kv_machine_reader *reader,
                             struct kv_slice key,
                             int64_t first,
                             int64_t last,
                             uint64_t ret_range[2]);
/* From now on a reply has an empty value in place of a paged string, which is not copied. */
void kv_machine_reader_leave_out_strings(struct kv_machine_reader *reader);
uint64_t kv_machine_reader_left_out_bytes(const struct kv_machine_reader *reader);
/* As open_string() in common/memory/pieces.h. The key is one that the reply has answered. */
size_t kv_machine_reader_open_string(struct kv_machine_reader *reader,
                                     struct kv_slice key,
                                     int64_t first,
                                     int64_t last);
/* Copies the next bytes of that string. */
void kv_machine_reader_copy_string(struct kv_machine_reader *reader, size_t size, uint8_t *to);

#endif
