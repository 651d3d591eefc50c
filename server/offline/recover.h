/* `kvd recover --data-dir DIR`: what a surviving node has after the majority is lost for good, and
 * a new cluster of it. */
#ifndef KV_NODE_OFFLINE_RECOVER_H
#define KV_NODE_OFFLINE_RECOVER_H

/* The arguments after "recover"; returns the exit code, as of kvd. */
int kv_recover_main(int argc, char *const *argv);

#endif
