/* Inside kvctl: how bytes, values and events are printed. Nothing here knows a command line. */
#ifndef KV_KVCTL_OUTPUT_H
#define KV_KVCTL_OUTPUT_H

#include "common/status.h"
#include "proto/kv.pb-c.h"

#include <kv/client.h>
#include <stdio.h>

enum kvctl_format { KVCTL_TEXT, KVCTL_JSON, KVCTL_VALUE };

/* --- base64.c --- */
/* UTF-8 without a zero byte: JSON and YAML can hold it, as a name too. */
bool kvctl_is_text(struct kv_bytes bytes);
size_t kvctl_base64_size(size_t size);
/* ret_text: kvctl_base64_size() bytes and a zero. */
void kvctl_base64_encode(struct kv_bytes bytes, char *ret_text);
/* ret_bytes: room for three quarters of the text. */
bool kvctl_base64_decode(struct kv_bytes text, uint8_t *ret_bytes, size_t *ret_size);

/* --- print.c --- */
/* Tells whether the bytes have a character of kv_utf8_control(). */
bool kvctl_has_control(struct kv_bytes bytes);
/* Prints a message as one line, with a newline. Control characters in it are escaped, because it
 * may quote a key, a file or another server. */
void kvctl_print_line(FILE *file, const char *format, ...) KV_PRINTF(2, 3);
/* Prints JSON or YAML, with \uXXXX for the control characters from DEL on, which both allow in
 * double quotes. False: the write has failed. */
bool kvctl_print_quoted(FILE *file, struct kv_bytes text);
/* Printable UTF-8 as it is; backslash, control characters and bad UTF-8 as \\ \n \t \xNN. */
void kvctl_print_escaped(FILE *file, struct kv_bytes bytes);
/* Likewise, and a value in parentheses gets a backslash: (nil) and the like are no values. */
void kvctl_print_text(FILE *file, struct kv_bytes bytes);
/* What the key holds: a string's text, a counter's number, (hash of 3), (limiter). */
void kvctl_print_text_value(FILE *file, const struct kv_pair *pair);
/* A string as it is, a counter's number; nothing of others. */
void kvctl_print_raw_value(FILE *file, const struct kv_pair *pair);
/* Borrows. */
struct kv_pair kvctl_pair(const Kv__KeyValue *kv);
void kvctl_print_raw(FILE *file, struct kv_bytes bytes);
/* "name":"text"; bad UTF-8 becomes U+FFFD and "name_base64" follows with the exact bytes. */
void kvctl_print_json_bytes(FILE *file, const char *name, struct kv_bytes bytes);
void kvctl_print_json_string(FILE *file, const char *text);
/* Well-formed UTF-8. A failure to write shows at the file's end (ferror). */
void kvctl_print_json_text(FILE *file, const char *text, size_t size);
/* Likewise for a value or a rendered file: escapes only what JSON requires. */
void kvctl_store_json_text(FILE *file, const char *text, size_t size);
/* {"key":...,"value":...,...}; without value when keys_only. */
void kvctl_print_json_pair(FILE *file, const struct kv_pair *pair, bool keys_only);

/* The shortest decimal that reads back as the same double. */
void kvctl_print_score(FILE *file, double score);
/* At most 32 bytes. */
void kvctl_format_score(double score, char *ret_text, size_t size);

/* --- events.c --- */
struct kv_event;
struct kv_message;
void kvctl_print_event(FILE *file, const struct kv_event *event, enum kvctl_format format);
void kvctl_print_message(FILE *file, const struct kv_message *message, enum kvctl_format format);

#endif
