/* kvctl inside. Each command is a row (struct kvctl_command), and table.c lists the groups of rows.
 * cli/, output/, process/ and formats/ serve the commands, and call none of them. */
#ifndef KV_KVCTL_KVCTL_H
#define KV_KVCTL_KVCTL_H

#include "client/kvctl/cli/cli.h"

/* --- run.c --- */
/* Returns the titles of the table that these arguments ask for; NULL: the output is no table. */
const char *kvctl_columns_titles(const struct kvctl_args *args);
/* Runs the command of the arguments, with the client that is open. */
int kvctl_dispatch(struct kvctl *kvctl);
/* The whole program but its process: parses, opens, runs. */
int kvctl_main(int argc, const char *const *argv, FILE *out, FILE *err);

#endif
