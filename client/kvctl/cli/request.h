/* Inside kvctl: from a command's words to its request, and from the reply to the command's `print`.
 * Functions that return an int give an enum kvctl_exit, and have printed the reason of a failure.
 */
#ifndef KV_KVCTL_REQUEST_H
#define KV_KVCTL_REQUEST_H

#include "client/kvctl/cli/cli.h"

/* One command's request on its way. */
struct kvctl_call {
    struct kvctl *kvctl;
    const struct kvctl_args *args;
    struct kv_arena *arena; /* what the request refers to */
    Kv__Request request;
    struct kvctl_out out; /* for its result */
    unsigned wait_ms;     /* that the server is asked to wait, beyond the timeout */
    bool nested;          /* an operation of a transaction: standard input is not its value */
    bool input_taken;     /* standard input is a value already: it has an end only once */
    size_t value_bytes;   /* of the values so far */
};

/* --- fields.c --- */
/* Makes the request of the row's `request` and `fields`. A name that does not resolve is a bug. */
int kvctl_fill_fields(struct kvctl_call *call);

/* --- request.c --- */
/* Makes call->request of the arguments, as the command's row says. */
int kvctl_fill(struct kvctl_call *call);
/* The message of the command with this number, all fields unset; it belongs to call->request. */
void *kvctl_begin(struct kvctl_call *call, Kv__Request__CommandCase number);
/* Memory that lives as long as the call; zeroed. Ends the program when there is none. */
void *kvctl_alloc(struct kvctl_call *call, size_t size);
/* The same for a message, with all fields unset. */
void *kvctl_new(struct kvctl_call *call, const ProtobufCMessageDescriptor *descriptor);
ProtobufCBinaryData kvctl_word(const struct kvctl_call *call, size_t i);
/* The words from the i-th on. */
ProtobufCBinaryData *kvctl_words(struct kvctl_call *call, size_t i, size_t *ret_n);
/* A word by the rules of kvctl_read_value; KVCTL_OK or an exit code. */
int kvctl_value(struct kvctl_call *call, size_t i, ProtobufCBinaryData *ret_value);
int kvctl_values(struct kvctl_call *call, size_t i, ProtobufCBinaryData **ret_list, size_t *ret_n);
/* A whole number; KVCTL_OK, or KVCTL_USAGE said with its name. */
int kvctl_integer(struct kvctl_call *call, size_t i, const char *name, int64_t *ret_number);
/* Likewise above zero. */
int kvctl_count(struct kvctl_call *call, size_t i, const char *name, uint64_t *ret_count);
int kvctl_score(struct kvctl_call *call, size_t i, const char *name, double *ret_score);
/* Reads the id of a stream's entry. */
int kvctl_xid(struct kvctl_call *call, const char *text, const char *name, Kv__StreamId **ret_id);
/* The time that a pop waits; the call gets that much longer for its answer. */
int kvctl_block_time(struct kvctl_call *call, size_t i, uint64_t *ret_ms);
/* The bytes of --cursor, which is in hex. */
int kvctl_cursor(struct kvctl_call *call, ProtobufCBinaryData *ret_cursor);
/* --prefix, --from and --to, --all; KVCTL_OK or KVCTL_USAGE. Without any: everything. */
int kvctl_select_range(struct kvctl *kvctl,
                       const struct kvctl_args *args,
                       struct kv_range_spec *ret_spec);
int kvctl_range_message(struct kvctl_call *call, Kv__KeyRange **ret_range);
void kvctl_show_nil(struct kvctl_call *call);
/* If the only argument ends in / : or *, advises `command` with --prefix on standard error. */
void kvctl_hint_at_prefix(const struct kvctl *kvctl,
                          const struct kvctl_args *args,
                          const char *command);
/* Prints the result or the error of the call's request, as kv_call() gave them. */
int kvctl_show_outcome(struct kvctl_call *call,
                       int status,
                       const Kv__Reply *reply,
                       const struct kv_error *error);
/* Fills the request of kvctl's command, and leaves the rest to `send`. */
int kvctl_run_call(struct kvctl *kvctl, int (*send)(struct kvctl_call *call));
/* Runs a command that is one request. */
int kvctl_run_request(struct kvctl *kvctl);

#endif
