#include "server/api/dynamodb/keeper_host.h"

#include "common/budget.h"
#include "common/log.h"
#include "proto/shards/slot.h"
#include "proto/unpack.h"
#include "server/api/dynamodb/api.h"
#include "server/config/config.h"

#include <inttypes.h>
#include <stdlib.h>

enum {
    TURN_NS = 500 * 1000, /* then clients have their turn */
    FAILED_ROUNDS = 3,    /* in a row, before the log has the failure: an election causes one */
};

struct kv_dynamo_keeper_host {
    struct kv_net_call call; /* first */
    struct kv_server *server;
    struct kv_call_context context;
    enum { RESTS, SLEEPS, HAS_COMMAND, AWAITS_COMMIT } state;
    Kv__Request command; /* its parts belong to the task, which pauses until the reply */
    struct kv_node_report write;
    size_t charged_bytes; /* for the write */
    uint64_t began_ms;
    uint64_t n_encrypted, n_failed_rounds;
    struct kv_dynamo_keeper keeper;
};

static struct kv_dynamo_core *core_of(const struct kv_server *server)
{
    return &kv_dynamo_shared_of(server)->core;
}

/* ---------------------------------------------------------------- what the call asks for */

static void submit(struct kv_net_call *call, uint64_t tag, const Kv__Request *request)
{
    struct kv_dynamo_keeper_host *host = (struct kv_dynamo_keeper_host *)call;

    (void)tag;
    host->command = *request;
    host->command.identity = KV_IDENTITY_ADMINISTRATOR;
    host->state = HAS_COMMAND;
}

static void sleep_for(struct kv_net_call *call, uint64_t delay_ms)
{
    struct kv_dynamo_keeper_host *host = (struct kv_dynamo_keeper_host *)call;

    core_of(host->server)->due_ms = host->server->status.uptime_ms + delay_ms;
    host->state = SLEEPS;
}

static void discard(struct kv_net_call *call, struct kv_buf *response)
{
    (void)call;
    (void)response;
}

static void end(struct kv_net_call *call, enum kv_grpc_code code, const char *text)
{
    (void)code;
    (void)text;
    ((struct kv_dynamo_keeper_host *)call)->state = RESTS;
}

/* A step has a bounded size. It is never refused, because it may free memory. */
static bool hold(struct kv_net_call *call, int64_t bytes)
{
    (void)call;
    kv_budget_charge(KV_BUDGET_REQUESTS, bytes);
    return true;
}

/* The write's arena has the command twice, and later its reply. */
static void charge_write(struct kv_dynamo_keeper_host *host)
{
    const size_t bytes = host->write.arena.used_bytes;

    kv_budget_charge(KV_BUDGET_REQUESTS, (int64_t)bytes - (int64_t)host->charged_bytes);
    host->charged_bytes = bytes;
}

static void free_write(struct kv_dynamo_keeper_host *host)
{
    kv_arena_deinit(&host->write.arena);
    charge_write(host);
}

/* ---------------------------------------------------------------- commands */

static void take_reply(void *call, Kv__Reply *reply)
{
    kv_call_reply(call, 0, reply);
}

static void fail_command(struct kv_dynamo_keeper_host *host, struct kv_error error)
{
    Kv__Reply reply = KV__REPLY__INIT;

    reply.code = error.status == KV_NO_MEMORY ? KV__CODE__BUSY : (Kv__Code)-error.status;
    reply.message = error.message;
    take_reply(&host->call, &reply);
}

static void begin_write(struct kv_dynamo_keeper_host *host)
{
    struct kv_server *server = host->server;
    struct kv_error error;

    if (kv_command_validate(&host->command, &server->status.settings, &error) != 0) {
        fail_command(host, error);
        return;
    }
    host->state = AWAITS_COMMIT;
    host->write.reply = (struct kv_slice){0};
    (void)kv_node_report(server->node, &host->write, &host->command);
    charge_write(host);
    kv_wakeup_send(&server->wake);
}

static void end_write(struct kv_dynamo_keeper_host *host)
{
    struct kv_node_report *write = &host->write;
    Kv__Reply *reply = write->reply.data
                           ? kv_proto_unpack_in(&write->arena, &kv__reply__descriptor, write->reply)
                           : NULL;

    charge_write(host);
    if (reply) {
        take_reply(&host->call, reply);
    } else {
        fail_command(host, (struct kv_error){.status = KV_NO_MEMORY, .message = "out of memory"});
    }
    free_write(host);
}

/* False: the round waits, or has ended. */
static bool proceed(struct kv_dynamo_keeper_host *host)
{
    struct kv_server *server = host->server;

    if (host->state == RESTS || server->status.uptime_ms < core_of(server)->due_ms ||
        !kv_node_may_report(server->node, &host->write)) {
        return false;
    }
    if (host->state == SLEEPS) {
        kv_call_wake(&host->call);
    } else if (host->state == AWAITS_COMMIT) {
        end_write(host);
    } else if (kv_command_writes(&host->command)) {
        begin_write(host);
    } else {
        const Kv__Request read = host->command;

        return kv_node_peek(server->node, &read, take_reply, &host->call);
    }
    return true;
}

/* ---------------------------------------------------------------- rounds */

static struct kv_dynamo_keeper_host *open_host(struct kv_server *server)
{
    struct kv_dynamo_keeper_host *host = calloc(1, sizeof *host);

    if (!host || !(host->keeper.origin.service = kv_dynamo_open_service(server, NULL, 0))) {
        free(host);
        return NULL;
    }
    host->server = server;
    host->write.keeps_reply = true;
    kv_arena_init(&host->write.arena, KV_DECODED_BYTES_MAX);
    return host;
}

void kv_dynamo_keeper_close(struct kv_server *server)
{
    struct kv_dynamo_keeper_host *host = core_of(server)->host;

    if (!host) {
        return;
    }
    if (host->state != RESTS) {
        kv_call_deinit(&host->call);
    }
    kv_dynamo_service_close(host->keeper.origin.service);
    free_write(host);
    free(host);
    core_of(server)->host = NULL;
}

/* Tells whether a round begins now. Without tables it costs one lookup a second, and no memory. */
static bool prepare_round(struct kv_server *server, struct kv_dynamo_core *core)
{
    const struct kv_config *config = server->options.config;
    const struct kv_node_status *status = &server->status;

    if (!status->serving) {
        return false;
    }
    if (status->shard.number > KV_HOME_SHARD ||
        !kv_node_may_have_prefix(server->node, kv_slice_str(config->dynamodb_prefix))) {
        kv_dynamo_keeper_close(server);
        return false;
    }
    core->host = core->host ? core->host : open_host(server);
    return core->host != NULL;
}

static void begin_round(struct kv_dynamo_keeper_host *host)
{
    static const struct kv_call_host ops = {
        .submit = submit, .sleep = sleep_for, .send_large = discard, .end = end, .hold = hold};

    host->began_ms = host->server->status.uptime_ms;
    kv_call_init(&host->call, &kv_dynamo_keeper_method, &ops, &host->context, NULL);
    host->call.api_context = &host->keeper;
    kv_call_body(&host->call, kv_slice_str("{}"));
}

static void log_findings(struct kv_dynamo_keeper_host *host)
{
    struct kv_dynamo_findings *findings = &host->keeper.findings;

    if (findings->encrypted.count > host->n_encrypted) {
        KV_LOG(WARN,
               "dynamodb",
               "not_encrypted",
               "table=%s tables=%" PRIu64 " note=\"the table asks for encryption, but kvd encrypts "
               "no files: encrypt the disks of the nodes and of the backups\"",
               findings->encrypted.name,
               findings->encrypted.count);
    }
    host->n_encrypted = findings->encrypted.count;
    host->n_failed_rounds = findings->failure[0] != '\0' ? host->n_failed_rounds + 1 : 0;
    if (host->n_failed_rounds == FAILED_ROUNDS) {
        /* The text may quote a user's words, which must not end the value. */
        for (char *c = findings->failure; *c != '\0'; c++) {
            if (*c == '"') {
                *c = '\'';
            } else if (*c == '\\' || (uint8_t)*c > '~') {
                *c = '?';
            }
        }
        KV_LOG(WARN, "dynamodb", "keeper_failed", "error=\"%s\"", findings->failure);
    }
}

static void end_round(struct kv_dynamo_keeper_host *host)
{
    kv_call_deinit(&host->call);
    log_findings(host);
    if (host->keeper.has_backlog) {
        kv_wakeup_send(&host->server->wake);
    } else {
        core_of(host->server)->due_ms = host->began_ms + KV_DYNAMO_ROUND_MS;
    }
}

static void run(struct kv_dynamo_keeper_host *host)
{
    struct kv_server *server = host->server;
    const struct kv_node_status *status = &server->status;
    const uint64_t until_ns = server->options.now_ns() + TURN_NS;

    host->context = (struct kv_call_context){.member_id = status->node_id,
                                             .leader_id = status->leader_id,
                                             .machine_version = status->machine_version,
                                             .key_bytes = status->settings.key_bytes,
                                             .ttl_max_ms = status->settings.ttl_max_ms,
                                             .work_elements = status->settings.work_elements};
    if (host->state == RESTS) {
        begin_round(host);
    }
    while (proceed(host)) {
        if (server->options.now_ns() >= until_ns) {
            kv_wakeup_send(&server->wake);
            break;
        }
    }
    if (host->state == RESTS) {
        end_round(host);
    }
}

/* Sets no timer: the ticks of consensus give the core several turns a second. */
void kv_dynamo_keeper_turn(struct kv_server *server)
{
    struct kv_dynamo_core *core = core_of(server);

    if (server->status.uptime_ms < core->due_ms) {
        return;
    }
    if ((core->host && core->host->state != RESTS) || prepare_round(server, core)) {
        run(core->host);
    } else {
        core->due_ms = server->status.uptime_ms + KV_DYNAMO_ROUND_MS;
    }
}

const struct kv_dynamo_findings *kv_dynamo_findings_of(const struct kv_server *server)
{
    const struct kv_dynamo_keeper_host *host =
        kv_api_dynamodb.is_on(server->options.config) ? core_of(server)->host : NULL;

    return host ? &host->keeper.findings : NULL;
}
