#include "server/net/activity/clients.h"

#include "common/budget.h"
#include "common/inline.h"
#include "common/log.h"
#include "common/math/min_max.h"
#include "proto/bytes.h"
#include "server/net/calls/calls.h"
#include "server/net/net_internal.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

enum { SILENT_MS = 2000 }; /* the rates of an idle client are then 0 */

/* The words of ActiveClient.waits_for. */
enum wait { NOTHING, UNREAD, RATE_LIMIT, MEMORY, LOGIN, BLOCKED, REPLY, EVENTS };
static const char *const wait_names[] = {
    "", "unread", "rate-limit", "memory", "login", "blocked", "reply", "events"};

#define SHOW(field, value) atomic_store_explicit(&(field), value, memory_order_relaxed)
#define SHOWN(field) atomic_load_explicit(&(field), memory_order_relaxed)

static struct kv_activity *activity_of(const struct kv_conn *conn)
{
    return conn->thread->server->activity;
}

struct counts {
    uint64_t of[KV_CLIENT_RATES];
};

/* Returns the counts since the last tick. */
static struct counts counts_of(const struct kv_conn *conn)
{
    const struct kv_client_record *client = &conn->client;

    return (struct counts){{[KV_RATE_REQUESTS] = client->requests,
                            [KV_RATE_RECEIVED] = client->received_bytes,
                            [KV_RATE_SENT] = conn->sent_bytes - client->sent_bytes_at_tick,
                            [KV_RATE_WORK] = ((uint64_t)client->work << KV_TICK_SHIFT) / 1000}};
}

/* ---------------------------------------------------------------- life */

void kv_client_init(struct kv_conn *conn)
{
    const uint64_t node_id = conn->thread->server->activity->node_id;
    const uint64_t number = atomic_fetch_add(&activity_of(conn)->n_clients, 1) + 1;

    conn->client.id = number << KV_CLIENT_NODE_BITS | node_id % (1u << KV_CLIENT_NODE_BITS);
    conn->client.ticked_ms = conn->opened_ms;
    kv_client_refresh(conn);
}

void kv_client_enter(struct kv_conn *conn)
{
    SHOW(conn->client.read_ms, conn->opened_ms);
    kv_client_note_buffers(conn);
    kv_activity_lock(activity_of(conn));
    kv_dlist_append(&activity_of(conn)->clients, &conn->client.link);
    kv_activity_unlock(activity_of(conn));
    KV_LOG(DEBUG, "net", "client_opened", "id=%" PRIu64 " from=%s", conn->client.id, conn->address);
}

struct kv_client_texts kv_client_texts_of(const struct kv_conn *conn)
{
    const char *name = conn->client.name ? conn->client.name : "";
    const char *user = kv_activity_user(conn->thread->login.directory, conn->login.identity);
    struct kv_client_texts texts;

    kv_activity_escape(kv_slice_str(name), texts.name, sizeof texts.name);
    kv_activity_escape(kv_slice_str(user), texts.user, sizeof texts.user);
    return texts;
}

static void log_closing(const struct kv_conn *conn)
{
    const struct kv_client_record *client = &conn->client;
    const struct kv_client_texts texts = kv_client_texts_of(conn);

    KV_LOG(DEBUG,
           "net",
           "client_closed",
           "id=%" PRIu64 " from=%s protocol=%s name=\"%s\" user=\"%s\" age_ms=%" PRIu64
           " sent_bytes=%" PRIu64 " killed=%d",
           client->id,
           conn->address,
           conn->api->name,
           texts.name,
           texts.user,
           uv_now(conn->thread->loop) - conn->opened_ms,
           conn->sent_bytes,
           client->is_killed);
}

void kv_client_leave(struct kv_conn *conn)
{
    const struct counts counts = counts_of(conn);
    bool was_listed;

    kv_activity_lock(activity_of(conn));
    was_listed = kv_dlink_is_linked(&conn->client.link);
    if (was_listed) {
        kv_dlist_remove(&activity_of(conn)->clients, &conn->client.link);
    }
    if (was_listed && counts.of[KV_RATE_REQUESTS] > 0 && !conn->client.is_killed) {
        kv_closed_add(activity_of(conn)->closed, conn, counts.of, uv_now(conn->thread->loop));
    }
    kv_activity_unlock(activity_of(conn));
    if (was_listed && kv_log_level() == KV_LOG_DEBUG) {
        log_closing(conn);
    }
}

static int64_t bytes_of_name(const char *name)
{
    return name ? (int64_t)strlen(name) + 1 : 0;
}

void kv_client_deinit(struct kv_conn *conn)
{
    kv_budget_charge(KV_BUDGET_CONNECTIONS, -bytes_of_name(conn->client.name));
    free(conn->client.name);
}

/* ---------------------------------------------------------------- what its thread notes */

void kv_client_set_name(struct kv_conn *conn, struct kv_slice name)
{
    char *former = conn->client.name;
    char *copy = name.size > 0
                     ? strndup((const char *)name.data, kv_min_size(name.size, KV_NAME_BYTES_MAX))
                     : NULL;

    conn->client.has_name = true;
    kv_activity_lock(activity_of(conn));
    conn->client.name = copy;
    kv_activity_unlock(activity_of(conn));
    kv_budget_charge(KV_BUDGET_CONNECTIONS, bytes_of_name(copy) - bytes_of_name(former));
    free(former);
}

static KV_APART void change_api(struct kv_conn *conn)
{
    size_t i = 0;

    while (conn->thread->apis[i].api != conn->api) {
        i++;
    }
    conn->client.stats = &conn->thread->activity.protocols[i];
    SHOW(conn->client.api, conn->api);
}

KV_INLINE void kv_client_refresh(struct kv_conn *conn)
{
    SHOW(conn->client.identity, conn->login.identity);
    if (SHOWN(conn->client.api) != conn->api) {
        change_api(conn);
    }
}

KV_INLINE void kv_client_count_requests(struct kv_conn *conn, uint64_t n)
{
    kv_client_refresh(conn);
    conn->client.requests += (uint32_t)n;
    kv_stats_add(&conn->client.stats->requests, n);
}

/* Each buffer has a limit far below 4 GiB. */
KV_INLINE void kv_client_note_buffers(struct kv_conn *conn)
{
    struct kv_client_buffers *buffers = &conn->client.buffers;
    const uint32_t output_bytes = (uint32_t)kv_conn_unread_bytes(conn);

    SHOW(buffers->input_bytes, (uint32_t)(conn->in.size - conn->in_start));
    SHOW(buffers->input_free_bytes, (uint32_t)(conn->in.capacity - conn->in.size));
    SHOW(buffers->output_bytes, output_bytes);
    SHOW(buffers->output_room_bytes, (uint32_t)conn->out.small.capacity);
    if (output_bytes > SHOWN(buffers->output_peak_bytes)) {
        SHOW(buffers->output_peak_bytes, output_bytes);
    }
    SHOW(buffers->total_bytes,
         (uint32_t)(conn->protocol->conn_bytes + conn->in.capacity + conn->protocol_bytes) +
             output_bytes);
}

/* A client that reads much may have a backlog at one tick, but seldom at two in a row. */
static enum wait find_wait(struct kv_conn *conn)
{
    const bool had_backlog = conn->client.had_backlog;
    const size_t n_requests = conn->n_requests - conn->n_subscriptions;

    conn->client.had_backlog =
        conn->write_under_way || (conn->calls && conn->calls->unsent_bytes > 0 && !conn->dirty);
    if (had_backlog && conn->client.had_backlog) {
        return UNREAD;
    }
    if (conn->usage.queue) {
        return RATE_LIMIT;
    }
    if (conn->memory.is_slowed || conn->memory.place == KV_PLACE_AWAITED) {
        return MEMORY;
    }
    if (conn->login.attempt) {
        return LOGIN;
    }
    if (n_requests > 0) {
        return conn->memory.n_requests == 0 && !conn->calls ? BLOCKED : REPLY;
    }
    return conn->n_subscriptions > 0 ? EVENTS : NOTHING;
}

static void update_rates(struct kv_conn *conn, uint64_t now_ms)
{
    struct kv_client_record *client = &conn->client;
    const struct counts counts = counts_of(conn);
    const bool is_silent = now_ms - conn->read_ms > SILENT_MS && conn->n_requests == 0;
    const float ms = (float)(now_ms - client->ticked_ms);
    const float span_ms = (float)kv_min_u64(now_ms - conn->opened_ms, KV_CLIENT_RATE_MS);
    const float weight = ms < span_ms ? ms / span_ms : 1;

    for (size_t i = 0; i < KV_CLIENT_RATES; i++) {
        const float rate =
            SHOWN(client->rates[i]) * (1 - weight) + (float)counts.of[i] * 1000 / ms * weight;

        SHOW(client->rates[i], rate < 0.05f || (is_silent && counts.of[i] == 0) ? 0 : rate);
    }
    client->requests = client->work = 0;
    client->received_bytes = 0;
    client->sent_bytes_at_tick = conn->sent_bytes;
    client->ticked_ms = now_ms;
}

void kv_client_tick(struct kv_conn *conn, uint64_t now_ms)
{
    enum { YOUNG_MS = 100 }; /* its first requests would give a rate that it does not have */
    struct kv_client_record *client = &conn->client;
    const size_t unsent_bytes = conn->calls ? conn->calls->unsent_bytes : 0;

    if (now_ms - client->ticked_ms >= YOUNG_MS) {
        update_rates(conn, now_ms);
    }
    kv_client_refresh(conn);
    kv_client_note_buffers(conn);
    SHOW(client->waits_for, (uint8_t)find_wait(conn));
    SHOW(client->held_bytes, (uint32_t)(conn->memory.request_bytes + unsent_bytes));
    SHOW(client->unread_bytes, (uint32_t)(kv_conn_unread_bytes(conn) + unsent_bytes));
    SHOW(client->n_requests, (uint32_t)(conn->n_requests - conn->n_subscriptions));
    SHOW(client->n_subscriptions, (uint32_t)conn->n_subscriptions);
}

/* ---------------------------------------------------------------- on the core */

/* A row with the texts that may change or go after the lock is released. */
struct row {
    Kv__ActiveClient client;
    char texts[];
};

static uint64_t ms_since(uint64_t then_ms, uint64_t now_ms)
{
    return now_ms - kv_min_u64(then_ms, now_ms);
}

/* NULL: no memory. */
static Kv__ActiveClient *new_row(const struct kv_activity *activity,
                                 const struct kv_client_names *names,
                                 struct kv_arena *arena)
{
    const size_t address_size = strlen(names->address) + 1;
    struct row *row = kv_arena_alloc(arena, sizeof *row + address_size + names->name.size);
    Kv__ActiveClient *client;

    if (!row) {
        return NULL;
    }
    client = &row->client;
    kv__active_client__init(client);
    client->node_id = activity->node_id;
    client->id = names->id;
    client->protocol = (char *)(uintptr_t)names->protocol;
    client->address = memcpy(row->texts, names->address, address_size);
    client->name = kv_proto_of(
        memcpy(row->texts + address_size, names->name.data, names->name.size), names->name.size);
    client->user = kv_proto_of_slice(names->user);
    return client;
}

/* NULL: no memory. */
static Kv__ActiveClient *make_row(const struct kv_conn *conn,
                                  const struct kv_client_names *names,
                                  uint64_t now_ms,
                                  struct kv_arena *arena)
{
    const struct kv_client_record *record = &conn->client;
    Kv__ActiveClient *client = new_row(activity_of(conn), names, arena);

    if (!client) {
        return NULL;
    }
    client->waits_for = (char *)(uintptr_t)wait_names[SHOWN(record->waits_for)];
    client->connections = 1;
    client->age_ms = ms_since(conn->opened_ms, now_ms);
    client->idle_ms = ms_since(SHOWN(record->read_ms), now_ms);
    client->requests_per_s = (double)SHOWN(record->rates[KV_RATE_REQUESTS]);
    client->received_bytes_per_s = (double)SHOWN(record->rates[KV_RATE_RECEIVED]);
    client->sent_bytes_per_s = (double)SHOWN(record->rates[KV_RATE_SENT]);
    client->work_us_per_s = (double)SHOWN(record->rates[KV_RATE_WORK]);
    client->memory_bytes = (uint64_t)SHOWN(record->buffers.total_bytes) + SHOWN(record->held_bytes);
    client->unread_bytes = SHOWN(record->unread_bytes);
    client->requests = SHOWN(record->n_requests);
    client->subscriptions = SHOWN(record->n_subscriptions);
    return client;
}

/* Under the lock. A kill does not depend on the memory for its rows. */
static int select_clients(struct kv_server *server,
                          const Kv__Activity *asked,
                          const struct kv_conn *asker,
                          struct kv_arena *arena,
                          Kv__ActivityResult *result)
{
    const struct kv_directory *directory = kv_logins_directory(server->logins);
    const uint64_t now_ms = uv_now(server->options.loop);
    const size_t n_max =
        server->connections + (server->companion ? server->companion->connections : 0);
    int status = 0;

    result->clients = kv_arena_alloc(arena, (n_max + KV_CLOSED_ROWS) * sizeof *result->clients);
    KV_DLIST_FOR_EACH (conn, &server->activity->clients, struct kv_conn, client.link) {
        struct kv_client_record *record = &conn->client;
        const struct kv_client_names names = {
            .id = record->id,
            .protocol = SHOWN(record->api)->name,
            .address = conn->address,
            .name = kv_slice_str(record->name ? record->name : ""),
            .user = kv_slice_str(kv_activity_user(directory, SHOWN(record->identity)))};
        Kv__ActiveClient *row;

        if (record->is_killed || (asked->kill && conn == asker) ||
            !kv_activity_selects(asked, &names)) {
            continue;
        }
        result->selected++;
        if (asked->kill) {
            record->is_killed = true;
        }
        row = result->clients && result->n_clients < n_max ? make_row(conn, &names, now_ms, arena)
                                                           : NULL;
        if (row) {
            result->clients[result->n_clients++] = row;
        } else if (!asked->kill) {
            status = KV_NO_MEMORY;
        }
    }
    return status;
}

/* Under the lock. The result has room for the rows. */
static int add_closed(struct kv_server *server,
                      const Kv__Activity *asked,
                      struct kv_arena *arena,
                      Kv__ActivityResult *result)
{
    const struct kv_directory *directory = kv_logins_directory(server->logins);
    const uint64_t now_ms = uv_now(server->options.loop);

    for (size_t i = 0; i < KV_CLOSED_ROWS; i++) {
        const struct kv_closed_row *row = &server->activity->closed[i];
        const struct kv_client_names names = {
            .protocol = row->sender.api ? row->sender.api->name : "",
            .address = row->sender.host,
            .name = kv_slice_str(row->sender.name),
            .user = kv_slice_str(kv_activity_user(directory, row->sender.identity))};
        double rates[KV_CLIENT_RATES];
        Kv__ActiveClient *client;

        if (!kv_closed_rates(row, now_ms, rates) || !kv_activity_selects(asked, &names)) {
            continue;
        }
        client = result->clients ? new_row(server->activity, &names, arena) : NULL;
        if (!client) {
            return KV_NO_MEMORY;
        }
        client->waits_for = (char *)(uintptr_t) "closed";
        client->age_ms = ms_since(row->first_ms, now_ms);
        client->idle_ms = ms_since(row->last_ms, now_ms);
        client->requests_per_s = rates[KV_RATE_REQUESTS];
        client->received_bytes_per_s = rates[KV_RATE_RECEIVED];
        client->sent_bytes_per_s = rates[KV_RATE_SENT];
        client->work_us_per_s = rates[KV_RATE_WORK];
        result->clients[result->n_clients++] = client;
    }
    return 0;
}

int kv_clients_fill(struct kv_server *server,
                    const Kv__Activity *asked,
                    const struct kv_conn *asker,
                    struct kv_arena *arena,
                    Kv__ActivityResult *result)
{
    int status;

    kv_activity_lock(server->activity);
    status = select_clients(server, asked, asker, arena, result);
    if (status == 0 && !asked->kill) {
        status = add_closed(server, asked, arena, result);
    }
    kv_activity_unlock(server->activity);
    return status;
}
