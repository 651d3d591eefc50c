/* Commands that are run for events, one after the other. */
#include "client/kvctl/process/child.h"
#include "client/kvctl/process/job.h"
#include "client/kvctl/process/process.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

static int fail(struct kvctl *kvctl, int number)
{
    fprintf(kvctl->err,
            "kvctl %s: cannot run the command: %s\n",
            kvctl->args.command->name,
            strerror(number));
    return KVCTL_LOCAL;
}

/* KVCTL_OK with what the command ended with, or the exit code of one that was not started. */
static int run(struct kvctl *kvctl,
               const char *command,
               const struct kvctl_variables *variables,
               int input,
               int *ret_ended)
{
    const char *const argv[] = {"/bin/sh", "-c", command, NULL};
    struct kvctl_job job = {
        .kvctl = kvctl, .grace_ms = KVCTL_GRACE_DEFAULT_MS, .leaves_rest = true};
    int code;

    /* What we printed comes first, also when both go to one file. */
    fflush(kvctl->out);
    code = kvctl_job_open(&job);
    if (code != KVCTL_OK) {
        return code;
    }
    code = kvctl_job_start(&job, argv, variables->list, input);
    while (job.running) {
        kvctl_job_wait(&job, -1);
    }
    kvctl_job_close(&job);
    *ret_ended = kvctl_child_code(job.status);
    return code;
}

int kvctl_exec(struct kvctl *kvctl,
               const char *command,
               const struct kvctl_variables *variables,
               FILE *input)
{
    int ended;

    if (variables->no_memory) {
        return fail(kvctl, ENOMEM);
    }
    if (fflush(input) != 0 || lseek(fileno(input), 0, SEEK_SET) < 0) {
        return fail(kvctl, errno);
    }
    if (run(kvctl, command, variables, fileno(input), &ended) != KVCTL_OK) {
        /* A signal that came before is the caller's. */
        return kvctl_interrupted() ? KVCTL_OK : KVCTL_LOCAL;
    }
    if (ended != 0) {
        fprintf(kvctl->err,
                "kvctl %s: the command ended with exit code %d\n",
                kvctl->args.command->name,
                ended);
    }
    return KVCTL_OK;
}

int kvctl_exec_alone(struct kvctl *kvctl,
                     const char *command,
                     const struct kvctl_variables *variables,
                     int *ret_ended)
{
    return run(kvctl, command, variables, -1, ret_ended);
}

/* The command with "$KV_FILE" for each {}; the caller frees it. */
static char *fill_in(const char *before, const char *command)
{
    char *text = malloc(strlen(before) + 6 * strlen(command) + 1);
    char *p = text ? stpcpy(text, before) : NULL;

    while (text && *command) {
        if (command[0] == '{' && command[1] == '}') {
            p = stpcpy(p, "\"$KV_FILE\"");
            command += 2;
        } else {
            *p++ = *command++;
        }
    }
    if (text) {
        *p = '\0';
    }
    return text;
}

int kvctl_exec_for_file(struct kvctl *kvctl,
                        const char *before,
                        const char *command,
                        const char *file,
                        struct kv_error *ret_error)
{
    char *text = fill_in(before ? before : "", command);
    struct kvctl_variables variables;
    int ended = 0;
    int code = KVCTL_LOCAL;

    kvctl_variables_init(&variables);
    kvctl_variables_set(&variables, "KV_FILE", kv_bytes_str(file));
    if (text && !variables.no_memory) {
        code = run(kvctl, text, &variables, -1, &ended);
    }
    free(text);
    kvctl_variables_deinit(&variables);
    ended = code != KVCTL_OK ? code : ended;
    return ended == 0 ? 0
                      : kv_error_set(
                            ret_error, KV_IO, "\"%.200s\" ended with exit code %d", command, ended);
}
