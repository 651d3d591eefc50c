/* CL.THROTTLE: kvd's rate limiter, with the arguments and the answer of the module redis-cell. */
#include "proto/redis/data/elements.h"

/* The numbers after the key. */
enum { MAX_BURST, COUNT, PERIOD_S, QUANTITY, N_NUMBERS };
/* call->options: the quantity is 0, or more than the bucket holds. */
enum { ALWAYS = 1, NEVER };

void kv_redis_translate_throttle(struct kv_redis_call *call)
{
    uint64_t numbers[N_NUMBERS] = {[QUANTITY] = 1};
    Kv__LimiterAcquire *command;

    if (call->n_words > 2 + N_NUMBERS) {
        kv_redis_arity_error(call);
        return;
    }
    for (uint32_t i = 2; i < call->n_words; i++) {
        if (!kv_redis_count(call, i, &numbers[i - 2])) {
            return;
        }
    }
    command =
        kv_redis_ask(call, KV__REQUEST__COMMAND_LIMITER_ACQUIRE, &kv__limiter_acquire__descriptor);
    if (!command) {
        return;
    }
    command->key = kv_redis_key(call, 1);
    command->burst = numbers[MAX_BURST] + 1;
    command->rate = numbers[COUNT];
    if (__builtin_mul_overflow(numbers[PERIOD_S], 1000, &command->period_ms)) {
        command->period_ms = UINT64_MAX;
    }
    command->tell_full = true;
    command->peek = numbers[QUANTITY] == 0 || numbers[QUANTITY] > command->burst;
    if (command->peek) {
        call->options = numbers[QUANTITY] == 0 ? ALWAYS : NEVER;
    } else {
        command->n = numbers[QUANTITY];
    }
}

/* Rounds up: a client that waits so long is not too early. */
static int64_t seconds_of(uint64_t ms)
{
    return (int64_t)((ms + 999) / 1000);
}

void kv_redis_render_throttle(const struct kv_redis_call *call,
                              const Kv__Reply *reply,
                              struct kv_redis_out *out)
{
    const Kv__LimiterResult *result = reply->limiter_acquire;
    const bool must_wait = call->options == 0 && !result->allowed;

    kv_redis_write_array(out, 5);
    kv_redis_write_integer(out, must_wait || call->options == NEVER);
    kv_redis_write_integer(out, (int64_t)call->request->limiter_acquire->burst);
    kv_redis_write_integer(out, (int64_t)result->remaining);
    kv_redis_write_integer(out, must_wait ? seconds_of(result->retry_after_ms) : -1);
    kv_redis_write_integer(out, seconds_of(result->full_after_ms));
}
