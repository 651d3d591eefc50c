/* Answers of a connection in the order of its requests, for protocols that have no ids. An answer
 * that is there early is held until those before it have left. One thread. */
#ifndef KV_NET_ANSWER_ORDER_H
#define KV_NET_ANSWER_ORDER_H

#include "server/net/output.h"

struct kv_answer_place {
    size_t at; /* of its bytes in `held`, or ... */
    size_t size;
    struct kv_net_large *large; /* ... its own memory; of an answer in pieces, a list */
    bool is_done;
};

struct kv_answer_order {
    struct kv_answer_place *places; /* a ring; 0 or a power of two */
    size_t capacity;
    uint64_t first; /* the oldest request without its whole answer ... */
    uint64_t next;  /* ... and the number that the next one gets */
    struct kv_buf held;
    size_t held_bytes;  /* of these, still to leave */
    size_t large_bytes; /* of large ones that are held, as they are counted */
};

void kv_answer_order_init(struct kv_answer_order *order, size_t max_held_bytes);
void kv_answer_order_deinit(struct kv_answer_order *order);
static inline size_t kv_answer_order_count(const struct kv_answer_order *order)
{
    return (size_t)(order->next - order->first);
}
/* As kv_buf_trim(), of the held answers. */
static inline size_t kv_answer_order_trim(struct kv_answer_order *order, size_t keep_bytes)
{
    return kv_buf_trim(&order->held, keep_bytes) + order->capacity * sizeof *order->places;
}
/* The next request takes its place: its number is order->next - 1. KV_NO_MEMORY. */
int kv_answer_order_add(struct kv_answer_order *order) KV_MUST_CHECK;
/* One that is answered already: the answer was appended to order->held, from `at` on. */
int kv_answer_order_add_held(struct kv_answer_order *order, size_t at) KV_MUST_CHECK;
/* Appends bytes of an answer: to `out` when it is its turn, else they are held. KV_TOO_LARGE,
 * KV_NO_MEMORY. */
int kv_answer_order_put(struct kv_answer_order *order,
                        uint64_t number,
                        struct kv_slice bytes,
                        struct kv_buf *out) KV_MUST_CHECK;
/* A large one whose turn has not come, or a piece. Takes it, and copies nothing. */
void kv_answer_order_keep(struct kv_answer_order *order,
                          uint64_t number,
                          struct kv_net_large *large);
/* Tells whether a piece of the first answer is held. There is such an answer. */
bool kv_answer_order_has_piece(const struct kv_answer_order *order);
/* Moves those pieces to `out`. */
void kv_answer_order_release_pieces(struct kv_answer_order *order, struct kv_output *out);
/* The client has gone. Returns the large ones that have not left, which are the caller's. */
struct kv_net_large *kv_answer_order_forget(struct kv_answer_order *order);
/* The answer is complete: those behind it that are, too, go to `out`; NULL: nowhere. As above. */
int kv_answer_order_end(struct kv_answer_order *order,
                        uint64_t number,
                        struct kv_output *out) KV_MUST_CHECK;

#endif
