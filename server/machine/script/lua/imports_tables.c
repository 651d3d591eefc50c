/* Tables. A script can choose keys that collide, or empty a large table and iterate over it. These
 * functions count the nodes that Lua is about to visit. */
#include "server/machine/script/lua/imports.h"

#include "server/machine/script/lua/lib.h"

#include <limits.h>
#include <math.h>

/* A table of so few nodes, or a chain of so few, costs nothing beyond the instruction. */
enum { FREE_NODES = 8 };
/* To count a key, hash it and insert it. In a large table each of these misses the CPU's caches. */
enum { CACHED_NODES = 2048, CACHED_NODE_STEPS = 8, FAR_NODE_STEPS = 64 };

static size_t n_nodes_of(const struct kv_lua_table *table)
{
    return (size_t)1 << table->log2_n_nodes;
}

/* Returns the node at which the chain of a key begins. */
static size_t position_of(const struct kv_lua_value *key, size_t n_nodes)
{
    uint32_t mask = (uint32_t)n_nodes - 1;
    uint64_t bits;

    memcpy(&bits, &key->as, sizeof bits);
    switch (key->type) {
    case LUA_TNIL:
        return 0;
    case LUA_TBOOLEAN:
        return key->as.boolean & mask;
    case LUA_TSTRING:
        return key->as.string->hash & mask;
    case LUA_TNUMBER:
        /* The bits of a NaN depend on the processor. */
        return key->as.number < 0 || key->as.number > 0
                   ? (uint32_t)(bits + (bits >> 32)) % (mask | 1)
                   : 0;
    default:
        return (uint32_t)bits % (mask | 1);
    }
}

static bool is_key_of(const struct kv_lua_node *node, const struct kv_lua_value *key)
{
    if (node->key.type != key->type) {
        return false;
    }
    if (key->type == LUA_TNUMBER) {
        return node->key.as.number == key->as.number;
    }
    return key->type == LUA_TBOOLEAN ? node->key.as.boolean == key->as.boolean
                                     : node->key.as.pointer == key->as.pointer;
}

/* Returns the key's index in the array, from 1; 0 if it does not belong there. */
static int array_index_of(const struct kv_lua_table *table, const struct kv_lua_value *key)
{
    if (key->type != LUA_TNUMBER || !(key->as.number >= 1 && key->as.number <= table->array_size)) {
        return 0;
    }
    return (int)key->as.number == key->as.number ? (int)key->as.number : 0;
}

/* Counts the search for a key among the nodes. Returns its node, or NULL. next() also accepts a key
 * that the collector has marked as dead. */
static const struct kv_lua_node *
search(const struct kv_lua_table *table, const struct kv_lua_value *key, bool may_be_dead)
{
    const struct kv_lua_node *node = &table->nodes[position_of(key, n_nodes_of(table))];
    uint64_t n_visited = 0;

    may_be_dead = may_be_dead && key->type >= LUA_TSTRING;
    for (; node != NULL && !is_key_of(node, key); node = node->next) {
        if (may_be_dead && node->key.type == KV_LUA_DEAD_KEY &&
            node->key.as.pointer == key->as.pointer) {
            break;
        }
        n_visited++;
    }
    if (n_visited > FREE_NODES) {
        kv_lua_charge(n_visited);
    }
    return node;
}

static bool needs_search(const struct kv_lua_table *table, const struct kv_lua_value *key)
{
    return n_nodes_of(table) > FREE_NODES && key->type != LUA_TNIL &&
           array_index_of(table, key) == 0;
}

struct kv_lua_value *kv_lua_get(struct kv_lua_table *table, const struct kv_lua_value *key)
{
    if (needs_search(table, key)) {
        (void)search(table, key, false);
    }
    return luaH_get(table, key);
}

/* The loops of the table library read each element with this. */
struct kv_lua_value *kv_lua_get_index(struct kv_lua_table *table, int index)
{
    struct kv_lua_value key = {.as.number = index, .type = LUA_TNUMBER};

    kv_lua_charge(2);
    if (needs_search(table, &key)) {
        (void)search(table, &key, false);
    }
    return luaH_getnum(table, index);
}

/* Finds a metamethod. One instruction can follow 100 tables through their __index. */
struct kv_lua_value *kv_lua_get_name(struct kv_lua_table *table, struct kv_lua_string *name)
{
    struct kv_lua_value key = {.as.string = name, .type = LUA_TSTRING};

    kv_lua_charge(2);
    if (needs_search(table, &key)) {
        (void)search(table, &key, false);
    }
    return luaH_getstr(table, name);
}

/* What tells whether a new key has caused a rehash, which always allocates new nodes. */
struct shape {
    const struct kv_lua_node *nodes;
    size_t n_nodes;
    int array_size;
};

static struct shape shape_of(const struct kv_lua_table *table)
{
    return (struct shape){table->nodes, n_nodes_of(table), table->array_size};
}

/* A rehash visits both parts of a table. The keys that have filled a part pay for its doubling. But
 * keys that come and go can cause a rehash each, without growth. Returns the slot. */
static struct kv_lua_value *
charge_churn(const struct kv_lua_table *table, struct shape former, struct kv_lua_value *slot)
{
    const size_t n_nodes = former.n_nodes;

    if (table->nodes != former.nodes && n_nodes_of(table) <= n_nodes &&
        table->array_size <= former.array_size && kv_lua_version() >= 11) {
        kv_lua_charge_upkeep(n_nodes *
                                 (n_nodes > CACHED_NODES ? FAR_NODE_STEPS : CACHED_NODE_STEPS) +
                             (uint64_t)former.array_size);
    }
    return slot;
}

struct kv_lua_value *
kv_lua_set(struct kv_lua_thread *thread, struct kv_lua_table *table, const struct kv_lua_value *key)
{
    const struct shape former = shape_of(table);
    bool is_nan = key->type == LUA_TNUMBER && isnan(key->as.number);
    struct kv_lua_value *slot;

    /* Lua raises an error for nil and NaN, so the note would stay. */
    if (!needs_search(table, key) || search(table, key, false) != NULL || is_nan) {
        return charge_churn(table, former, luaH_set(thread, table, key));
    }
    /* A new key may move another key, for which Lua searches the chain of that one. */
    if (table->nodes[position_of(key, n_nodes_of(table))].value.type != LUA_TNIL) {
        (void)search(table, &table->nodes[position_of(key, n_nodes_of(table))].key, false);
    }
    kv_lua_notes()->growing = table;
    slot = luaH_set(thread, table, key);
    kv_lua_notes()->growing = NULL;
    return charge_churn(table, former, slot);
}

struct kv_lua_value *
kv_lua_set_index(struct kv_lua_thread *thread, struct kv_lua_table *table, int index)
{
    struct kv_lua_value key = {.as.number = index, .type = LUA_TNUMBER};
    const struct shape former = shape_of(table);

    return needs_search(table, &key)
               ? kv_lua_set(thread, table, &key)
               : charge_churn(table, former, luaH_setnum(thread, table, index));
}

struct kv_lua_value *kv_lua_set_name(struct kv_lua_thread *thread,
                                     struct kv_lua_table *table,
                                     struct kv_lua_string *name)
{
    struct kv_lua_value key = {.as.string = name, .type = LUA_TSTRING};

    return kv_lua_set(thread, table, &key);
}

/* Counts the move of all keys into n_nodes new nodes. Keys may collide there that did not collide
 * before. `lengths` is the memory of the new nodes. */
static void charge_rehash(const struct kv_lua_table *table, uint32_t *lengths, size_t n_nodes)
{
    uint64_t steps = n_nodes_of(table) + (uint64_t)table->array_size / KV_LUA_MOVED_VALUES;

    /* Lua cannot pause while it moves the keys. So their pages are touched here. */
    for (size_t i = 0; i < n_nodes; i += CACHED_NODES) {
        const size_t n = n_nodes < CACHED_NODES ? n_nodes : CACHED_NODES;

        memset((struct kv_lua_node *)(void *)lengths + i, 0, n * sizeof(struct kv_lua_node));
        kv_lua_may_pause(n * CACHED_NODE_STEPS);
    }
    for (size_t i = 0; i < n_nodes_of(table); i++) {
        if (i % CACHED_NODES == CACHED_NODES - 1) {
            kv_lua_may_pause((uint64_t)CACHED_NODES * CACHED_NODE_STEPS);
        }
        if (table->nodes[i].value.type != LUA_TNIL) {
            steps += lengths[position_of(&table->nodes[i].key, n_nodes)]++;
        }
    }
    kv_lua_charge(steps);
}

void *kv_lua_resize(struct kv_lua_thread *thread, void *block, size_t old_size, size_t size)
{
    void *resized = luaM_realloc_(thread, block, old_size, size);

    /* The array of a growing table has 2^n values, which is no multiple of the size of a node. */
    if (block == NULL && size > 0 && size % sizeof(struct kv_lua_node) == 0 &&
        kv_lua_notes()->growing != NULL) {
        charge_rehash(kv_lua_notes()->growing, resized, size / sizeof(struct kv_lua_node));
    }
    return resized;
}

/* Slots are numbered through the array, then through the nodes. */
static bool is_empty(const struct kv_lua_table *table, size_t slot)
{
    size_t array_size = (size_t)table->array_size;

    return (slot < array_size ? table->array[slot] : table->nodes[slot - array_size].value).type ==
           LUA_TNIL;
}

int kv_lua_next(struct kv_lua_thread *thread, struct kv_lua_table *table, struct kv_lua_value *key)
{
    size_t n_slots = (size_t)table->array_size + n_nodes_of(table);
    size_t first = (size_t)array_index_of(table, key);
    size_t slot;

    if (first == 0 && key->type != LUA_TNIL) {
        const struct kv_lua_node *node = search(table, key, true);

        first = node == NULL ? n_slots : (size_t)(table->array_size + (node - table->nodes)) + 1;
    }
    for (slot = first; slot < n_slots && is_empty(table, slot);) {
        slot++;
    }
    kv_lua_charge(3 + (slot - first) / 2);
    return luaH_next(thread, table, key);
}

static bool has_index(struct kv_lua_table *table, uint32_t index)
{
    return kv_lua_get_index(table, (int)index)->type != LUA_TNIL;
}

/* A table with holes has several valid lengths. This search finds the same one as Lua's. */
int kv_lua_length(struct kv_lua_table *table)
{
    uint32_t present = (uint32_t)table->array_size;
    uint32_t absent = present + 1;

    if (n_nodes_of(table) == 1 || (present > 0 && is_empty(table, present - 1))) {
        return luaH_getn(table);
    }
    for (; has_index(table, absent); absent *= 2) {
        present = absent;
        if (absent > (INT_MAX - 2) / 2) {
            for (present = 0; has_index(table, present + 1);) {
                present++;
            }
            return (int)present;
        }
    }
    while (absent - present > 1) {
        uint32_t middle = (present + absent) / 2;

        *(has_index(table, middle) ? &present : &absent) = middle;
    }
    return (int)present;
}
