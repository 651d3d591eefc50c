/* A host of etcd's calls over a real machine, for one call at a time. It serves commands that are
 * no streams. As a node does, it copies each command, validates it, and answers it later. */
#ifndef KV_TESTS_SUPPORT_ETCD_RIG_H
#define KV_TESTS_SUPPORT_ETCD_RIG_H

#include "common/assert.h"
#include "common/limits.h"
#include "server/api/etcd/services/service.h"
#include "server/machine/machine.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

enum { ETCD_RIG_QUEUE_MAX = 8192 };

struct etcd_rig_command {
    uint64_t tag;
    Kv__Request *request; /* NULL: answered */
};

struct etcd_rig {
    struct kv_net_call call; /* first, so that the host finds the rig */
    struct kv_machine *machine;
    uint64_t log_index;
    int64_t cluster_time_ms;
    uint32_t version; /* of the entries; the newest at first */
    struct kv_call_context context;
    struct kv_etcd_context etcd;
    struct kv_arena scratch;
    uint8_t *parts; /* of a response, joined */
    size_t parts_bytes;
    bool has_call;
    bool is_full; /* the client takes no responses */
    int64_t held_bytes;
    int64_t held_bytes_max;

    /* Of the present call: */
    struct etcd_rig_command commands[ETCD_RIG_QUEUE_MAX];
    size_t command_count;
    ProtobufCMessage *responses[ETCD_RIG_QUEUE_MAX];
    size_t response_count;
    enum kv_grpc_code code;
    char text[KV_ERROR_MESSAGE_SIZE];
};

/* Returns an owned copy, by way of the wire. */
static inline void *etcd_rig_copy(const ProtobufCMessage *message)
{
    const size_t size = protobuf_c_message_get_packed_size(message);
    uint8_t *packed = malloc(size + 1);
    void *copy;

    KV_ASSERT(packed != NULL);
    protobuf_c_message_pack(message, packed);
    copy = protobuf_c_message_unpack(message->descriptor, NULL, size, packed);
    KV_ASSERT(copy != NULL);
    free(packed);
    return copy;
}

static inline void
etcd_rig_submit(struct kv_net_call *call, uint64_t tag, const Kv__Request *request)
{
    struct etcd_rig *rig = (struct etcd_rig *)call;

    KV_ASSERT(rig->command_count < ETCD_RIG_QUEUE_MAX);
    rig->commands[rig->command_count++] =
        (struct etcd_rig_command){tag, etcd_rig_copy(&request->base)};
}

static inline void etcd_rig_send(struct kv_net_call *call, const ProtobufCMessage *response)
{
    struct etcd_rig *rig = (struct etcd_rig *)call;

    KV_ASSERT(rig->code == KV_GRPC_CODE_COUNT && rig->response_count < ETCD_RIG_QUEUE_MAX);
    KV_ASSERT(call->method->gives_stream || rig->response_count == 0);
    rig->responses[rig->response_count++] = etcd_rig_copy(response);
}

static inline void
etcd_rig_send_packed(struct kv_net_call *call, struct kv_slice head, struct kv_shared *rest)
{
    ProtobufCMessage *response =
        protobuf_c_message_unpack(call->method->response, NULL, head.size, head.data);

    KV_ASSERT(response != NULL && rest == NULL);
    etcd_rig_send(call, response);
    protobuf_c_message_free_unpacked(response, NULL);
}

static inline void
etcd_rig_send_part(struct kv_net_call *call, struct kv_slice part, size_t left_bytes)
{
    struct etcd_rig *rig = (struct etcd_rig *)call;

    if (rig->parts == NULL) {
        rig->parts_bytes = part.size + left_bytes;
        rig->parts = kv_arena_alloc(&call->kept, rig->parts_bytes);
    }
    KV_ASSERT(rig->parts != NULL);
    memcpy(rig->parts + rig->parts_bytes - left_bytes - part.size, part.data, part.size);
    if (left_bytes == 0) {
        etcd_rig_send_packed(call, kv_slice_of(rig->parts, rig->parts_bytes), NULL);
    }
}

static inline bool etcd_rig_has_room(struct kv_net_call *call)
{
    return !((struct etcd_rig *)call)->is_full;
}

static inline void etcd_rig_end(struct kv_net_call *call, enum kv_grpc_code code, const char *text)
{
    struct etcd_rig *rig = (struct etcd_rig *)call;

    KV_ASSERT(rig->code == KV_GRPC_CODE_COUNT);
    KV_ASSERT(call->method->gives_stream || rig->response_count == (code == KV_GRPC_OK));
    rig->code = code;
    (void)snprintf(rig->text, sizeof rig->text, "%s", text);
}

static inline bool etcd_rig_hold(struct kv_net_call *call, int64_t bytes)
{
    struct etcd_rig *rig = (struct etcd_rig *)call;
    const bool fits = rig->held_bytes + bytes <= rig->held_bytes_max;

    rig->held_bytes += fits ? bytes : 0;
    return fits;
}

static inline struct etcd_rig *etcd_rig_open(void)
{
    struct etcd_rig *rig = calloc(1, sizeof *rig);

    KV_ASSERT(rig != NULL && kv_machine_open(&rig->machine) == 0);
    rig->cluster_time_ms = 1000;
    rig->version = KV_MACHINE_VERSION;
    rig->held_bytes_max = INT64_MAX;
    rig->context = (struct kv_call_context){.cluster_id = 7,
                                            .member_id = 8,
                                            .term = 9,
                                            .key_bytes = KV_KEY_BYTES_MAX,
                                            .lease_ttl_min_ms = KV_LEASE_TTL_MIN_MS};
    kv_arena_init(&rig->scratch, KV_CALL_KEPT_BYTES_MAX);
    return rig;
}

static inline void etcd_rig_capture(void *arg, Kv__Reply *reply)
{
    *(Kv__Reply **)arg = etcd_rig_copy(&reply->base);
}

/* Applies an entry with this request, or with none. */
static inline void
etcd_rig_apply(struct etcd_rig *rig, const Kv__Request *request, Kv__Reply **ret_reply)
{
    KV_ASSERT(
        kv_machine_begin(rig->machine, ++rig->log_index, rig->version, rig->cluster_time_ms) == 0);
    if (request != NULL) {
        kv_machine_execute(rig->machine, request, etcd_rig_capture, ret_reply);
    }
    kv_machine_end(rig->machine);
    rig->context.revision = kv_machine_revision(rig->machine);
}

/* Runs a command of kv.proto, and returns its owned reply. */
static inline Kv__Reply *etcd_rig_execute(struct etcd_rig *rig, const Kv__Request *request)
{
    Kv__Reply refusal = KV__REPLY__INIT;
    Kv__Reply *reply = NULL;
    struct kv_error error;
    const int status = kv_command_validate(request, kv_machine_settings_of(rig->machine), &error);

    if (status != 0) {
        refusal.code = (Kv__Code)-status;
        refusal.message = error.message;
        etcd_rig_capture(&reply, &refusal);
    } else if (kv_command_classify(request) == KV_COMMAND_READ) {
        kv_machine_read(rig->machine, request, etcd_rig_capture, &reply);
    } else {
        etcd_rig_apply(rig, request, &reply);
    }
    KV_ASSERT(reply != NULL);
    return reply;
}

/* Gives the call this reply to its command at a position, which is not run. */
static inline void etcd_rig_reply(struct etcd_rig *rig, size_t position, const Kv__Reply *reply)
{
    struct etcd_rig_command *command = &rig->commands[position];

    kv__request__free_unpacked(command->request, NULL);
    command->request = NULL;
    kv_call_reply(&rig->call, command->tag, reply);
    kv_arena_reset(&rig->scratch);
}

/* Runs and answers the call's command at a position. */
static inline void etcd_rig_answer(struct etcd_rig *rig, size_t position)
{
    Kv__Reply *reply = etcd_rig_execute(rig, rig->commands[position].request);

    etcd_rig_reply(rig, position, reply);
    kv__reply__free_unpacked(reply, NULL);
}

/* Answers commands in their order until none is left. */
static inline void etcd_rig_run(struct etcd_rig *rig)
{
    for (size_t i = 0; i < rig->command_count; i++) {
        if (rig->commands[i].request != NULL) {
            etcd_rig_answer(rig, i);
        }
    }
}

/* Ends the present call as a client that leaves does, and checks that it has kept nothing. */
static inline void etcd_rig_finish(struct etcd_rig *rig)
{
    if (!rig->has_call) {
        return;
    }
    kv_call_abort(&rig->call, KV_GRPC_CANCELED, "");
    etcd_rig_run(rig);
    KV_ASSERT(kv_call_is_done(&rig->call));
    kv_call_deinit(&rig->call);
    KV_ASSERT(rig->held_bytes == 0);
    while (rig->response_count > 0) {
        protobuf_c_message_free_unpacked(rig->responses[--rig->response_count], NULL);
    }
    rig->command_count = 0;
    rig->has_call = false;
}

/* Finishes the present call, and begins another. Its code is KV_GRPC_CODE_COUNT until it ends. */
static inline void etcd_rig_begin(struct etcd_rig *rig, const struct kv_call_method *method)
{
    static const struct kv_call_host host = {.submit = etcd_rig_submit,
                                             .send = etcd_rig_send,
                                             .send_packed = etcd_rig_send_packed,
                                             .send_part = etcd_rig_send_part,
                                             .has_room = etcd_rig_has_room,
                                             .end = etcd_rig_end,
                                             .hold = etcd_rig_hold};

    etcd_rig_finish(rig);
    kv_call_init(&rig->call, method, &host, &rig->context, &rig->scratch);
    rig->call.api_context = &rig->etcd;
    rig->parts = NULL;
    rig->has_call = true;
    rig->code = KV_GRPC_CODE_COUNT;
}

/* Gives the call a request, and frees it: a call may not keep any of it. */
static inline void etcd_rig_message(struct etcd_rig *rig, ProtobufCMessage *request)
{
    kv_call_message(&rig->call, request);
    kv_arena_reset(&rig->scratch);
    protobuf_c_message_free_unpacked(request, NULL);
}

static inline void etcd_rig_close(struct etcd_rig *rig)
{
    etcd_rig_finish(rig);
    kv_machine_check_invariants(rig->machine);
    kv_machine_close(rig->machine);
    kv_arena_deinit(&rig->scratch);
    free(rig);
}

#endif
