#include "server/net/auth/logins.h"

#include "common/format.h"
#include "common/text/open_to.h"
#include "raft/io/crypto_pool.h"
#include "server/net/auth/password.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <uv.h>

enum { REFUSALS = 1024 };

struct kv_logins {
    uint8_t admin_key[KV_ADMIN_KEY_BYTES];
    uint8_t process_key[KV_SHA256_BYTES];
    _Atomic uint64_t directory_number;
    bool is_closed;                 /* core */
    int64_t entry_time_ms;          /* core: the cluster time of the newest entry */
    _Atomic int64_t time_offset_ms; /* from the monotonic clock to the cluster time */
    uv_mutex_t lock;                /* of all below, and of remembered passwords */
    struct kv_directory *directory; /* only the core writes it */
    struct kv_crypto_pool *pool;
    /* The host of each place; "": the place is free. */
    char hosts[KV_LOGINS_QUEUES][KV_LOGINS_WAITING_MAX][KV_SOCKET_ADDRESS_TEXT_BYTES];
    /* The HMACs of refused logins. The first bytes of each choose its entry. */
    uint8_t refusals[REFUSALS][KV_SHA256_BYTES];
};

static int64_t monotonic_ms(void)
{
    return (int64_t)(uv_hrtime() / 1000000);
}

int kv_logins_open(struct kv_logins **ret_logins)
{
    struct kv_logins *logins = calloc(1, sizeof *logins);
    int status;

    if (!logins) {
        return KV_NO_MEMORY;
    }
    uv_mutex_init(&logins->lock);
    logins->directory = kv_directory_new();
    status = logins->directory ? 0 : KV_NO_MEMORY;
    status = status ? status : kv_crypto_random(logins->admin_key, sizeof logins->admin_key);
    status = status ? status : kv_crypto_random(logins->process_key, sizeof logins->process_key);
    if (status != 0) {
        kv_logins_close(logins);
        return status;
    }
    atomic_init(&logins->directory_number, logins->directory->number);
    atomic_init(&logins->time_offset_ms, -monotonic_ms());
    *ret_logins = logins;
    return 0;
}

void kv_logins_close(struct kv_logins *logins)
{
    if (!logins) {
        return;
    }
    kv_crypto_pool_close(logins->pool);
    kv_directory_release(logins->directory);
    uv_mutex_destroy(&logins->lock);
    kv_crypto_cleanse(logins, sizeof *logins);
    free(logins);
}

const struct kv_directory *kv_logins_directory(const struct kv_logins *logins)
{
    return logins->directory;
}

const struct kv_directory *kv_logins_publish(struct kv_logins *logins,
                                             const struct kv_machine *machine)
{
    struct kv_directory *former = logins->directory;
    struct kv_directory *next;

    if (logins->is_closed ? former->is_closed : kv_directory_is_current(former, machine)) {
        return former;
    }
    next = logins->is_closed ? kv_directory_closed(former) : kv_directory_next(former, machine);
    uv_mutex_lock(&logins->lock);
    logins->directory = next;
    atomic_store_explicit(&logins->directory_number, next->number, memory_order_release);
    uv_mutex_unlock(&logins->lock);
    kv_directory_release(former);
    return next;
}

void kv_logins_set_closed(struct kv_logins *logins, bool is_closed)
{
    logins->is_closed = is_closed;
}

void kv_logins_refresh(struct kv_logins *logins, struct kv_directory **directory)
{
    struct kv_directory *former = *directory;

    if (former &&
        former->number == atomic_load_explicit(&logins->directory_number, memory_order_acquire)) {
        return;
    }
    uv_mutex_lock(&logins->lock);
    *directory = kv_directory_hold(logins->directory);
    uv_mutex_unlock(&logins->lock);
    kv_directory_release(former);
}

void kv_logins_set_time(struct kv_logins *logins, int64_t cluster_time_ms)
{
    if (cluster_time_ms != logins->entry_time_ms) {
        logins->entry_time_ms = cluster_time_ms;
        atomic_store_explicit(
            &logins->time_offset_ms, cluster_time_ms - monotonic_ms(), memory_order_relaxed);
    }
}

int64_t kv_logins_time_ms(const struct kv_logins *logins)
{
    return monotonic_ms() + atomic_load_explicit(&logins->time_offset_ms, memory_order_relaxed);
}

const uint8_t *kv_logins_admin_key(const struct kv_logins *logins)
{
    return logins->admin_key;
}

static bool sign(const struct kv_logins *logins, const void *bytes, size_t size, uint8_t *ret_hmac)
{
    return kv_crypto_hmac(kv_slice_of(logins->process_key, sizeof logins->process_key),
                          kv_slice_of(bytes, size),
                          ret_hmac) == 0;
}

/* Replaces the entry of a password that the user no longer has. The places of `secrets` do not
 * tell which one that is, because a removal moves the other password. */
static void remember(struct kv_logins *logins,
                     struct kv_user_state *state,
                     const struct kv_secrets *secrets,
                     int found,
                     const uint8_t sha256[KV_SHA256_BYTES])
{
    struct kv_remembered password;

    memcpy(password.verifier, secrets->passwords[found].verifier, sizeof password.verifier);
    if (!sign(logins, sha256, KV_SHA256_BYTES, password.hmac)) {
        return;
    }
    uv_mutex_lock(&logins->lock);
    for (size_t i = 0; i < KV_USER_PASSWORDS_MAX; i++) {
        if (!kv_secrets_find_password(secrets, state->remembered[i].verifier)) {
            state->remembered[i] = password;
            break;
        }
    }
    uv_mutex_unlock(&logins->lock);
}

int kv_logins_recall(struct kv_logins *logins,
                     const struct kv_user_state *state,
                     const struct kv_secrets *secrets,
                     const uint8_t sha256[KV_SHA256_BYTES])
{
    uint8_t hmac[KV_SHA256_BYTES];
    int found = KV_UNAUTHENTICATED;

    if (!sign(logins, sha256, KV_SHA256_BYTES, hmac) || !state) {
        return found;
    }
    uv_mutex_lock(&logins->lock);
    for (size_t i = 0; i < KV_USER_PASSWORDS_MAX; i++) {
        const struct kv_remembered *remembered = &state->remembered[i];
        const bool is_same = kv_crypto_equal(remembered->hmac, hmac, sizeof hmac);

        for (size_t j = 0; j < secrets->n_passwords && is_same; j++) {
            found =
                strcmp(remembered->verifier, secrets->passwords[j].verifier) == 0 ? (int)j : found;
        }
    }
    uv_mutex_unlock(&logins->lock);
    return found;
}

int kv_logins_verify(struct kv_logins *logins,
                     struct kv_user_state *state,
                     const struct kv_secrets *secrets,
                     const uint8_t sha256[KV_SHA256_BYTES],
                     char ret_verifier[KV_VERIFIER_BYTES_MAX + 1])
{
    int found = kv_logins_recall(logins, state, secrets, sha256);

    if (found < 0) {
        found = kv_password_find(sha256, secrets, ret_verifier);
        if (found >= 0 && state) {
            remember(logins, state, secrets, found, sha256);
        }
    }
    return found;
}

/* Returns the entry of `refusals` for this login; NULL: its HMAC failed. The verifiers are part of
 * it, so a refusal does not outlive a change of the passwords. The name is part of it, so unknown
 * names do not share refusals, which would tell them from users. */
static uint8_t *find_refusal(struct kv_logins *logins,
                             const char *name,
                             const struct kv_secrets *secrets,
                             const uint8_t sha256[KV_SHA256_BYTES],
                             uint8_t ret_hmac[KV_SHA256_BYTES])
{
    struct {
        char name[KV_USER_NAME_BYTES_MAX + 1];
        char verifiers[KV_USER_PASSWORDS_MAX][KV_VERIFIER_BYTES_MAX + 1];
        uint8_t sha256[KV_SHA256_BYTES];
    } login = {};
    bool is_signed;

    kv_format(login.name, sizeof login.name, "%s", name);
    for (size_t i = 0; i < secrets->n_passwords; i++) {
        kv_format(
            login.verifiers[i], sizeof login.verifiers[i], "%s", secrets->passwords[i].verifier);
    }
    memcpy(login.sha256, sha256, sizeof login.sha256);
    is_signed = sign(logins, &login, sizeof login, ret_hmac);
    kv_crypto_cleanse(&login, sizeof login);
    return is_signed ? logins->refusals[(ret_hmac[0] << 8 | ret_hmac[1]) % REFUSALS] : nullptr;
}

void kv_logins_note_refusal(struct kv_logins *logins,
                            const char *name,
                            const struct kv_secrets *secrets,
                            const uint8_t sha256[KV_SHA256_BYTES])
{
    uint8_t hmac[KV_SHA256_BYTES];
    uint8_t *entry = find_refusal(logins, name, secrets, sha256, hmac);

    if (entry) {
        uv_mutex_lock(&logins->lock);
        memcpy(entry, hmac, sizeof hmac);
        uv_mutex_unlock(&logins->lock);
    }
}

bool kv_logins_was_refused(struct kv_logins *logins,
                           const char *name,
                           const struct kv_secrets *secrets,
                           const uint8_t sha256[KV_SHA256_BYTES])
{
    uint8_t hmac[KV_SHA256_BYTES];
    const uint8_t *entry = find_refusal(logins, name, secrets, sha256, hmac);
    bool was_refused;

    uv_mutex_lock(&logins->lock);
    was_refused = entry && kv_crypto_equal(entry, hmac, sizeof hmac);
    uv_mutex_unlock(&logins->lock);
    return was_refused;
}

int kv_logins_enter(struct kv_logins *logins, enum kv_logins_queue queue, const char *address)
{
    const char *colon = strrchr(address, ':');
    char host[KV_SOCKET_ADDRESS_TEXT_BYTES];
    unsigned n_of_host = 0;
    int place = KV_BUSY;

    /* With its colon, a host is never empty. */
    (void)snprintf(host, sizeof host, "%.*s:", colon ? (int)(colon - address) : 0, address);
    uv_mutex_lock(&logins->lock);
    for (unsigned i = 0; i < KV_LOGINS_WAITING_MAX; i++) {
        place = logins->hosts[queue][i][0] == '\0' ? (int)i : place;
        n_of_host += strcmp(logins->hosts[queue][i], host) == 0;
    }
    place = n_of_host < KV_LOGINS_WAITING_MAX / 2 ? place : KV_BUSY;
    if (place >= 0) {
        memcpy(logins->hosts[queue][place], host, sizeof host);
    }
    uv_mutex_unlock(&logins->lock);
    return place;
}

void kv_logins_leave(struct kv_logins *logins, enum kv_logins_queue queue, int place)
{
    uv_mutex_lock(&logins->lock);
    logins->hosts[queue][place][0] = '\0';
    uv_mutex_unlock(&logins->lock);
}

struct kv_crypto_pool *kv_logins_pool(struct kv_logins *logins)
{
    struct kv_crypto_pool *pool;

    uv_mutex_lock(&logins->lock);
    if (!logins->pool) {
        (void)!kv_crypto_pool_open("passwords", 1, &logins->pool);
    }
    pool = logins->pool;
    uv_mutex_unlock(&logins->lock);
    return pool;
}
