/* `kvd export FILE|DIR`: the keys of a backup, or of a node that has stopped, as lines. */
#ifndef KV_NODE_OFFLINE_EXPORT_H
#define KV_NODE_OFFLINE_EXPORT_H

/* The arguments after "export"; returns the exit code, as of kvd. */
int kv_export_main(int argc, char *const *argv);

#endif
