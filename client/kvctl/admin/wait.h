/* Inside kvctl: a wait for work that grows with the data. With --timeout it ends after that time.
 * Otherwise only a lack of progress ends it. A terminal shows the progress.
 *
 * If the wait is one request, the node judges the progress: the request gets
 * kvctl_wait_deadline_ms(). A command that polls asks kvctl_wait_gives_up(). */
#ifndef KV_KVCTL_WAIT_H
#define KV_KVCTL_WAIT_H

#include "client/kvctl/cli/progress.h"

/* Without progress. A new node may take so long to start. */
enum { KVCTL_PATIENCE_MS = 300000 };

struct kvctl_wait {
    struct kvctl *kvctl;
    int64_t begun_ms;    /* --timeout counts from here */
    int64_t advanced_ms; /* the last progress */
    int64_t look_ms;     /* no node is asked for progress before */
    uint64_t top_index;  /* of the leader's log at the last look */
    uint64_t lag_sum;    /* of the indexes of the members that were behind then */
    unsigned n_phases;   /* that the bar has shown */
    char what[64];       /* of the bar */
    struct kvctl_progress bar;
};

void kvctl_wait_begin(struct kvctl_wait *wait, struct kvctl *kvctl);
/* Erases the bar, also before other output. The wait may continue. */
void kvctl_wait_end(struct kvctl_wait *wait);
/* Counts --timeout from now. */
void kvctl_wait_renew(struct kvctl_wait *wait);

/* Notes progress that has no measure. */
void kvctl_wait_advance(struct kvctl_wait *wait);
/* Shows how far the work is, and notes progress if that has changed. Copies `what`, such as "MiB
 * saved". */
void kvctl_wait_note(struct kvctl_wait *wait,
                     const char *what,
                     uint64_t done_bytes,
                     uint64_t total_bytes);
/* Shows the snapshot that the node at this address writes. Asks it only for a terminal. */
void kvctl_wait_show_node(struct kvctl_wait *wait, const char *address);
/* Notes the progress of members that fetch a snapshot, load it, or catch up with the log. */
void kvctl_wait_follow_members(struct kvctl_wait *wait);

/* Returns the deadline for a command with KV_LASTS. */
unsigned kvctl_wait_deadline_ms(const struct kvctl_wait *wait);
/* Tells whether a node has ended the request long before --timeout. */
bool kvctl_wait_asks_again(const struct kvctl_wait *wait, int status);
/* Tells whether the wait is over. Prints the reason if that is a lack of progress. */
bool kvctl_wait_gives_up(struct kvctl_wait *wait);

#endif
