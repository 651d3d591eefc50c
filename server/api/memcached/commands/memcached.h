/* The text, meta and binary protocols of memcached (docs/internals/memcached.md).
 *
 * kv_memcached_take() turns a command into a call, which has a request of kv.proto or the answer
 * itself. kv_memcached_render() turns the reply into what the client reads. Pure: no clock, file,
 * socket or thread. A call lies in the arena that made it, and borrows the client's prefix. */
#ifndef KV_FRONT_MEMCACHED_MEMCACHED_H
#define KV_FRONT_MEMCACHED_MEMCACHED_H

#include "common/arena.h"
#include "common/bytes.h"
#include "common/limits.h"
#include "common/memory/pieces.h"
#include "proto/kv.pb-c.h"
#include "server/api/memcached/commands/limits.h"

#include <stdatomic.h>

/* The release of memcached whose answers these are. */
#define KV_MEMCACHED_VERSION "1.6.18"

/* What the commands need to know of the cluster and of the connection. */
struct kv_memcached_host {
    struct kv_slice prefix; /* of all keys; not empty */
    uint64_t value_bytes;   /* the settings value-limit, work-limit and ttl-max */
    uint64_t work_elements;
    uint64_t ttl_max_ms;
    uint64_t unix_ms;  /* may be a little behind; 0: not known */
    uint64_t epoch_ms; /* the Unix time at which the cluster's time was 0; 0: not known */
    bool is_stranger;  /* it must log in first */
    bool has_users;    /* the cluster has some */
    bool can_protect;  /* its machine version knows protected prefixes */
    bool is_binary;    /* as of kv_memcached_is_binary() */
};

/* The form of the answer to a command. Zero for text. */
struct kv_memcached_form {
    bool is_binary;
    bool hides_success, hides_miss; /* a quiet write; a quiet get */
    uint8_t opcode;
    uint32_t opaque;
};

/* Where a connection is in its input. Zero at first. */
struct kv_memcached_reader {
    size_t scanned_bytes; /* at the front of the input, without the end of a line */
    uint64_t skip_bytes;  /* of a value that is refused */
    /* A get with more keys than one request takes: the rest of its line, and its first words. */
    size_t line_bytes;
    const struct kv_memcached_command *command;
    int64_t exptime;
};

enum kv_memcached_action {
    KV_MEMCACHED_NOTHING, /* the bytes were skipped */
    KV_MEMCACHED_ANSWER,  /* `answer` is the whole answer */
    KV_MEMCACHED_ASK,     /* `request` goes to the store */
    KV_MEMCACHED_LOG_IN,  /* `login` is checked; it points into the input */
    KV_MEMCACHED_STATS,   /* kv_memcached_write_stats() answers */
    KV_MEMCACHED_SETTINGS,
    KV_MEMCACHED_ITEMS,
    KV_MEMCACHED_RESET, /* as KV_MEMCACHED_ANSWER, and the counts begin again */
};

/* What kv_memcached_render() has found. */
enum kv_memcached_outcome {
    KV_MEMCACHED_ANSWERED,
    KV_MEMCACHED_FAILED,  /* answered with an error of the store */
    KV_MEMCACHED_GOES_ON, /* the bytes are no answer, but for kv_memcached_continue() */
    KV_MEMCACHED_PARTIAL, /* kv_memcached_continue() gives the call for the rest of the answer */
    KV_MEMCACHED_SPLIT,   /* a group has done nothing: its members go one by one */
};

/* The kinds of commands that `stats` counts. */
enum kv_memcached_kind {
    KV_MEMCACHED_OTHER,
    KV_MEMCACHED_GET,
    KV_MEMCACHED_SET,
    KV_MEMCACHED_CAS,
    KV_MEMCACHED_TOUCH,
    KV_MEMCACHED_DELETE,
    KV_MEMCACHED_INCR,
    KV_MEMCACHED_DECR,
    KV_MEMCACHED_FLUSH,
    KV_MEMCACHED_KINDS,
};

/* What a command has found under a key. A conflict is an item with another cas id. */
enum kv_memcached_find {
    KV_MEMCACHED_HIT,
    KV_MEMCACHED_MISS,
    KV_MEMCACHED_CONFLICT,
    KV_MEMCACHED_FINDS,
};

struct kv_memcached_call;
struct kv_memcached_out;
/* Writes the answer to a reply that is OK, or only tells what is under a key. */
typedef void (*kv_memcached_render_fn)(struct kv_memcached_call *call,
                                       const Kv__Reply *reply,
                                       struct kv_memcached_out *out);

struct kv_memcached_call {
    enum kv_memcached_action action;
    enum kv_memcached_kind kind;
    struct kv_memcached_form form;
    Kv__Request *request;
    struct kv_slice answer;
    size_t sent_bytes;     /* of the command, with its value */
    uint32_t n_operations; /* of the request, at most */
    bool is_silent;        /* noreply: not even an error is answered */
    bool closes;           /* the connection ends after the answer */
    bool is_alone;         /* later commands wait for the answer */
    bool is_partial;       /* more keys of the same get follow */
    bool is_dump;          /* it lists keys, a piece at a time */
    bool is_denied;        /* a stranger has sent it */
    bool is_secret;        /* its bytes may have a password */
    const char *name;      /* of the command; static */
    const char *fault;     /* for the log: why the client is refused; static, or NULL */
    /* Not 0: an mg with N or R, which may change its item after its read. Only commands with the
     * same number may overlap it, because they come to the same claim. */
    uint64_t claim_terms;
    bool takes_pieces;        /* its answer may leave in pieces, ... */
    struct kv_pieces *pieces; /* ... if the caller of kv_memcached_render() sets this */
    /* Set by kv_memcached_render(). */
    enum kv_memcached_outcome outcome;
    uint32_t finds[KV_MEMCACHED_FINDS];
    /* Of a group. */
    struct kv_memcached_call **members;
    uint32_t n_members;

    /* --- the folder's own --- */
    uint32_t n_keys;
    struct kv_slice *keys; /* with the prefix */
    struct kv_slice key;   /* the only one */
    size_t prefix_bytes;
    bool shows_cas;
    bool expects_too_large; /* `render` takes that code, too */
    kv_memcached_render_fn render;
    union {
        struct kv_memcached_meta *meta;
        struct kv_memcached_flush *flush;
        struct kv_memcached_dump *dump;
        struct kv_memcached_login *login;
    };
};

struct kv_memcached_login {
    struct kv_slice user, password;
};

/* Tells whether a connection that begins with these bytes speaks the binary protocol. */
bool kv_memcached_is_binary(struct kv_slice first);
/* Returns the form of an error for the command at the front of `in`, which may be empty. */
struct kv_memcached_form kv_memcached_form_of(const struct kv_memcached_host *host,
                                              struct kv_slice in);
/* Takes the command at the front of `in`. Returns its size, or 0 if it is not all there. Bad input
 * becomes a call with an error as its answer. KV_NO_MEMORY. Of a stranger only a login is taken,
 * and at most KV_MEMCACHED_LINE_BYTES_MAX and a password are awaited. */
int64_t kv_memcached_take(struct kv_memcached_reader *reader,
                          const struct kv_memcached_host *host,
                          struct kv_slice in,
                          struct kv_arena *arena,
                          struct kv_memcached_call **ret_call) KV_MUST_CHECK;
/* A partial get has failed: the rest of its keys is skipped. */
void kv_memcached_abandon(struct kv_memcached_reader *reader);

/* Appends the answer, and sets call->outcome. On any thread. KV_TOO_LARGE, KV_NO_MEMORY. */
int kv_memcached_render(struct kv_memcached_call *call,
                        const Kv__Reply *reply,
                        struct kv_buf *to) KV_MUST_CHECK;
/* Returns about the size of what kv_memcached_render() appends. */
size_t kv_memcached_reply_size(const Kv__Reply *reply);
/* Returns the call that goes on after KV_MEMCACHED_GOES_ON or KV_MEMCACHED_PARTIAL, and needs
 * nothing of the former one. bytes: what was rendered. NULL: no memory. */
struct kv_memcached_call *kv_memcached_continue(const struct kv_memcached_call *call,
                                                const struct kv_memcached_host *host,
                                                struct kv_slice bytes,
                                                struct kv_arena *arena);
/* Appends the answer to a login. status: of the check. */
int kv_memcached_write_login(struct kv_memcached_form form,
                             int status,
                             const char *message,
                             struct kv_buf *to) KV_MUST_CHECK;
/* Appends the error that ends a connection. */
int kv_memcached_write_error(struct kv_memcached_form form,
                             const char *message,
                             struct kv_buf *to) KV_MUST_CHECK;
/* Appends the error for a user who lacks a permission. */
int kv_memcached_write_denial(struct kv_memcached_form form,
                              const char *message,
                              struct kv_buf *to) KV_MUST_CHECK;

/* --- group.c: reads and writes of a pipeline as one request (proto/group.h) --- */
bool kv_memcached_may_group(const struct kv_memcached_call *call);
/* Copies the array. The calls are in `arena`. NULL: no memory. */
struct kv_memcached_call *kv_memcached_group(struct kv_memcached_call *const *calls,
                                             uint32_t n,
                                             const struct kv_memcached_host *host,
                                             struct kv_arena *arena);
/* Makes the members of a group that was split calls of their own again. */
void kv_memcached_ungroup(const struct kv_memcached_call *group);

/* --- stats.c --- */
/* Only one thread adds to a tally; any may read it. */
struct kv_memcached_tally {
    _Atomic uint64_t finds[KV_MEMCACHED_KINDS][KV_MEMCACHED_FINDS];
};
struct kv_memcached_stats {
    uint64_t finds[KV_MEMCACHED_KINDS][KV_MEMCACHED_FINDS];
    const char *version; /* of kvd */
    const char *role;
    uint64_t pid, uptime_s, threads;
    uint64_t user_us, system_us; /* CPU time */
    uint64_t connections, connections_max, accepted, refused;
    uint64_t received_bytes, sent_bytes;
    uint64_t items, used_bytes, limit_bytes, evictions;
    bool evicts;
};
/* Counts what an answered call, or the members of a group, have found. */
void kv_memcached_tally_add(struct kv_memcached_tally *tally, const struct kv_memcached_call *call);
/* Appends the answer to a call with KV_MEMCACHED_STATS, _SETTINGS or _ITEMS. */
int kv_memcached_write_stats(const struct kv_memcached_call *call,
                             const struct kv_memcached_host *host,
                             const struct kv_memcached_stats *stats,
                             struct kv_buf *to) KV_MUST_CHECK;

#endif
