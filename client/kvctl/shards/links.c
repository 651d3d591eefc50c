/* The connections to the shards, on one loop: for single requests, the mover and the controller. */
#include "client/kvctl/cli/login.h"
#include "client/kvctl/shards/shards.h"
#include "client/lib/blocking.h"
#include "common/format.h"
#include "common/math/min_max.h"
#include "server/backups/folder.h"

#include <inttypes.h>
#include <kv/lock.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#define LOCK_NAME "home/shards"

enum {
    LOCK_TTL_MS = 3000, /* so long the next run waits for a killed one */
    /* The mover and the controller ask again by themselves. */
    STATE_DEADLINE_MS = 1000,
    STEP_DEADLINE_MS = 3000,
    POSTED_MAX = 16, /* requests of a link */
    /* A posted request waits for those before it. Each may cost a busy node two slow hashes. */
    POSTED_WAIT_MS = 2000,
    PROGRESS_MS = 2000,
    NS_PER_MS = 1000000,
};

void kvctl_shards_note(struct kvctl_shards *shards, const char *format, ...)
{
    char text[2 * KV_ERROR_MESSAGE_SIZE];
    va_list arguments;

    va_start(arguments, format);
    kv_vformat(text, sizeof text, format, arguments);
    va_end(arguments);
    fflush(shards->kvctl->out);
    kvctl_print_line(shards->kvctl->err, "kvctl %s: %s", shards->kvctl->args.command->name, text);
}

int kvctl_shards_refuse(struct kvctl_shards *shards, const char *format, ...)
{
    struct kv_error error = {.status = KV_CONDITION_FAILED};
    va_list arguments;

    va_start(arguments, format);
    kv_vformat(error.message, sizeof error.message, format, arguments);
    va_end(arguments);
    shards->error = error;
    return error.status;
}

/* ---------------------------------------------------------------- links */

static void disconnect(struct kvctl_link *link)
{
    kv_async_close(link->async, NULL, NULL);
    link->async = NULL;
    link->is_stale = false;
}

void kvctl_shards_point(struct kvctl_shards *shards, uint32_t shard, const char *endpoints)
{
    struct kvctl_link *link = &shards->links[shard];

    disconnect(link);
    link->is_anonymous = false;
    link->password = NULL;
    kv_format(link->endpoints, sizeof link->endpoints, "%s", endpoints);
}

void kvctl_shards_learn(struct kvctl_shards *shards, const Kv__Shard *shard)
{
    if (!shards->kvctl->login->local_dir && shard->number >= 1 && shard->number <= KV_SHARDS_MAX) {
        (void)kvctl_join_addresses(shard, shards->links[shard->number].endpoints);
    }
}

void kvctl_shards_adopt(struct kvctl_shards *shards, uint32_t shard)
{
    disconnect(&shards->links[shard]);
    kv_reply_free(shards->links[shard].reply);
    shards->states.of[shard] = NULL;
    shards->links[shard] = shards->links[KVCTL_SEED];
    shards->links[KVCTL_SEED].async = NULL;
    shards->links[KVCTL_SEED].reply = NULL;
}

static struct kv_client_options options_of(const struct kvctl_shards *shards, uint32_t shard)
{
    const struct kvctl_link *link = &shards->links[shard];
    struct kv_client_options options = kvctl_client_options(shards->kvctl, link->endpoints);

    options.direct = true;
    options.shard = 0;
    options.stay = false;
    options.impatient = !shards->kvctl->args.command->stays;
    if (link->is_anonymous) {
        options.user = options.password = NULL;
        options.read_password = NULL;
    } else if (link->password) {
        options.password = link->password;
        options.read_password = NULL;
    }
    return options;
}

/* A client keeps to the cluster that it has met first. Only a new one reaches a restored shard. */
static int connect_to(struct kvctl_shards *shards, uint32_t shard, struct kv_error *ret_error)
{
    const struct kv_client_options options = options_of(shards, shard);
    struct kvctl_link *link = &shards->links[shard];

    if (link->async && link->is_stale && !options.local_dir && kv_async_pending(link->async) == 0) {
        disconnect(link);
    }
    if (link->async) {
        return 0;
    }
    if (options.local_dir && strcmp(link->endpoints, options.local_dir) != 0) {
        return kv_error_set(
            ret_error, KV_PERMISSION, "--local reaches only one node: use --endpoints, as root");
    }
    if (shard != KVCTL_SEED && !link->endpoints[0]) {
        return kv_error_set(ret_error, KV_CLOSED, "none of its addresses is known");
    }
    return kv_async_open(&shards->loop, &options, &link->async, ret_error);
}

static void on_timer(uv_timer_t *timer)
{
    /* Else a timer that is due at once leaves the loop waiting for the network. */
    uv_stop(timer->loop);
}

/* Runs the loop until something happens, but not beyond wake_ns. */
static int turn(struct kvctl_shards *shards, uint64_t wake_ns)
{
    const uint64_t now_ns = uv_hrtime();
    const uint64_t wait_ms = wake_ns > now_ns ? (wake_ns - now_ns - 1) / NS_PER_MS + 1 : 0;

    uv_update_time(&shards->loop);
    uv_timer_start(&shards->timer, on_timer, wait_ms < KVCTL_LOOK_MS ? wait_ms : KVCTL_LOOK_MS, 0);
    uv_run(&shards->loop, UV_RUN_ONCE);
    return kvctl_interrupted() ? kv_error_set(&shards->error, KV_CLOSED, "interrupted") : 0;
}

int kvctl_shards_sleep(struct kvctl_shards *shards, int64_t time_ms)
{
    const uint64_t wake_ns = uv_hrtime() + (uint64_t)time_ms * NS_PER_MS;
    int status = 0;

    while (status == 0 && uv_hrtime() < wake_ns) {
        status = turn(shards, wake_ns);
    }
    return status;
}

/* ---------------------------------------------------------------- one request */

struct call {
    bool is_over;
    struct kv_error error;
    Kv__Reply *reply; /* owned */
};

static void on_reply(void *arg, int status, const Kv__Reply *reply, const struct kv_error *error)
{
    struct call *call = arg;

    call->is_over = true;
    call->error = *error;
    call->reply = status == 0 ? kv_reply_copy(reply) : NULL;
    if (status == 0 && !call->reply) {
        kv_error_set(&call->error, KV_NO_MEMORY, "out of memory");
    }
}

static struct kv_call_options repeatable_options(const struct kvctl *kvctl)
{
    struct kv_call_options options = kvctl_call_options(kvctl);

    options.repeatable = true;
    options.serializable = options.serializable && !kvctl->args.command->writes;
    return options;
}

static struct call exchange(struct kvctl_shards *shards, uint32_t shard, const Kv__Request *request)
{
    const struct kv_call_options options = repeatable_options(shards->kvctl);
    struct kvctl_link *link = &shards->links[shard];
    struct call call = {.error = {KV_CLOSED, "interrupted"}};
    uint64_t id;
    int status;

    if (kvctl_interrupted() || connect_to(shards, shard, &call.error) != 0) {
        return call;
    }
    status = kv_async_call(link->async, request, &options, on_reply, &call, &id);
    if (status != 0) {
        kv_error_set(&call.error, status, "the request cannot be sent");
    }
    while (status == 0 && !call.is_over) {
        if (turn(shards, UINT64_MAX) != 0) {
            kv_async_cancel(link->async, id);
        }
    }
    return call;
}

int kvctl_shards_call(struct kvctl_shards *shards,
                      uint32_t shard,
                      const Kv__Request *request,
                      Kv__Reply **ret_reply)
{
    struct call call = exchange(shards, shard, request);

    if (call.reply && ret_reply) {
        if ((int)call.reply->result_case == (int)request->command_case) {
            *ret_reply = call.reply;
            return 0;
        }
        (void)kv_missing_result(&call.error);
    }
    kv_reply_free(call.reply);
    if (call.error.status != 0 && shard == KVCTL_SEED) {
        shards->error = call.error;
    } else if (call.error.status != 0) {
        kv_error_set(&shards->error, call.error.status, "shard %u: %s", shard, call.error.message);
    }
    return call.error.status;
}

/* ---------------------------------------------------------------- many requests */

/* Waits until at most n requests of the link have no answer. A signal ends them all. */
static int wait_for_answers(struct kvctl_shards *shards, struct kvctl_link *link, size_t n)
{
    int status = 0;

    while (status == 0 && link->async && kv_async_pending(link->async) > n) {
        status = turn(shards, UINT64_MAX);
    }
    if (status != 0) {
        disconnect(link);
    }
    return status;
}

int kvctl_shards_post(struct kvctl_shards *shards,
                      uint32_t shard,
                      const Kv__Request *request,
                      kv_async_fn fn,
                      void *arg)
{
    struct kv_call_options options = repeatable_options(shards->kvctl);
    struct kvctl_link *link = &shards->links[shard];
    int status = wait_for_answers(shards, link, POSTED_MAX - 1);

    if (status == 0 && kvctl_interrupted()) {
        return kv_error_set(&shards->error, KV_CLOSED, "interrupted");
    }
    status = status ? status : connect_to(shards, shard, &shards->error);
    if (status != 0) {
        return status;
    }
    options.deadline_ms = (unsigned)kv_min_u64(
        options.deadline_ms + kv_async_pending(link->async) * POSTED_WAIT_MS, KV_DEADLINE_MAX_MS);
    status = kv_async_call(link->async, request, &options, fn, arg, NULL);
    return status ? kv_error_set(&shards->error, status, "the request cannot be sent") : 0;
}

int kvctl_shards_flush(struct kvctl_shards *shards)
{
    int status = 0;

    for (uint32_t n = 0; n <= KV_SHARDS_MAX; n++) {
        const int result = wait_for_answers(shards, &shards->links[n], 0);

        status = status ? status : result;
    }
    return status;
}

/* ---------------------------------------------------------------- the mover and the controller */

/* Has one of the two, until it ends. */
struct driver {
    struct kvctl_shards *shards;
    struct kv_mover *mover;
    struct kv_controller *controller;
};

struct flight {
    struct driver *driver;
    uint64_t id;
    uint32_t shard;
};

/* The endpoints may be of several clusters, of which the first is no shard. */
static void rotate(struct kvctl_link *link)
{
    const char *comma = strchr(link->endpoints, ',');
    char rotated[sizeof link->endpoints];

    if (comma && link->endpoints[strlen(link->endpoints) - 1] != ',') {
        const int size = (int)(comma - link->endpoints);

        kv_format(rotated, sizeof rotated, "%s,%.*s", comma + 1, size, link->endpoints);
        memcpy(link->endpoints, rotated, sizeof rotated);
    }
}

static void follow_state(struct kvctl_shards *shards, uint32_t shard, const Kv__ShardState *state)
{
    const uint32_t number = state->self ? state->self->number : 0;

    if (number == 0 || (shard != KVCTL_SEED && shard != number)) {
        shards->links[shard].is_stale = true;
        rotate(&shards->links[shard]);
        return;
    }
    /* The map of a backup may lead to shards that still run elsewhere. */
    for (size_t i = 0; !state->needs_repair && state->map && i < state->map->n_shards; i++) {
        kvctl_shards_learn(shards, state->map->shards[i]);
    }
    kvctl_shards_learn(shards, state->self);
}

static void deliver(const struct driver *driver, const struct kv_shard_answer *answer)
{
    if (driver->mover) {
        kv_mover_on_answer(driver->mover, uv_hrtime(), answer);
    } else if (driver->controller) {
        kv_controller_on_answer(driver->controller, uv_hrtime(), answer);
    }
}

static void on_answer(void *arg, int status, const Kv__Reply *reply, const struct kv_error *error)
{
    struct flight *flight = arg;
    struct kvctl_shards *shards = flight->driver->shards;

    shards->links[flight->shard].is_stale = flight->driver->controller && !reply;
    if (flight->driver->controller && reply && reply->result_case == KV__REPLY__RESULT_SHARD_GET) {
        follow_state(shards, flight->shard, reply->shard_get);
    }
    deliver(flight->driver, &(struct kv_shard_answer){flight->id, status, error->message, reply});
    free(flight);
    uv_stop(&shards->loop);
}

static void send_ask(struct driver *driver, const struct kv_shard_ask *ask)
{
    const bool is_poll =
        driver->controller && ask->request->command_case == KV__REQUEST__COMMAND_SHARD_GET;
    const struct kv_call_options options = {.deadline_ms =
                                                is_poll ? STATE_DEADLINE_MS : STEP_DEADLINE_MS};
    struct kv_error error = {.message = "the request cannot be sent"};
    struct flight *flight = malloc(sizeof *flight);
    int status = flight ? connect_to(driver->shards, ask->shard, &error) : KV_NO_MEMORY;

    if (status == 0) {
        struct kv_async *async = driver->shards->links[ask->shard].async;

        *flight = (struct flight){driver, ask->id, ask->shard};
        status = kv_async_call(async, ask->request, &options, on_answer, flight, NULL);
    }
    if (status != 0) {
        free(flight);
        deliver(driver, &(struct kv_shard_answer){ask->id, status, error.message, NULL});
    }
}

/* Ends the requests that refer to the driver. */
static void driver_deinit(struct driver *driver)
{
    kv_mover_close(driver->mover);
    kv_controller_close(driver->controller);
    *driver = (struct driver){.shards = driver->shards};
    for (uint32_t n = 0; n <= KV_SHARDS_MAX; n++) {
        struct kvctl_link *link = &driver->shards->links[n];

        if (link->async && kv_async_pending(link->async) > 0) {
            disconnect(link);
        }
    }
}

static void note_progress(struct kvctl_shards *shards,
                          const struct kv_mover_options *options,
                          const struct kv_mover_progress *progress)
{
    char slowing[128] = "";

    if (progress->write_rate != 0) {
        kv_format(slowing,
                  sizeof slowing,
                  "; to catch up, each node slows the writers of these slots to %" PRIu64
                  " elements a second",
                  progress->write_rate);
    }
    kvctl_shards_note(shards,
                      "moving %" PRIu64 " keys from shard %u to shard %u: %" PRIu64
                      " records sent, lag %" PRIu64 " changes%s",
                      progress->keys,
                      options->source,
                      options->target,
                      progress->records,
                      progress->lag,
                      slowing);
}

int kvctl_shards_drive(struct kvctl_shards *shards,
                       const struct kv_mover_options *options,
                       struct kv_mover_progress *ret_progress)
{
    struct driver driver = {.shards = shards};
    int64_t noted_ms = kvctl_now_ms();
    struct kv_shard_ask ask;

    *ret_progress = (struct kv_mover_progress){.is_over = false};
    if (kv_mover_open(options, uv_hrtime(), &driver.mover) != 0) {
        return kv_error_set(&shards->error, KV_NO_MEMORY, "out of memory");
    }
    do {
        const bool had_slowed = ret_progress->has_slowed;

        while (kv_mover_next(driver.mover, uv_hrtime(), &ask)) {
            send_ask(&driver, &ask);
        }
        *ret_progress = *kv_mover_progress(driver.mover);
        shards->error = ret_progress->error;
        if (ret_progress->has_slowed != had_slowed ||
            (ret_progress->records > 0 && kvctl_now_ms() - noted_ms >= PROGRESS_MS)) {
            note_progress(shards, options, ret_progress);
            noted_ms = kvctl_now_ms();
        }
    } while (!ret_progress->is_over && turn(shards, kv_mover_wake_ns(driver.mover)) == 0);
    driver_deinit(&driver);
    return shards->error.status;
}

static void log_line(void *arg, const char *line)
{
    struct kvctl_out out = kvctl_out_of(arg);
    struct kv_time_text time;
    struct timespec now;

    clock_gettime(CLOCK_REALTIME, &now);
    time = kv_time_text(now.tv_sec * 1000LL + now.tv_nsec / NS_PER_MS);
    if (out.format == KVCTL_JSON) {
        kvctl_out_begin(&out, NULL);
        kvctl_out_string(&out, "time", time.text);
        kvctl_out_string(&out, "message", line);
        kvctl_out_end(&out);
    } else {
        kvctl_print_line(out.file, "%s %s", time.text, line);
    }
    fflush(out.file);
}

int kvctl_shard_controller(struct kvctl_shards *shards)
{
    struct driver driver = {.shards = shards};
    struct kv_shard_ask ask;

    if (shards->kvctl->login->local_dir) {
        return kvctl_usage(shards->kvctl,
                           "--local reaches only one node: use --endpoints, as root");
    }
    if (kv_controller_open(log_line, shards->kvctl, &driver.controller) != 0) {
        return kv_error_set(&shards->error, KV_NO_MEMORY, "out of memory");
    }
    do {
        while (kv_controller_next(driver.controller, uv_hrtime(), &ask)) {
            send_ask(&driver, &ask);
        }
    } while (turn(shards, kv_controller_wake_ns(driver.controller)) == 0);
    driver_deinit(&driver);
    return 0;
}

/* ---------------------------------------------------------------- the lock */

void kvctl_shards_lock(struct kvctl_shards *shards)
{
    struct kv_client_options options = options_of(shards, KV_HOME_SHARD);
    struct kv_lock_options lock = {.name = kv_bytes_str(LOCK_NAME),
                                   .value = kv_bytes_str(shards->kvctl->args.command->name),
                                   .ttl_ms = LOCK_TTL_MS,
                                   .no_wait = true,
                                   .stop = kvctl_stop};
    struct kv_error error;
    int status;

    if (shards->lock || shards->lacks_lock) {
        return;
    }
    options.no_session = false;
    status = shards->lock_client ? 0 : kv_client_open(&options, &shards->lock_client, &error);
    status = status ? status : kv_lock_acquire(shards->lock_client, &lock, &shards->lock, &error);
    if (status == KV_CONDITION_FAILED) {
        kvctl_shards_note(shards, "waiting for the lock " LOCK_NAME ": a move or a backup has it");
        lock.no_wait = false;
        status = kv_lock_acquire(shards->lock_client, &lock, &shards->lock, &error);
    }
    /* A full shard 1 takes no lock, and needs its slots moved most of all. */
    if (status != 0 && !kvctl_interrupted()) {
        kvctl_shards_note(shards, "going on without the lock " LOCK_NAME ": %s", error.message);
        shards->lacks_lock = true;
    }
}

void kvctl_shards_unlock(struct kvctl_shards *shards)
{
    (void)kv_lock_release(shards->lock);
    shards->lock = NULL;
}

/* ---------------------------------------------------------------- a command */

int kvctl_shards_run(struct kvctl *kvctl, int (*run)(struct kvctl_shards *shards))
{
    return kvctl_shards_run_with(kvctl, run, NULL);
}

int kvctl_shards_run_with(struct kvctl *kvctl, int (*run)(struct kvctl_shards *shards), void *arg)
{
    struct kvctl_shards *shards = calloc(1, sizeof *shards);
    int code;

    if (!shards || uv_loop_init(&shards->loop) != 0) {
        free(shards);
        fputs("kvctl: cannot create an event loop\n", kvctl->err);
        return KVCTL_LOCAL;
    }
    shards->kvctl = kvctl;
    shards->arg = arg;
    uv_timer_init(&shards->loop, &shards->timer);
    kvctl_shards_point(shards, KVCTL_SEED, kvctl->endpoints);
    kvctl_interrupts_begin();
    code = connect_to(shards, KVCTL_SEED, &shards->error) == 0
               ? run(shards)
               : kvctl_usage(kvctl, "%s", shards->error.message);
    if (code < 0) {
        code = kvctl_interrupted() ? kvctl_interrupt_code() : kvctl_fail(kvctl, &shards->error);
    }
    kvctl_shards_unlock(shards);
    kvctl_interrupts_end();
    kv_client_close(shards->lock_client);
    for (uint32_t n = 0; n <= KV_SHARDS_MAX; n++) {
        disconnect(&shards->links[n]);
        kv_reply_free(shards->links[n].reply);
    }
    uv_close((uv_handle_t *)&shards->timer, NULL);
    while (uv_run(&shards->loop, UV_RUN_DEFAULT) != 0) {
        /* A uv_stop() was left over. */
    }
    (void)uv_loop_close(&shards->loop);
    free(shards);
    return code;
}
