/* kvctl watch: events to lines, or to commands. */
#include "client/kvctl/cli/database/database.h"
#include "client/kvctl/data/data.h"
#include "client/kvctl/process/process.h"

#include <kv/keys.h>
#include <kv/watch.h>
#include <string.h>

/* ---------------------------------------------------------------- words */

static int parse_kinds(struct kvctl *kvctl, unsigned *ret_kinds)
{
    const char *text = kvctl->args.strings[KVCTL_KINDS];

    *ret_kinds = 0;
    while (text && *text) {
        size_t size = strcspn(text, ",");
        unsigned kind = KV_EVENT_PUT;

        while (kind <= KV_EVENT_EXPIRE && (strlen(kv_event_kind_name(kind)) != size ||
                                           strncmp(kv_event_kind_name(kind), text, size) != 0)) {
            kind++;
        }
        if (kind > KV_EVENT_EXPIRE) {
            return kvctl_usage(kvctl,
                               "watch: --kinds must be put, delete or expire, separated by commas, "
                               "not \"%.100s\"",
                               text);
        }
        *ret_kinds |= 1U << kind;
        text += size + (text[size] == ',');
    }
    if (kvctl->args.set[KVCTL_KINDS] && *ret_kinds == 0) {
        return kvctl_usage(kvctl, "watch: --kinds is empty: name put, delete or expire");
    }
    return KVCTL_OK;
}

static int make_options(struct kvctl *kvctl, struct kv_watch_options *ret_options)
{
    const struct kvctl_args *args = &kvctl->args;
    struct kv_watch_options options = {
        .start_revision = args->numbers[KVCTL_START_REVISION],
        .with_previous = args->set[KVCTL_PREV],
        .keys_only = args->set[KVCTL_KEYS_ONLY],
        .require_leader_ms = KVCTL_AWAY_MS,
    };
    int code = parse_kinds(kvctl, &options.kinds);

    if (code != KVCTL_OK) {
        return code;
    }
    if (args->set[KVCTL_ALL] == (args->n_arguments == 1) ||
        (args->set[KVCTL_ALL] && args->set[KVCTL_IS_PREFIX])) {
        return kvctl_usage(kvctl, "watch needs KEY, KEY --prefix or --all");
    }
    if (args->set[KVCTL_ALL]) {
        options.range.kind = KV_RANGE_ALL;
    } else {
        options.range.start = kvctl_argument(kvctl, 0);
        options.range.kind = args->set[KVCTL_IS_PREFIX] ? KV_RANGE_PREFIX : KV_RANGE_KEY;
    }
    *ret_options = options;
    return KVCTL_OK;
}

/* ---------------------------------------------------------------- commands */

/* A collection has none: how many elements it has, instead. */
static void
set_value(struct kvctl_variables *variables, const char *name, const struct kv_pair *pair)
{
    char elements[32];

    if (pair->type == KV_TYPE_COUNTER) {
        kvctl_variables_set_number(variables, name, pair->counter);
    } else if (pair->type == KV_TYPE_NONE ||
               (pair->type == KV_TYPE_STRING && pair->elements == 0)) {
        kvctl_variables_set_bytes(variables, name, pair->value);
    } else if (pair->type != KV_TYPE_LIMITER) {
        snprintf(elements, sizeof elements, "%s_ELEMENTS", name);
        kvctl_variables_set_number(variables, elements, (int64_t)pair->elements);
    }
}

static int exec_event(struct kvctl *kvctl, const struct kv_event *event)
{
    struct kvctl_variables variables;
    FILE *input = tmpfile();
    int code;

    if (!input) {
        fprintf(kvctl->err,
                "kvctl watch: cannot create a temporary file for the input of --exec\n");
        return KVCTL_LOCAL;
    }
    kvctl_variables_init(&variables);
    /* This may itself run for an event. */
    kvctl_variables_drop(&variables, "KV_EVENT_");
    kvctl_variables_set(&variables, "KV_EVENT_KIND", kv_bytes_str(kv_event_kind_name(event->kind)));
    kvctl_variables_set(&variables, "KV_EVENT_KEY", event->pair.key);
    kvctl_variables_set_number(&variables, "KV_EVENT_REVISION", event->pair.mod_revision);
    if (event->kind == KV_EVENT_PUT) {
        set_value(&variables, "KV_EVENT_VALUE", &event->pair);
        kvctl_variables_set(
            &variables, "KV_EVENT_TYPE", kv_bytes_str(kv_type_name(event->pair.type)));
        kvctl_variables_set_number(&variables, "KV_EVENT_VERSION", event->pair.version);
    }
    if (event->previous) {
        set_value(&variables, "KV_EVENT_PREVIOUS", event->previous);
    }
    kvctl_print_event(input, event, KVCTL_JSON);
    code = kvctl_exec(kvctl, kvctl->args.strings[KVCTL_EXEC], &variables, input);
    kvctl_variables_deinit(&variables);
    fclose(input);
    return code;
}

/* ---------------------------------------------------------------- the stream */

/* KVCTL_OK, or why it is over. *left: events until the end, of those of --count. */
static int tell(struct kvctl *kvctl, const struct kv_event_batch *batch, int64_t *left)
{
    int code = KVCTL_OK;

    for (size_t i = 0; i < batch->n_events && code == KVCTL_OK && *left > 0; i++) {
        struct kv_event event = batch->events[i];
        struct kvctl_out out = kvctl_out_of(kvctl);
        struct kv_pair previous;

        if (!kvctl_database_name(kvctl->database, &event.pair.key)) {
            continue;
        }
        if (event.previous) {
            previous = *event.previous;
            (void)kvctl_database_name(kvctl->database, &previous.key);
            event.previous = &previous;
        }
        if (kvctl->args.set[KVCTL_EXEC]) {
            code = exec_event(kvctl, &event);
        } else {
            kvctl_out_event(&out, &event);
        }
        --*left;
        if (kvctl_interrupted()) {
            return kvctl_interrupt_code();
        }
    }
    if (fflush(kvctl->out) != 0 || ferror(kvctl->out)) {
        /* Whoever read has gone. */
        return kvctl_failed_write_code();
    }
    return code;
}

static int follow(struct kvctl *kvctl, struct kv_watch *watch)
{
    struct kvctl_stream_goal goal = kvctl_stream_goal_of(kvctl);
    int code = KVCTL_OK;

    while (code == KVCTL_OK && goal.n_left > 0) {
        struct kv_event_batch *batch;
        struct kv_error error;
        int status = kv_watch_next(watch, KVCTL_LOOK_MS, &batch, &error);

        if (status < 0) {
            code = kvctl_stream_trouble(kvctl, &error);
        } else if (status == 1) {
            code = tell(kvctl, batch, &goal.n_left);
            kv_event_batch_free(batch);
        }
        code = code ? code : kvctl_stream_check(kvctl, &goal);
    }
    return code;
}

static int ask_started(void *watch, unsigned timeout_ms, struct kv_error *ret_error)
{
    return kv_watch_started(watch, timeout_ms, NULL, ret_error);
}

int kvctl_run_watch(struct kvctl *kvctl)
{
    struct kv_watch_options options;
    struct kv_watch *watch = NULL;
    struct kv_error error;
    struct kv_arena arena;
    int code = make_options(kvctl, &options);
    int status;

    if (code != KVCTL_OK) {
        return code;
    }
    kv_arena_init(&arena, KV_REQUEST_BYTES_MAX);
    status = kvctl_database_range(kvctl->database, &arena, &options.range, &error);
    status = status ? status : kv_watch_open(kvctl->client, &options, &watch, &error);
    kv_arena_deinit(&arena);
    if (status < 0) {
        return kvctl_fail(kvctl, &error);
    }
    kvctl_interrupts_begin();
    code = kvctl_stream_wait_start(kvctl, ask_started, watch);
    if (code == KVCTL_OK) {
        kvctl_hint_at_prefix(kvctl, &kvctl->args, "watch");
        code = follow(kvctl, watch);
    }
    kvctl_interrupts_end();
    kv_watch_close(watch);
    return code;
}
