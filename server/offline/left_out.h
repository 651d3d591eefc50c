/* The commands that `kvd recover --leave-out ENTRY.COMMAND` does not apply, and its report of them.
 */
#ifndef KV_NODE_OFFLINE_LEFT_OUT_H
#define KV_NODE_OFFLINE_LEFT_OUT_H

#include "proto/kv.pb-c.h"
#include "raft/io/env.h"

struct kv_left_out_command {
    uint64_t entry;
    uint32_t command;     /* from 1 */
    Kv__Request *request; /* NULL: the log has not shown it */
    size_t size_bytes;
};

/* Zero is an empty list. */
struct kv_left_out {
    struct kv_left_out_command *commands;
    size_t n;
};

/* Adds "ENTRY.COMMAND". False: it has another form, or there is no memory. */
bool kv_left_out_add(struct kv_left_out *list, const char *text);
void kv_left_out_free(struct kv_left_out *list);

/* Tells whether this command of the log is in the list, which then keeps a copy of it. */
bool kv_left_out_takes(struct kv_left_out *list,
                       uint64_t entry,
                       uint32_t command,
                       struct kv_slice bytes);
/* Prints a line for each command, after the whole log was shown. KV_NOT_FOUND: one is not in it. */
int kv_left_out_tell(const struct kv_left_out *list, struct kv_error *ret_error) KV_MUST_CHECK;
/* Writes each command as JSON to FOLDER/left-out-ENTRY.COMMAND.json. KV_IO, KV_NO_MEMORY. */
int kv_left_out_save(const struct kv_left_out *list,
                     const struct kv_disk *disk,
                     const char *folder,
                     struct kv_error *ret_error) KV_MUST_CHECK;

#endif
