/* Memory at a multiple of 4 GiB: the low 32 bits of an address in it are the same in every process.
 * Only the pages that are used take memory. Any thread. */
#ifndef KV_COMMON_REGION_H
#define KV_COMMON_REGION_H

#include "common/status.h"

#include <stddef.h>

/* Sizes and offsets are multiples of 1 MiB. NULL: no memory. */
void *kv_region_open(size_t size) KV_MUST_CHECK;
void kv_region_close(void *region, size_t size);
/* Gives the pages from `offset` on back to the system. Their content is lost. */
void kv_region_trim(void *region, size_t size, size_t offset);

#endif
