/* Inside kvctl: the processes that a command has started, and those that these have started, as
 * /proc shows them. With PR_SET_CHILD_SUBREAPER they stay below this process however they were
 * left: in a session of their own, or by a parent that has ended. */
#ifndef KV_KVCTL_JOB_TREE_H
#define KV_KVCTL_JOB_TREE_H

#include <stdbool.h>
#include <stddef.h>
#include <sys/types.h>

struct kvctl_process {
    pid_t pid;
    pid_t parent;
    pid_t group;
    bool ended; /* its parent has not asked yet */
    char name[16];
};
struct kvctl_tree {
    struct kvctl_process *processes; /* owned, by pid */
    size_t n;
};

/* All processes that are there. False: /proc is not there, or no memory. */
bool kvctl_tree_read(struct kvctl_tree *ret_tree);
void kvctl_tree_free(struct kvctl_tree *tree);
/* Lives, and comes from this process, but not by way of one of `others`. */
bool kvctl_tree_is_ours(const struct kvctl_tree *tree,
                        const struct kvctl_process *process,
                        const pid_t *others,
                        size_t n_others);
/* Is there a shell that continues this process after ctrl-Z? It is in another group of the same
 * session, and parent of a process of this group: without one the kernel stops nothing. */
bool kvctl_tree_has_shell(void);

#endif
