/* The table of waiters: by session, by key, and by deadline. */
#include "server/machine/coordination/waiters.h"
#include "proto/bytes.h"
#include "server/machine/store/memory.h"

#include "common/assert.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

/* Tables of this size from the first waiter on: 64 KiB. */
enum { SLOTS = 4096 };
/* What one counts besides its wish, and each key of several. */
enum { WAITER_BYTES = 160, TURN_BYTES = 200 };

_Static_assert((SLOTS & (SLOTS - 1)) == 0, "slots are found by a mask");

static void *alloc_zeroed(size_t n, size_t size)
{
    void *memory = kv_machine_alloc(n * size);

    memset(memory, 0, n * size);
    return memory;
}

_Static_assert(offsetof(struct kv_waiter, due) == 0, "an item of the heap is its waiter");
_Static_assert(offsetof(struct kv_waiters_queue, ready) == 0, "an item of the heap is its queue");

_Static_assert(offsetof(struct kv_waiter_turn, item) == 0, "an item of the heap is a turn");

struct kv_waiter *kv_waiters_first(const struct kv_waiters_queue *queue)
{
    const struct kv_waiter_turn *turn = (void *)kv_heap_first(&queue->waiting);

    return turn ? turn->waiter : NULL;
}

void kv_waiters_init(struct kv_waiters *waiters)
{
    *waiters = (struct kv_waiters){0};
}

void kv_waiters_deinit(struct kv_waiters *waiters)
{
    while (waiters->newest) {
        kv_waiters_remove(waiters, waiters->newest);
    }
    free(waiters->sessions);
    free(waiters->queues);
    kv_heap_deinit(&waiters->heap);
    kv_heap_deinit(&waiters->ready);
}

static uint64_t hash_of(const struct kv_waiter *waiter)
{
    const uint64_t content[] = {waiter->due.number,
                                waiter->session_id,
                                waiter->sequence,
                                waiter->command_hash,
                                (uint64_t)waiter->until_ms,
                                kv_waiter_word(waiter)};

    const struct kv_slice wish = kv_waiter_wish(waiter);

    return XXH3_64bits_withSeed(wish.data, wish.size, XXH3_64bits(content, sizeof content));
}

static uint64_t cost_of(const struct kv_waiter *waiter)
{
    const size_t turn_bytes = TURN_BYTES + waiter->turns[0].queue->place.group.size;

    return WAITER_BYTES + kv_waiter_wish(waiter).size + (waiter->n_turns - 1) * turn_bytes;
}

uint64_t kv_waiters_hash(const struct kv_waiters *waiters)
{
    return waiters->last_number == 0
               ? 0
               : waiters->hash +
                     XXH3_64bits_withSeed(&waiters->last_number, sizeof waiters->last_number, 1);
}

/* ---------------------------------------------------------------- by session */

static struct kv_waiter **session_slot(const struct kv_waiters *waiters, uint64_t session_id)
{
    return &waiters->sessions[session_id & (SLOTS - 1)];
}

struct kv_waiter *
kv_waiters_find(const struct kv_waiters *waiters, uint64_t session_id, uint64_t sequence)
{
    struct kv_waiter *waiter = waiters->n > 0 ? *session_slot(waiters, session_id) : NULL;

    while (waiter && (waiter->session_id != session_id || waiter->sequence != sequence)) {
        waiter = waiter->same_slot;
    }
    return waiter;
}

struct kv_waiter *kv_waiters_of_session(const struct kv_waiters *waiters, uint64_t session_id)
{
    struct kv_waiter *waiter = waiters->n > 0 ? *session_slot(waiters, session_id) : NULL;

    while (waiter && waiter->session_id != session_id) {
        waiter = waiter->same_slot;
    }
    return waiter;
}

/* ---------------------------------------------------------------- by key */

static struct kv_waiters_queue **key_slot(const struct kv_waiters *waiters, struct kv_slice key)
{
    return &waiters->queues[XXH3_64bits(key.data, key.size) & (SLOTS - 1)];
}

static bool is_of(const struct kv_waiters_queue *queue, struct kv_slice key, Kv__Type type)
{
    return queue->type == type && kv_slice_equal(kv_waiters_queue_key(queue), key);
}

static bool is_same_place(const struct kv_waiters_place *a, const struct kv_waiters_place *b)
{
    return a->after_ms == b->after_ms && a->after_sequence == b->after_sequence &&
           a->is_of_group == b->is_of_group && kv_slice_equal(a->group, b->group);
}

static struct kv_waiters_queue *find_queue(const struct kv_waiters *waiters,
                                           struct kv_slice key,
                                           Kv__Type type,
                                           const struct kv_waiters_place *place)
{
    struct kv_waiters_queue *queue = *key_slot(waiters, key);

    while (queue && !(is_same_place(&queue->place, place) && is_of(queue, key, type))) {
        queue = queue->same_slot;
    }
    return queue;
}

static struct kv_waiters_queue *add_queue(struct kv_waiters *waiters,
                                          struct kv_slice key,
                                          Kv__Type type,
                                          const struct kv_waiters_place *place)
{
    struct kv_waiters_queue **slot = key_slot(waiters, key);
    struct kv_waiters_queue *queue = alloc_zeroed(1, sizeof *queue + key.size + place->group.size);

    queue->type = type;
    queue->key_size = key.size;
    memcpy(queue->key, key.data, key.size);
    queue->place = *place;
    queue->place.group.data = queue->key + key.size;
    if (place->group.size > 0) {
        memcpy(queue->key + key.size, place->group.data, place->group.size);
    }
    queue->same_slot = *slot;
    *slot = queue;
    return queue;
}

static void take_from_ready(struct kv_waiters *waiters, struct kv_waiters_queue *queue)
{
    if (queue->is_ready) {
        kv_heap_remove(&waiters->ready, &queue->ready);
        queue->is_ready = false;
    }
}

static void add_to_ready(struct kv_waiters *waiters, struct kv_waiters_queue *queue)
{
    queue->ready.number = kv_waiters_first(queue)->due.number;
    kv_heap_add(&waiters->ready, &queue->ready);
    queue->is_ready = true;
}

static void remove_queue(struct kv_waiters *waiters, struct kv_waiters_queue *queue)
{
    struct kv_waiters_queue **link = key_slot(waiters, kv_waiters_queue_key(queue));

    take_from_ready(waiters, queue);
    while (*link != queue) {
        link = &(*link)->same_slot;
    }
    *link = queue->same_slot;
    kv_heap_deinit(&queue->waiting);
    free(queue);
}

void kv_waiters_note_queue(struct kv_waiters *waiters, struct kv_waiters_queue *queue)
{
    if (!queue->is_ready && kv_waiters_first(queue)) {
        add_to_ready(waiters, queue);
    }
}

void kv_waiters_note(struct kv_waiters *waiters, struct kv_slice key, Kv__Type type)
{
    for (struct kv_waiters_queue *queue = waiters->n > 0 ? *key_slot(waiters, key) : NULL; queue;
         queue = queue->same_slot) {
        if (is_of(queue, key, type)) {
            kv_waiters_note_queue(waiters, queue);
        }
    }
}

void kv_waiters_note_entry(struct kv_waiters *waiters,
                           struct kv_slice key,
                           uint64_t ms,
                           uint64_t sequence)
{
    for (struct kv_waiters_queue *queue = waiters->n > 0 ? *key_slot(waiters, key) : NULL; queue;
         queue = queue->same_slot) {
        const struct kv_waiters_place *place = &queue->place;

        /* The place of a group has the id 0-0, which is before all entries. */
        if ((place->after_ms == ms ? place->after_sequence < sequence : place->after_ms < ms) &&
            is_of(queue, key, KV__TYPE__TYPE_STREAM)) {
            kv_waiters_note_queue(waiters, queue);
        }
    }
}

bool kv_waiters_is_noted(const struct kv_waiters *waiters, struct kv_slice key, Kv__Type type)
{
    const struct kv_waiters_queue *queue =
        waiters->n > 0 ? find_queue(waiters, key, type, &(struct kv_waiters_place){0}) : NULL;

    return queue && queue->is_ready;
}

struct kv_waiters_queue *kv_waiters_ready(const struct kv_waiters *waiters)
{
    return (struct kv_waiters_queue *)(void *)kv_heap_first(&waiters->ready);
}

void kv_waiters_unready(struct kv_waiters *waiters, struct kv_waiters_queue *queue)
{
    take_from_ready(waiters, queue);
}

void kv_waiters_forget_ready(struct kv_waiters *waiters)
{
    struct kv_waiters_queue *queue;

    while ((queue = kv_waiters_ready(waiters))) {
        take_from_ready(waiters, queue);
    }
}

/* ---------------------------------------------------------------- by deadline */

struct kv_waiter *kv_waiters_next_due(const struct kv_waiters *waiters)
{
    return (struct kv_waiter *)(void *)kv_heap_first(&waiters->heap);
}

/* ---------------------------------------------------------------- turns */

/* Who is next for a key that is ready may have changed. */
static void set_ready(struct kv_waiters *waiters, struct kv_waiters_queue *queue, bool is_ready)
{
    take_from_ready(waiters, queue);
    if (is_ready && kv_waiters_first(queue)) {
        add_to_ready(waiters, queue);
    }
}

static void take_turns(struct kv_waiters *waiters, struct kv_waiter *waiter)
{
    for (size_t i = 0; i < waiter->n_turns; i++) {
        struct kv_waiters_queue *queue = waiter->turns[i].queue;
        const bool is_ready = queue->is_ready;

        kv_heap_remove(&queue->waiting, &waiter->turns[i].item);
        set_ready(waiters, queue, is_ready);
    }
}

static void give_turns(struct kv_waiters *waiters, struct kv_waiter *waiter)
{
    for (size_t i = 0; i < waiter->n_turns; i++) {
        struct kv_waiters_queue *queue = waiter->turns[i].queue;
        const bool is_ready = queue->is_ready;

        waiter->turns[i].item = (struct kv_heap_item){.number = waiter->due.number};
        kv_heap_add(&queue->waiting, &waiter->turns[i].item);
        set_ready(waiters, queue, is_ready);
    }
}

static void changed(struct kv_waiters *waiters, struct kv_waiter *waiter)
{
    const uint64_t hash = hash_of(waiter);

    waiters->hash += hash - waiter->hash;
    waiter->hash = hash;
}

void kv_waiters_park(struct kv_waiters *waiters, struct kv_waiter *waiter, int64_t until_ms)
{
    KV_ASSERT(waiter->parked_until_ms == 0 && until_ms > 0);
    take_turns(waiters, waiter);
    waiter->parked_until_ms = until_ms;
    kv_heap_move(
        &waiters->heap, &waiter->due, until_ms < waiter->until_ms ? until_ms : waiter->until_ms);
    changed(waiters, waiter);
}

void kv_waiters_resume(struct kv_waiters *waiters, struct kv_waiter *waiter)
{
    waiter->tries = (waiter->tries + 1) % KV_WAITER_TRIES;
    if (waiter->parked_until_ms != 0) {
        waiter->parked_until_ms = 0;
        kv_heap_move(&waiters->heap, &waiter->due, waiter->until_ms);
        give_turns(waiters, waiter);
    }
    changed(waiters, waiter);
}

/* ---------------------------------------------------------------- adding and removing */

static void alloc_tables(struct kv_waiters *waiters)
{
    if (!waiters->queues) {
        waiters->sessions = alloc_zeroed(SLOTS, sizeof(struct kv_waiter *));
        waiters->queues = alloc_zeroed(SLOTS, sizeof(struct kv_waiters_queue *));
    }
}

/* With its turns, and a request of its own. */
static struct kv_waiter *copy_of(const struct kv_waiter *like, size_t n_turns)
{
    const size_t turns_size = n_turns * sizeof(struct kv_waiter_turn);
    struct kv_waiter *waiter = kv_machine_alloc(sizeof *waiter + turns_size + like->request.size);
    uint8_t *request = (uint8_t *)waiter->turns + turns_size;

    *waiter = *like;
    waiter->n_turns = n_turns;
    if (like->request.size > 0) {
        memcpy(request, like->request.data, like->request.size);
        waiter->request.data = request;
    }
    return waiter;
}

static struct kv_waiters_place place_of(const struct kv_command_wait *wait, size_t i)
{
    const Kv__StreamId *id = i < wait->n_positions ? wait->positions[i]->id : NULL;

    if (wait->group) {
        return (struct kv_waiters_place){.is_of_group = true,
                                         .group = kv_slice_of(wait->group->data, wait->group->len)};
    }
    return (struct kv_waiters_place){.after_ms = id ? id->ms : 0,
                                     .after_sequence = id ? id->sequence : 0};
}

/* A key of a request, and the place at which it waits. */
struct wanted {
    struct kv_slice key;
    struct kv_waiters_place place;
};

static int compare_wanted(const void *left, const void *right)
{
    const struct wanted *a = left, *b = right;
    const int order = kv_slice_compare(a->key, b->key);
    const bool by_ms = a->place.after_ms != b->place.after_ms;
    const uint64_t of_a = by_ms ? a->place.after_ms : a->place.after_sequence;
    const uint64_t of_b = by_ms ? b->place.after_ms : b->place.after_sequence;

    return order != 0 ? order : (of_a > of_b) - (of_a < of_b);
}

/* A stream that is named twice waits at its lowest place only. So a key has no more queues than
 * waiters. */
static void join_queues(struct kv_waiters *waiters,
                        struct kv_waiter *waiter,
                        const struct kv_command_wait *wait)
{
    struct wanted *all = kv_machine_alloc(wait->n_keys * sizeof *all);
    struct kv_waiters_queue *queue = NULL;

    for (size_t i = 0; i < wait->n_keys; i++) {
        all[i] = (struct wanted){kv_slice_of_proto(wait->keys[i]), place_of(wait, i)};
    }
    if (wait->type == KV__TYPE__TYPE_STREAM && !wait->group) {
        qsort(all, wait->n_keys, sizeof *all, compare_wanted);
    }
    for (size_t i = 0; i < wait->n_keys; i++) {
        if (!queue || !is_of(queue, all[i].key, wait->type)) {
            queue = find_queue(waiters, all[i].key, wait->type, &all[i].place);
            queue = queue ? queue : add_queue(waiters, all[i].key, wait->type, &all[i].place);
        }
        queue->n++;
        waiter->turns[i] = (struct kv_waiter_turn){.waiter = waiter, .queue = queue};
    }
    free(all);
}

struct kv_waiter *kv_waiters_add(struct kv_waiters *waiters,
                                 const struct kv_waiter *like,
                                 uint64_t number,
                                 const struct kv_command_wait *wait)
{
    struct kv_waiter *waiter = copy_of(like, wait->n_keys);
    struct kv_waiter **slot;

    KV_ASSERT(!kv_waiters_is_full(waiters) && number > waiters->last_number);
    alloc_tables(waiters);
    join_queues(waiters, waiter, wait);
    waiter->due.number = waiters->last_number = number;
    waiter->due.deadline_ms =
        waiter->parked_until_ms != 0 && waiter->parked_until_ms < waiter->until_ms
            ? waiter->parked_until_ms
            : waiter->until_ms;
    if (waiter->parked_until_ms == 0) {
        give_turns(waiters, waiter);
    }
    waiter->newer = NULL;
    waiter->older = waiters->newest;
    if (waiters->newest) {
        waiters->newest->newer = waiter;
    } else {
        waiters->oldest = waiter;
    }
    waiters->newest = waiter;
    slot = session_slot(waiters, waiter->session_id);
    waiter->same_slot = *slot;
    waiter->same_slot_link = slot;
    if (*slot) {
        (*slot)->same_slot_link = &waiter->same_slot;
    }
    *slot = waiter;
    kv_heap_add(&waiters->heap, &waiter->due);
    waiters->n++;
    waiter->hash = hash_of(waiter);
    waiters->hash += waiter->hash;
    waiters->bytes += cost_of(waiter);
    return waiter;
}

static void take_from_all(struct kv_waiters *waiters, struct kv_waiter *waiter)
{
    if (waiter->older) {
        waiter->older->newer = waiter->newer;
    } else {
        waiters->oldest = waiter->newer;
    }
    if (waiter->newer) {
        waiter->newer->older = waiter->older;
    } else {
        waiters->newest = waiter->older;
    }
}

void kv_waiters_remove(struct kv_waiters *waiters, struct kv_waiter *waiter)
{
    *waiter->same_slot_link = waiter->same_slot;
    if (waiter->same_slot) {
        waiter->same_slot->same_slot_link = waiter->same_slot_link;
    }
    take_from_all(waiters, waiter);
    kv_heap_remove(&waiters->heap, &waiter->due);
    waiters->n--;
    waiters->hash -= waiter->hash;
    waiters->bytes -= cost_of(waiter);
    if (waiter->parked_until_ms == 0) {
        take_turns(waiters, waiter);
    }
    for (size_t i = 0; i < waiter->n_turns; i++) {
        if (--waiter->turns[i].queue->n == 0) {
            remove_queue(waiters, waiter->turns[i].queue);
        }
    }
    free(waiter);
}

/* ---------------------------------------------------------------- invariants */

static void check_waiter(const struct kv_waiters *waiters, const struct kv_waiter *waiter)
{
    KV_ASSERT(waiter->due.number <= waiters->last_number);
    KV_ASSERT(waiter->hash == hash_of(waiter));
    KV_ASSERT(*waiter->same_slot_link == waiter);
    KV_ASSERT(kv_waiters_find(waiters, waiter->session_id, waiter->sequence) == waiter);
    KV_ASSERT(waiter->due.deadline_ms <= waiter->until_ms);
    if (waiter->parked_until_ms != 0) {
        return;
    }
    KV_ASSERT(waiter->due.deadline_ms == waiter->until_ms);
    for (size_t i = 0; i < waiter->n_turns; i++) {
        const struct kv_waiter_turn *turn = &waiter->turns[i];

        KV_ASSERT(turn->waiter == waiter && turn->item.number == waiter->due.number &&
                  turn->queue->waiting.items[turn->item.at] == &turn->item);
    }
}

static void check_queue(const struct kv_waiters_queue *queue)
{
    kv_heap_check_invariants(&queue->waiting);
    KV_ASSERT(queue->n > 0 && queue->waiting.n <= queue->n);
    KV_ASSERT(!queue->is_ready || queue->ready.number == kv_waiters_first(queue)->due.number);
}

void kv_waiters_check_invariants(const struct kv_waiters *waiters)
{
    uint64_t hash = 0, bytes = 0;
    size_t n = 0, n_turns = 0, n_ready = 0, n_waiting = 0;

    KV_ASSERT(waiters->n <= KV_WAITERS_MAX);
    kv_heap_check_invariants(&waiters->heap);
    kv_heap_check_invariants(&waiters->ready);
    KV_ASSERT(waiters->heap.n == waiters->n);
    for (const struct kv_waiter *waiter = waiters->oldest; waiter; waiter = waiter->newer) {
        check_waiter(waiters, waiter);
        n_turns += waiter->n_turns;
        n_waiting += waiter->parked_until_ms == 0 ? waiter->n_turns : 0;
        hash += waiter->hash;
        bytes += cost_of(waiter);
    }
    for (size_t i = 0; waiters->queues && i < SLOTS; i++) {
        for (const struct kv_waiters_queue *queue = waiters->queues[i]; queue;
             queue = queue->same_slot) {
            check_queue(queue);
            n += queue->n;
            n_waiting -= queue->waiting.n;
            n_ready += queue->is_ready;
        }
    }
    KV_ASSERT(n_ready == waiters->ready.n && n_waiting == 0);
    KV_ASSERT(n == n_turns && hash == waiters->hash && bytes == waiters->bytes);
}
