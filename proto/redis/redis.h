/* The protocol of redis, without a socket: what a client says becomes a request of kv.proto, and
 * the reply becomes what a client of redis reads.
 *
 * One command goes this way:
 *
 *   kv_redis_read()       bytes -> words
 *   kv_redis_translate()  words -> a request; or an answer at once, which needs no request
 *   kv_redis_render()     the reply -> bytes
 *
 * The first two run on the connection's thread, the third on the core or in the state machine.
 * Pure: no clock, file or socket. docs/internals/redis.md explains how to add a command. */
#ifndef KV_FRONT_REDIS_H
#define KV_FRONT_REDIS_H

#include "common/arena.h"
#include "common/bytes.h"
#include "common/limits.h"
#include "common/list.h"
#include "common/memory/pieces.h"
#include "common/text/number.h"
#include "proto/kv.pb-c.h"
#include "proto/redis/admin/tracking.h"
#include "proto/redis/limits.h"
#include "proto/redis/rdb/write.h"

#include <stdatomic.h>

/* --- read.c --- */

/* What is known of a command that has not come as a whole. Zero between commands. */
struct kv_redis_reader {
    size_t at;        /* bytes that are looked through */
    uint32_t n_words; /* of its head */
    uint32_t n_left;  /* words that are not there yet */
    bool is_stranger; /* set before a read: only a small command is taken */
    /* Set before a read of a connection's input. A command above KV_COPY_BYTES_MAX is not copied,
     * and one that is too large for a request and for long_bytes_max is skipped. */
    bool borrows;
    size_t long_bytes_max;
    size_t awaited_bytes; /* the end of the word that has not come whole, if that is so far */
    bool skips;           /* such a command: `at` counts its known bytes that are not taken yet */
};

struct kv_redis_words {
    struct kv_slice *words; /* the first is the command's name; in the arena */
    uint32_t n;             /* 0: an empty line or array, which asks nothing */
    struct kv_slice bytes;  /* the command, or its copy, in which the words lie */
    bool is_skipped;        /* it was too large: one empty word stands for it */
};

/* Takes the command at the front of `in`, whose front stays the same until a command is taken.
 * Returns its size, 0 when it is not all there, or KV_INVALID or KV_BUSY (no memory) with what
 * redis says then; nothing after it can be read. A command that is skipped is taken in parts, of
 * which all but the last have no words. */
int64_t kv_redis_read(struct kv_redis_reader *reader,
                      struct kv_slice in,
                      struct kv_arena *arena,
                      struct kv_redis_words *ret_words,
                      struct kv_error *ret_error) KV_MUST_CHECK;

/* --- write.c --- */

/* Where an answer is written to. Once a write has failed all later ones do nothing. */
struct kv_redis_out {
    struct kv_buf *to;
    struct kv_pieces *pieces; /* of `to`; NULL: it gets the whole answer */
    uint8_t protocol;         /* 2 or 3 */
    int status;               /* 0, KV_TOO_LARGE (the maximum of `to`) or KV_NO_MEMORY */
    uint64_t steps;           /* computed for this answer: the commands of an EXEC share a limit */
    /* Of a script's call: the memory that its command has left. A call that needs more says so. */
    uint64_t room_bytes; /* 0: no bound */
    bool lacks_room;
    bool is_before_redis_8; /* see KV_REDIS_8_VERSION */
};

/* +text; neither text nor an error's may have a line's end. */
void kv_redis_write_text(struct kv_redis_out *out, const char *text);
/* -text; it begins with the word by which clients tell errors apart, mostly "ERR". */
void kv_redis_write_error(struct kv_redis_out *out, const char *format, ...) KV_PRINTF(2, 3);
void kv_redis_write_integer(struct kv_redis_out *out, int64_t value);
void kv_redis_write_bulk(struct kv_redis_out *out, struct kv_slice bytes);
/* With out->pieces, in place of an empty value: the part of a string that the reply has left out.
 */
void kv_redis_write_left_out(struct kv_redis_out *out,
                             struct kv_slice key,
                             int64_t first,
                             int64_t last);
/* An integer that is the whole answer, and is summed over the pages of a read. */
void kv_redis_write_total(struct kv_redis_out *out, size_t n);
void kv_redis_write_string(struct kv_redis_out *out, const char *string);
/* The digits of a number as a string. */
void kv_redis_write_digits(struct kv_redis_out *out, int64_t value);
/* Text for people; a string in protocol 2. */
void kv_redis_write_verbatim(struct kv_redis_out *out, struct kv_slice text);
void kv_redis_write_nil(struct kv_redis_out *out);
/* In place of an array, which protocol 2 tells from a string. */
void kv_redis_write_nil_array(struct kv_redis_out *out);
void kv_redis_write_double(struct kv_redis_out *out, double value);
/* The head of so many elements, which follow. Of a map: pairs, two elements each. In protocol 2 map
 * and set are arrays. */
void kv_redis_write_array(struct kv_redis_out *out, size_t n);
void kv_redis_write_map(struct kv_redis_out *out, size_t n);
void kv_redis_write_set(struct kv_redis_out *out, size_t n);
/* A message that no command asked for; an array in protocol 2. */
void kv_redis_write_push(struct kv_redis_out *out, size_t n);
/* What was written elsewhere. */
void kv_redis_write_raw(struct kv_redis_out *out, struct kv_slice bytes);

/* --- numbers.c --- */

enum { KV_REDIS_DOUBLE_BYTES = 32 };
/* A number as redis takes it: as strtod() does, without blanks and nan. */
bool kv_redis_parse_double(struct kv_slice word, double *ret_value) KV_MUST_CHECK;
/* The fewest digits that read back the same. */
size_t kv_redis_format_double(char text[KV_REDIS_DOUBLE_BYTES], double value);
/* The same for an answer, where an integer up to 2^62 has all its digits. */
size_t kv_redis_format_score(const struct kv_redis_out *out,
                             char text[KV_REDIS_DOUBLE_BYTES],
                             double value);

/* --- command.c --- */

/* What kvd says that it is: clients and tools look for commands by it. */
#define KV_REDIS_VERSION "8.0.0"
#define KV_REDIS_VERSION_BEFORE_11 "7.2.4" /* while the machine lacks the newer commands */

struct kv_redis_command;
struct kv_redis_host;

/* A user, as the node knows it. Borrows all. */
struct kv_redis_user {
    const char *name; /* NULL: there is no user */
    uint64_t id;
    bool is_root;
    bool operates;
    const char *rules; /* User.redis_rules */
    void *arg;         /* for the host's functions */
};

/* What the node knows of the users of the cluster. Zero: there are none. */
struct kv_redis_users {
    Kv__AuthMode mode;
    bool exist;
    bool default_is_closed; /* a client needs a password to be `default`, or cannot be it */
    bool are_loading;       /* users are on, and the node has not read them yet */
    bool login_has_ended;   /* the client is a stranger now, and is listed as its former user */
};

/* A bit for each row of the table of commands. */
struct kv_redis_rows {
    uint64_t bits[KV_REDIS_COMMANDS_MAX / 64];
};

/* As CLIENT REPLY has set it. */
enum kv_redis_replies { KV_REDIS_REPLIES_ON, KV_REDIS_REPLIES_OFF, KV_REDIS_REPLIES_SKIP };

/* As CLIENT UNBLOCK has asked. */
enum kv_redis_unblock { KV_REDIS_STAYS_BLOCKED, KV_REDIS_UNBLOCK_TIMEOUT, KV_REDIS_UNBLOCK_ERROR };

/* As REPLCONF has said. */
struct kv_redis_replconf {
    bool takes_mark; /* a mark may end the file, in place of a size before it */
    bool only_file;  /* the client is no replica */
    bool only_functions;
};

enum kv_redis_topic_kind { KV_REDIS_CHANNEL, KV_REDIS_PATTERN, KV_REDIS_SHARD, KV_REDIS_KINDS };

/* What a connection remembers between its commands. Others read the atomic fields, and under the
 * host's lock the names. */
struct kv_redis_client {
    struct kv_redis_host *host;
    struct kv_dlink link; /* among the host's clients */
    uint64_t id;
    _Atomic uint32_t n_topics; /* channels and patterns that it has subscribed to */
    _Atomic uint32_t n_of_kind[KV_REDIS_KINDS];
    struct kv_redis_tracking tracking;
    uint32_t machine_version; /* the active one */
    bool lacks_channels; /* of an older cluster: PUBLISH makes a topic, and no event is notified */
    bool lacks_json;     /* of an older cluster: no module is named */
    bool lacks_absent_since; /* of an older cluster: WATCH misses a key that came and went */
    /* The memory that one command has in the state machine, by which MULTI may be larger than a
     * request. 0 before KV_SINCE_LARGE_MULTI. */
    uint64_t allowance_bytes;
    uint64_t long_bytes_max; /* of a command that may be staged; 0: none may */
    bool lacks_memory;       /* the next EXEC is refused for that */
    bool is_wide;            /* the setting redis-wide holds: counts and lists cover all members */
    bool is_loading;         /* the node has not caught up since its start */
    bool is_of_sentinel;     /* it has come to the Sentinel port */
    bool keeps_protected;    /* its flushes set Delete.keep_protected */
    const char *version;     /* of Redis, that it is told; static */
    uint8_t shard_mode;      /* Kv__ShardMode; off for a script */
    bool runs_exec;          /* the commands of a transaction are being translated */
    uint64_t exec_steps;     /* that their payloads have taken */
    uint64_t pause_ns;       /* translation pauses when the host's clock reaches it; 0: never */
    struct kv_redis_slices *slices; /* of a large command that has paused; else NULL */
    uint64_t named_master_id;       /* the node that SENTINEL last named to it; 0: none */
    uint64_t opened_ns;
    _Atomic uint64_t spoke_ns; /* the last command came */
    _Atomic uint8_t protocol;  /* 2 or 3 */
    _Atomic uint8_t database;
    enum kv_redis_replies replies;
    struct kv_redis_replconf replconf;
    bool closes;                           /* when the answers have left */
    _Atomic bool is_killed;                /* by CLIENT KILL: its thread closes it */
    _Atomic bool is_blocked;               /* a pop waits */
    _Atomic enum kv_redis_unblock unblock; /* of that pop */
    _Atomic bool is_paused;                /* CLIENT PAUSE holds a command */
    _Atomic bool takes_redirects;          /* as CLIENT CAPA has said */
    _Atomic bool is_readonly;              /* reads are answered by this node alone */
    _Atomic bool in_multi;                 /* between MULTI and EXEC */
    bool aborted;                          /* one of the commands there was wrong */
    bool adds_data;                        /* one of them has the flag denyoom */
    bool queues_select;                    /* on a shard: one of them is SELECT */
    _Atomic uint32_t n_queued;
    bool is_monitor;
    struct kv_redis_client *_Atomic next_monitor; /* of the host */
    struct kv_buf monitored;                      /* lines for it, under the host's lock */
    struct kv_buf queued;                         /* their words */
    struct kv_buf watched;                        /* keys of WATCH, each with its revision then */
    struct kv_buf listed;                         /* of ACL LIST, until its last page */
    /* Set by kv_redis_set_user(). */
    struct kv_redis_users users;
    struct kv_redis_user user;
    struct kv_redis_rows denied; /* by the user's rules and roles */
    bool is_stranger;            /* users are on, and the client is none of them */
    char user_name[KV_USER_NAME_BYTES_MAX + 1];
    /* Clients repeat themselves: looked at first. */
    const struct kv_redis_command *_Atomic last;
    const struct kv_redis_command *_Atomic shown; /* the same with its part, for CLIENT LIST */
    char name[KV_NAME_BYTES_MAX + 1];
    char library[KV_NAME_BYTES_MAX + 1]; /* what CLIENT SETINFO has said */
    char library_version[KV_NAME_BYTES_MAX + 1];
    char address[KV_REDIS_ADDRESS_BYTES];    /* host:port */
    char local_host[KV_REDIS_ADDRESS_BYTES]; /* where it has reached this node */
    int local_port;
};

/* Joins those of the host. */
void kv_redis_client_init(struct kv_redis_client *client, struct kv_redis_host *host, uint64_t id);
void kv_redis_client_deinit(struct kv_redis_client *client);

/* What a command does to the subscriptions of its connection, which answers it then. */
enum kv_redis_topics { KV_REDIS_LEAVES_TOPICS, KV_REDIS_SUBSCRIBES, KV_REDIS_UNSUBSCRIBES };

/* Of a write whose reply exceeds reply-limit (RE5). */
enum kv_redis_long_reply {
    KV_REDIS_LONG_REPLY_NONE,
    KV_REDIS_LONG_REPLY_WANTED,
    KV_REDIS_LONG_REPLY_CLAIMED,
    KV_REDIS_LONG_REPLY_REFUSED,
};

/* One command on its way. It lies in an arena, with its words, until it is answered. */
struct kv_redis_call {
    const struct kv_redis_command *command;
    const struct kv_slice *words;
    uint32_t n_words;
    uint32_t n_parts; /* of EXEC */
    struct kv_redis_host *host;
    uint8_t protocol; /* of the answer */
    uint8_t database;
    /* The client learns from the answer (kv_redis_learn): what it says next is not to be translated
     * before. */
    bool is_lesson;
    uint32_t version;    /* of a script's call: the active version of the machine */
    uint32_t read_bytes; /* of the request of a large EXEC that only reads; else 0 */
    uint32_t options;    /* what the command's `render` must know of the words, ... */
    void *memo;          /* ... and what does not fit there; in the arena */
    struct kv_arena *arena;
    enum kv_redis_topics topics;
    bool is_pattern;       /* of these */
    bool has_caching;      /* it follows CLIENT CACHING */
    bool is_reset;         /* the subscriptions end without an answer each */
    bool is_silent;        /* its answer is dropped */
    bool has_run;          /* it was neither rejected nor queued */
    bool is_long;          /* `translate` took long, or `render` may */
    bool is_partial;       /* `translate` has paused: kv_redis_translate_more() goes on */
    bool meets_limit;      /* this front has refused it for a limit that Redis lacks */
    bool is_queued;        /* its words are being copied into the queue of a MULTI */
    bool has_long_word;    /* a value may be a long string */
    bool part_meets_limit; /* of EXEC: one of its commands does */
    bool has_client_pause; /* of EXEC: one of its commands is CLIENT PAUSE */
    uint8_t long_reply;    /* enum kv_redis_long_reply */
    bool is_denied;        /* with NOAUTH or NOPERM, by this front */
    uint8_t misrouted;     /* Kv__Code, if this front has answered MOVED or SPREAD */
    bool is_secret; /* its words may have a password: they are shown nowhere, and are cleansed */
    bool logs_out;  /* the connection becomes the user `default` */
    bool has_asked_for_place; /* of its cursor; it may be partial when that dialog has ended */
    uint8_t n_fetched;        /* of its cursors, those that need no further question */
    uint64_t user_id;
    /* Not NULL: a dialog. Its replies go to kv_redis_continue() and not to kv_redis_render(). */
    void (*step)(struct kv_redis_call *call, const Kv__Reply *reply);
    struct kv_slice question;     /* not empty: that dialog asks the other members (peers.h) */
    uint32_t n_replicas, wait_ms; /* of a dialog of WAIT, as in struct kv_op_question */
    uint64_t asked_id;            /* not 0: only this member */
    /* NULL: the command is answered already. */
    Kv__Request *request;
    struct kv_slice input; /* the bytes in which its words lie, or those of its parts */
    const struct kv_staged_request *staged; /* not NULL: the write spans log entries */
    struct kv_slice packed_command;         /* of a large write: see kv_redis_pack_command() */
    int64_t *revisions;                     /* of WATCH: what `render` has found */
    struct kv_redis_flush *flush;           /* of FLUSHALL and FLUSHDB */
    struct kv_redis_group *group;           /* not NULL: it stands for several commands */
    /* Of EXEC: the commands that were queued, and the answers of those that had one at once. */
    struct kv_redis_call **parts;
    uint16_t *part_rows; /* of the table; a walk through the parts would miss the cache */
    struct kv_slice answer;
    /* While it is translated: */
    struct kv_redis_client *client;
    struct kv_redis_out *out; /* for an answer at once */
};

/* Makes a request of the words, or writes the answer to `out`. NULL: no memory in the arena. */
struct kv_redis_call *kv_redis_translate(struct kv_redis_client *client,
                                         struct kv_arena *arena,
                                         const struct kv_redis_words *words,
                                         struct kv_redis_out *out) KV_MUST_CHECK;
/* Goes on with a partial call, before any other command of its client. */
void kv_redis_translate_more(struct kv_redis_call *call, struct kv_redis_out *out);
/* The request is not to be made: answers with redis's words for this status. limit: what is
 * exceeded, as in kv.proto's Hint; "": nothing. */
void kv_redis_refuse(struct kv_redis_call *call,
                     int status,
                     const char *message,
                     const char *limit);
/* Writes the answer; out->protocol is the call's. The client may have gone on meanwhile: it is not
 * looked at. */
void kv_redis_render(const struct kv_redis_call *call,
                     const Kv__Reply *reply,
                     struct kv_redis_out *out);
/* Tells what kv_redis_render() can do with out->pieces for this call. */
enum kv_pieces_use kv_redis_pieces_use(const struct kv_redis_call *call);
/* On the connection's thread, when the answer is there: what the client remembers of it. */
void kv_redis_learn(struct kv_redis_client *client, const struct kv_redis_call *call);

/* On the connection's thread, with a reply of a dialog. Makes call->request the next request, or
 * makes it NULL and writes the answer. */
void kv_redis_continue(struct kv_redis_call *call,
                       const Kv__Reply *reply,
                       struct kv_redis_out *out);

/* --- slices.c --- */

/* Ends a partial call of a client that has gone, while the call's arena is still there. */
void kv_redis_abandon(struct kv_redis_client *client);
/* Returns the memory of the answer that a partial call has made so far. */
size_t kv_redis_partial_bytes(const struct kv_redis_client *client);

/* --- access.c --- */

#define KV_REDIS_NOAUTH "NOAUTH Authentication required."

/* Sets who the client is. Borrows what `user` points to, until the next call. */
void kv_redis_set_user(struct kv_redis_client *client,
                       const struct kv_redis_users *users,
                       const struct kv_redis_user *user);
/* Returns the static name of the command, which has a row. */
const char *kv_redis_name_of_command(const struct kv_redis_call *call);
/* Whether a command that needs `operate` or root has run. */
bool kv_redis_is_privileged(const struct kv_redis_call *call);
/* Whether the client's user may still do a command that was translated earlier. */
bool kv_redis_still_permits(const struct kv_redis_call *call);
/* Writes the error for one that the user may not do any more. */
void kv_redis_write_revoked(const struct kv_redis_call *call, struct kv_redis_out *out);
/* Notes for ACL LOG that the store has answered PERMISSION. On the connection's thread. */
void kv_redis_note_refusal(const struct kv_redis_call *call);
/* Writes redis's error for PERMISSION or UNAUTHENTICATED of a subscription. */
void kv_redis_write_channel_error(Kv__Code code, struct kv_redis_out *out);

/* --- group.c --- */

/* Commands of a pipeline that are one request. Rendering writes the answers of all. */
struct kv_redis_member {
    struct kv_redis_call *call;
    size_t answer_bytes;
};
struct kv_redis_group {
    struct kv_redis_member *members;
    uint32_t n;
    bool is_refused; /* nothing was done or answered: the commands are to go one by one */
};

/* Whether a command that was just translated may begin a group. */
bool kv_redis_may_group(const struct kv_redis_call *call);
/* Translates a command that follows `first`, and changes nothing of the connection. NULL: it may
 * not be in a group. */
struct kv_redis_call *kv_redis_translate_ahead(const struct kv_redis_call *first,
                                               const struct kv_redis_words *words);
/* Makes one call of these, in their arena. NULL: no memory. */
struct kv_redis_call *kv_redis_group(struct kv_redis_call *const *calls, uint32_t n);

/* --- pubsub.c --- */

/* Of SUBSCRIBE and its kin. */
enum kv_redis_topic_kind kv_redis_topic_kind_of(const struct kv_redis_command *command);

/* --- monitor.c --- */

/* Gives the command to the clients of MONITOR. On the thread of its connection. */
void kv_redis_monitor(const struct kv_redis_call *call);
/* Ends MONITOR if the client may not have it any more, and writes why. False: it has ended. */
bool kv_redis_monitor_goes_on(struct kv_redis_client *client, struct kv_redis_out *out);
/* Moves the lines for a client of MONITOR to `to`, where it has so many bytes to read already.
 * KV_TOO_LARGE, KV_NO_MEMORY. */
int kv_redis_monitor_take(struct kv_redis_client *client,
                          size_t unread_bytes,
                          struct kv_buf *to) KV_MUST_CHECK;

/* --- sync.c, config.c --- */

/* Tells whether a call with a request is SYNC. */
bool kv_redis_is_sync(const struct kv_redis_call *call);
/* Returns what CONFIG SET rdb-target has chosen. Takes the host's lock. */
enum kv_rdb_target kv_redis_rdb_target(struct kv_redis_host *host, bool *ret_has_json);

/* --- cluster.c --- */

/* Sentinels publish a change of the master here. */
#define KV_REDIS_SWITCH_CHANNEL "+switch-master"
/* Writes a message of that channel for each name of the master: the leader has taken over from this
 * node. by_pattern: the client has subscribed to "*". */
void kv_redis_write_switch(struct kv_redis_client *client,
                           uint64_t former_id,
                           bool by_pattern,
                           struct kv_redis_out *out);

/* --- scan.c --- */

/* The rendered answer is not the last: it is dropped, and the command needs another request. */
bool kv_redis_has_piece(const struct kv_redis_call *call);
/* Makes call->request that request. */
void kv_redis_begin_piece(const struct kv_redis_call *call);

/* --- pack.c --- */

enum { KV_REDIS_PACKED_ROOM_BYTES = 128 };

/* Sets packed_command to the call's request without the fields that it gets when it goes, in steps
 * of a fiber. The arena has KV_REDIS_PACKED_ROOM_BYTES for them on either side. Size 0: no memory.
 * A command that fits no entry of the log has only a size, and `staged` if it can span entries. */
void kv_redis_pack_command(struct kv_redis_call *call);
/* Puts the other fields of the request before that result. Returns the packed request. */
struct kv_slice kv_redis_pack_rest(const Kv__Request *request, struct kv_slice command);

#endif
