/* What the logins of all ports of a node share: the newest directory, the administrator's key, the
 * thread that hashes passwords, and the bound on what waits for it. Any thread, unless noted. */
#ifndef KV_NET_LOGINS_H
#define KV_NET_LOGINS_H

#include "server/net/auth/directory.h"

struct kv_crypto_pool;
struct kv_logins;

enum { KV_ADMIN_KEY_BYTES = 32 };

/* Draws the keys. KV_NO_MEMORY, KV_INTERNAL. */
int kv_logins_open(struct kv_logins **ret_logins) KV_MUST_CHECK;
/* After the threads of all ports have ended. Takes NULL. */
void kv_logins_close(struct kv_logins *logins);

/* On the core: makes a new directory if the machine has changed. Returns the newest one, borrowed
 * until the next call. */
const struct kv_directory *kv_logins_publish(struct kv_logins *logins,
                                             const struct kv_machine *machine);
/* On the core: returns the directory that was published last, borrowed likewise. */
const struct kv_directory *kv_logins_directory(const struct kv_logins *logins);
/* On the core: sets whether the next calls of kv_logins_publish() give a closed directory. */
void kv_logins_set_closed(struct kv_logins *logins, bool is_closed);
/* Replaces *directory, which is owned or NULL, if there is a newer one. */
void kv_logins_refresh(struct kv_logins *logins, struct kv_directory **directory);

/* The cluster time, by which tokens expire. The core sets that of the newest entry, from which it
 * runs on. */
void kv_logins_set_time(struct kv_logins *logins, int64_t cluster_time_ms);
int64_t kv_logins_time_ms(const struct kv_logins *logins);

/* Returns KV_ADMIN_KEY_BYTES, which are new at each start. */
const uint8_t *kv_logins_admin_key(const struct kv_logins *logins);

/* Finds a password among a user's secrets, and returns its place. A correct password is remembered
 * in `state`, as its HMAC by a key of this process, while its verifier lasts. So only its first use
 * costs a hash. state: NULL for a user that does not exist. KV_UNAUTHENTICATED: it is not
 * remembered. */
int kv_logins_recall(struct kv_logins *logins,
                     const struct kv_user_state *state,
                     const struct kv_secrets *secrets,
                     const uint8_t sha256[KV_SHA256_BYTES]) KV_MUST_CHECK;
/* The same, but it hashes a password that is not remembered, also for a user without one. On the
 * password thread. KV_UNAUTHENTICATED: the user lacks this password, and ret_verifier is one for it
 * with the user's salt. KV_NO_MEMORY, KV_INTERNAL. */
int kv_logins_verify(struct kv_logins *logins,
                     struct kv_user_state *state,
                     const struct kv_secrets *secrets,
                     const uint8_t sha256[KV_SHA256_BYTES],
                     char ret_verifier[KV_VERIFIER_BYTES_MAX + 1]) KV_MUST_CHECK;

/* Remembers that a password is none of these secrets of this name, which need not be a user's. So
 * clients that repeat a removed password cost one hash together. Later refusals may displace it. */
void kv_logins_note_refusal(struct kv_logins *logins,
                            const char *name,
                            const struct kv_secrets *secrets,
                            const uint8_t sha256[KV_SHA256_BYTES]);
bool kv_logins_was_refused(struct kv_logins *logins,
                           const char *name,
                           const struct kv_secrets *secrets,
                           const uint8_t sha256[KV_SHA256_BYTES]);

/* Each queue has KV_LOGINS_WAITING_MAX places, of which one host gets half. */
enum kv_logins_queue { KV_QUEUE_LOGINS, KV_QUEUE_NEW_PASSWORDS, KV_LOGINS_QUEUES };
/* address: HOST:PORT. Returns the place, or KV_BUSY. */
int kv_logins_enter(struct kv_logins *logins,
                    enum kv_logins_queue queue,
                    const char *address) KV_MUST_CHECK;
void kv_logins_leave(struct kv_logins *logins, enum kv_logins_queue queue, int place);
/* Returns the thread that hashes passwords, which the first call starts. NULL: it cannot start. */
struct kv_crypto_pool *kv_logins_pool(struct kv_logins *logins);

#endif
