#include "server/net/pipeline/answer_order.h"

#include "common/assert.h"
#include "common/inline.h"

#include <stdlib.h>

enum { FIRST_CAPACITY = 16, KEEP_BYTES = 64 * 1024 };

void kv_answer_order_init(struct kv_answer_order *order, size_t max_held_bytes)
{
    *order = (struct kv_answer_order){0};
    kv_buf_init(&order->held, max_held_bytes);
}

void kv_answer_order_deinit(struct kv_answer_order *order)
{
    kv_buf_deinit(&order->held);
    free(order->places);
    order->places = NULL;
}

static struct kv_answer_place *place_of(const struct kv_answer_order *order, uint64_t number)
{
    return &order->places[number & (order->capacity - 1)];
}

static KV_APART int grow(struct kv_answer_order *order)
{
    struct kv_answer_order larger = *order;

    larger.capacity = order->capacity ? 2 * order->capacity : FIRST_CAPACITY;
    larger.places = malloc(larger.capacity * sizeof *larger.places);
    if (!larger.places) {
        return KV_NO_MEMORY;
    }
    for (uint64_t i = order->first; i < order->next; i++) {
        *place_of(&larger, i) = *place_of(order, i);
    }
    free(order->places);
    *order = larger;
    return 0;
}

int kv_answer_order_add(struct kv_answer_order *order)
{
    int status = kv_answer_order_count(order) == order->capacity ? grow(order) : 0;

    if (status == 0) {
        *place_of(order, order->next++) = (struct kv_answer_place){0};
    }
    return status;
}

int kv_answer_order_add_held(struct kv_answer_order *order, size_t at)
{
    int status = kv_answer_order_add(order);

    if (status == 0) {
        *place_of(order, order->next - 1) =
            (struct kv_answer_place){.at = at, .size = order->held.size - at, .is_done = true};
        order->held_bytes += order->held.size - at;
    }
    return status;
}

KV_INLINE int kv_answer_order_put(struct kv_answer_order *order,
                                  uint64_t number,
                                  struct kv_slice bytes,
                                  struct kv_buf *out)
{
    struct kv_answer_place *place = place_of(order, number);

    KV_ASSERT(number >= order->first && number < order->next && !place->is_done);
    if (number == order->first) {
        return kv_buf_append(out, bytes.data, bytes.size);
    }
    /* Each is answered in one piece. */
    KV_ASSERT(place->size == 0);
    place->at = order->held.size;
    place->size = bytes.size;
    order->held_bytes += bytes.size;
    return kv_buf_append(&order->held, bytes.data, bytes.size);
}

void kv_answer_order_keep(struct kv_answer_order *order,
                          uint64_t number,
                          struct kv_net_large *large)
{
    struct kv_answer_place *place = place_of(order, number);
    struct kv_net_large **end = &place->large;

    KV_ASSERT(number >= order->first && number < order->next && !place->is_done);
    while (*end) {
        end = &(*end)->next;
    }
    large->next = NULL;
    *end = large;
    order->large_bytes += large->counted_bytes;
}

static struct kv_net_large *take_large(struct kv_answer_order *order, struct kv_answer_place *place)
{
    struct kv_net_large *large = place->large;

    place->large = large->next;
    order->large_bytes -= large->counted_bytes;
    return large;
}

bool kv_answer_order_has_piece(const struct kv_answer_order *order)
{
    return place_of(order, order->first)->large != NULL;
}

void kv_answer_order_release_pieces(struct kv_answer_order *order, struct kv_output *out)
{
    while (kv_answer_order_has_piece(order)) {
        kv_output_add(out, take_large(order, place_of(order, order->first)));
    }
}

struct kv_net_large *kv_answer_order_forget(struct kv_answer_order *order)
{
    struct kv_net_large *all = NULL;

    for (uint64_t i = order->first; i < order->next; i++) {
        while (place_of(order, i)->large) {
            struct kv_net_large *large = take_large(order, place_of(order, i));

            large->next = all;
            all = large;
        }
    }
    return all;
}

/* Moves the answers that are done, and next in order, to the output. */
static KV_APART int release_done(struct kv_answer_order *order, struct kv_output *out)
{
    int status = 0;

    while (order->first < order->next && place_of(order, order->first)->is_done) {
        struct kv_answer_place *place = place_of(order, order->first++);

        if (out && place->size > 0 && status == 0) {
            status = kv_buf_append(&out->small, order->held.data + place->at, place->size);
        }
        while (place->large) {
            KV_ASSERT(out);
            kv_output_add(out, take_large(order, place));
        }
        order->held_bytes -= place->size;
    }
    if (order->held_bytes == 0) {
        kv_buf_clear(&order->held);
        if (order->held.capacity > KEEP_BYTES) {
            kv_buf_deinit(&order->held);
        }
    }
    return status;
}

KV_INLINE int
kv_answer_order_end(struct kv_answer_order *order, uint64_t number, struct kv_output *out)
{
    struct kv_answer_place *place = place_of(order, number);

    place->is_done = true;
    if (number == order->first && order->held.size == 0 && !place->large &&
        (number + 1 == order->next || !place_of(order, number + 1)->is_done)) {
        order->first++;
        return 0;
    }
    return release_done(order, out);
}
