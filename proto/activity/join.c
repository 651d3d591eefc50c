#include "proto/activity/join.h"

#include "common/math/min_max.h"
#include "proto/bytes.h"

#include <math.h>
#include <stdlib.h>
#include <string.h>

/* A request costs a node about as much as so many bytes, or so much work. */
static const double REQUEST_BYTES = 1024, REQUEST_US = 10;

/* A row with its place in the order: first by `rank`, then by `score`, each descending. */
struct ranked {
    void *row;
    int rank;
    double score;
    size_t position; /* keeps the order of equal rows */
};

struct list {
    struct ranked *rows;
    size_t n;
};

/* What differs between the kinds of rows. */
struct kind {
    /* Orders rows so that those of one group are equal. NULL: each row stays apart. */
    int (*compare)(const void *a, const void *b);
    void (*add)(void *sum, const void *row);
    void (*rank)(const Kv__Activity *asked, struct ranked *ranked);
};

static const void *row_of(const void *ranked)
{
    return ((const struct ranked *)ranked)->row;
}

static int compare_bytes(ProtobufCBinaryData a, ProtobufCBinaryData b)
{
    return kv_slice_compare(kv_slice_of_proto(a), kv_slice_of_proto(b));
}

/* ---------------------------------------------------------------- clients */

size_t kv_activity_host_size(const char *address)
{
    const char *colon = strrchr(address, ':');

    return colon && !strchr(colon, ']') ? (size_t)(colon - address) : strlen(address);
}

static int compare_users(const void *a, const void *b)
{
    const Kv__ActiveClient *left = row_of(a), *right = row_of(b);

    return compare_bytes(left->user, right->user);
}

static int compare_hosts(const void *a, const void *b)
{
    const Kv__ActiveClient *left = row_of(a), *right = row_of(b);

    return strcmp(left->address, right->address);
}

static int compare_names(const void *a, const void *b)
{
    const Kv__ActiveClient *left = row_of(a), *right = row_of(b);

    return compare_bytes(left->name, right->name);
}

static int compare_protocols(const void *a, const void *b)
{
    const Kv__ActiveClient *left = row_of(a), *right = row_of(b);

    return strcmp(left->protocol, right->protocol);
}

static char *common_text(char *a, const char *b)
{
    return strcmp(a, b) == 0 ? a : (char *)(uintptr_t)protobuf_c_empty_string;
}

static void add_client(void *to, const void *row)
{
    Kv__ActiveClient *sum = to;
    const Kv__ActiveClient *client = row;

    sum->protocol = common_text(sum->protocol, client->protocol);
    sum->address = common_text(sum->address, client->address);
    sum->waits_for = common_text(sum->waits_for, client->waits_for);
    sum->name.len = compare_bytes(sum->name, client->name) == 0 ? sum->name.len : 0;
    sum->user.len = compare_bytes(sum->user, client->user) == 0 ? sum->user.len : 0;
    sum->connections += client->connections;
    sum->age_ms = kv_max_u64(sum->age_ms, client->age_ms);
    sum->idle_ms = kv_min_u64(sum->idle_ms, client->idle_ms);
    sum->requests_per_s += client->requests_per_s;
    sum->received_bytes_per_s += client->received_bytes_per_s;
    sum->sent_bytes_per_s += client->sent_bytes_per_s;
    sum->work_us_per_s += client->work_us_per_s;
    sum->memory_bytes += client->memory_bytes;
    sum->unread_bytes += client->unread_bytes;
    sum->requests += client->requests;
    sum->subscriptions += client->subscriptions;
}

static void rank_client(const Kv__Activity *asked, struct ranked *ranked)
{
    const Kv__ActiveClient *client = ranked->row;
    const double bytes = client->received_bytes_per_s + client->sent_bytes_per_s;

    switch (asked->order) {
    case KV__ACTIVITY__ORDER__BY_REQUESTS:
        ranked->score = client->requests_per_s;
        return;
    case KV__ACTIVITY__ORDER__BY_BYTES:
        ranked->score = bytes;
        return;
    case KV__ACTIVITY__ORDER__BY_WORK:
        ranked->score = client->work_us_per_s;
        return;
    case KV__ACTIVITY__ORDER__BY_MEMORY:
        ranked->score = (double)client->memory_bytes;
        return;
    case KV__ACTIVITY__ORDER__BY_AGE:
        ranked->score = (double)client->age_ms;
        return;
    default:
        break;
    }
    if (asked->group != KV__ACTIVITY__GROUP__BY_NOTHING) {
        ranked->score = (double)client->connections;
    } else if (strcmp(client->waits_for, "unread") == 0) {
        ranked->rank = 1;
        ranked->score = (double)client->unread_bytes;
    } else {
        ranked->score =
            client->requests_per_s + bytes / REQUEST_BYTES + client->work_us_per_s / REQUEST_US;
    }
}

/* Makes each client a group of its own. */
static void strip_clients(const struct list *list)
{
    for (size_t i = 0; i < list->n; i++) {
        Kv__ActiveClient *client = list->rows[i].row;
        const size_t size = kv_activity_host_size(client->address);

        client->node_id = client->id = 0;
        if (client->address[size] != '\0') {
            client->address[size] = '\0';
        }
    }
}

static struct kind kind_of_clients(Kv__Activity__Group group)
{
    struct kind kind = {.add = add_client, .rank = rank_client};

    if (group == KV__ACTIVITY__GROUP__BY_USER) {
        kind.compare = compare_users;
    } else if (group == KV__ACTIVITY__GROUP__BY_HOST) {
        kind.compare = compare_hosts;
    } else if (group == KV__ACTIVITY__GROUP__BY_NAME) {
        kind.compare = compare_names;
    } else if (group == KV__ACTIVITY__GROUP__BY_PROTOCOL) {
        kind.compare = compare_protocols;
    }
    return kind;
}

/* ---------------------------------------------------------------- slow requests */

static void rank_slow(const Kv__Activity *asked, struct ranked *ranked)
{
    const Kv__SlowRequest *slow = ranked->row;
    const double work_us = (double)(slow->apply_us + slow->reply_us);

    switch (asked->order) {
    case KV__ACTIVITY__ORDER__BY_BYTES:
        ranked->score = (double)(slow->request_bytes + slow->reply_bytes);
        return;
    case KV__ACTIVITY__ORDER__BY_WORK:
        ranked->score = work_us;
        return;
    case KV__ACTIVITY__ORDER__BY_AGE:
        ranked->score = -(double)slow->age_ms;
        return;
    case KV__ACTIVITY__ORDER__BY_TIME:
        ranked->score = (double)slow->total_us;
        return;
    default:
        ranked->rank = slow->is_cause;
        ranked->score = slow->is_cause ? work_us : (double)slow->total_us;
    }
}

/* ---------------------------------------------------------------- hot keys */

/* Hidden keys may differ, so each stays apart. */
static int compare_keys(const void *a, const void *b)
{
    const Kv__KeyShown *left = ((const Kv__HotKey *)row_of(a))->key;
    const Kv__KeyShown *right = ((const Kv__HotKey *)row_of(b))->key;
    const int order = left->is_topic - right->is_topic;

    if (left->is_hidden != right->is_hidden) {
        return left->is_hidden - right->is_hidden;
    }
    if (left->is_hidden) {
        return ((uintptr_t)left > (uintptr_t)right) - ((uintptr_t)left < (uintptr_t)right);
    }
    return order != 0 ? order : compare_bytes(left->key, right->key);
}

static void add_key(void *to, const void *row)
{
    Kv__HotKey *sum = to;
    const Kv__HotKey *hot = row;

    sum->reads_per_s += hot->reads_per_s;
    sum->writes_per_s += hot->writes_per_s;
    sum->bytes_per_s += hot->bytes_per_s;
    sum->work_us_per_s += hot->work_us_per_s;
    sum->error_per_s = hypot(sum->error_per_s, hot->error_per_s);
}

static void rank_key(const Kv__Activity *asked, struct ranked *ranked)
{
    const Kv__HotKey *hot = ranked->row;

    switch (asked->order) {
    case KV__ACTIVITY__ORDER__BY_READS:
        ranked->score = hot->reads_per_s;
        return;
    case KV__ACTIVITY__ORDER__BY_WRITES:
        ranked->score = hot->writes_per_s;
        return;
    case KV__ACTIVITY__ORDER__BY_BYTES:
        ranked->score = hot->bytes_per_s;
        return;
    case KV__ACTIVITY__ORDER__BY_WORK:
        ranked->score = hot->work_us_per_s;
        return;
    default:
        ranked->score = hot->reads_per_s + hot->writes_per_s;
    }
}

/* ---------------------------------------------------------------- lists */

enum { NODES, CLIENTS, SLOW, KEYS, PREFIXES, LISTS };

/* A repeated field of messages. */
struct field {
    void ***rows;
    size_t *n;
};

static struct field field_of(Kv__ActivityResult *result, unsigned which)
{
    const struct field fields[LISTS] = {
        [NODES] = {(void ***)&result->nodes, &result->n_nodes},
        [CLIENTS] = {(void ***)&result->clients, &result->n_clients},
        [SLOW] = {(void ***)&result->slow_requests, &result->n_slow_requests},
        [KEYS] = {(void ***)&result->keys, &result->n_keys},
        [PREFIXES] = {(void ***)&result->prefixes, &result->n_prefixes},
    };

    return fields[which];
}

/* Returns the rows of all parts. Its `rows` are NULL without memory. */
static struct list
collect(struct kv_arena *arena, Kv__ActivityResult *const *parts, size_t n_parts, unsigned which)
{
    struct list list = {};
    size_t n = 1;

    for (size_t i = 0; i < n_parts; i++) {
        n += *field_of(parts[i], which).n;
    }
    list.rows = kv_arena_alloc(arena, n * sizeof *list.rows);
    for (size_t i = 0; i < n_parts && list.rows; i++) {
        const struct field field = field_of(parts[i], which);

        for (size_t k = 0; k < *field.n; k++) {
            void *row = (*field.rows)[k];

            /* A hot key without its key can come only from a faulty server. */
            if (which < KEYS || ((const Kv__HotKey *)row)->key) {
                list.rows[list.n] = (struct ranked){.row = row, .position = list.n};
                list.n++;
            }
        }
    }
    return list;
}

static void group(struct list *list, const struct kind *kind)
{
    size_t n = 0;

    qsort(list->rows, list->n, sizeof *list->rows, kind->compare);
    for (size_t i = 0; i < list->n; i++) {
        if (n > 0 && kind->compare(&list->rows[n - 1], &list->rows[i]) == 0) {
            kind->add(list->rows[n - 1].row, list->rows[i].row);
        } else {
            list->rows[n++] = list->rows[i];
        }
    }
    list->n = n;
}

static int compare_ranks(const void *a, const void *b)
{
    const struct ranked *left = a, *right = b;

    if (left->rank != right->rank) {
        return right->rank - left->rank;
    }
    if (left->score < right->score || left->score > right->score) {
        return left->score < right->score ? 1 : -1;
    }
    return (left->position > right->position) - (left->position < right->position);
}

static void order(const Kv__Activity *asked, struct list *list, unsigned which)
{
    const struct kind kinds[LISTS] = {
        [CLIENTS] = kind_of_clients(asked->group),
        [SLOW] = {.rank = rank_slow},
        [KEYS] = {compare_keys, add_key, rank_key},
        [PREFIXES] = {compare_keys, add_key, rank_key},
    };
    const struct kind *kind = &kinds[which];

    if (which == CLIENTS && kind->compare) {
        strip_clients(list);
    }
    if (kind->compare) {
        group(list, kind);
    }
    for (size_t i = 0; i < list->n; i++) {
        kind->rank(asked, &list->rows[i]);
    }
    qsort(list->rows, list->n, sizeof *list->rows, compare_ranks);
    list->n = kv_min_size(list->n, asked->limit != 0 ? asked->limit : KV_ACTIVITY_ROWS_DEFAULT);
}

int kv_activity_join(struct kv_arena *arena,
                     const Kv__Activity *asked,
                     Kv__ActivityResult *const *parts,
                     size_t n_parts,
                     Kv__ActivityResult *ret_result)
{
    Kv__ActivityResult result = KV__ACTIVITY_RESULT__INIT;

    for (unsigned which = 0; which < LISTS; which++) {
        const struct field field = field_of(&result, which);
        struct list list = collect(arena, parts, n_parts, which);

        if (list.rows && which != NODES) {
            order(asked, &list, which);
        }
        *field.rows = list.rows ? kv_arena_alloc(arena, (list.n + 1) * sizeof(void *)) : NULL;
        if (!*field.rows) {
            return KV_NO_MEMORY;
        }
        for (; *field.n < list.n; ++*field.n) {
            (*field.rows)[*field.n] = list.rows[*field.n].row;
        }
    }
    for (size_t i = 0; i < n_parts; i++) {
        result.selected += parts[i]->selected;
        result.older += parts[i]->older;
        result.requests_per_s += parts[i]->requests_per_s;
        result.samples += parts[i]->samples;
        result.wait_ms = (uint32_t)kv_max_u64(result.wait_ms, parts[i]->wait_ms);
    }
    *ret_result = result;
    return 0;
}
