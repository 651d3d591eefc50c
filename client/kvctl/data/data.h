/* Inside kvctl: the commands on keys, transactions, watches and topics. */
#ifndef KV_KVCTL_DATA_H
#define KV_KVCTL_DATA_H

#include "client/kvctl/cli/request.h"
#include "client/lib/bytes.h"

extern const struct kvctl_group kvctl_bit_group;
extern const struct kvctl_group kvctl_counter_group;
extern const struct kvctl_group kvctl_flag_group;
extern const struct kvctl_group kvctl_geo_group;
extern const struct kvctl_group kvctl_hash_group;
extern const struct kvctl_group kvctl_key_group;
extern const struct kvctl_group kvctl_list_group;
extern const struct kvctl_group kvctl_lock_group;
extern const struct kvctl_group kvctl_script_group;
extern const struct kvctl_group kvctl_set_group;
extern const struct kvctl_group kvctl_sort_group;
extern const struct kvctl_group kvctl_stream_group;
extern const struct kvctl_group kvctl_string_group;
extern const struct kvctl_group kvctl_time_group;
extern const struct kvctl_group kvctl_xgroup_group;
extern const struct kvctl_group kvctl_xstream_group;
extern const struct kvctl_group kvctl_zset_group;

/* --- commands_hash.c --- */
int kvctl_print_mget(struct kvctl_call *call, const Kv__Reply *reply);

/* --- commands_range.c --- */
int kvctl_run_count(struct kvctl *kvctl);
int kvctl_run_del(struct kvctl *kvctl);
int kvctl_run_range(struct kvctl *kvctl);
int kvctl_run_ls(struct kvctl *kvctl);
int kvctl_run_keys(struct kvctl *kvctl);
int kvctl_run_scan(struct kvctl *kvctl);
int kvctl_fill_del(struct kvctl_call *call);
int kvctl_print_deleted(struct kvctl_call *call, const Kv__Reply *reply);
/* Warns that the `count` keys of a result are only the readable ones, if the whole range was
 * refused (the status of `refusal` is not 0). Returns an exit code. */
int kvctl_tell_partial(struct kvctl *kvctl,
                       const struct kv_range_spec *spec,
                       const struct kv_error *refusal,
                       uint64_t count);

/* --- subscribe.c --- */
int kvctl_run_subscribe(struct kvctl *kvctl);

/* --- txn.c --- */
int kvctl_run_txn(struct kvctl *kvctl);

/* --- usage.c --- */
int kvctl_run_usage(struct kvctl *kvctl);

/* --- watch.c --- */
int kvctl_run_watch(struct kvctl *kvctl);

/* --- results.c --- */
/* What is printed of results; each an enum kvctl_exit. */
int kvctl_show_done(struct kvctl_call *call, const Kv__Reply *reply);
int kvctl_show_count(struct kvctl_call *call, const Kv__Reply *reply);
int kvctl_show_counter(struct kvctl_call *call, const Kv__Reply *reply);
int kvctl_show_elements(struct kvctl_call *call, const Kv__Reply *reply);
/* One element, or none: (nil), KVCTL_NOT_MET. */
int kvctl_show_element(struct kvctl_call *call, const Kv__Reply *reply);
/* The words from the second on, with yes or no; KVCTL_NOT_MET when one is no. */
int kvctl_show_present(struct kvctl_call *call, const Kv__Reply *reply);
/* How many members were stored. */
int kvctl_show_stored(struct kvctl_call *call, const Kv__Reply *reply);
/* Prints the member, or with a COUNT a list. */
int kvctl_show_popped(struct kvctl_call *call, const Kv__Reply *reply);

/* Pieces of results. Those that return an int end the result, and give KVCTL_OK. */
/* Begins the object of a result, and returns the call's writer. */
struct kvctl_out *kvctl_show_begin(struct kvctl_call *call);
/* Ends it; JSON gets the reply's revision, unless that is 0. */
int kvctl_show_end(struct kvctl_call *call, const Kv__Reply *reply);
/* The same for a result that is one list. */
struct kvctl_out *kvctl_show_begin_list(struct kvctl_call *call, const char *name);
int kvctl_show_end_list(struct kvctl_call *call, const Kv__Reply *reply);
/* The same for a list that continues at the cursor; NULL: it is complete. */
int kvctl_show_end_page(struct kvctl_call *call,
                        const Kv__Reply *reply,
                        const ProtobufCBinaryData *cursor);
/* Prints the cursor with which to go on: in JSON, or on standard error. */
void kvctl_show_more(struct kvctl_call *call, const ProtobufCBinaryData *cursor);
/* A whole result: a count. */
int kvctl_show_number(struct kvctl_call *call, const Kv__Reply *reply, uint64_t count);
/* A whole result: bytes, which --output value prints without a line end. */
int kvctl_show_value(struct kvctl_call *call,
                     const Kv__Reply *reply,
                     const char *name,
                     ProtobufCBinaryData value);
/* A whole result: a key with its value, likewise; NULL: there was none. */
int kvctl_show_pair(struct kvctl_call *call, const Kv__KeyValue *kv);

/* --- span.c --- */
/* The second and third word. ranked: they are ranks unless an option says otherwise. */
int kvctl_span(struct kvctl_call *call, bool ranked, Kv__ZSetSpan **ret_span);

/* --- stream.c --- */
/* When a stream ends by itself. */
struct kvctl_stream_goal {
    int64_t n_left; /* of --count */
    int64_t end_ms; /* of --timeout; INT64_MAX: never */
};
/* Starts the time. Without --count a stream has no end, and --timeout limits only its start. */
struct kvctl_stream_goal kvctl_stream_goal_of(const struct kvctl *kvctl);
/* Returns the exit code after a signal or after the time; else KVCTL_OK. */
int kvctl_stream_check(const struct kvctl *kvctl, const struct kvctl_stream_goal *goal);
/* A stream's error, said. KVCTL_OK: there is no leader, and the stream goes on; else an exit code.
 */
int kvctl_stream_trouble(struct kvctl *kvctl, const struct kv_error *error);
/* Waits until `started` (kv_watch_started and the like) is no more KV_DEADLINE, for the time of a
 * call: that nobody is there is said; what comes later is waited out. */
int kvctl_stream_wait_start(struct kvctl *kvctl,
                            int (*started)(void *stream,
                                           unsigned timeout_ms,
                                           struct kv_error *ret_error),
                            void *stream);

#endif
