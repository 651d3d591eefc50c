/* Inside kvctl: how bytes, values and events are printed. Nothing here knows a command line. */
#ifndef KV_KVCTL_OUTPUT_H
#define KV_KVCTL_OUTPUT_H

#include "common/status.h"
#include "common/text/json_write.h"
#include "proto/kv.pb-c.h"

#include <kv/client.h>
#include <kv/xstream.h>
#include <stdio.h>

enum kvctl_format { KVCTL_TEXT, KVCTL_JSON, KVCTL_VALUE };

/* --- print.c --- */
/* UTF-8 without a zero byte: JSON and YAML can hold it, as a name too. */
bool kvctl_is_text(struct kv_bytes bytes);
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

void kvctl_print_raw(FILE *file, struct kv_bytes bytes);

/* The shortest decimal that reads back as the same double. */
void kvctl_print_score(FILE *file, double score);
/* At most 32 bytes. */
void kvctl_format_score(double score, char *ret_text, size_t size);

/* --- names.c --- */
/* Tells whether it is a key of a database or table. */
bool kvctl_has_name(struct kv_bytes key);
/* As kvctl_print_escaped(). With `by_name`, such a key appears as its name, and a plain key that
 * begins like a name gets a backslash. */
void kvctl_print_key(FILE *file, struct kv_bytes key, bool by_name);
/* As kvctl_print_text_value(). With `by_name`, the value of an index entry is its item's name. */
void kvctl_print_value(FILE *file, const struct kv_pair *pair, bool by_name);
/* Copies a server's message, with names in place of the encoded keys that it quotes. */
void kvctl_name_quoted_keys(const char *message, char *ret_text, size_t size);

/* --- writer.c --- */
/* The writer of results. The same calls give JSON, or lines of cells with tabs between them:
 *
 *     kvctl_out_begin(out, NULL);                  json    {"name":"a","ttl_ms":5}
 *     kvctl_out_label(out, "name", name);          text    a, tab, 5
 *     kvctl_out_u64(out, "ttl_ms", ttl_ms);        value   5
 *     kvctl_out_end(out);
 *
 * `name` is that of the JSON member; NULL in a list and at the top level. A line of JSON ends with
 * the top level. A line of cells ends with an object, and with a value that has no name. Nothing is
 * held back, so other output may come between the calls. A failure shows in ferror(file). */
struct kvctl_out {
    FILE *file;
    enum kvctl_format format;
    bool is_exact; /* the caller may set it: --output value has no line ends */
    bool by_name;  /* the caller may set it for text: see kvctl_print_key() */
    struct kv_json_writer json;
    size_t depth;        /* open objects and lists */
    size_t hidden_depth; /* of the object whose further members are no cells; 0: none */
    bool has_cell;       /* in the current line */
};
enum kvctl_shown { KVCTL_ALWAYS, KVCTL_IN_JSON_AND_TEXT, KVCTL_IN_JSON };

struct kvctl_out kvctl_out_to(FILE *file, enum kvctl_format format);
void kvctl_out_begin(struct kvctl_out *out, const char *name);
void kvctl_out_end(struct kvctl_out *out);
void kvctl_out_begin_list(struct kvctl_out *out, const char *name);
void kvctl_out_end_list(struct kvctl_out *out);
/* Writes any text as the name of the next value, which then has none of its own. */
void kvctl_out_name(struct kvctl_out *out, const char *name);
/* Says which formats have the further members of the open object. */
void kvctl_out_show(struct kvctl_out *out, enum kvctl_shown shown);
/* Prints for --output text alone, and begins no cell. */
void kvctl_out_prose(struct kvctl_out *out, const char *format, ...) KV_PRINTF(2, 3);

void kvctl_out_u64(struct kvctl_out *out, const char *name, uint64_t number);
void kvctl_out_i64(struct kvctl_out *out, const char *name, int64_t number);
/* Writes a number in this format, such as "%.3f". */
void kvctl_out_number(struct kvctl_out *out, const char *name, const char *format, ...)
    KV_PRINTF(3, 4);
/* JSON has no infinite numbers: it gets a string for them. */
void kvctl_out_score(struct kvctl_out *out, const char *name, double score);
/* The cell is yes or no. */
void kvctl_out_bool(struct kvctl_out *out, const char *name, bool value);
/* The cell is `text`. */
void kvctl_out_null(struct kvctl_out *out, const char *name, const char *text);
/* The same with (nil), or with an empty cell for --output value. */
void kvctl_out_nil(struct kvctl_out *out, const char *name);
/* Write a text. Its cell has no escapes: these are not for users' data. */
void kvctl_out_text(struct kvctl_out *out, const char *name, struct kv_bytes text);
void kvctl_out_string(struct kvctl_out *out, const char *name, const char *text);
void kvctl_out_xid(struct kvctl_out *out, const char *name, struct kv_xid id);
/* Writes any bytes, and needs a name. In JSON bad UTF-8 becomes U+FFFD, and NAME_base64 follows
 * with the exact bytes. Text has kvctl_print_text(), and --output value the bytes themselves. */
void kvctl_out_bytes(struct kvctl_out *out, const char *name, struct kv_bytes bytes);
/* The same with kvctl_print_escaped(), for bytes that (nil) cannot stand for. */
void kvctl_out_key(struct kvctl_out *out, const char *name, struct kv_bytes bytes);
/* The same as a key, but --output value leaves it out. */
void kvctl_out_label(struct kvctl_out *out, const char *name, struct kv_bytes bytes);
/* The same as a key, for a key of the store that the user has not typed. */
void kvctl_out_stored_key(struct kvctl_out *out, const char *name, struct kv_bytes key);
/* Writes an object with all that is known of a key, or a cell with what the key holds. */
void kvctl_out_pair(struct kvctl_out *out,
                    const char *name,
                    const struct kv_pair *pair,
                    bool keys_only);
/* Writes the members of that object, for JSON alone. */
void kvctl_out_pair_members(struct kvctl_out *out, const struct kv_pair *pair, bool keys_only);

/* --- events.c --- */
struct kv_event;
struct kv_message;
void kvctl_out_event(struct kvctl_out *out, const struct kv_event *event);
void kvctl_print_event(FILE *file, const struct kv_event *event, enum kvctl_format format);
void kvctl_print_message(struct kvctl_out *out, const struct kv_message *message);

#endif
