/* Structured log lines: `time level module event key=value ...`, each in one piece, to stderr or a
 * callback. Only the server and tools log; libraries return errors. Users' keys and values never
 * above debug.
 *
 *   KV_LOG(INFO, "wal", "recovered", "entries=%llu first=%llu", n, first);
 *
 * The text after the event is key=value pairs; a value that may hold blanks is written as "%s" in
 * quotes by the caller ("error=\"%s\"", control bytes are replaced). In JSON each pair of the
 * format is a field, and no argument can add one (text/log_json.h). Thread safe. */
#ifndef KV_COMMON_LOG_H
#define KV_COMMON_LOG_H

#include "common/status.h"

#include <stdatomic.h>
#include <stdint.h>

enum kv_log_level { KV_LOG_DEBUG, KV_LOG_INFO, KV_LOG_WARN, KV_LOG_ERROR, KV_LOG_OFF };

/* Sets the level, from any thread. After kv_log_start(), a change logs one line at every level. */
void kv_log_set_level(enum kv_log_level level);
/* Returns the level in force. */
enum kv_log_level kv_log_level(void);
/* Returns "debug", "info", "warn", "error" or "off". */
const char *kv_log_level_name(enum kv_log_level level);
/* Makes each line one JSON object, or text again. Call it before other threads start. */
void kv_log_set_json(bool is_on);
/* Tells whether the lines are JSON. */
bool kv_log_is_json(void);
/* Sets the level, and starts a thread that writes the lines. Call it once, before other threads
 * start. From then on a slow standard error holds the callers for at most 50 ms of a second, and a
 * blocked one only once. The newest 256 KiB of lines wait; older ones are dropped. exit() and fatal
 * signals flush. If the thread cannot start, the callers write as before. */
void kv_log_start(enum kv_log_level level);
/* Waits until the lines so far are written, for about 2 s at most. Call it before exec(). */
void kv_log_flush(void);
/* Flushes, and calls _exit(). */
_Noreturn void kv_log_exit(int code);
/* Returns how many lines have found no room, or could not be written. */
uint64_t kv_log_dropped(void);
/* Writes a plain line to standard error, in order with the log, at any level. Adds the newline. In
 * JSON it is the field `message` of the event `message`, with the level error. */
void kv_log_say(const char *format, ...) KV_PRINTF(1, 2);
/* Logs pairs whose names are known only at run time. They must contain no user's text. */
void kv_log_pairs(enum kv_log_level level,
                  const char *module,
                  const char *event,
                  const char *pairs);
/* NULL restores stderr. line has no newline. Used by the simulator and by tests. */
void kv_log_set_sink(void (*sink)(void *arg, const char *line), void *arg);
/* "debug" "info" "warn" ("warning") "error" "off", in any case; KV_INVALID otherwise. */
int kv_log_level_parse(const char *name, enum kv_log_level *ret_level) KV_MUST_CHECK;

extern _Atomic(enum kv_log_level) kv_log_threshold;
void kv_log_write(enum kv_log_level level,
                  const char *module,
                  const char *event,
                  const char *format,
                  ...) KV_PRINTF(4, 5);

#define KV_LOG(level, module, event, ...)                                                      \
    do {                                                                                       \
        if (KV_LOG_##level >= atomic_load_explicit(&kv_log_threshold, memory_order_relaxed)) { \
            kv_log_write(KV_LOG_##level, module, event, __VA_ARGS__);                          \
        }                                                                                      \
    } while (0)

#endif
