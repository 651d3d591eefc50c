/* Cursors of SCAN and its kin within scripts. Those of the Redis port belong to one node, so they
 * cannot reach the state. Here the number of a cursor is a hash of its place. A run remembers its
 * own cursors, and the state has those that earlier runs have left open. */
#include "server/machine/script/internal.h"

#include "common/assert.h"
#include "server/machine/store/memory.h"

#include <stdlib.h>
#include <string.h>

enum {
    NUMBER_BITS = 46, /* Lua prints 14 digits of a number */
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

uint64_t kv_script_keep_place(void *arg, struct kv_slice place)
{
    struct kv_script_engine *engine = arg;
    uint8_t *bytes = kv_machine_alloc(NUMBER_BYTES + USER_BYTES + place.size);
    const struct kv_scripts_item item = {
        .kind = KV_SCRIPTS_CURSOR,
        .name = kv_slice_of(bytes, NUMBER_BYTES),
        .body = kv_slice_of(bytes + NUMBER_BYTES, USER_BYTES + place.size)};
    uint64_t number;

    kv_put_u64(bytes + NUMBER_BYTES, engine->run->user_id);
    memcpy(bytes + NUMBER_BYTES + USER_BYTES, place.data, place.size);
    number = (kv_scripts_hash_body(item.body) >> (64 - NUMBER_BITS)) + 1;
    kv_put_u64(bytes, number);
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

bool kv_script_find_place(void *arg, uint64_t number, struct kv_buf *to)
{
    struct kv_script_engine *engine = arg;
    uint8_t bytes[NUMBER_BYTES] = {0};
    const struct kv_slice name = kv_slice_of(bytes, sizeof bytes);
    const struct kv_scripts_item *item = NULL;

    kv_put_u64(bytes, number);
    for (uint64_t age = 0; !item && age < count_cursors(engine); age++) {
        struct kv_script_cursor *cursor = cursor_at(engine, age);

        if (kv_get_u64(cursor->item.name.data) == number) {
            cursor->is_continued = true;
            item = &cursor->item;
        }
    }
    item = item ? item : kv_scripts_find(engine->run->stored, KV_SCRIPTS_CURSOR, name);
    engine->lacks_cursor = !item || kv_get_u64(item->body.data) != engine->run->user_id;
    if (!engine->lacks_cursor &&
        kv_buf_append(to, item->body.data + USER_BYTES, item->body.size - USER_BYTES) ==
            KV_NO_MEMORY) {
        kv_out_of_memory("a script");
    }
    return !engine->lacks_cursor;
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
