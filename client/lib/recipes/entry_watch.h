/* Inside libkv: the entry of a lock, watched while it is held, so that its holder hears of an end
 * that no renewal tells: the entry was deleted, alone or with others. A lock that is held for a
 * moment costs no watch.
 *
 * Over the session core, without I/O, as follow.h. The entry is read instead while it cannot be
 * watched: history that was compacted, a cluster that went back to an older state, a server or a
 * client with too many watches. Not thread safe; from the session's inputs' thread. */
#ifndef KV_CLIENT_ENTRY_WATCH_H
#define KV_CLIENT_ENTRY_WATCH_H

#include "client/lib/core/session.h"

struct kv_entry_watch;

struct kv_entry_watch_options {
    struct kv_bytes key; /* copied */
    int64_t token;       /* the revision that created it */
    int64_t lease_id;    /* with which it ends */
    /* Comes once, when it is not that key any more: from inside the session's inputs, never from
     * inside kv_entry_watch_open. */
    void (*gone)(void *arg, const struct kv_error *why);
    void *arg;
};
/* Watches the key. One that is put anew without its lease gets it back: else it would stay for
 * ever, and with it the lock taken. KV_NO_MEMORY. */
int kv_entry_watch_open(struct kv_session *session,
                        uint64_t now_ns,
                        const struct kv_entry_watch_options *options,
                        struct kv_entry_watch **ret_watch,
                        struct kv_error *ret_error) KV_MUST_CHECK;
/* Not from gone. Takes NULL. */
void kv_entry_watch_close(struct kv_entry_watch *watch, uint64_t now_ns);

#endif
