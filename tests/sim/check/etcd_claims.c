#include "tests/sim/check/etcd_claims.h"

#include "common/assert.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <xxhash.h>

enum { DIGITS_BYTES = 24 };

uint64_t etcd_hash_key(const Etcd__KeyValue *kv)
{
    if (kv) {
        const int64_t numbers[] = {kv->create_revision, kv->mod_revision, kv->version, kv->lease};
        uint64_t hash = XXH3_64bits(numbers, sizeof numbers);

        hash = XXH3_64bits_withSeed(kv->key.data, kv->key.len, hash);
        return XXH3_64bits_withSeed(kv->value.data, kv->value.len, hash);
    }
    return 0;
}

static uint64_t hash_parts(bool is_put, uint64_t key_hash, uint64_t previous_hash)
{
    const uint64_t parts[] = {is_put, key_hash, previous_hash};

    return XXH3_64bits(parts, sizeof parts);
}

uint64_t etcd_hash_event(const Etcd__Event *event)
{
    return hash_parts(event->type == ETCD__EVENT__EVENT_TYPE__PUT,
                      etcd_hash_key(event->kv),
                      etcd_hash_key(event->prev_kv));
}

void etcd_claims_add(struct etcd_claims *claims, struct etcd_claim claim)
{
    if (claims->n == claims->capacity) {
        claims->capacity = claims->capacity ? 2 * claims->capacity : 256;
        claims->all = realloc(claims->all, claims->capacity * sizeof claim);
        KV_ASSERT(claims->all);
    }
    claims->all[claims->n++] = claim;
}

void etcd_claims_deinit(struct etcd_claims *claims)
{
    free(claims->all);
}

/* ---------------------------------------------------------------- the truth */

static uint64_t hash_true_key(const Kv__KeyValue *from)
{
    Etcd__KeyValue kv = ETCD__KEY_VALUE__INIT;
    char digits[DIGITS_BYTES];

    if (!from) {
        return 0;
    }
    kv.key = from->key;
    kv.value = from->value;
    if (from->type == KV__TYPE__TYPE_COUNTER) {
        kv.value.len = (size_t)snprintf(digits, sizeof digits, "%" PRId64, from->counter);
        kv.value.data = (uint8_t *)digits;
    }
    kv.create_revision = from->create_revision;
    kv.mod_revision = from->mod_revision;
    kv.version = from->version;
    kv.lease = from->lease_id;
    return etcd_hash_key(&kv);
}

static uint64_t hash_true_event(const struct true_event *event, bool with_previous)
{
    Etcd__KeyValue deleted = ETCD__KEY_VALUE__INIT;

    deleted.key = (ProtobufCBinaryData){event->key.size, (uint8_t *)(uintptr_t)event->key.data};
    deleted.mod_revision = event->revision;
    return hash_parts(event->after != NULL,
                      event->after ? hash_true_key(event->after) : etcd_hash_key(&deleted),
                      with_previous ? hash_true_key(event->before) : 0);
}

static bool is_among(struct kv_slice key, const struct etcd_keys *keys)
{
    if (keys->start[0] == 0) {
        return true;
    }
    if (key.data[0] != (uint8_t)keys->start[0]) {
        return false; /* no range of the clients crosses a first byte */
    }
    if (keys->end[0] == 0) {
        return kv_slice_equal(key, kv_slice_str(keys->start));
    }
    return kv_slice_compare(key, kv_slice_str(keys->start)) >= 0 &&
           kv_slice_compare(key, kv_slice_str(keys->end)) < 0;
}

/* Returns the number of events up to the revision. */
static size_t count_until(const struct truth *truth, int64_t revision)
{
    size_t low = 0;
    size_t high = truth->n_events;

    while (low < high) {
        const size_t middle = (low + high) / 2;

        if (truth->events[middle].revision <= revision) {
            low = middle + 1;
        } else {
            high = middle;
        }
    }
    return low;
}

static bool are_events_true(const struct etcd_claim *claim, const struct truth *truth)
{
    const size_t end = count_until(truth, claim->revision);
    uint64_t sum = 0;

    for (size_t i = count_until(truth, claim->after); i < end; i++) {
        const struct true_event *event = &truth->events[i];

        if (is_among(event->key, &claim->keys) &&
            !(event->after ? claim->no_puts : claim->no_deletes)) {
            sum += hash_true_event(event, claim->with_previous);
        }
    }
    return sum == claim->sum;
}

static bool are_keys_true(const struct etcd_claim *claim, const struct truth *truth)
{
    const size_t end = count_until(truth, claim->revision);
    uint64_t sum = 0;

    for (size_t i = 0; i < end; i++) {
        const struct true_event *event = &truth->events[i];

        if (is_among(event->key, &claim->keys)) {
            sum += hash_true_key(event->after) - hash_true_key(event->before);
        }
    }
    return sum == claim->sum;
}

/* Returns the create revision of the holder's key; 0: it is absent. */
static int64_t holder_created(const struct etcd_claim *claim, const struct truth *truth)
{
    for (size_t i = count_until(truth, claim->revision); i-- > 0;) {
        const struct true_event *event = &truth->events[i];

        if (kv_slice_equal(event->key, kv_slice_str(claim->holder))) {
            return event->after ? event->after->create_revision : 0;
        }
    }
    return 0;
}

static bool is_holder_true(const struct etcd_claim *claim, const struct truth *truth)
{
    const size_t end = count_until(truth, claim->revision);
    const int64_t created = holder_created(claim, truth);
    int older = 0;

    for (size_t i = 0; i < end; i++) {
        const struct true_event *event = &truth->events[i];

        if (is_among(event->key, &claim->keys)) {
            older += event->after && event->after->create_revision < created;
            older -= event->before && event->before->create_revision < created;
        }
    }
    return created != 0 && older == 0;
}

void etcd_claims_judge(const struct etcd_claims *claims,
                       const struct truth *truth,
                       struct checkers *checkers)
{
    static const struct {
        bool (*is_true)(const struct etcd_claim *claim, const struct truth *truth);
        const char *complaint;
    } kinds[] = {
        [ETCD_CLAIM_EVENTS] = {are_events_true, "has not received exactly the events of"},
        [ETCD_CLAIM_KEYS] = {are_keys_true, "was shown other keys than there were in"},
        [ETCD_CLAIM_HOLDER] = {is_holder_true, "was granted a lock without the oldest key of"},
    };

    for (size_t i = 0; i < claims->n && !checkers->has_failed; i++) {
        const struct etcd_claim *claim = &claims->all[i];

        if (claim->revision > truth->revision || !kinds[claim->kind].is_true(claim, truth)) {
            checkers_fail(checkers,
                          "etcd client %u %s [%s, %s) after revision %" PRId64 " up to %" PRId64,
                          claim->client,
                          kinds[claim->kind].complaint,
                          claim->keys.start,
                          claim->keys.end,
                          claim->after,
                          claim->revision);
        }
    }
}
