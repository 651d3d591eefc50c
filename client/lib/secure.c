#include "client/lib/secure.h"
#include "common/format.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

/* The contents of a node's admin.key. */
struct admin_key {
    char address[KV_CLIENT_ADDRESS_BYTES];
    uint8_t secret[KV_PASSWORD_BYTES_MAX];
    size_t secret_size;
    uint8_t fingerprint[KV_SHA256_BYTES];
    bool has_fingerprint;
};

enum { CA, CERT, KEY, CRL, SERVER_NAME, LOCAL_DIR, N_STRINGS };

struct kv_secure {
    char *strings[N_STRINGS]; /* NULL: not given */
    uint8_t fingerprint[KV_SHA256_BYTES];
    bool has_fingerprint;
    struct kv_tls_context *context; /* NULL: a local node without TLS */
    uint64_t stamp;                 /* of the files that it was made of */
    struct kv_error stale;          /* why newer files are not in use; status 0: there are none */
    struct kv_tls_ticket **tickets; /* by endpoint */
    size_t n_tickets;
};

/* ---------------------------------------------------------------- admin.key */

static int digit_of(char c)
{
    static const char digits[] = "0123456789abcdef0123456789ABCDEF";
    const char *found = c != '\0' ? strchr(digits, c) : NULL;

    return found ? (int)(found - digits) % 16 : -1;
}

/* Returns the number of bytes; 0: the text is malformed or too long. Colons may separate bytes. */
static size_t parse_hex(const char *text, uint8_t *ret_bytes, size_t max_size)
{
    size_t size = 0;

    while (*text != '\0') {
        const int high = digit_of(text[0]);
        const int low = high < 0 ? -1 : digit_of(text[1]);

        if (low < 0 || size == max_size) {
            return 0;
        }
        ret_bytes[size++] = (uint8_t)(high * 16 + low);
        text += text[2] == ':' ? 3 : 2;
    }
    return size;
}

/* Lines of later versions are ignored. */
static bool parse_line(char *line, struct admin_key *key)
{
    char addresses[KV_CLIENT_ENDPOINTS_MAX][KV_CLIENT_ADDRESS_BYTES];
    char *value = line + strcspn(line, " ");
    size_t count;

    if (*value != '\0') {
        *value++ = '\0';
    }
    if (strcmp(line, "address") == 0) {
        if (kv_endpoints_parse(value, addresses, &count, NULL) < 0 || count != 1) {
            return false;
        }
        memcpy(key->address, addresses[0], sizeof key->address);
    } else if (strcmp(line, "secret") == 0) {
        key->secret_size = parse_hex(value, key->secret, sizeof key->secret);
    } else if (strcmp(line, "fingerprint") == 0) {
        key->has_fingerprint = true;
        return parse_hex(value, key->fingerprint, KV_SHA256_BYTES) == KV_SHA256_BYTES;
    }
    return true;
}

static bool parse_admin_key(char *text, struct admin_key *ret_key)
{
    char *rest = NULL;

    for (char *line = strtok_r(text, "\n", &rest); line; line = strtok_r(NULL, "\n", &rest)) {
        if (!parse_line(line, ret_key)) {
            return false;
        }
    }
    return ret_key->address[0] != '\0' && ret_key->secret_size > 0;
}

/* Returns the size, or minus errno. The caller cleanses the text; stdio would keep a copy. */
static ssize_t read_file(const char *path, char *ret_text, size_t max_size)
{
    const int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK);
    ssize_t size = fd < 0 ? -1 : read(fd, ret_text, max_size);

    size = size < 0 ? -errno : size;
    if (fd >= 0) {
        close(fd);
    }
    return size;
}

static int read_admin_key(const char *dir, struct admin_key *ret_key, struct kv_error *ret_error)
{
    char text[KV_CLIENT_ADMIN_KEY_BYTES_MAX + 1] = "";
    char path[PATH_MAX];
    ssize_t size;
    int status = 0;

    *ret_key = (struct admin_key){0};
    kv_format(path, sizeof path, "%s/admin.key", dir);
    size = read_file(path, text, sizeof text - 1);
    if (size < 0) {
        status = kv_error_set(ret_error,
                              KV_INVALID,
                              "cannot read %.300s: %s: %s",
                              path,
                              strerror((int)-size),
                              size == -EACCES ? "run as the user that runs kvd"
                                              : "name the data directory of a running node");
    } else if ((size_t)size == sizeof text - 1 || !parse_admin_key(text, ret_key)) {
        status = kv_error_set(ret_error,
                              KV_INVALID,
                              "%.300s is malformed: restart the node, which writes it again",
                              path);
    }
    kv_crypto_cleanse(text, sizeof text);
    return status;
}

/* ---------------------------------------------------------------- the context */

/* Makes a new context, unless the present one is of the same files. */
static int load(struct kv_secure *secure, struct kv_error *ret_error)
{
    static const char *const protocols[] = {"kvd/1", NULL};
    const bool is_pinned = secure->has_fingerprint;
    const struct kv_tls_context_options options = {
        .cert_file = secure->strings[CERT],
        .key_file = secure->strings[KEY],
        .ca_file = is_pinned ? NULL : secure->strings[CA],
        .crl_file = is_pinned ? NULL : secure->strings[CRL],
        .protocols = protocols,
        .pinned = is_pinned ? secure->fingerprint : NULL,
    };
    const uint64_t stamp = kv_tls_files_stamp(&options);
    struct kv_tls_context *context;
    int status;

    if (secure->context && stamp == secure->stamp) {
        return 0;
    }
    status = kv_tls_context_open(&options, &context, ret_error);
    if (status == 0) {
        kv_tls_context_release(secure->context);
        secure->context = context;
        secure->stamp = stamp;
    }
    return status;
}

/* Follows the node's certificate, which a restart or a reload may have changed. */
static void pin(struct kv_secure *secure, const struct admin_key *key)
{
    if (key->has_fingerprint != secure->has_fingerprint ||
        memcmp(key->fingerprint, secure->fingerprint, KV_SHA256_BYTES) != 0) {
        kv_tls_context_release(secure->context);
        secure->context = NULL;
        secure->has_fingerprint = key->has_fingerprint;
        memcpy(secure->fingerprint, key->fingerprint, KV_SHA256_BYTES);
    }
}

static bool speaks_tls(const struct kv_secure *secure)
{
    return !secure->strings[LOCAL_DIR] || secure->has_fingerprint;
}

static int
read_files(struct kv_secure *secure, struct admin_key *ret_key, struct kv_error *ret_error)
{
    if (secure->strings[LOCAL_DIR]) {
        const int status = read_admin_key(secure->strings[LOCAL_DIR], ret_key, ret_error);

        if (status < 0) {
            return status;
        }
        pin(secure, ret_key);
    }
    secure->stale.status = speaks_tls(secure) ? load(secure, &secure->stale) : 0;
    /* A certificate and its key are not replaced at the same moment. */
    if (secure->stale.status < 0 && !secure->context) {
        return kv_error_set(ret_error, secure->stale.status, "%s", secure->stale.message);
    }
    return 0;
}

int kv_secure_refresh(struct kv_secure *secure,
                      struct kv_session *session,
                      char address[KV_CLIENT_ADDRESS_BYTES],
                      struct kv_error *ret_error)
{
    struct admin_key key = {0};
    const int status = read_files(secure, &key, ret_error);

    if (status == 0 && secure->strings[LOCAL_DIR]) {
        memcpy(address, key.address, sizeof key.address);
        kv_session_set_local(session, key.address, kv_slice_of(key.secret, key.secret_size));
    }
    kv_crypto_cleanse(&key, sizeof key);
    return status;
}

/* ---------------------------------------------------------------- open and close */

static bool is_given(const char *string)
{
    return string && string[0] != '\0';
}

static int copy_options(struct kv_secure *secure,
                        const struct kv_client_options *options,
                        struct kv_error *ret_error)
{
    const struct kv_tls_options tls = options->tls ? *options->tls : (struct kv_tls_options){0};
    const char *const strings[N_STRINGS] = {
        tls.ca, tls.cert, tls.key, tls.crl, tls.server_name, options->local_dir};

    if (options->local_dir && !is_given(options->local_dir)) {
        return kv_error_set(ret_error, KV_INVALID, "the local data directory has an empty name");
    }
    if (is_given(tls.server_name) && strlen(tls.server_name) > KV_NAME_BYTES_MAX) {
        return kv_error_set(
            ret_error, KV_INVALID, "the server name has over %u bytes", KV_NAME_BYTES_MAX);
    }
    secure->has_fingerprint = is_given(tls.fingerprint);
    if (secure->has_fingerprint &&
        parse_hex(tls.fingerprint, secure->fingerprint, KV_SHA256_BYTES) != KV_SHA256_BYTES) {
        return kv_error_set(ret_error,
                            KV_INVALID,
                            "fingerprint \"%.100s\": want the 64 hex digits of a SHA-256",
                            tls.fingerprint);
    }
    for (size_t i = 0; i < N_STRINGS; i++) {
        secure->strings[i] = is_given(strings[i]) ? strdup(strings[i]) : NULL;
        if (is_given(strings[i]) && !secure->strings[i]) {
            return kv_error_set(ret_error, KV_NO_MEMORY, "out of memory");
        }
    }
    return 0;
}

int kv_secure_open(const struct kv_client_options *options,
                   struct kv_secure **ret_secure,
                   struct kv_error *ret_error)
{
    struct kv_secure *secure;
    struct admin_key key;
    int status;

    if (!options->tls && !options->local_dir) {
        *ret_secure = NULL;
        return 0;
    }
    secure = calloc(1, sizeof *secure);
    if (!secure) {
        return kv_error_set(ret_error, KV_NO_MEMORY, "out of memory");
    }
    status = copy_options(secure, options, ret_error);
    if (status == 0) {
        status = read_files(secure, &key, ret_error);
        kv_crypto_cleanse(&key, sizeof key);
    }
    if (status < 0) {
        kv_secure_close(secure);
        return status;
    }
    *ret_secure = secure;
    return 0;
}

void kv_secure_close(struct kv_secure *secure)
{
    if (!secure) {
        return;
    }
    for (size_t i = 0; i < secure->n_tickets; i++) {
        kv_tls_ticket_free(secure->tickets[i]);
    }
    free(secure->tickets);
    for (size_t i = 0; i < N_STRINGS; i++) {
        free(secure->strings[i]);
    }
    kv_tls_context_release(secure->context);
    free(secure);
}

/* ---------------------------------------------------------------- connections */

int kv_secure_connect(struct kv_secure *secure,
                      unsigned endpoint,
                      const char *host,
                      struct kv_tls **ret_tls)
{
    if (!speaks_tls(secure)) {
        *ret_tls = NULL;
        return 0;
    }
    if (endpoint >= secure->n_tickets) {
        struct kv_tls_ticket **tickets =
            realloc(secure->tickets, (endpoint + 1) * sizeof(struct kv_tls_ticket *));

        if (!tickets) {
            return KV_NO_MEMORY;
        }
        secure->tickets = tickets;
        while (secure->n_tickets <= endpoint) {
            tickets[secure->n_tickets++] = NULL;
        }
    }
    return kv_tls_connect(secure->context,
                          secure->strings[SERVER_NAME] ? secure->strings[SERVER_NAME] : host,
                          secure->tickets[endpoint],
                          ret_tls);
}

void kv_secure_keep_ticket(struct kv_secure *secure, unsigned endpoint, struct kv_tls *tls)
{
    struct kv_tls_ticket *ticket = kv_tls_take_ticket(tls);

    if (ticket) {
        kv_tls_ticket_free(secure->tickets[endpoint]);
        secure->tickets[endpoint] = ticket;
    }
}

bool kv_secure_explain(const struct kv_secure *secure, const char *address, struct kv_error *error)
{
    const size_t used = strlen(error->message);

    if (error->status == KV_UNSUPPORTED) {
        kv_error_set(error,
                     KV_UNSUPPORTED,
                     "%s speaks no TLS: give the node the option tls, or connect without TLS",
                     address);
        return true;
    }
    if (error->status == KV_PERMISSION && secure->stale.status < 0) {
        kv_format(error->message + used,
                  sizeof error->message - used,
                  "; the changed files are not in use: %s",
                  secure->stale.message);
    }
    return error->status == KV_PERMISSION;
}
