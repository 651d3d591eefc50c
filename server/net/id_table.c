#include "server/net/net_internal.h"

#include <stdlib.h>

enum { FIRST_CAPACITY = 15 };

/* Clients count their ids up. Those then have neighbouring chains of one request each. */
static struct kv_net_request **chain_of(const struct kv_id_table *table, uint64_t id)
{
    return &table->chains[id % table->capacity];
}

/* Returns the link to the request with this id, or the end of its chain. */
static struct kv_net_request **link_to(const struct kv_id_table *table, uint64_t id)
{
    struct kv_net_request **link = chain_of(table, id);

    while (*link && (*link)->id != id) {
        link = &(*link)->next_by_id;
    }
    return link;
}

struct kv_net_request *kv_id_table_find(const struct kv_id_table *table, uint64_t id)
{
    return table->count > 0 ? *link_to(table, id) : NULL;
}

static void insert(struct kv_id_table *table, struct kv_net_request *request)
{
    struct kv_net_request **chain = chain_of(table, request->id);

    request->next_by_id = *chain;
    *chain = request;
    table->count++;
}

static int grow(struct kv_id_table *table)
{
    struct kv_id_table larger = {.capacity =
                                     table->capacity ? 2 * table->capacity + 1 : FIRST_CAPACITY};

    larger.chains = calloc(larger.capacity, sizeof(struct kv_net_request *));
    if (!larger.chains) {
        return KV_NO_MEMORY;
    }
    for (size_t i = 0; i < table->capacity; i++) {
        for (struct kv_net_request *request = table->chains[i], *next; request; request = next) {
            next = request->next_by_id;
            insert(&larger, request);
        }
    }
    free(table->chains);
    *table = larger;
    return 0;
}

int kv_id_table_add(struct kv_id_table *table, struct kv_net_request *request)
{
    if (table->count == table->capacity && grow(table) != 0) {
        return KV_NO_MEMORY;
    }
    insert(table, request);
    return 0;
}

void kv_id_table_remove(struct kv_id_table *table, uint64_t id)
{
    struct kv_net_request **link = link_to(table, id);

    if (*link) {
        *link = (*link)->next_by_id;
        table->count--;
    }
}

struct kv_net_request *kv_id_table_next(const struct kv_id_table *table,
                                        const struct kv_net_request *previous)
{
    struct kv_net_request *next = previous ? previous->next_by_id : NULL;

    for (size_t i = previous ? previous->id % table->capacity + 1 : 0; !next && i < table->capacity;
         i++) {
        next = table->chains[i];
    }
    return next;
}

void kv_id_table_deinit(struct kv_id_table *table)
{
    free(table->chains);
    *table = (struct kv_id_table){0};
}
