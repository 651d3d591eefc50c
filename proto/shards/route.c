#include "proto/shards/route.h"

#include "common/limits.h"
#include "common/text/quote.h"
#include "proto/bytes.h"

#include <string.h>

/* ---------------------------------------------------------------- ranges */

bool kv_prefix_slot(const struct kv_homes *homes, struct kv_slice prefix, unsigned *ret_slot)
{
    /* No home prefix holds a "{", so none continues a prefix with a tag. */
    if (!kv_homes_have(homes, prefix) && kv_slot_tag(prefix).size == 0) {
        return false;
    }
    *ret_slot = kv_slot_of(homes, prefix);
    return true;
}

/* Returns the longest prefix of all keys from start to before end. */
static struct kv_slice shared_prefix(struct kv_slice start, struct kv_slice end)
{
    size_t n = 0;

    while (n < start.size && n < end.size && start.data[n] == end.data[n]) {
        n++;
    }
    if (n < start.size && n + 1 == end.size && start.data[n] + 1 == end.data[n]) {
        do {
            n++;
        } while (n < start.size && start.data[n] == 0xff);
    }
    return kv_slice_of(start.data, n);
}

bool kv_range_slot(const struct kv_homes *homes, const Kv__KeyRange *range, unsigned *ret_slot)
{
    const struct kv_slice start = kv_slice_of_proto(range->start);
    const struct kv_slice end = kv_slice_of_proto(range->end);

    if (range->special != KV__KEY_RANGE__SPECIAL__NONE) {
        return range->special == KV__KEY_RANGE__SPECIAL__PREFIX &&
               kv_prefix_slot(homes, start, ret_slot);
    }
    if (end.size == 0 || (end.data[end.size - 1] == 0 &&
                          kv_slice_equal(start, kv_slice_of(end.data, end.size - 1)))) {
        *ret_slot = kv_slot_of(homes, start);
        return true;
    }
    return kv_prefix_slot(homes, shared_prefix(start, end), ret_slot);
}

/* ---------------------------------------------------------------- needs */

static struct kv_route in_slot(unsigned slot, struct kv_slice name)
{
    return (struct kv_route){.kind = KV_ROUTE_SLOT, .slot = slot, .name = name};
}

static struct kv_route spread_by(enum kv_spread spread, struct kv_slice name)
{
    return (struct kv_route){.kind = KV_ROUTE_SPREAD, .spread = spread, .name = name};
}

static bool begins_with(struct kv_slice name, const char *prefix)
{
    return name.size >= strlen(prefix) && memcmp(name.data, prefix, strlen(prefix)) == 0;
}

bool kv_channel_is_local(struct kv_slice name)
{
    return begins_with(name, "__keyspace@") || begins_with(name, "__keyevent@") ||
           kv_slice_equal(name, kv_slice_str("__redis__:invalidate")) ||
           kv_slice_equal(name, kv_slice_str("+switch-master"));
}

static struct kv_route route_topic(const struct kv_homes *homes, const struct kv_need *need)
{
    const struct kv_slice name = need->name;
    unsigned slot;

    if (kv_channel_is_local(name)) {
        return (struct kv_route){0};
    }
    if (need->kind == KV_NEED_TOPIC) {
        return in_slot(kv_slot_of(homes, name), name);
    }
    if (kv_prefix_slot(homes, name, &slot)) {
        return in_slot(slot, name);
    }
    return begins_with(name, "__key") ? (struct kv_route){0} : spread_by(KV_SPREAD_PATTERN, name);
}

static struct kv_route
route_range(const struct kv_homes *homes, const Kv__KeyRange *range, bool may_list)
{
    const struct kv_slice start = kv_slice_of_proto(range->start);
    unsigned slot;

    if (may_list && kv_range_lists_slots(range)) {
        return (struct kv_route){.kind = KV_ROUTE_LISTED, .name = start};
    }
    return range->slots.len == 0 && kv_range_slot(homes, range, &slot)
               ? in_slot(slot, start)
               : spread_by(KV_SPREAD_RANGE, start);
}

struct kv_route kv_need_slot(const struct kv_homes *homes, const struct kv_need *need)
{
    if (need->range) {
        return route_range(homes, need->range, true);
    }
    switch (need->kind) {
    case KV_NEED_KEY:
        return in_slot(kv_slot_of(homes, need->name), need->name);
    case KV_NEED_LEASE:
        return in_slot(KV_HOME_SLOT, need->name);
    case KV_NEED_TOPIC:
    case KV_NEED_TOPICS:
        return route_topic(homes, need);
    default:
        return (struct kv_route){0};
    }
}

/* ---------------------------------------------------------------- requests */

struct fold {
    const struct kv_homes *homes;
    bool may_list;
    struct kv_route route;
    struct kv_route *of_message; /* not NULL: takes the first plain message, and `route` none */
};

void kv_route_join(struct kv_route *route, struct kv_route next)
{
    if (next.kind == KV_ROUTE_ANY || route->kind == KV_ROUTE_SPREAD) {
        return;
    }
    if (route->kind == KV_ROUTE_ANY || next.kind == KV_ROUTE_SPREAD) {
        *route = next;
    } else if (route->kind != next.kind) {
        *route = spread_by(KV_SPREAD_RANGE, next.kind == KV_ROUTE_LISTED ? next.name : route->name);
    } else if (route->slot != next.slot) {
        route->kind = KV_ROUTE_SPREAD;
        route->spread = KV_SPREAD_SLOTS;
        route->other = next.name;
        route->other_slot = next.slot;
    }
}

static int fold_need(void *arg, const struct kv_need *need)
{
    struct fold *fold = arg;
    struct kv_route *route = &fold->route;

    if (need->kind == KV_NEED_LEASE && route->kind == KV_ROUTE_SLOT &&
        route->slot != KV_HOME_SLOT) {
        kv_route_join(route, spread_by(KV_SPREAD_LEASE, route->name));
    } else if (need->range) {
        kv_route_join(route, route_range(fold->homes, need->range, fold->may_list));
    } else {
        kv_route_join(route, kv_need_slot(fold->homes, need));
    }
    return route->kind == KV_ROUTE_SPREAD;
}

static void fold_request(struct fold *fold, const Kv__Request *request, unsigned depth);

static void fold_txn(struct fold *fold, const Kv__Txn *txn, unsigned depth)
{
    for (size_t i = 0; i < txn->n_compares; i++) {
        if (txn->compares[i]->range) {
            kv_route_join(&fold->route, route_range(fold->homes, txn->compares[i]->range, false));
        }
    }
    for (size_t i = 0; i < txn->n_then; i++) {
        fold_request(fold, txn->then[i], depth);
    }
    for (size_t i = 0; i < txn->n_otherwise; i++) {
        fold_request(fold, txn->otherwise[i], depth);
    }
}

/* Adds what the needs of rights do not tell. */
static void fold_request(struct fold *fold, const Kv__Request *request, unsigned depth)
{
    struct kv_slice name = {0};

    switch (request->command_case) {
    case KV__REQUEST__COMMAND_TXN:
        if (depth < KV_TXN_DEPTH_MAX) {
            fold_txn(fold, request->txn, depth + 1);
        }
        return;
    case KV__REQUEST__COMMAND_LEASE_GRANT:
    case KV__REQUEST__COMMAND_LEASE_KEEP_ALIVE:
    case KV__REQUEST__COMMAND_LEASE_LIST:
    case KV__REQUEST__COMMAND_TOPIC_LIST:
        kv_route_join(&fold->route, in_slot(KV_HOME_SLOT, name));
        return;
    case KV__REQUEST__COMMAND_SCRIPT:
    case KV__REQUEST__COMMAND_SCRIPT_READ:
        if (request->script->database != 0) {
            kv_route_join(&fold->route, in_slot(KV_HOME_SLOT, name));
        }
        break;
    case KV__REQUEST__COMMAND_PUBLISH:
        name = kv_slice_of_proto(request->publish->topic);
        if (fold->of_message && kv_message_is_plain(request->publish)) {
            if (fold->of_message->kind == KV_ROUTE_ANY) {
                *fold->of_message = kv_operation_slot(fold->homes, request);
            }
            return;
        }
        if (!request->publish->transient && !kv_homes_have(fold->homes, name)) {
            kv_route_join(&fold->route, spread_by(KV_SPREAD_TOPIC, name));
        }
        break;
    default:
        break;
    }
    (void)kv_command_needs(request, fold_need, fold);
}

struct kv_route kv_command_slot(const struct kv_homes *homes, const Kv__Request *request)
{
    struct fold fold = {.homes = homes,
                        .may_list = request->command_case != KV__REQUEST__COMMAND_TXN};

    fold_request(&fold, request, 0);
    return fold.route;
}

struct kv_route kv_linked_txn_slot(const struct kv_homes *homes, const Kv__Request *request)
{
    struct kv_route of_message = {0};
    struct fold fold = {.homes = homes, .of_message = &of_message};

    fold_request(&fold, request, 0);
    return fold.route.kind == KV_ROUTE_ANY ? of_message : fold.route;
}

struct kv_route kv_operation_slot(const struct kv_homes *homes, const Kv__Request *request)
{
    struct fold fold = {.homes = homes};

    fold_request(&fold, request, 0);
    return fold.route;
}

/* ---------------------------------------------------------------- words */

static const struct {
    const char *name, *before, *after;
} words[] = {
    [KV_SPREAD_SLOTS] = {.name = "slots"},
    [KV_SPREAD_CALL] = {.name = "slots"},
    [KV_SPREAD_RANGE] = {"range",
                         "the range from",
                         "has keys of several slots: use a prefix with a whole {tag}, or a home "
                         "prefix"},
    [KV_SPREAD_LEASE] = {"lease",
                         "leases exist only in the home slot, and",
                         "is outside it: give the key a home prefix, or a TTL instead"},
    [KV_SPREAD_TOPIC] = {"topic",
                         "messages are retained only in the home slot, and",
                         "is outside it: give the topic a home prefix"},
    [KV_SPREAD_PATTERN] = {"pattern",
                           "the topics that begin with",
                           "have several slots: begin the pattern with a whole {tag}, or a home "
                           "prefix"},
};

const char *kv_spread_name(enum kv_spread spread)
{
    return words[spread].name;
}

int kv_route_refuse(const struct kv_route *route, struct kv_error *ret_error)
{
    char name[KV_ERROR_MESSAGE_SIZE / 4], other[sizeof name];

    kv_quote_name(route->name, name, sizeof name);
    kv_quote_name(route->other, other, sizeof other);
    if (route->spread == KV_SPREAD_CALL) {
        return kv_error_set(
            ret_error,
            KV_SPREAD,
            "%s is in slot %u, and the script in slot %u: give all its keys the same {tag}",
            name,
            route->slot,
            route->other_slot);
    }
    if (route->spread != KV_SPREAD_SLOTS) {
        return kv_error_set(ret_error,
                            KV_SPREAD,
                            "%s %s %s",
                            words[route->spread].before,
                            name,
                            words[route->spread].after);
    }
    return kv_error_set(ret_error,
                        KV_SPREAD,
                        "%s is in slot %u, and %s in slot %u: give both the same {tag}, or send a "
                        "request for each",
                        name,
                        route->slot,
                        other,
                        route->other_slot);
}
