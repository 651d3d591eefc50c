/* Calls of DynamoDB's operations on a real machine. Every call ends, answers at most once and with
 * valid JSON, and keeps no memory afterwards.
 *
 * Input: lines "OPERATION FN BODY". F is an enum fault, which strikes at step N of the call.
 * A line "! FN BYTES" is from another client: F is an enum foreign, and N chooses a stored key. */
#include "common/text/json_read.h"
#include "server/api/dynamodb/operations/service.h"
#include "tests/fuzz/input.h"
#include "tests/support/c/net/etcd_rig.h"

enum { LINES_MAX = 64, CALLS_MAX = 4, STEPS_MAX = 20000, LINE_MS = 100, WAIT_MS = 6000 };
#define START_UNIX_MS UINT64_C(2000000000000)

enum fault {
    ABORT = 'a',
    CRASH = 'c',
    BUSY = 'b',      /* the command is not run */
    COMPACTED = 'o', /* likewise */
    TOO_LARGE = 'l', /* likewise */
    UNKNOWN = 'u',   /* the command is run, and its reply is lost */
    NO_MEMORY = 'm', /* holds are refused from then on */
    PAUSE = 'p',     /* the call goes on beside the next one */
};

enum foreign {
    OVERWRITE = 'w',
    DELETE = 'd',
    MAKE_SET = 's',
    ADD_ENTRY = 'x',  /* to a stream key */
    EXTEND_KEY = 'k', /* puts a key that has the bytes at its end */
    WAIT = 't',
    NARROW = 'n', /* N chooses a setting, which gets its lowest value */
};

struct call {
    struct kv_net_call call; /* first, so that the host finds the rest */
    struct world *world;     /* NULL: the place is free */
    enum fault fault;
    unsigned fault_step, step;
    Kv__Request *command;
    int64_t wake_ms; /* 0: it does not sleep */
    int64_t held_bytes;
    bool has_answer;
};

struct world {
    struct etcd_rig *rig; /* for its machine and its clock */
    struct kv_dynamo_origin origin;
    struct call calls[CALLS_MAX];
};

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* ---------------------------------------------------------------- the host */

static void host_submit(struct kv_net_call *base, uint64_t tag, const Kv__Request *request)
{
    struct call *call = (struct call *)base;

    /* The task ignores the answer to such a command, and a watch may be refused. */
    if (tag != 0) {
        if (request->command_case != KV__REQUEST__COMMAND_WATCH) {
            kv__reply__free_unpacked(etcd_rig_execute(call->world->rig, request), NULL);
        }
        base->commands--;
        return;
    }
    KV_ASSERT(base->commands == 1);
    call->command = etcd_rig_copy(&request->base);
}

static void host_cancel(struct kv_net_call *base, uint64_t tag)
{
    KV_ASSERT(base->commands == 0 && tag != 0);
}

static void host_sleep(struct kv_net_call *base, uint64_t delay_ms)
{
    struct call *call = (struct call *)base;

    KV_ASSERT(base->commands == 1);
    call->wake_ms = call->world->rig->cluster_time_ms + (int64_t)delay_ms;
}

static void host_rouse(struct kv_net_call *base)
{
    if (((struct call *)base)->wake_ms != 0) {
        host_sleep(base, 0);
    }
}

static void host_send_large(struct kv_net_call *base, struct kv_buf *packed)
{
    struct call *call = (struct call *)base;
    struct kv_json_reader reader = {.text = kv_call_after_headroom(packed),
                                    .depth_max = KV_JSON_READER_DEPTH_MAX,
                                    .values_max = SIZE_MAX};

    KV_ASSERT(!call->has_answer && packed->data[0] < KV_DYNAMO_ERROR_COUNT);
    call->has_answer = true;
    KV_ASSERT(kv_json_next(&reader).kind == KV_JSON_OBJECT);
    while (reader.depth > 0) {
        KV_ASSERT(kv_json_next(&reader).kind != KV_JSON_FAULT);
    }
    KV_ASSERT(kv_json_at_end(&reader));
}

static void host_end(struct kv_net_call *base, enum kv_grpc_code code, const char *text)
{
    const struct call *call = (struct call *)base;

    (void)text;
    KV_ASSERT(call->has_answer == (code == KV_GRPC_OK));
    KV_ASSERT(call->has_answer || call->fault == ABORT || call->fault == NO_MEMORY);
}

static bool host_hold(struct kv_net_call *base, int64_t bytes)
{
    struct call *call = (struct call *)base;

    if (bytes > 0 && call->fault == NO_MEMORY && call->step >= call->fault_step) {
        return false;
    }
    call->held_bytes += bytes;
    KV_ASSERT(call->held_bytes >= 0);
    return true;
}

static uint64_t now_ns(void *rig)
{
    return (uint64_t)((struct etcd_rig *)rig)->cluster_time_ms * 1000000;
}

static uint64_t unix_ms(void *rig)
{
    return START_UNIX_MS + (uint64_t)((struct etcd_rig *)rig)->cluster_time_ms;
}

/* ---------------------------------------------------------------- calls */

static void close_call(struct call *call)
{
    kv_call_deinit(&call->call);
    KV_ASSERT(call->held_bytes == 0);
    kv__request__free_unpacked(call->command, NULL);
    *call = (struct call){0};
}

static void answer_command(struct call *call, enum fault fault)
{
    Kv__Reply failure = KV__REPLY__INIT;
    Kv__Reply *reply = NULL;

    failure.code = fault == BUSY        ? KV__CODE__BUSY
                   : fault == COMPACTED ? KV__CODE__COMPACTED
                   : fault == TOO_LARGE ? KV__CODE__TOO_LARGE
                                        : KV__CODE__OUTCOME_UNKNOWN;
    if (failure.code == KV__CODE__OUTCOME_UNKNOWN) {
        reply = etcd_rig_execute(call->world->rig, call->command);
    }
    kv__request__free_unpacked(call->command, NULL);
    call->command = NULL;
    kv_call_reply(&call->call, 0, reply && fault != UNKNOWN ? reply : &failure);
    kv__reply__free_unpacked(reply, NULL);
}

/* False: the call pauses. */
static bool step(struct call *call)
{
    struct etcd_rig *rig = call->world->rig;
    const enum fault fault = ++call->step == call->fault_step ? call->fault : 0;

    KV_ASSERT(call->step < STEPS_MAX);
    if (fault == CRASH || kv_call_is_done(&call->call)) {
        close_call(call);
    } else if (fault == PAUSE) {
        return false;
    } else if (fault == ABORT) {
        kv_call_abort(&call->call, KV_GRPC_CANCELED, "");
    } else if (call->command) {
        answer_command(call, fault);
    } else {
        KV_ASSERT(call->wake_ms != 0);
        rig->cluster_time_ms =
            call->wake_ms > rig->cluster_time_ms ? call->wake_ms : rig->cluster_time_ms;
        call->wake_ms = 0;
        kv_call_wake(&call->call);
    }
    kv_arena_reset(&rig->scratch);
    return true;
}

/* Returns the call that is due first, and of those the last. NULL: all have ended. */
static struct call *next_call(struct world *world)
{
    struct call *next = NULL;

    for (struct call *call = world->calls; call < world->calls + CALLS_MAX; call++) {
        if (call->world && (!next || call->wake_ms <= next->wake_ms)) {
            next = call;
        }
    }
    return next;
}

static void run_until_pause(struct world *world)
{
    struct call *call;

    do {
        call = next_call(world);
    } while (call && step(call));
}

/* An unknown name stands for some method too, so that each gets the bodies of all. */
static const struct kv_call_method *method_of(struct kv_slice name)
{
    for (size_t i = 0; i < KV_DYNAMO_METHOD_COUNT; i++) {
        if (kv_slice_equal(name, kv_slice_str(kv_dynamo_methods[i].name))) {
            return &kv_dynamo_methods[i];
        }
    }
    return &kv_dynamo_methods[name.size > 0 ? name.data[0] % KV_DYNAMO_METHOD_COUNT : 0];
}

static void begin_call(struct call *call, struct kv_slice name, struct input body)
{
    static const struct kv_call_host host = {.submit = host_submit,
                                             .cancel = host_cancel,
                                             .sleep = host_sleep,
                                             .rouse = host_rouse,
                                             .send_large = host_send_large,
                                             .end = host_end,
                                             .hold = host_hold};
    struct etcd_rig *rig = call->world->rig;
    uint8_t *copy = malloc(body.size + (body.size == 0)); /* the call may not keep any of it */

    KV_ASSERT(copy);
    rig->context.machine_version = KV_MACHINE_VERSION;
    rig->context.work_elements = kv_machine_settings_of(rig->machine)->work_elements;
    rig->context.ttl_max_ms = kv_machine_settings_of(rig->machine)->ttl_max_ms;
    kv_call_init(&call->call, method_of(name), &host, &rig->context, &rig->scratch);
    call->call.api_context = &call->world->origin;
    kv_call_body(&call->call, kv_slice_of(memcpy(copy, body.data, body.size), body.size));
    kv_arena_reset(&rig->scratch);
    free(copy);
}

/* ---------------------------------------------------------------- other clients */

static void configure(struct etcd_rig *rig, const char *name, uint64_t value)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__ConfigSet set = KV__CONFIG_SET__INIT;
    Kv__Reply *reply;

    set.name = (char *)(uintptr_t)name;
    set.value = value;
    request.command_case = KV__REQUEST__COMMAND_CONFIG_SET;
    request.config_set = &set;
    reply = etcd_rig_execute(rig, &request);
    KV_ASSERT(reply->code == KV__CODE__OK);
    kv__reply__free_unpacked(reply, NULL);
}

/* Appends the stored key at this position, or the last one. */
static void find_key(struct etcd_rig *rig, unsigned position, struct kv_buf *key)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__KeyRange all = KV__KEY_RANGE__INIT;
    Kv__Range range = KV__RANGE__INIT;
    Kv__Reply *reply;

    all.special = KV__KEY_RANGE__SPECIAL__ALL;
    range.range = &all;
    range.keys_only = true;
    range.limit = position + 1;
    request.command_case = KV__REQUEST__COMMAND_RANGE;
    request.range = &range;
    reply = etcd_rig_execute(rig, &request);
    if (reply->code == KV__CODE__OK && reply->range->n_kvs > 0) {
        const Kv__KeyValue *last = reply->range->kvs[reply->range->n_kvs - 1];

        KV_ASSERT(kv_buf_append(key, last->key.data, last->key.len) == 0);
    }
    kv__reply__free_unpacked(reply, NULL);
}

static void
spoil_key(struct etcd_rig *rig, enum foreign what, unsigned position, struct input bytes)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__Put put = KV__PUT__INIT;
    Kv__SetAdd add = KV__SET_ADD__INIT;
    struct kv_buf key;

    kv_buf_init(&key, KV_LONG_KEY_BYTES_MAX + bytes.size);
    find_key(rig, position, &key);
    KV_ASSERT(what != EXTEND_KEY || kv_buf_append(&key, bytes.data, bytes.size) == 0);
    put.key = add.key = (ProtobufCBinaryData){key.size, key.data};
    put.value = (ProtobufCBinaryData){bytes.size, (uint8_t *)(uintptr_t)bytes.data};
    if (what == DELETE || what == MAKE_SET) {
        put.expiry_case = KV__PUT__EXPIRY_UNTIL_MS;
        put.until_ms = 1; /* has passed */
    }
    request.command_case = KV__REQUEST__COMMAND_PUT;
    request.put = &put;
    kv__reply__free_unpacked(etcd_rig_execute(rig, &request), NULL);
    if (what == MAKE_SET) {
        add.n_members = 1;
        add.members = &put.value;
        request.command_case = KV__REQUEST__COMMAND_SET_ADD;
        request.set_add = &add;
        kv__reply__free_unpacked(etcd_rig_execute(rig, &request), NULL);
    }
    kv_buf_deinit(&key);
}

static void add_entry(struct etcd_rig *rig, unsigned position, struct input bytes)
{
    uint8_t event[] = "MODIFY";
    ProtobufCBinaryData pair[] = {{sizeof event - 1, event},
                                  {bytes.size, (uint8_t *)(uintptr_t)bytes.data}};
    Kv__Request request = KV__REQUEST__INIT;
    Kv__StreamAdd add = KV__STREAM_ADD__INIT;
    struct kv_buf key;

    kv_buf_init(&key, KV_LONG_KEY_BYTES_MAX);
    find_key(rig, position, &key);
    add.key = (ProtobufCBinaryData){key.size, key.data};
    add.n_pairs = 2;
    add.pairs = pair;
    request.command_case = KV__REQUEST__COMMAND_STREAM_ADD;
    request.stream_add = &add;
    kv__reply__free_unpacked(etcd_rig_execute(rig, &request), NULL);
    kv_buf_deinit(&key);
}

static void interfere(struct world *world, enum foreign what, unsigned number, struct input bytes)
{
    static const struct {
        const char *name;
        uint64_t value;
    } lowest[] = {{"work-limit", 100},
                  {"reply-limit", 65536},
                  {"value-limit", 1024},
                  {"ttl-max", 1000},
                  {"history-bytes", 0},
                  {"data-limit", 1}};

    if (what == WAIT) {
        world->rig->cluster_time_ms += WAIT_MS;
        kv_dynamo_service_trim(world->origin.service);
    } else if (what == NARROW) {
        number %= sizeof lowest / sizeof lowest[0];
        configure(world->rig, lowest[number].name, lowest[number].value);
    } else if (what == ADD_ENTRY) {
        add_entry(world->rig, number, bytes);
    } else {
        spoil_key(world->rig, what, number, bytes);
    }
}

/* ---------------------------------------------------------------- input */

static struct input take_until(struct input *input, char separator)
{
    const uint8_t *end = memchr(input->data, separator, input->size);
    const struct input part = {input->data, end ? (size_t)(end - input->data) : input->size};

    input->data += part.size;
    input->size -= part.size;
    (void)take(input, 1);
    return part;
}

static void run_line(struct world *world, struct input line)
{
    const struct input name = take_until(&line, ' ');
    const uint8_t letter = (uint8_t)take(&line, 1);
    const uint8_t number = (uint8_t)(take(&line, 1) ^ '0');

    (void)take(&line, 1);
    if (name.size > 0 && name.data[0] == '!') {
        interfere(world, letter, number, line);
        return;
    }
    for (struct call *call = world->calls; call < world->calls + CALLS_MAX; call++) {
        if (!call->world) {
            *call = (struct call){.world = world, .fault = letter, .fault_step = number};
            begin_call(call, kv_slice_of(name.data, name.size), line);
            break;
        }
    }
    run_until_pause(world);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    struct etcd_rig *rig = etcd_rig_open();
    struct kv_dynamo_turns turns = {0};
    const struct kv_dynamo_service_options options = {.prefix = kv_slice_str("d/"),
                                                      .calls_max = CALLS_MAX - 1,
                                                      .now_ns = now_ns,
                                                      .unix_ms = unix_ms,
                                                      .arg = rig,
                                                      .turns = &turns};
    struct world world = {.rig = rig, .origin = {kv_dynamo_service_open(&options), "local"}};
    struct input input = {data, size};

    KV_ASSERT(world.origin.service);
    etcd_rig_apply(rig, NULL, NULL); /* activates the machine version */
    configure(rig, "epoch", START_UNIX_MS);
    for (unsigned lines = 0; lines < LINES_MAX && input.size > 0; lines++) {
        rig->cluster_time_ms += LINE_MS;
        etcd_rig_apply(rig, NULL, NULL);
        run_line(&world, take_until(&input, '\n'));
    }
    while (next_call(&world)) {
        run_until_pause(&world);
    }
    kv_dynamo_service_close(world.origin.service);
    etcd_rig_close(rig);
    return 0;
}
