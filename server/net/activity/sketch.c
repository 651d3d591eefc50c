#include "server/net/activity/sketch.h"

#include "common/math/min_max.h"
#include "common/math/xxh3.h"

#include <string.h>

static size_t
place_of(struct kv_sketch_set *set, uint64_t hash, struct kv_slice name, bool is_topic)
{
    struct kv_sketch_name *taken;
    size_t lowest = 0;

    for (size_t i = 0; i < KV_SKETCH_WAYS; i++) {
        if (set->hashes[i] == hash) {
            return i;
        }
        lowest = set->scores[i] < set->scores[lowest] ? i : lowest;
    }
    set->hashes[lowest] = hash;
    taken = &set->names[lowest];
    taken->now = (struct kv_sketch_counts){.missed = taken->now.missed + taken->now.reads +
                                                     taken->now.writes};
    taken->before = (struct kv_sketch_counts){};
    taken->is_topic = is_topic;
    taken->is_cut = name.size > KV_SHOWN_KEY_BYTES;
    taken->size = (uint8_t)kv_min_size(name.size, KV_SHOWN_KEY_BYTES);
    if (name.size > 0) {
        memcpy(taken->bytes, name.data, taken->size);
    }
    return lowest;
}

void kv_sketch_add(struct kv_sketch sketch,
                   struct kv_slice name,
                   const struct kv_sketch_sample *sample)
{
    const uint64_t hash = kv_xxh3_seeded(name.data, name.size, sample->is_topic) | 1;
    struct kv_sketch_set *set = &sketch.sets[hash >> 32 & (sketch.n_sets - 1)];
    const size_t i = place_of(set, hash, name, sample->is_topic);
    struct kv_sketch_counts *counts = &set->names[i].now;

    set->scores[i] += sample->score;
    counts->reads += sample->counts.reads;
    counts->writes += sample->counts.writes;
    counts->bytes += sample->counts.bytes;
    counts->work_us += sample->counts.work_us;
    counts->variance += sample->counts.variance;
}

void kv_sketch_age(struct kv_sketch sketch)
{
    for (struct kv_sketch_set *set = sketch.sets; set < sketch.sets + sketch.n_sets; set++) {
        for (size_t i = 0; i < KV_SKETCH_WAYS; i++) {
            struct kv_sketch_name *name = &set->names[i];

            name->before = name->now;
            name->now = (struct kv_sketch_counts){};
            /* A name that was hot must soon give way to one that is. */
            set->scores[i] = name->before.reads + name->before.writes > 0 ? set->scores[i] / 2 : 0;
        }
    }
}
