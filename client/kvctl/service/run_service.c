/* kvctl run: a command with its environment from keys, restarted or signaled when they change. One
 * loop over what the command does (job.h), news of the configuration, and when to start again. */
#include "client/kvctl/config/config.h"
#include "client/kvctl/process/child.h"
#include "client/kvctl/process/job.h"
#include "client/kvctl/service/environment.h"
#include "client/kvctl/service/service.h"
#include "client/kvctl/service/service_config.h"

#include <errno.h>
#include <poll.h>
#include <stdlib.h>
#include <string.h>
#include <strings.h>

enum {
    PAUSE_MIN_MS = 500, /* before a command that has ended is started again, doubled each time */
    PAUSE_MAX_MS = 30000,
    STEADY_MS = 60000, /* it ran so long: the next pause is the shortest again */
};
extern char **environ;

enum action { RESTART, SIGNAL, NOTHING };

struct service {
    struct kvctl *kvctl;
    struct kvctl_config_source *source;
    struct kvctl_config *config; /* of `environment` */
    char **environment;          /* for the next start */
    enum action action;
    int action_signal;
    struct kvctl_job job;
    int64_t started_ms;
    int64_t start_ms; /* when; 0: never */
    int64_t pause_ms;
    bool restarting; /* it was told to end, to be started anew */
    int code;        /* to exit with */
    bool over;
};

/* ---------------------------------------------------------------- the command */

static void finish(struct service *service, int code)
{
    service->code = code;
    service->over = true;
}

static void start(struct service *service)
{
    int code =
        kvctl_job_start(&service->job, service->kvctl->args.arguments, service->environment, -1);

    service->start_ms = 0;
    service->restarting = false;
    service->started_ms = kvctl_now_ms();
    if (code != KVCTL_OK) {
        finish(service, code);
    }
}

static void say_pause(struct service *service, int code)
{
    fprintf(service->kvctl->err,
            "kvctl run: %s ended with exit code %d, it is started again in %lld ms\n",
            service->kvctl->args.arguments[0],
            code,
            (long long)service->pause_ms);
}

static void start_later(struct service *service, int code)
{
    int64_t pause_ms = service->pause_ms;

    if (pause_ms == 0 || kvctl_now_ms() - service->started_ms >= STEADY_MS) {
        pause_ms = PAUSE_MIN_MS;
    } else if (2 * pause_ms <= PAUSE_MAX_MS) {
        pause_ms *= 2;
    } else {
        pause_ms = PAUSE_MAX_MS;
    }
    service->pause_ms = pause_ms;
    service->start_ms = kvctl_now_ms() + pause_ms;
    say_pause(service, code);
}

/* All of it has ended. */
static void on_end(struct service *service)
{
    int code = kvctl_child_code(service->job.status);

    if (service->job.ending != 0) {
        finish(service, code);
    } else if (service->restarting) {
        start(service);
    } else if (service->kvctl->args.set[KVCTL_RESTART_ON_EXIT]) {
        start_later(service, code);
    } else {
        finish(service, code);
    }
}

/* ---------------------------------------------------------------- the configuration */

/* Takes the configuration; true: the environment is another. A configuration that makes none is
 * said and dropped. */
static bool take_config(struct service *service, struct kvctl_config *config, int *ret_status)
{
    const struct kvctl_args *args = &service->kvctl->args;
    struct kv_error error;
    char **environment;

    *ret_status = kvctl_environment_make(&config->arena,
                                         &config->document,
                                         (const char *const *)args->prefixes,
                                         args->n_prefixes,
                                         environ,
                                         service->kvctl->err,
                                         &environment,
                                         &error);
    if (*ret_status < 0) {
        kvctl_print_line(
            service->kvctl->err, "kvctl run: the new configuration is not used: %s", error.message);
        kvctl_config_free(config);
        return false;
    }
    if (service->environment && kvctl_environment_equal(service->environment, environment)) {
        kvctl_config_free(config);
        return false;
    }
    kvctl_config_free(service->config);
    service->config = config;
    service->environment = environment;
    return true;
}

static void on_news(struct service *service)
{
    struct kvctl_config *config = kvctl_config_take(service->source);
    int status;

    if (!config || !take_config(service, config, &status) || service->job.ending != 0) {
        return;
    }
    if (!service->job.running) {
        /* It waits after its end: perhaps this was what it lacked. */
        start(service);
    } else if (service->action == RESTART) {
        fprintf(service->kvctl->err,
                "kvctl run: the configuration has changed: %s is restarted\n",
                service->kvctl->args.arguments[0]);
        service->restarting = true;
        kvctl_job_end(&service->job, service->job.grace_ms);
    } else if (service->action == SIGNAL) {
        kvctl_job_signal(&service->job, service->action_signal);
    }
}

/* ---------------------------------------------------------------- the loop */

static int time_left(const struct service *service)
{
    int job_ms = kvctl_job_left_ms(&service->job);
    int64_t start_ms = service->start_ms - kvctl_now_ms();

    if (service->start_ms == 0) {
        return job_ms;
    }
    start_ms = start_ms > 0 ? start_ms : 0;
    return job_ms >= 0 && job_ms < start_ms ? job_ms : (int)start_ms;
}

static void look_at_command(struct service *service)
{
    bool ran = service->job.running;

    kvctl_job_turn(&service->job);
    if (ran && !service->job.running) {
        on_end(service);
    } else if (!service->job.running && service->job.ending != 0) {
        finish(service, KVCTL_SIGNALED + service->job.ending);
    }
}

static void run_loop(struct service *service)
{
    while (!service->over) {
        struct pollfd fds[] = {
            {.fd = service->job.signal_fd, .events = POLLIN},
            {.fd = kvctl_config_fd(service->source), .events = POLLIN},
        };

        fflush(service->kvctl->err);
        if (poll(fds, 2, time_left(service)) < 0 && errno != EINTR) {
            finish(service, KVCTL_LOCAL);
            break;
        }
        look_at_command(service);
        if (!service->over && service->start_ms != 0 && service->start_ms <= kvctl_now_ms()) {
            start(service);
        }
        if (!service->over && fds[1].revents) {
            on_news(service);
        }
    }
}

/* --on-change. */
static int read_action(struct service *service)
{
    const char *text = service->kvctl->args.strings[KVCTL_ON_CHANGE];

    if (!text || strcasecmp(text, "restart") == 0) {
        return KVCTL_OK;
    }
    service->action = strcasecmp(text, "none") == 0 ? NOTHING : SIGNAL;
    if (service->action == SIGNAL) {
        service->action_signal =
            strncasecmp(text, "signal:", 7) == 0 ? kvctl_signal_number(text + 7) : 0;
        if (service->action_signal == 0) {
            return kvctl_usage(
                service->kvctl,
                "--on-change must be restart, none or a signal such as signal:HUP, not \"%.100s\"",
                text);
        }
    }
    return KVCTL_OK;
}

static int run(struct service *service)
{
    struct kvctl_config *config;
    int status;
    int code = kvctl_config_open(service->kvctl, &service->source, &config);

    if (code != KVCTL_OK) {
        return code;
    }
    if (config->document.n_entries == 0) {
        fprintf(service->kvctl->err, "kvctl run: no key begins with --prefix yet\n");
    }
    take_config(service, config, &status);
    /* A signal that came meanwhile. */
    look_at_command(service);
    if (status < 0) {
        service->code = KVCTL_LOCAL;
    } else if (!service->over) {
        start(service);
        run_loop(service);
    }
    kvctl_config_close(service->source);
    kvctl_config_free(service->config);
    return service->code;
}

static int run_service(struct kvctl *kvctl)
{
    const struct kvctl_args *args = &kvctl->args;
    struct service service = {
        .kvctl = kvctl,
        .job = {.kvctl = kvctl,
                .grace_ms = args->set[KVCTL_GRACE] ? args->numbers[KVCTL_GRACE]
                                                   : (int64_t)KVCTL_GRACE_DEFAULT_MS,
                .leaves_rest = !args->set[KVCTL_RESTART_ON_EXIT],
                .rest_ms = PAUSE_MIN_MS},
    };
    int code = read_action(&service);

    if (code != KVCTL_OK) {
        return code;
    }
    if (kvctl->in_shell) {
        return kvctl_usage(kvctl,
                           "run cannot be used in a shell: start it as a command of its own");
    }
    if (args->n_prefixes == 0) {
        return kvctl_usage(kvctl, "run needs --prefix P: the keys below P become the environment");
    }
    /* Before threads begin, which inherit what is blocked. */
    code = kvctl_job_open(&service.job);
    if (code != KVCTL_OK) {
        return code;
    }
    code = kvctl_open(kvctl, kvctl->endpoints, &kvctl->client);
    if (code == KVCTL_OK) {
        code = run(&service);
        kv_client_close(kvctl->client);
    }
    kvctl_job_close(&service.job);
    return code;
}

int kvctl_run_service(struct kvctl *kvctl)
{
    struct kv_arena arena;
    int code;

    kv_arena_init_small(&arena, KVCTL_PREFIXES_MAX * (size_t)KVCTL_VARIABLE_BYTES_MAX, 1024);
    for (size_t i = 0; i < kvctl->args.n_prefixes; i++) {
        kvctl->args.prefixes[i] = kvctl_path(kvctl, &arena, kvctl->args.prefixes[i]);
    }
    code = run_service(kvctl);
    kv_arena_deinit(&arena);
    return code;
}
