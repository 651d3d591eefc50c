/* Inlining on the path of a request (docs/adr/0051). Each macro stands before a definition. */
#ifndef KV_COMMON_INLINE_H
#define KV_COMMON_INLINE_H

/* A step of most requests. With link-time optimization, callers in other files inline it too. */
#define KV_INLINE __attribute__((always_inline)) inline
/* A function that inlines all its callees and theirs, except those with KV_FLAT or KV_APART. It
 * must call little outside of its module. */
#define KV_FLAT __attribute__((flatten, noinline))
/* A step of few requests. It stays a call, so that its callers save fewer registers. */
#define KV_APART __attribute__((noinline))

#endif
