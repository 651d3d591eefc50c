#include "server/net/api.h"

#include "common/assert.h"
#include "server/net/net_internal.h"

#include <stdlib.h>
#include <string.h>

/* Whole cache lines, so that two threads never write to the same one. */
static bool fill_slot(struct kv_api_slot *slot, const struct kv_api *api, size_t bytes)
{
    const size_t size = (bytes / KV_RING_LINE_BYTES + 1) * KV_RING_LINE_BYTES;

    *slot = (struct kv_api_slot){.api = api, .state = aligned_alloc(KV_RING_LINE_BYTES, size)};
    if (slot->state) {
        memset(slot->state, 0, size);
    }
    return slot->state != NULL;
}

int kv_apis_init(struct kv_server *server)
{
    unsigned n = 0;

    for (const struct kv_api *const *each = server->options.apis; *each; each++) {
        const struct kv_api *api = *each;

        if (api->is_on && !api->is_on(server->options.config)) {
            continue;
        }
        KV_ASSERT(n < KV_APIS_MAX);
        if (!fill_slot(&server->apis[n], api, api->server_bytes)) {
            return KV_NO_MEMORY;
        }
        for (unsigned i = 0; i < server->n_threads; i++) {
            if (!fill_slot(&server->threads[i].apis[n], api, api->thread_bytes)) {
                return KV_NO_MEMORY;
            }
        }
        n++;
    }
    return 0;
}

void kv_apis_open(struct kv_server *server)
{
    for (const struct kv_api_slot *slot = server->apis; slot->api; slot++) {
        if (slot->api->open) {
            slot->api->open(server);
        }
    }
    server->has_open_apis = true;
}

void kv_apis_core_turn(struct kv_server *server)
{
    for (const struct kv_api_slot *slot = server->apis; slot->api; slot++) {
        if (slot->api->core_turn) {
            slot->api->core_turn(server);
        }
    }
}

int kv_server_on_question(struct kv_server *server, struct kv_slice question, struct kv_buf *answer)
{
    for (const struct kv_api_slot *slot = server->apis; slot->api; slot++) {
        if (slot->api->question) {
            return slot->api->question(server, question, answer);
        }
    }
    return 0;
}

void kv_apis_deinit(struct kv_server *server)
{
    for (unsigned n = 0; server->apis[n].api; n++) {
        if (server->has_open_apis && server->apis[n].api->close) {
            server->apis[n].api->close(server);
        }
        for (unsigned i = 0; i < server->n_threads; i++) {
            free(server->threads[i].apis[n].state);
        }
        free(server->apis[n].state);
    }
}
