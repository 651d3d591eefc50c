#include "client/kvctl/process/job_tree.h"

#include <ctype.h>
#include <dirent.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

enum {
    FIRST_PROCESSES = 256,
    PROCESSES_MAX = 4194304, /* the kernel's greatest number of them */
    GENERATIONS_MAX = 4096,  /* the list is not of one moment: a number may have been used again */
};

/* "pid (name) state parent group ..."; the name may hold anything. */
static bool read_process(int proc, const char *pid, struct kvctl_process *ret_process)
{
    char path[32];
    char text[256];
    const char *name;
    const char *end;
    char state;
    int parent;
    int group;
    ssize_t size;
    int fd;

    snprintf(path, sizeof path, "%.20s/stat", pid);
    fd = openat(proc, path, O_RDONLY | O_CLOEXEC);
    if (fd < 0) {
        return false;
    }
    size = read(fd, text, sizeof text - 1);
    close(fd);
    text[size > 0 ? size : 0] = '\0';
    name = strchr(text, '(');
    end = strrchr(text, ')');
    if (!name || !end || sscanf(end + 1, " %c %d %d", &state, &parent, &group) != 3) {
        return false;
    }
    *ret_process = (struct kvctl_process){.pid = (pid_t)strtol(pid, NULL, 10),
                                          .parent = parent,
                                          .group = group,
                                          .ended = state == 'Z' || state == 'X'};
    snprintf(ret_process->name, sizeof ret_process->name, "%.*s", (int)(end - name - 1), name + 1);
    return true;
}

static int compare(const void *a, const void *b)
{
    const struct kvctl_process *left = a;
    const struct kvctl_process *right = b;

    return (left->pid > right->pid) - (left->pid < right->pid);
}

static bool grow(struct kvctl_tree *tree, size_t *size)
{
    size_t more = *size > 0 ? 2 * *size : (size_t)FIRST_PROCESSES;
    struct kvctl_process *processes = NULL;

    if (*size < PROCESSES_MAX) {
        processes = realloc(tree->processes, more * sizeof *processes);
    }
    if (!processes) {
        return false;
    }
    tree->processes = processes;
    *size = more;
    return true;
}

bool kvctl_tree_read(struct kvctl_tree *ret_tree)
{
    struct kvctl_tree tree = {0};
    DIR *proc = opendir("/proc");
    size_t size = 0;
    bool whole = proc != NULL;
    const struct dirent *entry;

    while (whole && (entry = readdir(proc))) {
        if (!isdigit((unsigned char)entry->d_name[0])) {
            continue;
        }
        whole = tree.n < size || grow(&tree, &size);
        if (whole && read_process(dirfd(proc), entry->d_name, &tree.processes[tree.n])) {
            tree.n++;
        }
    }
    if (proc) {
        closedir(proc);
    }
    if (!whole || tree.n == 0) {
        free(tree.processes);
        return false;
    }
    qsort(tree.processes, tree.n, sizeof tree.processes[0], compare);
    *ret_tree = tree;
    return true;
}

void kvctl_tree_free(struct kvctl_tree *tree)
{
    free(tree->processes);
    *tree = (struct kvctl_tree){0};
}

static const struct kvctl_process *parent_of(const struct kvctl_tree *tree,
                                             const struct kvctl_process *process)
{
    struct kvctl_process parent = {.pid = process->parent};

    return bsearch(&parent, tree->processes, tree->n, sizeof parent, compare);
}

bool kvctl_tree_is_ours(const struct kvctl_tree *tree,
                        const struct kvctl_process *process,
                        const pid_t *others,
                        size_t n_others)
{
    const struct kvctl_process *at = process;
    pid_t own = getpid();

    if (process->ended) {
        return false;
    }
    for (unsigned i = 0; at && i < GENERATIONS_MAX; i++) {
        for (size_t k = 0; k < n_others; k++) {
            if (at->pid == others[k]) {
                return false;
            }
        }
        if (at->parent == own) {
            return true;
        }
        at = parent_of(tree, at);
    }
    return false;
}

bool kvctl_tree_has_shell(void)
{
    struct kvctl_tree tree;
    bool has_shell = false;

    if (!kvctl_tree_read(&tree)) {
        return getsid(0) != getpid();
    }
    for (size_t i = 0; i < tree.n && !has_shell; i++) {
        const struct kvctl_process *process = &tree.processes[i];
        const struct kvctl_process *parent =
            process->group == getpgrp() && !process->ended ? parent_of(&tree, process) : NULL;

        has_shell = parent && parent->group != getpgrp() && getsid(parent->pid) == getsid(0);
    }
    kvctl_tree_free(&tree);
    return has_shell;
}
