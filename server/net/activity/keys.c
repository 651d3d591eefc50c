#include "server/net/activity/keys.h"

#include "common/math/min_max.h"
#include "proto/bytes.h"

#include <string.h>

static uint8_t copy_name(uint8_t *to, struct kv_slice name, bool *is_cut)
{
    const size_t size = kv_min_size(name.size, KV_SHOWN_KEY_BYTES);

    if (size > 0) {
        memcpy(to, name.data, size);
    }
    *is_cut |= size < name.size;
    return (uint8_t)size;
}

/* etcd's clients send a prefix as the range up to the next one. */
static bool ends_prefix(struct kv_slice start, struct kv_slice end)
{
    return start.size > 0 && start.size == end.size &&
           memcmp(start.data, end.data, start.size - 1) == 0 &&
           start.data[start.size - 1] + 1 == end.data[end.size - 1];
}

static void take_first(struct kv_named_keys *keys, const struct kv_need *need)
{
    const Kv__KeyRange *range = need->kind == KV_NEED_KEYS ? need->range : NULL;
    const struct kv_slice end = range ? kv_slice_of_proto(range->end) : kv_slice_of(NULL, 0);

    keys->is_topic = need->kind == KV_NEED_TOPIC || need->kind == KV_NEED_TOPICS;
    keys->is_prefix =
        need->kind == KV_NEED_TOPICS ||
        (range && (range->special == KV__KEY_RANGE__SPECIAL__PREFIX ||
                   range->special == KV__KEY_RANGE__SPECIAL__ALL || ends_prefix(need->name, end)));
    keys->is_range = range && !keys->is_prefix;
    keys->is_cut = false;
    keys->key_size = copy_name(keys->key, need->name, &keys->is_cut);
    keys->end_size = keys->is_range ? copy_name(keys->end, end, &keys->is_cut) : 0;
}

struct search {
    struct kv_named_keys *keys;
    size_t n_compares;    /* that come first */
    struct kv_slice last; /* a transaction often names one key several times in a row */
    size_t n_needs;
};

static int note_need(void *arg, const struct kv_need *need)
{
    struct search *search = arg;

    if (!kv_need_has_name(need)) {
        return 0;
    }
    if (search->n_needs == 0 || search->n_needs == search->n_compares) {
        take_first(search->keys, need);
    }
    search->keys->n += search->n_needs == 0 || !kv_slice_equal(search->last, need->name);
    search->last = need->name;
    return ++search->n_needs == KV_NAMED_KEYS_MAX;
}

void kv_named_keys_find(const Kv__Request *request, struct kv_named_keys *ret_keys)
{
    struct search search = {.keys = ret_keys};

    if (request->command_case == KV__REQUEST__COMMAND_TXN) {
        search.n_compares = request->txn->n_compares;
    }
    ret_keys->n = ret_keys->key_size = 0;
    (void)kv_command_needs(request, note_need, &search);
}

Kv__KeyShown kv_named_keys_show(const struct kv_named_keys *keys)
{
    Kv__KeyShown shown = KV__KEY_SHOWN__INIT;

    shown.key = kv_proto_of(keys->key, keys->key_size);
    shown.end = kv_proto_of(keys->end, keys->end_size);
    shown.is_prefix = keys->is_prefix;
    shown.is_range = keys->is_range;
    shown.is_topic = keys->is_topic;
    shown.is_cut = keys->is_cut;
    return shown;
}
