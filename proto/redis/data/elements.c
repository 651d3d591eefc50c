#include "proto/redis/data/elements.h"

#include "proto/bytes.h"
#include "proto/gates.h"

ProtobufCBinaryData *
kv_redis_names(struct kv_redis_call *call, uint32_t first, uint32_t step, size_t *ret_n)
{
    const size_t n = (call->n_words - first + step - 1) / step;
    ProtobufCBinaryData *names = kv_redis_alloc(call, n * sizeof *names);

    for (size_t i = 0; names && i < n; i++) {
        names[i] = kv_redis_bytes(call, first + (uint32_t)i * step);
    }
    *ret_n = names ? n : 0;
    return names;
}

bool kv_redis_count(struct kv_redis_call *call, uint32_t word, uint64_t *ret_count)
{
    int64_t count;

    if (!kv_int64_parse(call->words[word], &count) || count < 0) {
        kv_redis_write_error(call->out, "ERR value is out of range, must be positive");
        return false;
    }
    *ret_count = (uint64_t)count;
    return true;
}

ProtobufCBinaryData kv_redis_store_key(struct kv_redis_call *call)
{
    const ProtobufCBinaryData key = kv_redis_key(call, 1);

    if (key.len == 0 && call->request) {
        kv_redis_refuse(call, KV_INVALID, "the key to store in is empty", "");
    }
    return key;
}

void kv_redis_arity_error(struct kv_redis_call *call)
{
    kv_redis_write_error(
        call->out, "ERR wrong number of arguments for '%s' command", call->command->name);
}

Kv__Compare *kv_redis_set_compare(struct kv_redis_call *call, Kv__Txn *txn, ProtobufCBinaryData key)
{
    struct {
        Kv__Compare compare;
        Kv__KeyRange range;
        Kv__Compare *list[1];
    } *one = kv_redis_alloc(call, sizeof *one);

    if (!one) {
        return NULL;
    }
    kv__compare__init(&one->compare);
    kv__key_range__init(&one->range);
    one->range.start = key;
    one->compare.range = &one->range;
    one->list[0] = &one->compare;
    txn->compares = one->list;
    txn->n_compares = 1;
    return &one->compare;
}

/* Redisson's reactive iterators repeat elements if a page ends where Reactor's demand does: after
 * 256 elements, and each further 192. Pages of 129 never do. */
enum { PAGE_ELEMENTS_MIN = 129, OLD_PAGE_ELEMENTS_MIN = 128 };

static uint64_t count_of(const struct kv_redis_filter *filter, uint64_t least)
{
    return filter->limit > least ? filter->limit : least;
}

uint64_t kv_redis_walk_limit(const struct kv_redis_call *call, uint64_t small)
{
    const struct kv_redis_filter *filter = call->memo;

    if (kv_redis_is_before(call, KV_SINCE_ONE_CURSOR)) {
        return count_of(filter, OLD_PAGE_ELEMENTS_MIN);
    }
    return filter->walk.is_first
               ? count_of(filter, small)
               : kv_redis_walk_page(&filter->walk, count_of(filter, PAGE_ELEMENTS_MIN));
}

bool kv_redis_end_step(const struct kv_redis_call *call,
                       ProtobufCBinaryData last,
                       uint64_t rest,
                       struct kv_redis_out *out)
{
    const struct kv_redis_filter *filter = call->memo;
    const struct kv_redis_page_end end = {last, rest, count_of(filter, PAGE_ELEMENTS_MIN)};

    return kv_redis_write_cursor(call, &filter->walk, end, out);
}

void kv_redis_begin_matching(const struct kv_redis_call *call, struct kv_redis_matcher *matcher)
{
    const struct kv_redis_filter *filter = call->memo;

    kv_redis_matcher_init(matcher, filter->has_pattern ? filter->pattern : kv_slice_str("*"));
}

bool kv_redis_is_wanted(struct kv_redis_matcher *matcher, ProtobufCBinaryData name)
{
    return kv_redis_matcher_accepts(matcher, kv_slice_of_proto(name));
}

void kv_redis_write_bytes(struct kv_redis_out *out, ProtobufCBinaryData bytes)
{
    kv_redis_write_bulk(out, kv_slice_of_proto(bytes));
}

bool kv_redis_is_whole(bool more, const char *walk, struct kv_redis_out *out)
{
    if (more) {
        kv_redis_write_error(out, "ERR there are too many elements for one answer: use %s", walk);
    }
    return !more;
}

void kv_redis_write_limited(uint64_t limit, size_t n, struct kv_redis_out *out)
{
    kv_redis_write_integer(out, (int64_t)(limit > 0 && limit < n ? limit : n));
}

/* All results that count have the same type. */
void kv_redis_render_count(const struct kv_redis_call *call,
                           const Kv__Reply *reply,
                           struct kv_redis_out *out)
{
    (void)call;
    kv_redis_write_integer(out, (int64_t)reply->hash_len->count);
}

/* A command of redis that kvd lacks. */
void kv_redis_translate_missing(struct kv_redis_call *call)
{
    const bool is_of_cluster =
        kv_redis_is_part_of(call->command, kv_redis_command_find(call->words[0]));

    if (is_of_cluster && kv_redis_is_sharded(call)) {
        kv_redis_write_error(call->out,
                             "ERR kvd has no '%s' command: change slots and shards by kvctl shard",
                             call->command->name);
    } else if (is_of_cluster) {
        kv_redis_write_error(call->out, "ERR This instance has cluster support disabled");
    } else {
        kv_redis_write_error(call->out, "ERR kvd has no '%s' command", call->command->name);
    }
}
