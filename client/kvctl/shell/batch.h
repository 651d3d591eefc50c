/* Requests that are sent together, with the results and the order that they would have one by one.
 *
 * Each write stays a command of its own, with its own revision. Writes carry the stamps of an
 * ordered session, so the cluster runs each once and after the one before it. A read is sent after
 * the writes before it are answered, and a write after the reads before it (K10).
 *
 * On shards only requests with a common key keep their order: they go in different rounds. */
#ifndef KV_KVCTL_BATCH_H
#define KV_KVCTL_BATCH_H

#include "client/kvctl/cli/cli.h"

struct kvctl_outcome {
    bool is_skipped;        /* the batch was stopped before this request: nothing was done */
    int status;             /* as of kv_call() */
    const Kv__Reply *reply; /* may be NULL */
    const struct kv_error *error;
};

struct kvctl_batch_entry {
    const Kv__Request *request; /* borrowed until `done`; NULL: only `done` is called, in order */
    const struct kvctl_database *database; /* the reply gets its names; NULL: none */
    struct kv_call_options options;
    /* Called once, from kvctl_batch_run(). Borrows the outcome. */
    void (*done)(void *arg, const struct kvctl_outcome *outcome);
    void *arg;
};

struct kvctl_batch;

/* Borrows kvctl, whose client may change between two runs. NULL: no memory. */
struct kvctl_batch *kvctl_batch_open(struct kvctl *kvctl);
/* Closes the session of an empty batch. Takes NULL. */
void kvctl_batch_close(struct kvctl_batch *batch);
/* Copies the entry, which holds size_bytes of memory. True: the batch is full, and must be run
 * before the next entry is added. */
bool kvctl_batch_add(struct kvctl_batch *batch,
                     const struct kvctl_batch_entry *entry,
                     size_t size_bytes);
/* Sends all entries and calls their `done` in order. A signal (kvctl_interrupted) stops it. */
void kvctl_batch_run(struct kvctl_batch *batch);
/* Sends nothing more, ever. May be called from `done`. */
void kvctl_batch_stop(struct kvctl_batch *batch);

#endif
