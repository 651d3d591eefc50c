/* What kvd asks of the system for its process: descriptors, and signals while it starts. */
#ifndef KV_PROCESS_H
#define KV_PROCESS_H

#include "server/node/config.h"

/* Raises the limit of open files as far as the system allows. Lowers config->max_connections to
 * what that leaves beside the log's segments, and says so. Returns how many http connections fit.
 */
unsigned kv_process_raise_descriptors(struct kv_config *config);

/* Keeps the memory of this process out of core files: it holds data, passwords and private keys. */
void kv_process_forbid_core_dumps(void);

/* Of a new cluster: config->max_data_bytes, or what fits the memory of this process. */
uint64_t kv_process_data_limit(const struct kv_config *config);

/* Until kv_process_started, SIGTERM and SIGINT end the process at once with exit code 0 and a line
 * in the log: a start that reads a long log answers nobody. The service manager hears that it goes
 * on (notify.h). Other threads are to be started after this call, which starts that of
 * common/blocks.h. KV_IO. */
int kv_process_starts(void) KV_MUST_CHECK;
/* From here on the loop's own handlers see these signals, one that came just now too. */
void kv_process_started(void);

#endif
