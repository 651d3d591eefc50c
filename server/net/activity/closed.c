#include "server/net/activity/closed.h"

#include "common/math/min_max.h"
#include "proto/activity/join.h"
#include "server/net/net_internal.h"

#include <math.h>
#include <string.h>

enum { CONNECTIONS_MIN = 15 }; /* ten a second; an operator's commands are fewer */

/* Returns the part of a row's sums that is left now. */
static float left_of(const struct kv_closed_row *row, uint64_t now_ms)
{
    const float ms = (float)(now_ms - kv_min_u64(row->last_ms, now_ms));

    return expf(-ms / (float)KV_CLIENT_RATE_MS);
}

/* The result has zeros after its texts, so its bytes can be compared. */
static struct kv_closed_sender sender_of(const struct kv_conn *conn)
{
    const char *name = conn->client.name ? conn->client.name : "";
    const size_t size = strnlen(name, KV_CLOSED_NAME_BYTES - sizeof "...");
    struct kv_closed_sender sender = {.api = conn->api, .identity = conn->login.identity};

    memcpy(sender.host, conn->address, kv_activity_host_size(conn->address));
    memcpy(sender.name, name, size);
    if (name[size] != '\0') {
        memcpy(sender.name + size, "...", sizeof "...");
    }
    return sender;
}

static struct kv_closed_row *row_of(struct kv_closed_row rows[KV_CLOSED_ROWS],
                                    const struct kv_closed_sender *sender,
                                    uint64_t now_ms)
{
    struct kv_closed_row *fewest = rows;
    float fewest_n = INFINITY;

    for (struct kv_closed_row *row = rows; row < rows + KV_CLOSED_ROWS; row++) {
        if (memcmp(&row->sender, sender, sizeof *sender) == 0) {
            return row;
        }
    }
    for (struct kv_closed_row *row = rows; row < rows + KV_CLOSED_ROWS && fewest_n > 0; row++) {
        const float n = row->connections * left_of(row, now_ms);

        if (n < fewest_n) {
            fewest = row;
            fewest_n = n;
        }
    }
    *fewest = (struct kv_closed_row){.sender = *sender, .first_ms = now_ms, .last_ms = now_ms};
    return fewest;
}

void kv_closed_add(struct kv_closed_row rows[KV_CLOSED_ROWS],
                   const struct kv_conn *conn,
                   const uint64_t counts[KV_CLIENT_RATES],
                   uint64_t now_ms)
{
    const struct kv_closed_sender sender = sender_of(conn);
    struct kv_closed_row *row = row_of(rows, &sender, now_ms);
    const float left = left_of(row, now_ms);

    row->connections = row->connections * left + 1;
    for (size_t i = 0; i < KV_CLIENT_RATES; i++) {
        row->sums[i] = row->sums[i] * left + (float)counts[i];
    }
    row->last_ms = kv_max_u64(row->last_ms, now_ms);
}

bool kv_closed_rates(const struct kv_closed_row *row,
                     uint64_t now_ms,
                     double ret_rates[KV_CLIENT_RATES])
{
    const float left = left_of(row, now_ms);

    for (size_t i = 0; i < KV_CLIENT_RATES; i++) {
        ret_rates[i] = (double)(row->sums[i] * left) * 1000 / (double)KV_CLIENT_RATE_MS;
    }
    return row->connections * left >= (float)CONNECTIONS_MIN;
}
