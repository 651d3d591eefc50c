/* Gradual deletions (Delete.gradual), by which a large FLUSHALL is atomic and delays nobody. The
 * command only lists its ranges as flushed (store/protect/flushed.h). Later entries remove the
 * keys, as expiry does with due keys. Core thread.
 *
 *   a key is   it becomes   when
 *   live       flushed      a gradual deletion lists its range
 *   flushed    removed      the step of an entry reaches it, a write names it, or it expires
 *
 * G1  No write sees a flushed key: the key is removed first, or the write gets BUSY.
 * G2  No linearizable read of the present sees a flushed key. A read by name finds no such key,
 *     and a read of a range waits.
 * G3  A flushed key gets no new version but its tombstone. Prefixes and slots do not change while
 *     a range is listed. So no flushed key becomes live again, and no other key becomes flushed. */
#ifndef KV_MACHINE_STATE_FLUSH_H
#define KV_MACHINE_STATE_FLUSH_H

#include "server/machine/state/internal.h"

/* These decide the state: they change only with a version of the machine. */
enum {
    KV_FLUSH_AT_ONCE_KEYS = 32768, /* a deletion of so many takes about 15 ms, and is not gradual */
    KV_FLUSH_STEP_KEYS = 2048,     /* that an entry looks at */
};

static inline bool kv_flush_has(const struct kv_store *store, const struct kv_record *record)
{
    return store->flushed.n > 0 && record &&
           kv_flushed_has(&store->flushed, &store->cache.protected, record);
}

/* Tells whether a valid request is a gradual deletion, or only asks for one. It must be the whole
 * request of the log that is running. It then changes no key itself. */
bool kv_flush_takes(const struct kv_machine *machine, const Kv__Request *request);
/* Runs such a request. Returns whether a range of it is still listed. */
bool kv_flush_run(struct kv_machine *machine, const Kv__Delete *command);
/* KV_BUSY while a range is listed (G3). */
int kv_flush_check_idle(const struct kv_store *store, struct kv_error *ret_error) KV_MUST_CHECK;

/* Deletes a key without a keyspace notification. */
void kv_flush_remove(struct kv_machine *machine, const struct kv_record *record);
/* Removes the flushed keys that a valid request names (G1). The caller counts the revision. */
void kv_flush_remove_named(struct kv_machine *machine, const Kv__Request *request);
/* Removes the next flushed keys in a revision of their own, after the commands of an entry. */
void kv_flush_step(struct kv_machine *machine);

/* Tells whether a valid read might see a flushed key (G2). With `hides`, keys that it reads by
 * name do not count: the store hides them. */
bool kv_flush_meets(struct kv_store *store, const Kv__Request *request, bool hides);

#endif
