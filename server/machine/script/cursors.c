/* The places of a script's cursors (proto/redis/cursors.h). A read uses the node's table, as the
 * port does. A logged script must see only replicated state: its own places, those that earlier
 * runs have stored, and those that its command carries. It numbers a place by its hash. */
#include "server/machine/script/internal.h"

#include "common/assert.h"
#include "proto/gates.h"
#include "proto/redis/cursors.h"
#include "server/machine/store/memory.h"

#include <stdlib.h>
#include <string.h>

enum {
    OLD_NUMBER_BITS = 46, /* before KV_SINCE_ONE_CURSOR */
    NUMBER_BYTES = 8,
    USER_BYTES = 8,
};

static struct kv_script_cursor *cursor_at(const struct kv_script_engine *engine, uint64_t age)
{
    return &engine->cursors[(engine->n_cursors - 1 - age) % KV_LUA_CURSORS_MAX];
}

static uint64_t count_cursors(const struct kv_script_engine *engine)
{
    return engine->n_cursors < KV_LUA_CURSORS_MAX ? engine->n_cursors : KV_LUA_CURSORS_MAX;
}

/* Name and body are one piece of memory. */
static void free_cursor(const struct kv_script_cursor *cursor)
{
    free((void *)(uintptr_t)cursor->item.name.data);
}

static bool shares_cursors(const struct kv_script_engine *engine)
{
    return engine->limits.version >= KV_SINCE_ONE_CURSOR;
}

static bool uses_node(const struct kv_script_engine *engine)
{
    return engine->run->is_unlogged && engine->run->observer && shares_cursors(engine);
}

/* Writes the number into the item's name. A stored place keeps its number from another one of that
 * hash. */
static uint64_t
give_number(const struct kv_script_engine *engine, uint8_t *name, struct kv_slice body)
{
    uint64_t hash = kv_scripts_hash_body(body), number;
    const struct kv_scripts_item *stored;

    do {
        number = shares_cursors(engine) ? kv_redis_place_number(KV_REDIS_ORIGIN_LOG, hash++)
                                        : (hash >> (64 - OLD_NUMBER_BITS)) + 1;
        kv_put_u64(name, number);
        stored = kv_scripts_find(
            engine->run->stored, KV_SCRIPTS_CURSOR, kv_slice_of(name, NUMBER_BYTES));
    } while (shares_cursors(engine) && stored && !kv_slice_equal(stored->body, body));
    return number;
}

uint64_t kv_script_keep_place(void *arg, const struct kv_redis_place *place)
{
    struct kv_script_engine *engine = arg;
    const size_t size = USER_BYTES + place->progress.size + place->name.size;
    struct kv_scripts_item item = {.kind = KV_SCRIPTS_CURSOR};
    uint8_t *bytes, *body;
    uint64_t number;

    if (uses_node(engine)) {
        return kv_redis_keep_place(engine->run->observer, engine->run->user_id, *place);
    }
    bytes = kv_machine_alloc(NUMBER_BYTES + size);
    body = bytes + NUMBER_BYTES;
    item.name = kv_slice_of(bytes, NUMBER_BYTES);
    item.body = kv_slice_of(body, size);
    kv_put_u64(body, engine->run->user_id);
    memcpy(body + USER_BYTES, place->progress.data, place->progress.size);
    memcpy(body + USER_BYTES + place->progress.size, place->name.data, place->name.size);
    number = give_number(engine, bytes, item.body);
    if (!engine->cursors) {
        engine->cursors = kv_machine_alloc(KV_LUA_CURSORS_MAX * sizeof *engine->cursors);
    }
    if (engine->n_cursors++ >= KV_LUA_CURSORS_MAX) {
        engine->run->held->script_bytes -= cursor_at(engine, 0)->item.body.size;
        free_cursor(cursor_at(engine, 0));
    }
    engine->run->held->script_bytes += item.body.size;
    *cursor_at(engine, 0) = (struct kv_script_cursor){.item = item};
    return number;
}

/* These three return the place of a number. Empty: there is none. */
static struct kv_slice find_own(struct kv_script_engine *engine, uint64_t number)
{
    for (uint64_t age = 0; age < count_cursors(engine); age++) {
        struct kv_script_cursor *cursor = cursor_at(engine, age);

        if (kv_get_u64(cursor->item.name.data) == number) {
            cursor->is_continued = true;
            return kv_slice_after(cursor->item.body, USER_BYTES);
        }
    }
    return kv_slice_of(NULL, 0);
}

static struct kv_slice find_stored(struct kv_script_engine *engine, uint64_t number)
{
    struct kv_script_outcome *outcome = engine->outcome;
    const struct kv_scripts_item *item;
    uint8_t name[NUMBER_BYTES];

    kv_put_u64(name, number);
    item = kv_scripts_find(engine->run->stored, KV_SCRIPTS_CURSOR, kv_slice_of(name, sizeof name));
    if (!item || kv_get_u64(item->body.data) != engine->run->user_id) {
        return kv_slice_of(NULL, 0);
    }
    if (shares_cursors(engine) && outcome->n_continued < KV_LUA_OPEN_CURSORS_MAX) {
        outcome->continued[outcome->n_continued++] = number;
    }
    return kv_slice_after(item->body, USER_BYTES);
}

static struct kv_slice find_attached(const Kv__Script *command, uint64_t number)
{
    for (size_t i = 0; i < command->n_cursors && i < KV_LUA_OPEN_CURSORS_MAX; i++) {
        const struct kv_slice cursor = kv_slice_of_proto(command->cursors[i]);

        if (cursor.size > NUMBER_BYTES && kv_get_u64(cursor.data) == number) {
            return kv_slice_after(cursor, NUMBER_BYTES);
        }
    }
    return kv_slice_of(NULL, 0);
}

bool kv_script_find_place(void *arg, uint64_t number, struct kv_buf *to)
{
    struct kv_script_engine *engine = arg;
    const struct kv_script_run *run = engine->run;
    struct kv_slice place = find_own(engine, number);
    const bool is_own = place.size > 0;

    place = place.size > 0 ? place : find_stored(engine, number);
    place = place.size > 0 ? place : find_attached(run->command, number);
    if (place.size == 0) {
        engine->lacks_cursor = !shares_cursors(engine);
        return uses_node(engine) && kv_redis_find_place(run->observer, run->user_id, number, to);
    }
    if (!is_own && run->observer) {
        (void)kv_redis_find_place(run->observer, run->user_id, number, NULL);
    }
    if (kv_buf_append(to, place.data, place.size) == KV_NO_MEMORY) {
        kv_out_of_memory("a script");
    }
    return true;
}

void kv_script_share_cursors(const struct kv_script_run *run,
                             const struct kv_script_outcome *outcome)
{
    for (size_t i = 0; run->observer && i < outcome->n_cursors; i++) {
        const struct kv_scripts_item *item = &outcome->cursors[i];
        const uint64_t number = kv_get_u64(item->name.data);

        if (number >= KV_REDIS_PLACE_TAG) {
            kv_redis_adopt_place(
                run->observer, run->user_id, number, kv_slice_after(item->body, USER_BYTES));
        }
    }
}

void kv_script_end_cursors(struct kv_script_engine *engine)
{
    struct kv_script_outcome *outcome = engine->outcome;

    outcome->n_cursors = 0;
    for (uint64_t age = 0; age < count_cursors(engine); age++) {
        const struct kv_script_cursor *cursor = cursor_at(engine, age);

        if (!cursor->is_continued && outcome->n_cursors < KV_LUA_OPEN_CURSORS_MAX) {
            struct kv_scripts_item *item = &outcome->cursors[outcome->n_cursors++];

            *item = cursor->item;
            item->name.data =
                kv_script_alloc(&engine->arena, item->name.data, NUMBER_BYTES + item->body.size);
            item->body.data = item->name.data + NUMBER_BYTES;
        }
        free_cursor(cursor);
    }
    engine->n_cursors = 0;
}
