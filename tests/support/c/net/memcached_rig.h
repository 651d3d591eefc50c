/* A client of the memcached front over a real machine. It runs each command to its end, as a
 * connection does. */
#ifndef KV_TESTS_SUPPORT_MEMCACHED_RIG_H
#define KV_TESTS_SUPPORT_MEMCACHED_RIG_H

#include "common/assert.h"
#include "proto/commands.h"
#include "server/api/memcached/commands/memcached.h"
#include "server/machine/machine.h"

enum { MEMCACHED_RIG_UNIX_S = 1800000000, MEMCACHED_RIG_BYTES = 256 * 1024 * 1024 };

struct memcached_rig {
    struct kv_machine *machine;
    uint64_t log_index;
    int64_t cluster_time_ms;
    struct kv_memcached_host host;
    struct kv_memcached_reader reader;
    struct kv_arena arena;
    struct kv_buf out;
    struct kv_memcached_call *call; /* the last one */
    size_t n_requests;
    Kv__Code refusal; /* not OK: the reply to each request, which the machine does not see */
    bool groups;      /* commands go in groups where they may */
};

static inline void memcached_rig_ignore(void *arg, Kv__Reply *reply)
{
    (void)arg;
    KV_ASSERT(reply->code == KV__CODE__OK);
}

static inline void
memcached_rig_apply(struct memcached_rig *rig, const Kv__Request *request, kv_machine_reply_fn fn)
{
    KV_ASSERT(kv_machine_begin(
                  rig->machine, ++rig->log_index, KV_MACHINE_VERSION, rig->cluster_time_ms) == 0);
    if (request) {
        kv_machine_execute(rig->machine, request, fn, rig);
    }
    kv_machine_end(rig->machine);
}

static inline void memcached_rig_open(struct memcached_rig *rig)
{
    char name[] = "epoch";
    Kv__Request request = KV__REQUEST__INIT;
    Kv__ConfigSet set = KV__CONFIG_SET__INIT;

    *rig = (struct memcached_rig){.host = {.prefix = kv_slice_str("c/"),
                                           .value_bytes = 1000,
                                           .work_elements = 8,
                                           .ttl_max_ms = KV_TTL_MAX_MS,
                                           .unix_ms = MEMCACHED_RIG_UNIX_S * UINT64_C(1000)}};
    KV_ASSERT(kv_machine_open(&rig->machine) == 0);
    kv_arena_init(&rig->arena, MEMCACHED_RIG_BYTES);
    kv_buf_init(&rig->out, MEMCACHED_RIG_BYTES);
    set.name = name;
    set.value = rig->host.epoch_ms = rig->host.unix_ms;
    request.command_case = KV__REQUEST__COMMAND_CONFIG_SET;
    request.config_set = &set;
    memcached_rig_apply(rig, &request, memcached_rig_ignore);
}

static inline void memcached_rig_close(struct memcached_rig *rig)
{
    kv_buf_deinit(&rig->out);
    kv_arena_deinit(&rig->arena);
    kv_machine_close(rig->machine);
}

static inline void memcached_rig_render(void *arg, Kv__Reply *reply)
{
    struct memcached_rig *rig = arg;

    KV_ASSERT(kv_memcached_render(rig->call, reply, &rig->out) == 0);
}

/* Each request of the front must be valid. */
static inline void memcached_rig_ask(struct memcached_rig *rig)
{
    const Kv__Request *request = rig->call->request;
    char message[] = "two\r\nlines";
    Kv__Reply refusal = KV__REPLY__INIT;
    struct kv_error error;

    rig->n_requests++;
    KV_ASSERT(kv_command_validate(request, kv_machine_settings_of(rig->machine), &error) == 0);
    if (rig->refusal != KV__CODE__OK) {
        refusal.code = rig->refusal;
        refusal.message = message;
        memcached_rig_render(rig, &refusal);
    } else if (kv_command_classify(request) == KV_COMMAND_READ) {
        kv_machine_read(rig->machine, request, memcached_rig_render, rig);
    } else {
        memcached_rig_apply(rig, request, memcached_rig_render);
    }
}

static inline void memcached_rig_run(struct memcached_rig *rig, struct kv_memcached_call *call)
{
    const size_t before = rig->out.size;

    rig->call = call;
    if (call->action != KV_MEMCACHED_ASK) {
        KV_ASSERT(kv_buf_append(&rig->out, call->answer.data, call->answer.size) == 0);
        return;
    }
    for (memcached_rig_ask(rig); rig->call->outcome == KV_MEMCACHED_GOES_ON;
         memcached_rig_ask(rig)) {
        const struct kv_slice bytes = {rig->out.size > before ? rig->out.data + before : NULL,
                                       rig->out.size - before};

        rig->call = kv_memcached_continue(rig->call, &rig->host, bytes, &rig->arena);
        KV_ASSERT(rig->call);
        rig->out.size = before;
    }
    while (rig->call->outcome == KV_MEMCACHED_PARTIAL) {
        rig->call = kv_memcached_continue(rig->call, &rig->host, kv_slice_of(NULL, 0), &rig->arena);
        KV_ASSERT(rig->call);
        memcached_rig_ask(rig);
    }
    if (call->outcome == KV_MEMCACHED_FAILED && call->is_partial) {
        kv_memcached_abandon(&rig->reader);
    }
}

static inline void memcached_rig_run_group(struct memcached_rig *rig,
                                           struct kv_memcached_call *const *calls,
                                           uint32_t n)
{
    struct kv_memcached_call *group = kv_memcached_group(calls, n, &rig->host, &rig->arena);

    KV_ASSERT(group);
    memcached_rig_run(rig, group);
    if (group->outcome == KV_MEMCACHED_SPLIT) {
        kv_memcached_ungroup(group);
        for (uint32_t i = 0; i < n; i++) {
            memcached_rig_run(rig, calls[i]);
        }
    }
}

/* Gives the front the input, `step` bytes more each time. The answers replace rig->out. */
static inline void memcached_rig_feed(struct memcached_rig *rig, struct kv_slice in, size_t step)
{
    struct kv_memcached_call *calls[KV_PIPELINE_GROUP_MAX];
    uint32_t n = 0;
    size_t start = 0;
    size_t end = 0;
    bool is_over = false;

    kv_buf_clear(&rig->out);
    rig->host.is_binary = kv_memcached_is_binary(in);
    while (!is_over) {
        struct kv_memcached_call *call = NULL;
        const int64_t size = kv_memcached_take(&rig->reader,
                                               &rig->host,
                                               kv_slice_of(in.data + start, end - start),
                                               &rig->arena,
                                               &call);
        const bool joins = size > 0 && rig->groups && kv_memcached_may_group(call);

        KV_ASSERT(size >= 0 && (size_t)size <= end - start);
        if (n > 0 && (!joins || n == KV_PIPELINE_GROUP_MAX)) {
            memcached_rig_run_group(rig, calls, n);
            n = 0;
        }
        if (joins) {
            calls[n++] = call;
        } else if (size > 0) {
            memcached_rig_run(rig, call);
        }
        start += (size_t)size;
        is_over = size > 0 ? call->closes : end == in.size;
        end = size > 0 ? end : (in.size - end > step ? end + step : in.size);
    }
}

#endif
