#include "proto/redis/peers.h"

#include "proto/redis/command.h"
#include "proto/redis/cursors.h"

#include <string.h>

enum {
    OF_PLACE = 'P',
    OF_CLIENTS = 'C',
    PLACE_BYTES = 17,
    WORDS_MIN = 2,
    WORDS_MAX = KV_REDIS_NAMES_MAX + 3,
    /* Of the words, and of each filter's list of them. */
    ARENA_BYTES = KV_MIB,
};

/* ---------------------------------------------------------------- asking */

/* Returns the memory of the question. The node does not run the request. */
static uint8_t *ask(struct kv_redis_call *call,
                    size_t size,
                    void (*step)(struct kv_redis_call *, const Kv__Reply *))
{
    uint8_t *bytes = kv_redis_alloc(call, size);

    if (!bytes ||
        !kv_redis_ask_step(call, KV__REQUEST__COMMAND_STATUS, &kv__status__descriptor, step)) {
        return NULL;
    }
    call->question = kv_slice_of(bytes, size);
    return bytes;
}

void kv_redis_ask_for_place(struct kv_redis_call *call,
                            uint64_t number,
                            void (*step)(struct kv_redis_call *, const Kv__Reply *))
{
    uint8_t *p = ask(call, PLACE_BYTES, step);

    if (p) {
        call->has_asked_for_place = true;
        p[0] = OF_PLACE;
        kv_put_u64(p + 1, call->user_id);
        kv_put_u64(p + 9, number);
    }
}

void kv_redis_ask_for_clients(struct kv_redis_call *call,
                              void (*step)(struct kv_redis_call *, const Kv__Reply *))
{
    size_t size = 1;
    uint8_t *p;

    for (uint32_t i = 0; i < call->n_words; i++) {
        size += 4 + call->words[i].size;
    }
    p = ask(call, size, step);
    if (!p) {
        return;
    }
    *p++ = OF_CLIENTS;
    for (uint32_t i = 0; i < call->n_words; i++) {
        kv_put_u32(p, (uint32_t)call->words[i].size);
        memcpy(p + 4, call->words[i].data, call->words[i].size);
        p += 4 + call->words[i].size;
    }
}

/* ---------------------------------------------------------------- answering */

static int answer_for_clients(struct kv_redis_host *host, struct kv_slice list, struct kv_buf *to)
{
    struct kv_slice words[WORDS_MAX];
    struct kv_arena arena;
    struct kv_redis_out nowhere = {.status = KV_TOO_LARGE};
    struct kv_redis_call call = {.command = kv_redis_command_find(kv_slice_str("client")),
                                 .words = words,
                                 .host = host,
                                 .arena = &arena,
                                 .out = &nowhere};
    int status;

    while (call.n_words < WORDS_MAX && list.size >= 4 && kv_get_u32(list.data) <= list.size - 4) {
        (void)kv_slice_take_sized(&list, &words[call.n_words++]);
    }
    if (list.size > 0 || call.n_words < WORDS_MIN) {
        return KV_INVALID;
    }
    kv_arena_init(&arena, ARENA_BYTES);
    status = kv_redis_answer_for_clients(&call, to);
    kv_arena_deinit(&arena);
    return status;
}

int kv_redis_answer_peer(struct kv_redis_host *host, struct kv_slice question, struct kv_buf *to)
{
    if (question.size == PLACE_BYTES && question.data[0] == OF_PLACE) {
        (void)kv_redis_find_place(
            host, kv_get_u64(question.data + 1), kv_get_u64(question.data + 9), to);
    } else if (question.size > 0 && question.data[0] == OF_CLIENTS) {
        return answer_for_clients(host, kv_slice_after(question, 1), to);
    }
    return 0;
}
