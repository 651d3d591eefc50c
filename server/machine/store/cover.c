#include "server/machine/store/cover.h"

#ifdef KV_COVER_ENABLED

#include "common/assert.h"
#include "server/machine/store/bounds.h"

static int add_need(void *arg, const struct kv_need *need)
{
    struct kv_cover *cover = arg;

    if (cover->n == KV_COVER_NEEDS_MAX) {
        return 1;
    }
    cover->needs[cover->n] = *need;
    if (need->range) {
        cover->ranges[cover->n] = *need->range;
        cover->needs[cover->n].range = &cover->ranges[cover->n];
    }
    cover->n++;
    return 0;
}

void kv_cover_begin(struct kv_cover *cover, const Kv__Request *request)
{
    cover->n = 0;
    /* The right to a lease is the right to delete its keys. */
    cover->is_checked = kv_command_needs(request, add_need, cover) == 0 &&
                        request->command_case != KV__REQUEST__COMMAND_LEASE_REVOKE;
}

static bool has_right(const struct kv_need *need, enum kv_touch touch)
{
    const bool is_topic = need->kind == KV_NEED_TOPIC;

    if (need->kind != KV_NEED_KEY && need->kind != KV_NEED_KEYS && !is_topic) {
        return false;
    }
    if (touch == KV_TOUCH_LOOK || touch == KV_TOUCH_ANSWER) {
        return !is_topic && (touch == KV_TOUCH_LOOK || need->rights != KV_RIGHT_WRITE);
    }
    return is_topic == (touch == KV_TOUCH_PUBLISH) && (need->rights & KV_RIGHT_WRITE);
}

static bool names(const struct kv_need *need, struct kv_slice name)
{
    struct kv_bounds bounds;

    if (need->kind != KV_NEED_KEYS) {
        return kv_slice_equal(need->name, name);
    }
    kv_bounds_of(need->range, &bounds);
    return kv_slice_compare(bounds.start, name) <= 0 &&
           (!bounds.has_end || kv_slice_compare(name, bounds.end) < 0);
}

void kv_cover_assert(const struct kv_cover *cover, struct kv_slice name, enum kv_touch touch)
{
    bool rule_covers_it = !cover->is_checked;

    for (size_t i = 0; i < cover->n && !rule_covers_it; i++) {
        rule_covers_it = has_right(&cover->needs[i], touch) && names(&cover->needs[i], name);
    }
    KV_ASSERT(rule_covers_it);
}

#endif
