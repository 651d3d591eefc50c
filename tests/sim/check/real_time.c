/* Answers against the times at which they were asked for and given. */
#include "tests/sim/check/calls.h"

#include "common/assert.h"
#include "tests/sim/check/checkers.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>

struct moment {
    uint64_t time_ns;
    bool is_return; /* returns come last of a moment */
    struct history_call *call;
};

static int by_time(const void *a, const void *b)
{
    const struct moment *first = a;
    const struct moment *second = b;

    if (first->time_ns != second->time_ns) {
        return first->time_ns < second->time_ns ? -1 : 1;
    }
    return first->is_return - second->is_return;
}

static bool has_order(const struct history_call *call)
{
    return call->is_explained && !call->serializable && call->cls != KV_COMMAND_STREAM &&
           call->status != KV_UNSUPPORTED; /* which no other node was asked for */
}

/* The revision in the past that a read asked for; 0: none. */
static int64_t past_of(const struct history_call *call)
{
    Kv__Request *request;
    const ProtobufCFieldDescriptor *field, *asked;
    int64_t revision = 0;

    if (call->cls != KV_COMMAND_READ || call->serializable || call->status != 0) {
        return 0;
    }
    request = kv__request__unpack(NULL, call->request.size, call->request.data);
    KV_ASSERT(request);
    field =
        protobuf_c_message_descriptor_get_field(&kv__request__descriptor, request->command_case);
    asked = protobuf_c_message_descriptor_get_field_by_name(field->descriptor, "at_revision");
    if (asked) {
        const uint8_t *body = *(uint8_t *const *)(const void *)((uint8_t *)request + field->offset);

        memcpy(&revision, body + asked->offset, sizeof revision);
    }
    kv__request__free_unpacked(request, NULL);
    return revision;
}

/* The oldest revision that an answered compaction left; 0: it is none. */
static int64_t oldest_of(const struct history_call *call)
{
    Kv__Reply *reply = call->status == 0 && call->cls == KV_COMMAND_WRITE
                           ? kv__reply__unpack(NULL, call->reply.size, call->reply.data)
                           : NULL;
    int64_t oldest = reply && reply->result_case == KV__REPLY__RESULT_COMPACT
                         ? reply->compact->oldest_revision
                         : 0;

    if (reply) {
        kv__reply__free_unpacked(reply, NULL);
    }
    return oldest;
}

/* Returns the lowest revision that an answered write has made, other than by a raise. */
static int64_t first_written(const struct history *history)
{
    int64_t first = INT64_MAX;

    for (size_t i = 0; i < history->n_calls; i++) {
        const struct history_call *call = &history->calls[i];

        if (call->n_effects > 0 && call->has_reply && call->status == 0 && call->revision < first &&
            oldest_of(call) == 0) {
            first = call->revision;
        }
    }
    return first;
}

struct order {
    const struct history *history;
    struct checkers *checkers;
    int64_t known;    /* newest revision that was told so far */
    int64_t oldest;   /* that a compaction told */
    int64_t written;  /* see first_written() */
    int64_t *floors;  /* by call: what was known when it was asked */
    int64_t *oldests; /* likewise */
};

static void check_return(struct order *order, const struct history_call *call)
{
    size_t number = (size_t)(call - order->history->calls);
    int64_t oldest = oldest_of(call);
    int64_t past = order->oldests[number] > 0 ? past_of(call) : 0;

    if (call->revision < order->floors[number]) {
        checkers_fail(order->checkers,
                      "stale: %s of client %u was answered at revision %" PRId64
                      ", revision %" PRId64 " was known when it was asked",
                      history_call_name(call),
                      call->client,
                      call->revision,
                      order->floors[number]);
    }
    /* After a raise of the empty store, the first revision is as readable as the raised one. */
    if (past > 0 && past < order->oldests[number] &&
        (past > KV_REVISION_FIRST || order->written <= order->oldests[number])) {
        checkers_fail(order->checkers,
                      "%s of client %u was answered from revision %" PRId64
                      ", before it was asked a compaction had left %" PRId64,
                      history_call_name(call),
                      call->client,
                      past,
                      order->oldests[number]);
    }
    order->known = call->revision > order->known ? call->revision : order->known;
    order->oldest = oldest > order->oldest ? oldest : order->oldest;
}

void history_check_real_time(struct history *history, struct checkers *checkers)
{
    struct moment *moments = malloc((2 * history->n_calls + 1) * sizeof *moments);
    struct order order = {
        .history = history, .checkers = checkers, .written = first_written(history)};
    size_t n = 0;

    order.floors = calloc(history->n_calls + 1, sizeof *order.floors);
    order.oldests = calloc(history->n_calls + 1, sizeof *order.oldests);
    KV_ASSERT(moments && order.floors && order.oldests);
    for (size_t i = 0; i < history->n_calls; i++) {
        struct history_call *call = &history->calls[i];

        if (has_order(call)) {
            moments[n++] = (struct moment){call->called_ns, false, call};
            moments[n++] = (struct moment){call->returned_ns, true, call};
        }
    }
    qsort(moments, n, sizeof *moments, by_time);
    for (size_t i = 0; i < n; i++) {
        size_t number = (size_t)(moments[i].call - history->calls);

        if (moments[i].is_return) {
            check_return(&order, moments[i].call);
        } else {
            order.floors[number] = order.known;
            order.oldests[number] = order.oldest;
        }
    }
    free(moments);
    free(order.floors);
    free(order.oldests);
}
