/* Commands on bitmaps, HyperLogLogs and places, and restores of strings. Fields that are drawn one
 * by one seldom make a valid command that finds something, so most of them are drawn again here. */
#include "server/machine/types/string.h"
#include "tests/sim/world/sim.h"
#include "tests/support/c/allocate.h"

static uint64_t pick(struct sim *sim, uint64_t below)
{
    return sim_random(sim, SIM_RANDOM_TYPES, below);
}

/* Strings of other commands are no HyperLogLogs, so most of these have keys of their own: "a/t/1"
 * becomes "a/t/A". */
static void rename_keys(struct sim *sim, ProtobufCBinaryData *keys, size_t n)
{
    for (size_t i = 0; i < n; i++) {
        if (pick(sim, 20) > 0) {
            keys[i].data[keys[i].len - 1] ^= '0' ^ '@';
        }
    }
}

/* Some lie around the ends of pages, in a string that is long enough to have them. */
static uint64_t any_offset(struct sim *sim)
{
    return pick(sim, 100) + (pick(sim, 3) == 0 ? (7 + pick(sim, 4)) * 8 * KV_PAGE_BYTES - 50 : 0);
}

static double any_degrees(struct sim *sim)
{
    return (double)pick(sim, 4000) / 1000 - 2;
}

static void settle_search(struct sim *sim, Kv__GeoSearch *search)
{
    search->longitude = any_degrees(sim);
    search->latitude = any_degrees(sim);
    search->radius = (double)pick(sim, 300);
    search->width = (double)pick(sim, 500);
    search->height = (double)pick(sim, 500);
    search->unit_m = 1000;
    search->any = search->any && search->limit > 0;
    if (pick(sim, 2) == 0) {
        search->center_case = KV__GEO_SEARCH__CENTER__NOT_SET;
    }
}

/* Half of the restores get a string with a tail of up to three pages. */
static void settle_restore(struct sim *sim, struct kv_arena *arena, Kv__Restore *restore)
{
    const size_t size = sim_random(sim, SIM_RANDOM_IMPORTS, 3 * KV_PAGE_BYTES);

    if (sim_random(sim, SIM_RANDOM_IMPORTS, 2) == 0) {
        return;
    }
    restore->content = kv_test_alloc(arena, sizeof *restore->content);
    kv__content__init(restore->content);
    restore->content->type = KV__TYPE__TYPE_STRING;
    restore->content->value = restore->key;
    restore->tail = (ProtobufCBinaryData){size, memset(kv_test_alloc(arena, size), 't', size)};
    restore->continues = false;
}

void sim_bits_settle(struct sim *sim, struct kv_arena *arena, Kv__Request *request)
{
    switch (request->command_case) {
    case KV__REQUEST__COMMAND_RESTORE:
        settle_restore(sim, arena, request->restore);
        break;
    case KV__REQUEST__COMMAND_BITS:
    case KV__REQUEST__COMMAND_BITS_GET: {
        const bool writes = request->command_case == KV__REQUEST__COMMAND_BITS;
        Kv__BitField **fields = writes ? request->bits->fields : request->bits_get->fields;

        for (size_t i = writes ? request->bits->n_fields : request->bits_get->n_fields; i-- > 0;) {
            fields[i]->offset = any_offset(sim);
            fields[i]->width = (uint32_t)pick(sim, pick(sim, 2) ? 4 : 65);
            fields[i]->action = writes ? fields[i]->action : KV__BIT_ACTION__BIT_GET;
        }
        break;
    }
    case KV__REQUEST__COMMAND_HLL_ADD:
        rename_keys(sim, &request->hll_add->key, 1);
        break;
    case KV__REQUEST__COMMAND_HLL_COUNT:
        rename_keys(sim, request->hll_count->keys, request->hll_count->n_keys);
        break;
    case KV__REQUEST__COMMAND_HLL_MERGE:
        rename_keys(sim, &request->hll_merge->key, 1);
        rename_keys(sim, request->hll_merge->sources, request->hll_merge->n_sources);
        break;
    case KV__REQUEST__COMMAND_GEO_ADD:
        for (size_t i = 0; i < request->geo_add->n_places && pick(sim, 100) > 0; i++) {
            request->geo_add->places[i]->longitude = any_degrees(sim);
            request->geo_add->places[i]->latitude = any_degrees(sim);
        }
        break;
    case KV__REQUEST__COMMAND_GEO_SEARCH:
        if (pick(sim, 20) > 0) {
            settle_search(sim, request->geo_search);
        }
        break;
    default:
        break;
    }
}
