#include "server/node/reads/pieces.h"

#include "common/assert.h"
#include "common/fiber.h"
#include "common/math/min_max.h"
#include "proto/pack.h"
#include "server/machine/reader.h"
#include "server/node/reads/pages.h"

#include <stdlib.h>
#include <string.h>

enum {
    /* A piece costs a round through three threads, which is little beside the copy of 1 MiB. */
    PIECE_BYTES_MAX = KV_MIB,
    PIECE_BYTES_MIN = 64 * KV_KIB,
    /* Of what is left of the clients' share. A stalled connection holds about two pieces. */
    PIECE_SHARE = 32,
    /* A piece has its own memory on its way to the thread. */
    RATED_PIECE_BYTES_MIN = KV_NET_LARGE_BYTES,
    COPY_BYTES = 64 * KV_KIB, /* between two places at which the fiber may pause */
};

static struct kv_node_pieces *pieces_of(struct kv_pieces *base)
{
    return (struct kv_node_pieces *)base;
}

static void move(struct kv_node_pieces *pieces, enum kv_pieces_state state)
{
    static const unsigned next[] = {
        [KV_PIECES_WHOLE] = 1u << KV_PIECES_COLLECTING | 1u << KV_PIECES_SENDING,
        [KV_PIECES_COLLECTING] = 1u << KV_PIECES_COUNTING | 1u << KV_PIECES_WHOLE,
        [KV_PIECES_COUNTING] = 1u << KV_PIECES_SENDING | 1u << KV_PIECES_WHOLE,
        [KV_PIECES_SENDING] = 1u << KV_PIECES_FULL,
        [KV_PIECES_FULL] = 1u << KV_PIECES_SENDING,
    };

    KV_ASSERT(next[pieces->state] & 1u << state);
    pieces->state = state;
}

/* ---------------------------------------------------------------- memory */

static uint64_t share_left(void)
{
    const uint64_t share = kv_budget_client_share(), used = kv_budget_client_bytes();

    return share > used ? share - used : 0;
}

static size_t choose_piece_bytes(uint64_t max_bytes)
{
    const uint64_t bytes = kv_max_u64(share_left() / PIECE_SHARE, PIECE_BYTES_MIN);

    return kv_min_u64(kv_min_u64(bytes, PIECE_BYTES_MAX),
                      kv_max_u64(max_bytes, RATED_PIECE_BYTES_MIN));
}

static uint64_t whole_bytes_max(void)
{
    return kv_min_u64(kv_budget_room(), KV_NET_ANSWER_BYTES_MAX);
}

/* LA2. */
static void charge(struct kv_node_pieces *pieces, size_t buffer_bytes)
{
    const size_t bytes = buffer_bytes + pieces->kept_bytes;

    kv_budget_charge(KV_BUDGET_REPLIES, (int64_t)bytes - (int64_t)pieces->charged_bytes);
    pieces->charged_bytes = bytes;
}

/* Lets the empty buffer grow to one piece. */
static void begin_piece(struct kv_node_pieces *pieces)
{
    KV_ASSERT(pieces->to->size == 0);
    pieces->to->max_size = kv_max_size(pieces->piece_bytes, pieces->to->capacity);
    charge(pieces, pieces->to->max_size);
}

/* ---------------------------------------------------------------- for the renderer */

/* Empties a buffer that holds a full piece. */
static void end_piece(struct kv_node_pieces *pieces)
{
    if (pieces->state == KV_PIECES_COLLECTING) {
        move(pieces, KV_PIECES_COUNTING);
    }
    if (pieces->state == KV_PIECES_COUNTING) {
        pieces->left_bytes += pieces->to->size;
    } else {
        move(pieces, KV_PIECES_FULL);
        kv_fiber_pause();
        (void)kv_fiber_allow(KV_READ_SLICE_STEPS);
    }
    kv_buf_clear(pieces->to);
}

static int reserve(struct kv_pieces *base, size_t size)
{
    struct kv_node_pieces *pieces = pieces_of(base);
    struct kv_buf *to = pieces->to;

    if (pieces->state != KV_PIECES_WHOLE && !kv_fiber_is_abandoned() &&
        size > to->max_size - to->size) {
        if (to->size > 0) {
            end_piece(pieces);
        }
        pieces->piece_bytes = kv_max_size(pieces->piece_bytes, size);
        begin_piece(pieces);
    }
    if (kv_fiber_is_abandoned()) {
        return KV_CLOSED;
    }
    if (kv_buf_reserve(to, size)) {
        return 0;
    }
    return size > to->max_size - to->size ? KV_TOO_LARGE : KV_NO_MEMORY;
}

/* Appends `size` bytes from `bytes`, or from the open string if that is NULL. */
static int append_from(struct kv_node_pieces *pieces, const uint8_t *bytes, size_t size)
{
    struct kv_buf *to = pieces->to;

    while (size > 0 && pieces->state != KV_PIECES_COUNTING) {
        const size_t room = to->max_size - to->size;
        const size_t n = kv_min_size(size, room > 0 ? kv_min_size(room, COPY_BYTES) : 1);
        const int status = reserve(&pieces->base, n);

        if (status != 0) {
            return status;
        }
        if (bytes) {
            memcpy(to->data + to->size, bytes, n);
            bytes += n;
        } else {
            kv_machine_reader_copy_string(pieces->reader, n, to->data + to->size);
        }
        to->size += n;
        size -= n;
        kv_fiber_step_by(n / KV_FIBER_STEP_BYTES);
    }
    pieces->left_bytes += size;
    return 0;
}

static int append(struct kv_pieces *base, struct kv_slice bytes)
{
    return append_from(pieces_of(base), bytes.data, bytes.size);
}

static size_t open_string(struct kv_pieces *base, struct kv_slice key, int64_t first, int64_t last)
{
    struct kv_node_pieces *pieces = pieces_of(base);

    pieces->string_bytes = kv_machine_reader_open_string(pieces->reader, key, first, last);
    return pieces->string_bytes;
}

static int append_string(struct kv_pieces *base)
{
    return append_from(pieces_of(base), NULL, pieces_of(base)->string_bytes);
}

static void set_head(struct kv_pieces *base, struct kv_slice head)
{
    struct kv_node_pieces *pieces = pieces_of(base);

    KV_ASSERT(head.size <= sizeof pieces->head);
    memcpy(pieces->head, head.data, head.size);
    pieces->head_size = head.size;
}

/* ---------------------------------------------------------------- a reply without pages */

static void render(struct kv_node_pieces *pieces, const Kv__Reply *reply)
{
    pieces->code = (int)reply->code;
    pieces->status = pieces->op->render(pieces->op, reply, pieces->to);
}

static void render_whole(struct kv_node_pieces *pieces, const Kv__Reply *reply, size_t size)
{
    KV_ASSERT(pieces->state == KV_PIECES_WHOLE);
    kv_buf_clear(pieces->to);
    pieces->to->max_size = kv_max_size(whole_bytes_max(), pieces->to->capacity);
    charge(pieces, size);
    render(pieces, reply);
}

void kv_node_pieces_render(struct kv_node_pieces *pieces, const Kv__Reply *reply)
{
    const uint64_t size =
        kv_proto_size(&reply->base) + kv_machine_reader_left_out_bytes(pieces->reader);
    const struct kv_reader_memory kept = kv_machine_reader_memory(pieces->reader);
    const bool may_keep = kept.other_bytes <= kv_budget_room();
    /* Pieces save nothing if the reply takes more memory than its answer. Half of the room stays
     * for what a protocol adds to the packed size. */
    const bool is_small =
        size <= pieces->piece_bytes ||
        (size <= kept.charged_bytes + kept.other_bytes && size <= whole_bytes_max() / 2);

    if (reply->code != KV__CODE__OK || is_small || (!may_keep && size <= whole_bytes_max())) {
        render_whole(pieces, reply, size);
    } else if (may_keep) {
        pieces->kept_bytes = kept.other_bytes;
        pieces->left_bytes = size;
        move(pieces, KV_PIECES_SENDING);
        begin_piece(pieces);
        render(pieces, reply);
    } else {
        pieces->status = KV_NO_MEMORY;
    }
}

/* ---------------------------------------------------------------- pages */

static void on_page(void *arg, Kv__Reply *reply)
{
    struct kv_node_pieces *pieces = arg;
    enum kv_page page;

    if (kv_fiber_is_abandoned()) {
        return;
    }
    page = kv_pages_advance(pieces->pages, reply);
    pieces->has_page = page == KV_PAGE_MORE;
    if (page != KV_PAGE_FAILED) {
        pieces->base.wants_head = true;
        render(pieces, reply);
        KV_ASSERT(!pieces->base.wants_head);
    } else if (pieces->state == KV_PIECES_SENDING) {
        /* LA3. The page has succeeded in the first pass, so only its memory can be lacking. */
        pieces->status = KV_NO_MEMORY;
    } else {
        move(pieces, KV_PIECES_WHOLE); /* LA1 */
        render_whole(pieces, reply, 0);
    }
}

static void read_pages(struct kv_node_pieces *pieces)
{
    pieces->base.n_items = 0;
    do {
        kv_machine_reader_read_page(pieces->reader, &pieces->pages->request, on_page, pieces);
    } while (pieces->has_page && pieces->status == 0 && !kv_fiber_is_abandoned());
    if (kv_fiber_is_abandoned()) {
        pieces->status = KV_CLOSED;
    }
}

static int prepend_head(struct kv_node_pieces *pieces)
{
    struct kv_buf *to = pieces->to;

    to->max_size += pieces->head_size;
    if (!kv_buf_reserve(to, pieces->head_size)) {
        return KV_NO_MEMORY;
    }
    memmove(to->data + pieces->head_size, to->data, to->size);
    memcpy(to->data, pieces->head, pieces->head_size);
    to->size += pieces->head_size;
    return 0;
}

bool kv_node_pieces_read_pages(struct kv_node_pieces *pieces, const Kv__Request *request)
{
    uint64_t n_items;

    pieces->pages = pieces->use == KV_PIECES_PAGES ? malloc(sizeof *pieces->pages) : NULL;
    if (!pieces->pages || !kv_pages_begin(pieces->pages, request, pieces->reader)) {
        return false;
    }
    kv_machine_reader_lift_reply_limit(pieces->reader);
    move(pieces, KV_PIECES_COLLECTING);
    begin_piece(pieces);
    read_pages(pieces);
    if (pieces->status != 0 || pieces->state == KV_PIECES_WHOLE) {
        return true;
    }
    if (pieces->state == KV_PIECES_COLLECTING) {
        move(pieces, KV_PIECES_WHOLE);
        pieces->status = prepend_head(pieces);
        return true;
    }
    n_items = pieces->base.n_items;
    end_piece(pieces);
    pieces->left_bytes += pieces->head_size;
    move(pieces, KV_PIECES_SENDING);
    pieces->status = append_from(pieces, pieces->head, pieces->head_size);
    if (pieces->status == 0 && kv_pages_begin(pieces->pages, request, pieces->reader)) {
        read_pages(pieces);
    }
    KV_ASSERT(pieces->status != 0 || pieces->base.n_items == n_items);
    return true;
}

/* ---------------------------------------------------------------- on the core */

void kv_node_pieces_init(struct kv_node_pieces *pieces,
                         const struct kv_op *op,
                         struct kv_machine_reader *reader,
                         struct kv_buf *to,
                         const struct kv_pieces_plan *plan)
{
    static const struct kv_pieces_ops ops = {reserve, append, open_string, append_string, set_head};

    *pieces = (struct kv_node_pieces){.base.ops = &ops,
                                      .use = plan->use,
                                      .op = op,
                                      .reader = reader,
                                      .to = to,
                                      .piece_bytes = choose_piece_bytes(plan->first_bytes),
                                      .status = KV_NO_MEMORY};
    if (plan->use == KV_PIECES_STRINGS) {
        kv_machine_reader_leave_out_strings(reader);
        kv_machine_reader_lift_reply_limit(reader);
    }
}

void kv_node_pieces_deinit(struct kv_node_pieces *pieces)
{
    pieces->kept_bytes = 0;
    charge(pieces, 0);
    free(pieces->pages);
    pieces->pages = NULL;
}

void kv_node_pieces_sent(struct kv_node_pieces *pieces, size_t size)
{
    KV_ASSERT(pieces->state == KV_PIECES_FULL);
    pieces->left_bytes -= kv_min_u64(size, pieces->left_bytes);
    charge(pieces, 0);
}

void kv_node_pieces_resume(struct kv_node_pieces *pieces, uint64_t max_bytes)
{
    move(pieces, KV_PIECES_SENDING);
    pieces->piece_bytes = choose_piece_bytes(max_bytes);
}

bool kv_node_pieces_rest_fits(const struct kv_node_pieces *pieces)
{
    return pieces->left_bytes <= kv_budget_room() &&
           pieces->left_bytes + kv_budget_charged(KV_BUDGET_REPLIES) <= KV_NET_ANSWER_BYTES_MAX;
}
