/* A watch over all slots: one followed stream for each shard's slots. It has begun when all of
 * them have. Revisions are each shard's own, so the whole has none. */
#include "client/lib/core/follow_internal.h"
#include "client/lib/shards/router.h"

#include <stdlib.h>

struct kv_follow_part {
    struct kv_follow_part *next;
    struct kv_follow *whole;
    struct kv_follow *follow;
    struct kv_slot_set slots;
};

static void on_piece(void *arg, struct kv_piece *piece)
{
    struct kv_follow_part *part = arg;
    struct kv_follow *whole = part->whole;

    if (!whole->ever_begun) {
        free(piece);
        return;
    }
    piece->batch.events.revision = 0;
    whole->told_ns = kv_session_now_ns(whole->session);
    whole->fns.piece(whole->fns.arg, piece);
}

static void on_progress(void *arg, int64_t revision, bool told)
{
    struct kv_follow *whole = ((struct kv_follow_part *)arg)->whole;
    const uint64_t now_ns = kv_session_now_ns(whole->session);

    (void)revision;
    if (told && whole->ever_begun && now_ns - whole->told_ns >= whole->progress_ns) {
        whole->told_ns = now_ns;
        whole->fns.progress(whole->fns.arg, 0, true);
    }
}

static void on_started(void *arg, int64_t revision)
{
    struct kv_follow *whole = ((struct kv_follow_part *)arg)->whole;

    (void)revision;
    for (const struct kv_follow_part *part = whole->parts; part; part = part->next) {
        if (!part->follow->ever_begun) {
            return;
        }
    }
    whole->ever_begun = true;
    whole->fns.started(whole->fns.arg, 0);
}

static void on_trouble(void *arg, bool goes_on, int64_t oldest, const struct kv_error *error)
{
    struct kv_follow *whole = ((struct kv_follow_part *)arg)->whole;

    (void)oldest;
    if (goes_on) {
        whole->fns.trouble(whole->fns.arg, true, 0, error);
    } else {
        kv_follow_on_part_end(whole, error);
    }
}

/* The part's request borrows from the whole's. */
static int open_part(struct kv_follow *whole, const struct kv_slot_set *slots)
{
    struct kv_follow_part *part = malloc(sizeof *part);
    struct kv_follow *follow = malloc(sizeof *follow);
    const struct kv_follow_fns fns = {on_piece, on_progress, on_started, on_trouble, part};
    int status = KV_NO_MEMORY;

    if (part && follow) {
        *part = (struct kv_follow_part){whole->parts, whole, follow, *slots};
        *follow = (struct kv_follow){
            .request = whole->request,
            .watch = whole->watch,
            .range = whole->range,
            .bound = whole->bound,
            .progress_ns = whole->progress_ns,
            .require_leader_ns = whole->require_leader_ns,
            .base = -1,
        };
        follow->request.watch = &follow->watch;
        follow->watch.range = &follow->range;
        follow->range.slots = kv_slot_set_field(&part->slots);
        status = kv_follow_start(follow, whole->session, kv_session_now_ns(whole->session), &fns);
    }
    if (status < 0) {
        free(follow);
        free(part);
        return status;
    }
    whole->parts = part;
    return 0;
}

bool kv_follow_can_divide(const struct kv_follow *follow)
{
    return !follow->is_topic && follow->base < 0 && follow->range.slots.len == 0 &&
           kv_router_is_routing(follow->session);
}

int kv_follow_divide(struct kv_follow *whole)
{
    struct kv_slot_set rest, slots;
    int status = 0;

    kv_router_all_slots(&rest);
    while (status == 0 && kv_router_divide(whole->session->router, &rest, &slots) != 0) {
        status = open_part(whole, &slots);
    }
    if (whole->paused) {
        kv_follow_pause_parts(whole, kv_session_now_ns(whole->session));
    }
    return status;
}

void kv_follow_pause_parts(struct kv_follow *whole, uint64_t now_ns)
{
    struct kv_follow_part *part = whole->parts;

    /* A callback may end the whole, and so all parts. */
    while (part) {
        kv_follow_pause(part->follow, now_ns, whole->paused);
        part = whole->parts ? part->next : NULL;
    }
}

void kv_follow_close_parts(struct kv_follow *whole, uint64_t now_ns)
{
    for (struct kv_follow_part *part = whole->parts; part; part = part->next) {
        part->follow->ended = true;
    }
    while (whole->parts) {
        struct kv_follow_part *part = whole->parts;

        whole->parts = part->next;
        kv_follow_close(part->follow, now_ns);
        free(part);
    }
}
