/* Inside kvctl: the words of redis-cli and etcdctl. A word with the same meaning as one of kvctl
 * is an alias. A word with another meaning, or none here, is refused with a hint. */
#ifndef KV_KVCTL_FOREIGN_H
#define KV_KVCTL_FOREIGN_H

#include "client/kvctl/cli/cli.h"

struct kvctl_alias {
    const char *name;                  /* one word or two */
    const char *command;               /* the name of a row */
    const enum kvctl_option_id *flags; /* that the alias implies */
};

/* Returns the i-th alias; NULL after the last. */
const struct kvctl_alias *kvctl_alias_at(size_t i);
/* Returns the alias of this name, in any case; NULL: none. */
const struct kvctl_alias *kvctl_find_alias(const char *name);
/* Prints the alias as kvctl's own words: "put --if-absent". */
void kvctl_print_meaning(FILE *file, const struct kvctl_alias *alias);

/* Turns the options of redis after the arguments (SET k v EX 10) into options of args. `name` is
 * the command as it was typed. Changes nothing unless all extra words are such options. */
void kvctl_take_keywords(struct kvctl_args *args, const char *name);

/* Returns what to write instead of the command that these words begin with, and sets the name of
 * that command; NULL: no hint. */
const char *kvctl_command_hint(const char *const *words, size_t n_words, const char **ret_name);
/* Returns what to write instead of this option ("-p", "--raw", "--order=DESCEND"); NULL: no hint.
 */
const char *kvctl_option_hint(const char *word);

#endif
