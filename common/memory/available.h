/* How much memory and how many cores this process may use. */
#ifndef KV_COMMON_AVAILABLE_H
#define KV_COMMON_AVAILABLE_H

#include <stdint.h>

/* The machine's memory, or less if a control group of the process has a limit (both versions of
 * cgroups). `root` is the folder with proc and sys, "" outside of tests. 0: it is not known. */
uint64_t kv_available_memory(const char *root);
/* Returns the resident memory of this process, in about 3 us; 0: it is not known. Any thread. The
 * first call opens a file, which stays open. */
uint64_t kv_resident_memory(void);
/* The cores that the affinity of the thread allows, or fewer if a control group has a quota of CPU
 * time. A part of a core counts as one. At least 1. */
unsigned kv_available_cores(const char *root);

#endif
