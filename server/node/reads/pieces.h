/* The answer of a long read, made on the read worker a *piece* at a time. The fiber of the read
 * pauses when its buffer holds a full piece. The core sends that piece, and lets the fiber go on
 * when the client has room (long_read.c). The view stays pinned until the last piece.
 *
 * A collection is read in pages (pages.h). Its answer begins with the number of items, so a first
 * pass counts them. If the items fit one piece, that pass has made the answer as well.
 *
 * | state      | the buffer has                | next                                       |
 * |------------|-------------------------------|--------------------------------------------|
 * | WHOLE      | all of the answer             | the end                                    |
 * | COLLECTING | the first pass's items        | COUNTING at a full piece; WHOLE at its end |
 * | COUNTING   | nothing of use                | SENDING at its end; WHOLE after an error   |
 * | SENDING    | the next piece                | FULL; the end, with the last piece         |
 * | FULL       | a piece; the fiber is paused  | SENDING, by kv_node_pieces_resume()        |
 *
 * LA1 No byte leaves before the read has succeeded once. So an error is always a whole answer.
 * LA2 The buffer holds at most one piece, except in WHOLE. It is charged to the budget.
 * LA3 An answer that cannot be completed ends its connection. It is never followed by other bytes.
 */
#ifndef KV_NODE_READS_PIECES_H
#define KV_NODE_READS_PIECES_H

#include "common/memory/pieces.h"
#include "server/node/node.h"

struct kv_machine_reader;
struct kv_pages;

enum kv_pieces_state {
    KV_PIECES_WHOLE,
    KV_PIECES_COLLECTING,
    KV_PIECES_COUNTING,
    KV_PIECES_SENDING,
    KV_PIECES_FULL,
};

struct kv_node_pieces {
    struct kv_pieces base; /* first */
    enum kv_pieces_state state;
    enum kv_pieces_use use;
    const struct kv_op *op;
    struct kv_machine_reader *reader;
    struct kv_buf *to;
    size_t piece_bytes;  /* the most that the next piece has */
    uint64_t left_bytes; /* of the answer, that have not been sent; an estimate without pages */
    uint64_t kept_bytes; /* of a reply without pages, which stays until the last piece */
    size_t charged_bytes;
    size_t string_bytes; /* of the string that is open */
    int code;            /* of the reply */
    int status;          /* of the first write that failed */
    struct kv_pages *pages;
    bool has_page; /* pages->request is still to be read */
    uint8_t head[KV_PIECES_HEAD_BYTES_MAX];
    size_t head_size;
};

/* --- on the core, while the fiber does not run --- */
/* Borrows all arguments. plan->use is not KV_PIECES_NONE. */
void kv_node_pieces_init(struct kv_node_pieces *pieces,
                         const struct kv_op *op,
                         struct kv_machine_reader *reader,
                         struct kv_buf *to,
                         const struct kv_pieces_plan *plan);
/* Takes a struct of zeros. */
void kv_node_pieces_deinit(struct kv_node_pieces *pieces);
/* Notes that the full piece, of this size, has left the buffer. */
void kv_node_pieces_sent(struct kv_node_pieces *pieces, size_t size);
/* Lets the fiber make the next piece, of at most max_bytes. */
void kv_node_pieces_resume(struct kv_node_pieces *pieces, uint64_t max_bytes);
/* Tells whether the clients' share has room for all that has not been sent. */
bool kv_node_pieces_rest_fits(const struct kv_node_pieces *pieces);

/* --- on the fiber --- */
/* Reads the request page by page, and renders it. False: it has no pages, and nothing is done. */
bool kv_node_pieces_read_pages(struct kv_node_pieces *pieces,
                               const Kv__Request *request) KV_MUST_CHECK;
/* Renders a reply that is not read in pages. */
void kv_node_pieces_render(struct kv_node_pieces *pieces, const Kv__Reply *reply);

#endif
