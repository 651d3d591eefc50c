/* Values as people write them: times, sizes, truth words and addresses. One parser for the options
 * of kvd, kvctl and kvbench, for kvd's file and for libkv's endpoints, so that a spelling means the
 * same everywhere. Blanks around a value do not count. Functions that return an int give 0 or
 * KV_INVALID, and leave their results untouched on failure. */
#ifndef KV_COMMON_SPELLING_H
#define KV_COMMON_SPELLING_H

#include "common/bytes.h"
#include "common/limits.h"

/* For messages: what is right. */
#define KV_TIME_FORMS "500ms, 90s, 5m, 1h30m or 2d"
#define KV_SIZE_FORMS "512KiB, 64MB or 1.5GiB"
#define KV_TRUTH_FORMS "true or false (yes or no, on or off)"

/* "500ms" "90s" "5min" "1.5h" "1h 30m" "2d" "1w", in milliseconds, to the nearest. A bare number
 * has no meaning but for 0. UINT64_MAX: more than that. */
int kv_parse_time(const char *text, uint64_t *ret_ms) KV_MUST_CHECK;
/* "100B" "512KiB" "64MB" "64M" "1.5g", in bytes. K, KB and KiB are all 1024 bytes, and so on up to
 * T. A bare number has no meaning but for 0. UINT64_MAX: more than that. */
int kv_parse_size(const char *text, uint64_t *ret_bytes) KV_MUST_CHECK;
/* true yes on y 1, false no off n 0, in any case. */
int kv_parse_truth(const char *text, bool *ret_truth) KV_MUST_CHECK;

/* In the largest unit that gives a whole number, as the parsers read it: 600ms, 10m, 64MiB. */
enum { KV_AMOUNT_TEXT_BYTES = 24 };
const char *kv_format_time(uint64_t ms, char ret_text[KV_AMOUNT_TEXT_BYTES]);
const char *kv_format_size(uint64_t bytes, char ret_text[KV_AMOUNT_TEXT_BYTES]);

struct kv_slice kv_trim(struct kv_slice text);
/* Takes the next item off a list with commas, without the blanks around it. A comma at the end is
 * none before another item. False: there is no further item. */
bool kv_next_item(const char **list, struct kv_slice *ret_item);

/* HOST:PORT, [IPV6]:PORT, or either of them as a URL (http://HOST:PORT/). The result has no blanks,
 * scheme or slash. `port`: for an address without one; 0: it has to have one. The host may be
 * empty, and the port 0: the caller knows what they mean, if anything. */
enum { KV_ADDRESS_BYTES = KV_NAME_BYTES_MAX + 8 }; /* with colon, port and terminator */
int kv_parse_address(struct kv_slice text,
                     unsigned port,
                     char ret_address[KV_ADDRESS_BYTES]) KV_MUST_CHECK;

#endif
