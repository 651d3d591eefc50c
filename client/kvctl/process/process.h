/* Inside kvctl: commands of the user that sh runs, and their variables. */
#ifndef KV_KVCTL_PROCESS_H
#define KV_KVCTL_PROCESS_H

#include "client/kvctl/cli/cli.h"

/* --- variables.c --- */
/* Variables for a command: those of the process and more. */
struct kvctl_variables {
    char **list; /* owned, NULL at the end */
    size_t n;
    size_t size;
    bool no_memory;
};
/* Those of the process. */
void kvctl_variables_init(struct kvctl_variables *variables);
/* NAME=value; replaces one of that name. What has a zero byte, or is over KVCTL_VARIABLE_BYTES_MAX,
 * cannot be one: it is left out. */
void kvctl_variables_set(struct kvctl_variables *variables,
                         const char *name,
                         struct kv_bytes value);
/* The same; with a zero byte as NAME_BASE64. */
void kvctl_variables_set_bytes(struct kvctl_variables *variables,
                               const char *name,
                               struct kv_bytes value);
/* Those whose names begin so. */
void kvctl_variables_drop(struct kvctl_variables *variables, const char *prefix);
void kvctl_variables_set_number(struct kvctl_variables *variables,
                                const char *name,
                                int64_t number);
void kvctl_variables_deinit(struct kvctl_variables *variables);

/* --- exec.c --- */
/* Runs `sh -c command` with this on its standard input and waits; complains when it fails. KVCTL_OK
 * or KVCTL_LOCAL. */
int kvctl_exec(struct kvctl *kvctl,
               const char *command,
               const struct kvctl_variables *variables,
               FILE *input);
/* The same with this process's input; what it ended with is the caller's to judge. */
int kvctl_exec_alone(struct kvctl *kvctl,
                     const char *command,
                     const struct kvctl_variables *variables,
                     int *ret_ended);
/* The same with KV_FILE in the environment, and this process's input; {} in the command is
 * "$KV_FILE". KV_IO with what it ended with. before: what sh does first; NULL: nothing. */
int kvctl_exec_for_file(struct kvctl *kvctl,
                        const char *before,
                        const char *command,
                        const char *file,
                        struct kv_error *ret_error) KV_MUST_CHECK;

#endif
