#include "raft/confirm.h"

#include "common/assert.h"

/* Between the starts of rounds that overlap. A local network answers sooner, and has one round at a
 * time. With KV_CONFIRM_TIMEOUT_MS it bounds the rounds in progress. */
enum { OVERLAP_MS = 2 };

static void push(struct kv_read_queue *queue, struct kv_read *read)
{
    read->next = NULL;
    if (queue->last) {
        queue->last->next = read;
    } else {
        queue->first = read;
    }
    queue->last = read;
    queue->count++;
}

static struct kv_read *pop(struct kv_read_queue *queue)
{
    struct kv_read *read = queue->first;

    queue->first = read->next;
    queue->last = queue->first ? queue->last : NULL;
    queue->count--;
    read->next = NULL;
    return read;
}

void kv_rounds_add(struct kv_rounds *rounds, struct kv_read *read, uint64_t now_ms)
{
    read->since_ms = now_ms;
    push(&rounds->waiting, read);
}

uint64_t kv_rounds_next_ms(const struct kv_rounds *rounds)
{
    if (!rounds->waiting.first) {
        return UINT64_MAX;
    }
    return rounds->asking.first ? rounds->started_ms + OVERLAP_MS : 0;
}

void kv_rounds_start(struct kv_rounds *rounds, uint64_t index, uint64_t now_ms)
{
    rounds->round++;
    rounds->started_ms = now_ms;
    while (rounds->waiting.first) {
        struct kv_read *read = pop(&rounds->waiting);

        read->index = index;
        read->round = rounds->round;
        read->since_ms = now_ms;
        push(&rounds->asking, read);
    }
}

void kv_rounds_finish(struct kv_rounds *rounds, uint64_t round, int status, uint64_t index)
{
    if (round > rounds->round) {
        return;
    }
    while (rounds->asking.first && rounds->asking.first->round <= round) {
        struct kv_read *read = pop(&rounds->asking);

        read->index = index > read->index ? index : read->index;
        read->done(read, status);
    }
}

void kv_rounds_finish_all(struct kv_rounds *rounds, int status, uint64_t index)
{
    /* done() may add new reads, which stay. */
    struct kv_read_queue waiting = rounds->waiting;

    rounds->waiting = (struct kv_read_queue){0};
    kv_rounds_finish(rounds, rounds->round, status, index);
    while (waiting.first) {
        struct kv_read *read = pop(&waiting);

        read->index = index;
        read->done(read, status);
    }
}

void kv_rounds_fail(struct kv_rounds *rounds)
{
    kv_rounds_finish_all(rounds, KV_NO_LEADER, 0);
}

void kv_confirm_start(struct kv_confirm *confirm,
                      uint64_t term,
                      uint64_t commit_index,
                      uint64_t now_ms)
{
    const struct kv_rounds *rounds = &confirm->rounds;

    KV_ASSERT(term == confirm->term || !rounds->asking.first);
    confirm->asks_quick_only =
        term == confirm->term && !rounds->asking.first && now_ms < rounds->started_ms + OVERLAP_MS;
    confirm->term = term;
    kv_rounds_start(&confirm->rounds, commit_index, now_ms);
}

void kv_confirm_ack(struct kv_confirm *confirm, uint64_t term, uint64_t round, uint64_t id)
{
    /* A new member takes the place of the oldest answer, which is soon that of a former member. */
    struct kv_confirm_ack *ack = &confirm->acks[0];

    for (size_t i = 1; i < KV_MEMBERS_MAX && ack->id != id; i++) {
        if (confirm->acks[i].id == id || confirm->acks[i].round < ack->round) {
            ack = &confirm->acks[i];
        }
    }
    if (term == confirm->term && round <= confirm->rounds.round && round > ack->round) {
        *ack = (struct kv_confirm_ack){id, round};
    }
}

uint64_t kv_confirm_round_of(const struct kv_confirm *confirm, uint64_t id)
{
    for (size_t i = 0; i < KV_MEMBERS_MAX; i++) {
        if (confirm->acks[i].id == id) {
            return confirm->acks[i].round;
        }
    }
    return 0;
}

bool kv_confirm_asks(const struct kv_confirm *confirm, uint64_t id)
{
    const uint64_t behind = confirm->rounds.round - kv_confirm_round_of(confirm, id);

    return confirm->asks_quick_only ? behind == 1 : behind > 0;
}

uint64_t kv_confirm_widen_ms(const struct kv_confirm *confirm)
{
    return confirm->asks_quick_only && confirm->rounds.asking.first
               ? confirm->rounds.started_ms + OVERLAP_MS
               : UINT64_MAX;
}

static bool has_majority(const struct kv_confirm *confirm,
                         uint64_t round,
                         const uint64_t *voters,
                         size_t n_voters)
{
    size_t n = 0;

    for (size_t i = 0; i < n_voters; i++) {
        n += kv_confirm_round_of(confirm, voters[i]) >= round;
    }
    return n > n_voters / 2;
}

void kv_confirm_finish(struct kv_confirm *confirm, const uint64_t *voters, size_t n_voters)
{
    const struct kv_read_queue *asking = &confirm->rounds.asking;

    while (asking->first && has_majority(confirm, asking->first->round, voters, n_voters)) {
        kv_rounds_finish(&confirm->rounds, asking->first->round, 0, 0);
    }
}
