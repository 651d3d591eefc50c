/* The load of connections that close before a tick has seen it, as those of a client that connects
 * for each request. It is summed by host, protocol, name and user. All functions need the lock of
 * struct kv_activity. */
#ifndef KV_NET_ACTIVITY_CLOSED_H
#define KV_NET_ACTIVITY_CLOSED_H

#include "common/text/open_to.h"
#include "server/net/activity/clients.h"

enum { KV_CLOSED_ROWS = 32, KV_CLOSED_NAME_BYTES = 64 };

struct kv_closed_sender {
    const struct kv_api *api; /* NULL: the row is free */
    uint64_t identity;
    char host[KV_SOCKET_ADDRESS_TEXT_BYTES];
    char name[KV_CLOSED_NAME_BYTES]; /* cut, with a mark */
};

/* Its sums decay with KV_CLIENT_RATE_MS. */
struct kv_closed_row {
    struct kv_closed_sender sender;
    uint64_t first_ms, last_ms;
    float connections;
    float sums[KV_CLIENT_RATES];
};

/* A new sender replaces the one that has closed the fewest. */
void kv_closed_add(struct kv_closed_row rows[KV_CLOSED_ROWS],
                   const struct kv_conn *conn,
                   const uint64_t counts[KV_CLIENT_RATES],
                   uint64_t now_ms);
/* Gives the rates of a row. False: it is free, or its sender closes too few connections to matter.
 */
bool kv_closed_rates(const struct kv_closed_row *row,
                     uint64_t now_ms,
                     double ret_rates[KV_CLIENT_RATES]);

#endif
