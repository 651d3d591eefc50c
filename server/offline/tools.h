/* The commands of kvd that work on files, without a running node. */
#ifndef KV_OFFLINE_TOOLS_H
#define KV_OFFLINE_TOOLS_H

/* Runs the tool that argv[1] names, and returns its exit code. -1: it names none. */
int kv_tools_main(int argc, char *const *argv);

#endif
