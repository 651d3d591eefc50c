/* Inside libkv, and for its tools: work on ranges of many keys, which tells how far it is. */
#ifndef KV_CLIENT_RANGES_H
#define KV_CLIENT_RANGES_H

#include <kv/client.h>

/* Called after each piece with the keys that are done. NULL, or fn NULL: nobody asks. */
struct kv_progress {
    void (*fn)(void *arg, uint64_t n_keys);
    void *arg;
};

/* kv_count and kv_delete_range. */
int kv_count_range(struct kv_client *client,
                   const struct kv_range_spec *spec,
                   const struct kv_get_options *options,
                   const struct kv_progress *progress,
                   uint64_t *ret_count,
                   struct kv_error *ret_error) KV_MUST_CHECK;
int kv_delete_pieces(struct kv_client *client,
                     const struct kv_range_spec *spec,
                     bool atomic,
                     const struct kv_call_options *options,
                     const struct kv_progress *progress,
                     uint64_t *ret_deleted,
                     struct kv_error *ret_error) KV_MUST_CHECK;

/* After KV_COMPACTED of kv_range_next: the iterator goes on after its last key, and each page is of
 * the revision that is the present one then. False: it was asked for one revision or another
 * order than by key, or has read nothing yet. */
bool kv_range_move_on(struct kv_range_iterator *iterator);

#endif
