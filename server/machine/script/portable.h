/* Tells whether Redis and Valkey load a function library of kvd. They give the body of a library
 * only a part of the table `redis`, and refuse a whole RDB file for one body that needs more.
 * The check is no part of the state machine. Any thread. Without memory the process ends. */
#ifndef KV_MACHINE_SCRIPT_PORTABLE_H
#define KV_MACHINE_SCRIPT_PORTABLE_H

#include "proto/redis/rdb/write.h"

/* Runs the body of a stored library as the target's servers do. That takes no longer than its
 * FUNCTION LOAD. */
bool kv_script_is_portable(struct kv_slice library, enum kv_rdb_target target);

#endif
