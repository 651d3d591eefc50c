/* Inside kvctl: the commands on keys, transactions, watches and topics. */
#ifndef KV_KVCTL_DATA_H
#define KV_KVCTL_DATA_H

#include "client/kvctl/cli/request.h"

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

/* --- commands_string.c --- */
int kvctl_print_pair(struct kvctl_call *call, const Kv__Reply *reply);

/* --- subscribe.c --- */
int kvctl_run_subscribe(struct kvctl *kvctl);

/* --- txn.c --- */
int kvctl_run_txn(struct kvctl *kvctl);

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
/* Pieces of output. */
void kvctl_show_bytes(struct kvctl_call *call, const char *name, struct kv_bytes bytes);
/* The cursor with which to go on. */
void kvctl_show_more(struct kvctl_call *call, const ProtobufCBinaryData *cursor);
/* In JSON: ,"revision":N} or, without a revision, }. */
void kvctl_show_end(struct kvctl_call *call, const Kv__Reply *reply);

/* --- span.c --- */
/* The second and third word. ranked: they are ranks unless an option says otherwise. */
int kvctl_span(struct kvctl_call *call, bool ranked, Kv__ZSetSpan **ret_span);

/* --- stream.c --- */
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
