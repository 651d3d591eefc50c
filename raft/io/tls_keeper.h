/* Holds the current TLS context of a port, and replaces it when its files change. Files that are
 * not sound leave the old context in place, and the log says why. So do files with which the other
 * side would refuse the node's certificate, for another reason than its revocation. */
#ifndef KV_RAFT_IO_TLS_KEEPER_H
#define KV_RAFT_IO_TLS_KEEPER_H

#include "raft/io/crypto_pool.h"
#include "tls/peer.h"

struct kv_tls_keeper_options {
    struct uv_loop_s *loop;
    struct kv_crypto_pool *pool;
    const char *name;                    /* in the log: "clients" or "peers"; borrowed */
    struct kv_tls_context_options files; /* its texts are borrowed until the close */
    unsigned check_ms;                   /* between looks at the files; 0: KV_TLS_FILES_CHECK_MS */
    void (*changed)(void *arg);          /* on the loop, after each new context; may be NULL */
    void *arg;
};

struct kv_tls_keeper;

/* On the loop's thread: */
/* Reads the files, and blocks for that. Errors are those of kv_tls_context_open. */
int kv_tls_keeper_open(const struct kv_tls_keeper_options *options,
                       struct kv_tls_keeper **ret_keeper,
                       struct kv_error *ret_error) KV_MUST_CHECK;
/* The loop must run once more to free the keeper. Takes NULL. */
void kv_tls_keeper_close(struct kv_tls_keeper *keeper);
/* Has a crypto thread read the files again, changed or not. Takes NULL. */
void kv_tls_keeper_reload(struct kv_tls_keeper *keeper);
/* Says why the other side would refuse the node's certificate (may be NULL) for its names. */
typedef int (*kv_tls_judge_fn)(void *arg,
                               const struct kv_tls_peer *own,
                               struct kv_error *ret_error);
/* Adds that check to reloads. NULL ends it. */
void kv_tls_keeper_set_judge(struct kv_tls_keeper *keeper, kv_tls_judge_fn judge, void *arg);

/* On any thread: */
/* Returns the current context; the caller releases it. ret_generation may be NULL. */
struct kv_tls_context *kv_tls_keeper_get(struct kv_tls_keeper *keeper, uint64_t *ret_generation);
/* Returns a number that begins at 1 and rises with each new context. Takes no lock. */
uint64_t kv_tls_keeper_generation(const struct kv_tls_keeper *keeper);

struct kv_tls_keeper_status {
    const char *name;
    struct kv_tls_context_info info;
    uint64_t n_reloads;
    uint64_t n_failed_reloads;
    bool has_failed; /* the last reload */
};
void kv_tls_keeper_status(struct kv_tls_keeper *keeper, struct kv_tls_keeper_status *ret_status);

/* Calls fn for each thing that an operator must mend: a certificate in the last third of its
 * lifetime, an expired CRL, a failed reload. now_ms is the wall clock. */
void kv_tls_keeper_warn(struct kv_tls_keeper *keeper,
                        int64_t now_ms,
                        void (*fn)(void *arg, const char *warning),
                        void *arg);

#endif
