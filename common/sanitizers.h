/* Which sanitizer the build has, for gcc and clang. */
#ifndef KV_COMMON_SANITIZERS_H
#define KV_COMMON_SANITIZERS_H

#ifdef __has_feature
#define KV_HAS_FEATURE(name) __has_feature(name)
#else
#define KV_HAS_FEATURE(name) 0
#endif

#if defined(__SANITIZE_ADDRESS__) || KV_HAS_FEATURE(address_sanitizer)
#define KV_ASAN 1
#else
#define KV_ASAN 0
#endif

#if defined(__SANITIZE_THREAD__) || KV_HAS_FEATURE(thread_sanitizer)
#define KV_TSAN 1
#else
#define KV_TSAN 0
#endif

#endif
