/* What kvd asks of the system for its process: descriptors, clocks, and signals while it starts. */
#ifndef KV_PROCESS_H
#define KV_PROCESS_H

#include "raft/io/env.h"
#include "server/config/config.h"

/* The most connections that are open at once, beside max-connections. 0: the usual limit. */
struct kv_descriptors {
    unsigned http;
    unsigned peers;      /* accepted on the peer port */
    unsigned over_limit; /* of clients that are being refused */
};

/* Raises the limit of open files as far as the system allows, and gives each port a share of it, so
 * that no connections take the descriptors of the log or of snapshots. Lowers
 * config->max_connections if need be, and says so. */
struct kv_descriptors kv_process_raise_descriptors(struct kv_config *config);

/* Keeps the memory of this process out of core files: it holds data, passwords and private keys. */
void kv_process_forbid_core_dumps(void);

/* Returns the bytes of memory that this process may use; 0: not known. Reads files. */
uint64_t kv_process_memory(const struct kv_config *config);

/* The same for the budget (common/budget.h): first members with the same host share its memory. */
uint64_t kv_process_budget(const struct kv_config *config);

/* Of a new cluster: config->max_data_bytes, or what fits the memory of this process. */
uint64_t kv_process_data_limit(const struct kv_config *config);

/* Until kv_process_started, SIGTERM and SIGINT end the process at once with exit code 0 and a line
 * in the log: a start that reads a long log answers nobody. The service manager hears that it goes
 * on (notify.h). Other threads are to be started after this call, which starts that of
 * common/memory/blocks.h. KV_IO. */
int kv_process_starts(void) KV_MUST_CHECK;
/* From here on the loop's own handlers see these signals, one that came just now too. */
void kv_process_started(void);

/* Prints what a start needs of the data directory, after its storage has failed. */
void kv_process_explain_data_dir(const struct kv_config *config, struct kv_disk disk);

/* For kv_clock_ops and kv_node_ops, whose argument they ignore. */
uint64_t kv_process_boot_ns(void *arg);
int64_t kv_process_unix_ms(void *arg);
/* Tells whether the data directory has a file of this name. */
bool kv_process_has_file(const struct kv_config *config, const char *name);

#endif
