/* A view lets several long reads, one after the other, see the state that the first one saw
 * (ADR 0036). The node drops that state when it costs too much memory. The next read then sees the
 * present one, so each read after the first must name its revision. Any thread. */
#ifndef KV_NODE_VIEW_H
#define KV_NODE_VIEW_H

#include "common/list.h"

#include <stdatomic.h>
#include <stdlib.h>

struct kv_view {
    atomic_uint n_holders; /* the submitter, and the node while it keeps a reader */
    /* The core's. */
    struct kv_machine *machine;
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
