/* What kvd needs for TLS and open-to: crypto threads, the files of clients and of peers, and the
 * value of open-to that is in force. Also the audit log. On the core's thread. */
#ifndef KV_SECURITY_H
#define KV_SECURITY_H

#include "proto/kv.pb-c.h"
#include "server/config/config.h"
#include "server/config/config_open_to.h"
#include "server/net/security.h"
#include "server/net/usage/audit_log.h"

struct kv_security {
    struct kv_net_security net; /* for the ports; each pointer is NULL where TLS is off */
    const struct kv_config *config;
    struct kv_audit_log *audit;
    enum kv_data_age data_age;
    bool is_open_by_age; /* open-to is `any` only because the data is of an older version */
};

/* Reads the files as a start would, for --check-config. KV_INVALID, KV_NO_MEMORY. */
int kv_security_check(const struct kv_config *config, struct kv_error *ret_error) KV_MUST_CHECK;
/* Reads the files and starts the threads. Borrows the config. KV_INVALID, KV_NO_MEMORY. */
int kv_security_open(struct kv_security *security,
                     const struct kv_config *config,
                     struct uv_loop_s *loop,
                     struct kv_error *ret_error) KV_MUST_CHECK;
/* Sets open-to, by the option or by the data directory. */
void kv_security_choose_open_to(struct kv_security *security,
                                const struct kv_config *config,
                                const struct kv_disk *disk);
/* Marks a new data directory, before the node writes to it. KV_IO. */
int kv_security_mark(const struct kv_security *security,
                     const struct kv_disk *disk,
                     struct kv_error *ret_error) KV_MUST_CHECK;
/* Fills in the dates of the certificate that expires first. */
void kv_security_fill_status(const struct kv_security *security, Kv__StatusResult *status);
/* Calls fn for each warning of kv_tls_keeper_warn(), of both ports, and if the certificate for
 * peers has the id of another node. */
void kv_security_warn_of_files(const struct kv_security *security,
                               void (*fn)(void *arg, const char *warning),
                               void *arg);
/* Calls fn for each thing that the options leave open to strangers. */
void kv_security_warn_of_options(const struct kv_security *security,
                                 const struct kv_config *config,
                                 bool has_users_on,
                                 void (*fn)(void *arg, const char *warning),
                                 void *arg);
/* Reads the files again, on a crypto thread, and has the audit log opened again. */
void kv_security_reload(struct kv_security *security);
/* After the ports and the transport are closed; the loop must run once more. */
void kv_security_close(struct kv_security *security);
/* After that last run. */
void kv_security_free(struct kv_security *security);

#endif
