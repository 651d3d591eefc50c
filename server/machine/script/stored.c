#include "server/machine/script/stored.h"

#include "common/assert.h"
#include "common/limits.h"
#include "common/math/sha1.h"
#include "server/machine/store/memory.h"

#include <stdlib.h>
#include <string.h>
#include <xxhash.h>

enum { ITEM_COST_BYTES = 96, FUNCTION_HEAD_BYTES = 3 };

/* Immutable, and shared by the copies of a table. */
struct entry {
    struct kv_scripts_item item;
    size_t references;
    uint8_t bytes[];
};

struct kv_scripts {
    size_t references;
    size_t n, capacity;
    size_t counts[KV_SCRIPTS_KINDS];
    uint64_t bytes;
    uint64_t hash; /* sum over the items */
    struct entry *entries[];
};

/* ---------------------------------------------------------------- references */

static void release_entry(struct entry *entry)
{
    if (--entry->references == 0) {
        free(entry);
    }
}

struct kv_scripts *kv_scripts_hold(struct kv_scripts *scripts)
{
    if (scripts) {
        scripts->references++;
    }
    return scripts;
}

void kv_scripts_release(struct kv_scripts *scripts)
{
    if (!scripts || --scripts->references > 0) {
        return;
    }
    for (size_t i = 0; i < scripts->n; i++) {
        release_entry(scripts->entries[i]);
    }
    free(scripts);
}

void kv_scripts_settle(struct kv_scripts **scripts, struct kv_scripts *saved, bool keeps)
{
    struct kv_scripts *dropped = keeps ? saved : *scripts;

    *scripts = keeps ? *scripts : saved;
    kv_scripts_release(dropped);
}

/* Makes *scripts a table with one reference and room for one more item, and returns it. */
static struct kv_scripts *own(struct kv_scripts **scripts)
{
    struct kv_scripts *former = *scripts;
    const size_t n = former ? former->n : 0;
    const size_t capacity = n + n / 4 + 8;
    struct kv_scripts *copy;

    if (former && former->references == 1 && n < former->capacity) {
        return former;
    }
    copy = kv_machine_alloc(sizeof *copy + capacity * sizeof(struct entry *));
    *copy = former ? *former : (struct kv_scripts){0};
    copy->references = 1;
    copy->capacity = capacity;
    for (size_t i = 0; i < n; i++) {
        copy->entries[i] = former->entries[i];
        copy->entries[i]->references += former->references > 1;
    }
    if (former && --former->references == 0) {
        free(former);
    }
    return *scripts = copy;
}

/* ---------------------------------------------------------------- reading */

size_t kv_scripts_count(const struct kv_scripts *scripts, enum kv_scripts_kind kind)
{
    return scripts ? scripts->counts[kind] : 0;
}

size_t kv_scripts_place(const struct kv_scripts *scripts, enum kv_scripts_kind kind)
{
    size_t place = 0;

    for (enum kv_scripts_kind before = 0; before < kind; before++) {
        place += kv_scripts_count(scripts, before);
    }
    return place;
}

const struct kv_scripts_item *kv_scripts_at(const struct kv_scripts *scripts, size_t place)
{
    return &scripts->entries[place]->item;
}

/* Finds the place of the first item that is not less. True: it has this kind and name. */
static bool search(const struct kv_scripts *scripts,
                   enum kv_scripts_kind kind,
                   struct kv_slice name,
                   size_t *ret_place)
{
    size_t from = kv_scripts_place(scripts, kind);
    size_t to = from + kv_scripts_count(scripts, kind);

    while (from < to) {
        const size_t middle = (from + to) / 2;
        const int order = kv_slice_compare(name, kv_scripts_at(scripts, middle)->name);

        if (order == 0) {
            *ret_place = middle;
            return true;
        }
        if (order < 0) {
            to = middle;
        } else {
            from = middle + 1;
        }
    }
    *ret_place = from;
    return false;
}

const struct kv_scripts_item *
kv_scripts_find(const struct kv_scripts *scripts, enum kv_scripts_kind kind, struct kv_slice name)
{
    size_t place;

    return search(scripts, kind, name, &place) ? kv_scripts_at(scripts, place) : NULL;
}

const struct kv_scripts_item *kv_scripts_oldest(const struct kv_scripts *scripts,
                                                enum kv_scripts_kind kind)
{
    const size_t first = kv_scripts_place(scripts, kind);
    const struct kv_scripts_item *oldest = NULL;

    for (size_t i = 0; i < kv_scripts_count(scripts, kind); i++) {
        const struct kv_scripts_item *item = kv_scripts_at(scripts, first + i);

        if (kv_scripts_is_passing(item) && (!oldest || item->number < oldest->number)) {
            oldest = item;
        }
    }
    return oldest;
}

uint64_t kv_scripts_cost(const struct kv_scripts_item *item)
{
    return ITEM_COST_BYTES + item->name.size + item->body.size;
}

uint64_t kv_scripts_bytes(const struct kv_scripts *scripts)
{
    return scripts ? scripts->bytes : 0;
}

uint64_t kv_scripts_hash(const struct kv_scripts *scripts)
{
    return scripts ? scripts->hash : 0;
}

uint64_t kv_scripts_hash_body(struct kv_slice body)
{
    return XXH3_64bits(body.data, body.size);
}

/* ---------------------------------------------------------------- changing */

/* Counts an item in (sign 1) or out (-1). */
static void count(struct kv_scripts *scripts, const struct kv_scripts_item *item, int sign)
{
    const uint64_t seed = item->body_hash + item->number * KV_SCRIPTS_KINDS + item->kind;

    scripts->counts[item->kind] += (size_t)sign;
    scripts->bytes += (uint64_t)sign * kv_scripts_cost(item);
    scripts->hash += (uint64_t)sign * XXH3_64bits_withSeed(item->name.data, item->name.size, seed);
}

static uint8_t *append(uint8_t *to, struct kv_slice bytes)
{
    if (bytes.size > 0) {
        memcpy(to, bytes.data, bytes.size);
    }
    return to + bytes.size;
}

void kv_scripts_put(struct kv_scripts **scripts, const struct kv_scripts_item *item)
{
    struct entry *entry = kv_machine_alloc(sizeof *entry + item->name.size + item->body.size);
    struct kv_scripts *table = own(scripts);
    size_t place;

    *entry = (struct entry){.item = *item, .references = 1};
    entry->item.name.data = entry->bytes;
    entry->item.body.data = entry->bytes + item->name.size;
    entry->item.body_hash = kv_scripts_hash_body(item->body);
    (void)append(append(entry->bytes, item->name), item->body);
    if (search(table, item->kind, item->name, &place)) {
        count(table, kv_scripts_at(table, place), -1);
        release_entry(table->entries[place]);
    } else {
        memmove(&table->entries[place + 1],
                &table->entries[place],
                (table->n++ - place) * sizeof(struct entry *));
    }
    table->entries[place] = entry;
    count(table, &entry->item, 1);
}

void kv_scripts_remove(struct kv_scripts **scripts, const struct kv_scripts_item *item)
{
    struct kv_scripts *table = own(scripts);
    size_t place;

    KV_ASSERT(search(table, item->kind, item->name, &place));
    count(table, item, -1);
    release_entry(table->entries[place]);
    memmove(&table->entries[place],
            &table->entries[place + 1],
            (--table->n - place) * sizeof(struct entry *));
}

size_t kv_scripts_remove_all(struct kv_scripts **scripts,
                             enum kv_scripts_kind kind,
                             bool (*matches)(const void *arg, const struct kv_scripts_item *item),
                             const void *arg)
{
    struct kv_scripts *table = own(scripts);
    const size_t n = table->n;

    table->n = 0;
    for (size_t i = 0; i < n; i++) {
        struct entry *entry = table->entries[i];

        if (entry->item.kind == kind && (!matches || matches(arg, &entry->item))) {
            count(table, &entry->item, -1);
            release_entry(entry);
        } else {
            table->entries[table->n++] = entry;
        }
    }
    return n - table->n;
}

/* ---------------------------------------------------------------- functions */

size_t kv_scripts_function_size(const struct kv_scripts_function *function)
{
    return FUNCTION_HEAD_BYTES + function->library.size + function->name.size +
           function->description.size;
}

void kv_scripts_function_write(const struct kv_scripts_function *function, uint8_t *body)
{
    _Static_assert(KV_LUA_NAME_BYTES_MAX <= UINT8_MAX, "a byte tells the size of a name");

    body[0] = function->flags;
    body[1] = function->has_description;
    body[2] = (uint8_t)function->library.size;
    body = append(body + FUNCTION_HEAD_BYTES, function->library);
    (void)append(append(body, function->name), function->description);
}

struct kv_scripts_function kv_scripts_function_of(const struct kv_scripts_item *item)
{
    const uint8_t *body = item->body.data;
    const size_t name_at = (size_t)FUNCTION_HEAD_BYTES + body[2];
    const size_t description_at = name_at + item->name.size;

    return (struct kv_scripts_function){
        .library = kv_slice_of(body + FUNCTION_HEAD_BYTES, body[2]),
        .name = kv_slice_of(body + name_at, item->name.size),
        .description = kv_slice_of(body + description_at, item->body.size - description_at),
        .has_description = body[1] != 0,
        .flags = body[0],
    };
}

/* ---------------------------------------------------------------- snapshots */

static bool is_sound(const struct kv_scripts *scripts, const struct kv_scripts_item *item)
{
    const struct kv_slice body = item->body;

    switch (item->kind) {
    case KV_SCRIPTS_SCRIPT:
        return item->name.size == KV_SHA1_DIGITS && body.size <= KV_LUA_TEXT_BYTES_MAX;
    case KV_SCRIPTS_LIBRARY:
        return body.size <= KV_LUA_TEXT_BYTES_MAX;
    case KV_SCRIPTS_FUNCTION:
        return body.size >= FUNCTION_HEAD_BYTES &&
               body.size - FUNCTION_HEAD_BYTES >= body.data[2] + item->name.size &&
               kv_scripts_find(scripts, KV_SCRIPTS_LIBRARY, kv_scripts_function_of(item).library);
    case KV_SCRIPTS_CURSOR:
        return item->name.size == 8 && body.size >= 8 && item->number != 0;
    case KV_SCRIPTS_KINDS:
        break;
    }
    return false;
}

bool kv_scripts_may_append(const struct kv_scripts *scripts, const struct kv_scripts_item *item)
{
    const size_t n = kv_scripts_place(scripts, KV_SCRIPTS_KINDS);
    size_t place;

    return item->name.size > 0 && item->name.size <= KV_LUA_NAME_BYTES_MAX &&
           is_sound(scripts, item) && !search(scripts, item->kind, item->name, &place) &&
           place == n && n < KV_LUA_STORED_MAX + KV_LUA_FUNCTIONS_MAX + KV_LUA_CURSORS_MAX;
}
