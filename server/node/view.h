/* A view lets several long reads, one after the other, see the state that the first one saw
 * (ADR 0036). The node drops that state when it costs too much memory. The next read then sees the
 * present one, so each read after the first must name its revision. Any thread. */
#ifndef KV_NODE_VIEW_H
#define KV_NODE_VIEW_H

struct kv_view;

/* NULL: no memory. */
struct kv_view *kv_view_new(void);
/* Gives the view up, after the answer to its last read. Takes NULL. */
void kv_view_release(struct kv_view *view);

#endif
