/* Inside libkv: what the typed calls share. */
#ifndef KV_CLIENT_BLOCKING_H
#define KV_CLIENT_BLOCKING_H

#include "client/lib/bytes.h"
#include "proto/kv.pb-c.h"

#include <kv/async.h>
#include <kv/client.h>
#include <kv/lease.h>

/* Fills *ret_range, which borrows the specification's bytes. KV_INVALID. */
int kv_range_to_proto(const struct kv_range_spec *spec,
                      Kv__KeyRange *ret_range,
                      struct kv_error *ret_error) KV_MUST_CHECK;
/* Condition and expiry of a put; borrows. KV_INVALID. */
int kv_put_to_proto(const struct kv_put_options *options,
                    Kv__Put *put,
                    struct kv_error *ret_error) KV_MUST_CHECK;
/* Borrows. */
struct kv_pair kv_pair_of_proto(const Kv__KeyValue *kv, int64_t revision);
struct kv_config_entry kv_config_entry_of_proto(const Kv__ConfigEntry *entry);
/* Returns an owned reply, which outlives the callback. NULL: no memory. */
Kv__Reply *kv_reply_copy(const Kv__Reply *reply);
/* A reply of code OK without the result that its request has: KV_INTERNAL. */
int kv_missing_result(struct kv_error *ret_error);

/* How often who waits looks at its timeout and asks `stop`: a person takes it for at once. */
enum { KV_WAIT_LOOK_MS = 100 };
/* Who is to stop gives up what it has, and waits no longer than this for a cluster that is away. */
enum { KV_WAIT_STOPPED_MS = 500 };

/* kv_lease_close that waits only KV_WAIT_STOPPED_MS more once `stop` (may be NULL) says true. 0:
 * the lease is over; negative: it ends by itself. */
int kv_lease_end(struct kv_lease *lease, bool revoke, bool (*stop)(void *arg), void *arg);

/* The lease stands for the key that was created with the revision `token`: when it is gone, the
 * lease counts as lost, and its callback is told. Once for a lease, which borrows the key for as
 * long as it lives. KV_NO_MEMORY. */
int kv_lease_tie(struct kv_lease *lease,
                 struct kv_bytes key,
                 int64_t token,
                 struct kv_error *ret_error) KV_MUST_CHECK;

/* Something that the client's own thread is to do. Whoever waits for it may take its memory away as
 * soon as run is called. */
struct kv_task {
    struct kv_task *next;
    void (*run)(struct kv_task *task, struct kv_async *async);
};
/* From any thread; in the order in which they are posted. False: the client is being closed, and
 * does not run it. */
bool kv_client_post(struct kv_client *client, struct kv_task *task);
/* Posts it and waits until fn has returned; not from the client's own thread. */
void kv_client_do(struct kv_client *client,
                  void (*fn)(void *arg, struct kv_async *async),
                  void *arg);

/* Has the client's thread call fn when a request is tried again after NO_SPACE, at most every ten
 * seconds. text is the server's message. Not from the client's own thread. */
void kv_client_on_no_space(struct kv_client *client,
                           void (*fn)(void *arg, const char *text),
                           void *arg);

/* Takes the place of kv_call() for one client, and so of each typed call that is one request or
 * several. Watches and asynchronous calls do not pass it. */
struct kv_call_filter {
    int (*call)(const struct kv_call_filter *filter,
                struct kv_client *client,
                const Kv__Request *request,
                const struct kv_call_options *options,
                Kv__Reply **ret_reply,
                struct kv_error *ret_error);
};
/* Borrows the filter; NULL: none. No other thread is in a call of the client. */
void kv_client_set_filter(struct kv_client *client, const struct kv_call_filter *filter);
const struct kv_call_filter *kv_client_filter(const struct kv_client *client);
/* As kv_call() without a filter. */
int kv_call_unfiltered(struct kv_client *client,
                       const Kv__Request *request,
                       const struct kv_call_options *options,
                       Kv__Reply **ret_reply,
                       struct kv_error *ret_error) KV_MUST_CHECK;

#endif
