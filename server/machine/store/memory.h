/* Memory for what must not fail. */
#ifndef KV_MACHINE_STORE_MEMORY_H
#define KV_MACHINE_STORE_MEMORY_H

#include <protobuf-c/protobuf-c.h>
#include <stddef.h>

/* Returns owned memory, which free() frees. Without memory the process ends, because a node that
 * skips a change diverges. Defined in record.c: most of it is for records. */
void *kv_machine_alloc(size_t size);
/* The same for messages that are unpacked. */
extern ProtobufCAllocator kv_machine_allocator;

#endif
