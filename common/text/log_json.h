/* Makes a line of the log one JSON object. The head of a line is `time level module event`, and its
 * pairs are `name=value` or `name="value"`, with blanks between them. Pure; allocates nothing.
 *
 * - The four words of the head, and each pair, become a field. A name that the object already has
 *   gets a trailing `_`. Text that is no pair becomes the field `message`.
 * - A value is a number if it is an integer without quotes that a double holds exactly, and does
 *   not come from `%s`. All others are strings. A byte that is not UTF-8 becomes U+FFFD.
 * - A cut value ends with `...`. A line that lacks anything ends with `"cut":true`.
 *
 * Both functions return the size of the object. No newline or zero byte follows it. */
#ifndef KV_COMMON_LOG_JSON_H
#define KV_COMMON_LOG_JSON_H

#include "common/bytes.h"

#include <stdarg.h>

/* Of an object. A pipe takes it in one piece, together with the count of dropped lines. */
enum { KV_LOG_JSON_BYTES_MAX = 3584 };

/* Finds the pairs in the format, so no argument can begin or end a field. */
size_t kv_log_json_format(char line[KV_LOG_JSON_BYTES_MAX],
                          const char *head,
                          const char *format,
                          va_list arguments) KV_PRINTF(3, 0);
/* Finds the head and the pairs in a line of text. Its values must contain no quote. */
size_t kv_log_json_convert(char line[KV_LOG_JSON_BYTES_MAX], const char *text);

#endif
