/* The progress of a long command, with a bar, its rate and the time left: one line of the terminal
 * that is erased at the end. Nothing is written during the first second, or unless standard error
 * is a terminal. */
#ifndef KV_KVCTL_PROGRESS_H
#define KV_KVCTL_PROGRESS_H

#include "client/kvctl/cli/cli.h"

struct kvctl_progress {
    struct kvctl *kvctl;
    const char *what; /* "keys deleted": the first word is the unit */
    /* The caller may set these at any time. Without any of them the time left is unknown. */
    uint64_t total;                    /* in that unit */
    uint64_t done_bytes, total_bytes;  /* if bytes predict the time better */
    const struct kv_range_spec *range; /* borrowed; its keys are the total, counted when needed */
    bool range_shrinks;                /* the keys that are done are no longer in the range */
    uint64_t first;                    /* units that were done before begin_ms */
    int64_t still_ms;                  /* without progress: shown in place of the rate, unless 0 */

    int64_t begin_ms;
    int64_t next_ms; /* when to write; 0: never */
    bool shown;
};

void kvctl_progress_begin(struct kvctl_progress *progress, struct kvctl *kvctl, const char *what);
/* Shows nothing if the command's output goes to a terminal, where it shows the progress itself. */
void kvctl_progress_yield_to_output(struct kvctl_progress *progress);
/* Takes a struct kvctl_progress, as the functions of client/lib/commands/ranges.h give it back. */
void kvctl_progress_tell(void *progress, uint64_t n);
/* Erases the line. A later kvctl_progress_tell() writes it again. */
void kvctl_progress_end(struct kvctl_progress *progress);
/* Formats the line for n units after elapsed_ms, which is above 0. */
void kvctl_progress_format(
    const struct kvctl_progress *progress, uint64_t n, int64_t elapsed_ms, char *text, size_t size);

#endif
