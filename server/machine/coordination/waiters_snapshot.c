/* Waiters in a snapshot. Body of each (little endian): u64 number, session, sequence, hash of the
 * command, its own deadline, a word (kv_waiter_word()), key; or, if the word says so, the packed
 * request that it waits with. */
#include "common/limits.h"
#include "server/machine/coordination/waiters.h"

#include <inttypes.h>
#include <string.h>

enum { BODY_FIXED = 48, LENGTH_BYTES = 4 };

int kv_waiters_copy(const struct kv_waiters *waiters, struct kv_waiters_copy *ret_copy)
{
    struct kv_waiters_copy copy = {.last_number = waiters->last_number, .n = waiters->n};
    size_t size = 0;
    uint8_t *p;

    for (const struct kv_waiter *waiter = waiters->oldest; waiter; waiter = waiter->newer) {
        size += (size_t)LENGTH_BYTES + BODY_FIXED + kv_waiter_wish(waiter).size;
    }
    kv_buf_init(&copy.bodies, size + 1);
    p = size > 0 ? kv_buf_reserve(&copy.bodies, size) : NULL;
    if (size > 0 && !p) {
        return KV_NO_MEMORY;
    }
    for (const struct kv_waiter *waiter = waiters->oldest; waiter; waiter = waiter->newer) {
        const struct kv_slice wish = kv_waiter_wish(waiter);

        kv_put_u32(p, (uint32_t)(BODY_FIXED + wish.size));
        p += LENGTH_BYTES;
        kv_put_u64(p, waiter->due.number);
        kv_put_u64(p + 8, waiter->session_id);
        kv_put_u64(p + 16, waiter->sequence);
        kv_put_u64(p + 24, waiter->command_hash);
        kv_put_u64(p + 32, (uint64_t)waiter->until_ms);
        kv_put_u64(p + 40, kv_waiter_word(waiter));
        memcpy(p + BODY_FIXED, wish.data, wish.size);
        p += BODY_FIXED + wish.size;
    }
    copy.bodies.size = size;
    *ret_copy = copy;
    return 0;
}

void kv_waiters_copy_deinit(struct kv_waiters_copy *copy)
{
    kv_buf_deinit(&copy->bodies);
}

/* Is it a sequence of the session that has no answer? */
static bool may_wait(const struct kv_sessions *sessions, uint64_t session_id, uint64_t sequence)
{
    const struct kv_sessions_one *one = kv_sessions_find(sessions, session_id);

    return one && sequence > one->acknowledged_through &&
           sequence - one->acknowledged_through <= KV_SESSION_WINDOW &&
           !kv_sessions_reply_of(one, sequence);
}

/* Adds one that waits with this request. False: no such one waits. */
static bool
restore_request(struct kv_waiters *waiters, const struct kv_waiter *like, uint64_t number)
{
    Kv__Request *request = kv__request__unpack(NULL, like->request.size, like->request.data);
    const struct kv_command_wait wait =
        request ? kv_command_wait(request) : (struct kv_command_wait){0};
    bool is_sound =
        wait.block_ms > 0 && like->request.size <= KV_WAITER_REQUEST_BYTES_MAX && wait.n_keys > 0 &&
        (wait.group ? wait.group->len <= KV_STREAM_NAME_BYTES_MAX
                    : wait.type != KV__TYPE__TYPE_STREAM || wait.n_positions == wait.n_keys);

    for (size_t i = 0; i < wait.n_keys && is_sound; i++) {
        is_sound = wait.keys[i].len > 0 && wait.keys[i].len <= KV_LONG_KEY_BYTES_MAX;
    }
    if (is_sound) {
        (void)kv_waiters_add(waiters, like, number, &wait);
    }
    if (request) {
        kv__request__free_unpacked(request, NULL);
    }
    return is_sound;
}

int kv_waiters_restore(struct kv_waiters *waiters,
                       const struct kv_sessions *sessions,
                       struct kv_slice body,
                       int64_t now_ms,
                       struct kv_error *ret_error)
{
    const uint8_t *p = body.data;
    struct kv_waiter like = {0};
    const struct kv_slice wish =
        kv_slice_of(p + BODY_FIXED, body.size > BODY_FIXED ? body.size - BODY_FIXED : 0);
    const ProtobufCBinaryData key = {wish.size, (uint8_t *)(uintptr_t)wish.data};
    uint64_t number, word;

    if (wish.size == 0 ||
        (wish.size > KV_LONG_KEY_BYTES_MAX && !(kv_get_u64(p + 40) & KV_WAITER_HAS_REQUEST))) {
        return kv_error_set(ret_error, KV_CORRUPT, "a waiter of %zu bytes", body.size);
    }
    number = kv_get_u64(p);
    like.session_id = kv_get_u64(p + 8);
    like.sequence = kv_get_u64(p + 16);
    like.command_hash = kv_get_u64(p + 24);
    like.until_ms = (int64_t)kv_get_u64(p + 32);
    word = kv_get_u64(p + 40);
    like.last_end = word & 1;
    like.tries = (uint32_t)(word >> 1) % KV_WAITER_TRIES;
    like.parked_until_ms = (int64_t)((word & ~KV_WAITER_HAS_REQUEST) >> 16);
    if (number <= waiters->last_number || kv_waiters_is_full(waiters) || like.until_ms < 0 ||
        like.until_ms > now_ms + (int64_t)KV_WAIT_MS_MAX ||
        like.parked_until_ms > now_ms + KV_WAITER_PARKED_MS ||
        !may_wait(sessions, like.session_id, like.sequence) ||
        kv_waiters_find(waiters, like.session_id, like.sequence)) {
        return kv_error_set(ret_error,
                            KV_CORRUPT,
                            "waiter %" PRIu64 " behind %" PRIu64 ", sequence %" PRIu64
                            " of session %" PRIu64 ", until %" PRId64 " at %" PRId64,
                            number,
                            waiters->last_number,
                            like.sequence,
                            like.session_id,
                            like.until_ms,
                            now_ms);
    }
    if (word & KV_WAITER_HAS_REQUEST) {
        like.request = wish;
        return restore_request(waiters, &like, number)
                   ? 0
                   : kv_error_set(
                         ret_error, KV_CORRUPT, "waiter %" PRIu64 " has no request", number);
    }
    (void)kv_waiters_add(
        waiters,
        &like,
        number,
        &(struct kv_command_wait){.keys = &key, .n_keys = 1, .type = KV__TYPE__TYPE_LIST});
    return 0;
}
