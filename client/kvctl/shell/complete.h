/* Inside kvctl: completion. complete.c finds in the tables what a word may be, for `kvctl shell`
 * (shell_complete.c) and for bash, zsh and fish (complete_line.c). */
#ifndef KV_KVCTL_COMPLETE_H
#define KV_KVCTL_COMPLETE_H

#include "client/kvctl/cli/cli.h"

/* A Tab waits at most so long for an answer of the cluster. */
enum { KVCTL_COMPLETE_MS = 500 };

/* --- complete.c --- */
/* What a word is, if the tables cannot list its values. */
enum kvctl_wanted {
    KVCTL_WANTS_NO_MORE,
    KVCTL_WANTS_KEY,
    KVCTL_WANTS_FILE,
    KVCTL_WANTS_DIRECTORY,
    KVCTL_WANTS_PROGRAM,
};

struct kvctl_offers {
    const char *word;                   /* as far as it is typed */
    const enum kvctl_option_id *hidden; /* options that are not offered */
    /* Gets each text that continues the word after its lead. `help` may be "". Borrows. */
    void (*add)(struct kvctl_offers *offers, const char *text, const char *help);
    size_t lead; /* set before add is called: the size of --name= or @ at the start of the word */
};

/* Offers the commands, options or values that may follow the words before, which do not have the
 * name of the program. Pure. */
enum kvctl_wanted kvctl_offer(const struct kvctl_line *before, struct kvctl_offers *offers);

/* --- complete_line.c --- */
/* Runs `kvctl __complete SHELL LINE [TAIL]`, with argv at SHELL. LINE is the command up to the
 * cursor, and TAIL the end of it that bash replaces. Prints a line for each word, then "words";
 * or "files", "directories" or "programs" if the shell is to list those. It never prints an error
 * of the line or the cluster, and never asks for a password. */
int kvctl_complete_line(int argc, const char *const *argv, FILE *out);

#endif
