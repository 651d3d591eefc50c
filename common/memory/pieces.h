/* Where a renderer writes an answer that may leave in pieces (server/node/reads/pieces.h). The
 * renderer appends to its buffer as usual, and calls one of these when the buffer is full or the
 * bytes are many. Each call may pause the fiber, and may replace the buffer's memory. */
#ifndef KV_COMMON_PIECES_H
#define KV_COMMON_PIECES_H

#include "common/bytes.h"

struct kv_pieces;

/* Errors: KV_TOO_LARGE, KV_NO_MEMORY; KV_CLOSED if the answer is no longer wanted. */
struct kv_pieces_ops {
    /* Makes room for so many bytes at the end of the buffer. */
    int (*reserve)(struct kv_pieces *pieces, size_t size);
    int (*append)(struct kv_pieces *pieces, struct kv_slice bytes);
    /* The reply has an empty value in place of a paged string. Selects the bytes of the key from
     * `first` to `last`, counted as in GetRange. Returns their number; 0: no string is left out. */
    size_t (*open_string)(struct kv_pieces *pieces,
                          struct kv_slice key,
                          int64_t first,
                          int64_t last);
    int (*append_string)(struct kv_pieces *pieces);
    /* Copies the bytes that begin the whole answer, at most KV_PIECES_HEAD_BYTES_MAX. */
    void (*set_head)(struct kv_pieces *pieces, struct kv_slice head);
};

enum {
    KV_PIECES_HEAD_BYTES_MAX = 32,
    KV_PIECES_UNSPLIT_BYTES_MAX = 4096, /* a longer value goes by append(), and not by reserve() */
};

struct kv_pieces {
    const struct kv_pieces_ops *ops;
    /* The reply is one page of a collection. The renderer does not append the head with the number
     * of items. It adds that number to n_items, clears wants_head, and calls set_head(). */
    bool wants_head;
    uint64_t n_items;
};

/* What a renderer can do. Each value includes the ones before it. */
enum kv_pieces_use {
    KV_PIECES_NONE,    /* it needs its whole answer in the buffer */
    KV_PIECES_BYTES,   /* it only appends */
    KV_PIECES_STRINGS, /* it asks open_string() about each empty value of Get, GetMany, GetRange */
    KV_PIECES_PAGES,   /* its answer is a head and items, so it can render page by page */
};

#endif
