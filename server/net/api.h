/* An API is what one kind of client speaks. Each exports one struct kv_api, and server/apis.c lists
 * these. Nothing in server/net knows an API by name. See docs/internals/adding-a-protocol.md. */
#ifndef KV_NET_API_H
#define KV_NET_API_H

#include "server/net/detect.h"

struct kv_config;
struct kv_http2_handler;
struct kv_http_route;
struct kv_node_status;
struct kv_protocol;
struct kv_server;

#define KV_APIS_MAX 8u /* of one server: their slots are searched one by one */

/* Every member but the name may be zero. */
struct kv_api {
    const char *name; /* in the audit log, and for its own port in ports-file */
    /* Tells whether the options turn it on. NULL: it is always on. */
    bool (*is_on)(const struct kv_config *config);
    const char *off_message; /* for a client whose first bytes are for it, while it is off */
    bool is_unlisted;        /* ports-file names its port only while it is on */
    bool is_home_only; /* its clients cannot route: with shards they get home keys on shard 1 */
    bool has_brief_watches; /* none is resumed much later, so none leaves a hold on history */
    bool serves_loading;    /* its own port answers while kv_net_thread.is_loading; others wait */

    /* --- how clients reach it --- */
    /* The first API of a server has the main port. Another one gets the connections of that port
     * which begin with first_bytes, or has a port of its own. */
    const struct kv_protocol *protocol;
    enum kv_detected first_bytes;
    /* Returns the address of its own port; called only while the API is on. *ret_is_optional is
     * false at first. True: the node starts without the port if another process has it. "": none.
     */
    const char *(*listen)(const struct kv_config *config, bool *ret_is_optional);
    /* Returns the path of its Unix socket, and gives the file's mode. "": none. Only one API has
     * it. */
    const char *(*socket)(const struct kv_config *config, unsigned *ret_mode);
    /* Or it gets the requests of HTTP that it claims, on the main port. A route of HTTP/2 gets
     * whole streams, and is asked first. */
    const struct kv_http_route *route;
    const struct kv_http2_handler *http2_route;

    /* --- its state, which is zero at first: kv_api_server_state(), kv_api_thread_state() --- */
    size_t server_bytes;
    size_t thread_bytes;
    /* On the core: when the ports are bound and no thread runs yet, and when no connection is
     * left. */
    void (*open)(struct kv_server *server);
    void (*close)(struct kv_server *server);
    /* On the core, at the end of each turn of the node, before its answers leave. */
    void (*core_turn)(struct kv_server *server);
    /* On the core: as kv_node_ops.question. Only one API has it. */
    int (*question)(struct kv_server *server, struct kv_slice question, struct kv_buf *answer);
    /* On each thread, at the end of each of its turns. */
    void (*turn)(struct kv_net_thread *thread);

    /* Appends its part of /metrics, on `thread` of any server. server: the API's own. KV_TOO_LARGE,
     * KV_NO_MEMORY: of the page. */
    int (*metrics)(struct kv_buf *page,
                   const struct kv_net_thread *thread,
                   const struct kv_server *server,
                   const struct kv_node_status *status);
};

/* An API that is on, with its state. An array of these ends with a slot without an API. */
struct kv_api_slot {
    const struct kv_api *api;
    void *state;
};

/* The API must be among the slots. */
static inline void *kv_api_state(const struct kv_api_slot *slot, const struct kv_api *api)
{
    while (slot->api != api) {
        slot++;
    }
    return slot->state;
}
#define kv_api_server_state(server, api) kv_api_state((server)->apis, (api))
#define kv_api_thread_state(thread, api) kv_api_state((thread)->apis, (api))

/* --- for server.c --- */
/* Fills the slots of the server and its threads. KV_NO_MEMORY. */
int kv_apis_init(struct kv_server *server) KV_MUST_CHECK;
void kv_apis_open(struct kv_server *server);
void kv_apis_core_turn(struct kv_server *server);
/* Also after a failure of kv_apis_init(), and without kv_apis_open(). */
void kv_apis_deinit(struct kv_server *server);

#endif
