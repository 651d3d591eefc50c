/* A view lets several long reads, one after the other, see the state that the first one saw
 * (ADR 0036). The node drops that state when it costs too much memory. The next read then sees the
 * present one, so each read after the first must name its revision. The read of a view with `scan`
 * fails with BUSY instead. Any thread. */
#ifndef KV_NODE_VIEW_H
#define KV_NODE_VIEW_H

#include "common/bytes.h"
#include "common/list.h"

#include <stdatomic.h>
#include <stdlib.h>

struct kv_machine;

struct kv_view {
    atomic_uint n_holders; /* the submitter, and the node while it keeps a reader */
    /* By the submitter; may be NULL. Appends the answer of each read on the read worker, in about
     * one slice, and always from the same machine. The request is not run, but its user must still
     * be permitted to. The op has `render`, so it outlives the call. */
    void (*scan)(void *arg, struct kv_machine *machine, struct kv_buf *to);
    void *scan_arg;
    /* The core's. */
    struct kv_machine *machine; /* NULL: no read has ended yet */
    struct kv_machine_reader *reader;
    struct kv_dlink link; /* in node->kept_views */
};

/* NULL: no memory. */
static inline struct kv_view *kv_view_new(void)
{
    struct kv_view *view = calloc(1, sizeof *view);

    if (view) {
        atomic_init(&view->n_holders, 1);
    }
    return view;
}

/* Gives the view up, after the answer to its last read. Takes NULL. */
static inline void kv_view_release(struct kv_view *view)
{
    if (view && atomic_fetch_sub(&view->n_holders, 1) == 1) {
        free(view);
    }
}

#endif
