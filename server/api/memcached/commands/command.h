/* What the files of the memcached front share. */
#ifndef KV_FRONT_MEMCACHED_COMMAND_H
#define KV_FRONT_MEMCACHED_COMMAND_H

#include "server/api/memcached/commands/memcached.h"

#define KV_MEMCACHED_BAD_FORMAT "CLIENT_ERROR bad command line format\r\n"
#define KV_MEMCACHED_TOO_LARGE "SERVER_ERROR object too large for cache\r\n"
#define KV_MEMCACHED_UNAUTHENTICATED "CLIENT_ERROR unauthenticated\r\n"
#define KV_MEMCACHED_NO_NUMBER "CLIENT_ERROR cannot increment or decrement non-numeric value\r\n"

/* The flags of a record: the client's are the lower half. */
#define KV_MEMCACHED_CLIENT_FLAGS UINT64_C(0xffffffff)
#define KV_MEMCACHED_STALE (UINT64_C(1) << 32) /* marked by the meta flag I */
#define KV_MEMCACHED_WON (UINT64_C(1) << 33)   /* a client was chosen to fill the item */

enum kv_memcached_mode {
    KV_MEMCACHED_MODE_SET,
    KV_MEMCACHED_MODE_ADD,
    KV_MEMCACHED_MODE_REPLACE,
    KV_MEMCACHED_MODE_APPEND,
    KV_MEMCACHED_MODE_PREPEND,
};

/* The status of a binary response. */
enum kv_memcached_status {
    KV_MEMCACHED_STATUS_OK = 0x00,
    KV_MEMCACHED_STATUS_NOT_FOUND = 0x01,
    KV_MEMCACHED_STATUS_EXISTS = 0x02,
    KV_MEMCACHED_STATUS_TOO_LARGE = 0x03,
    KV_MEMCACHED_STATUS_INVALID = 0x04,
    KV_MEMCACHED_STATUS_NOT_STORED = 0x05,
    KV_MEMCACHED_STATUS_NO_NUMBER = 0x06,
    KV_MEMCACHED_STATUS_DENIED = 0x20,
    KV_MEMCACHED_STATUS_UNKNOWN_COMMAND = 0x81,
    KV_MEMCACHED_STATUS_NO_MEMORY = 0x82,
    KV_MEMCACHED_STATUS_INTERNAL = 0x84,  /* the write may have been done, or a part of it */
    KV_MEMCACHED_STATUS_TEMPORARY = 0x86, /* nothing was done */
};

/* A request or response of the binary protocol, without its form. */
struct kv_memcached_packet {
    enum kv_memcached_status status;
    uint64_t cas;
    struct kv_slice extras, key, value;
};

/* When an item expires. At most one of the times is not 0. */
struct kv_memcached_life {
    uint64_t ttl_ms;
    uint64_t until_ms;
    int64_t seconds; /* that remain; -1: it never expires */
};

/* Where a flush_all is. */
struct kv_memcached_flush {
    struct kv_memcached_life life; /* that the items get; no seconds: they are deleted */
    uint64_t limit;                /* keys of a piece */
    uint32_t n_listed;             /* keys that the next piece expires */
    uint32_t n_pieces;
    bool has_changed; /* a piece is done */
};

/* The memory of one operation, or of one comparison, of a request. */
union kv_memcached_part {
    struct {
        Kv__Request request;
        union {
            Kv__Get get;
            Kv__Put put;
            Kv__Append append;
            Kv__CounterAdd add;
            Kv__Expire expire;
            Kv__Ttl ttl;
            struct {
                ProtobufCBinaryData key;
                union {
                    Kv__Delete delete_;
                    Kv__Exists exists;
                };
            };
            struct {
                Kv__Txn txn;
                Kv__Compare *compares[2];
                Kv__Request *then[4];
                Kv__Request *otherwise[1];
            };
        };
    };
    struct {
        Kv__Compare compare;
        Kv__KeyRange range;
    };
};

/* A command that is being translated. */
struct kv_memcached_step {
    const struct kv_memcached_host *host;
    struct kv_memcached_reader *reader;
    struct kv_arena *arena;
    struct kv_memcached_call *call;
    const struct kv_memcached_command *command;
    struct kv_slice line; /* without its end */
    struct kv_slice words[KV_MEMCACHED_WORDS_MAX];
    uint32_t n_words;     /* one more than `words` holds if there are too many */
    struct kv_slice rest; /* of the input, after what the command has taken */
    bool is_incomplete;   /* its value is not all there */
    bool lacks_memory;
    union kv_memcached_part *parts, *parts_end; /* unused ones */
};

struct kv_memcached_command {
    struct kv_slice name;
    void (*translate)(struct kv_memcached_step *step);
    uint32_t min_words, max_words; /* with the name; other numbers get ERROR */
    enum kv_memcached_kind kind;
    enum kv_memcached_mode mode;
    uint8_t size_word; /* which word is the size of the value; 0: it has no value */
    bool has_cas;
    bool has_keys; /* any number of them */
};

/* --- read.c --- */
/* Returns the first word of *text, and moves *text after it. An empty word: none is left. */
struct kv_slice kv_memcached_next_word(struct kv_slice *text);
bool kv_memcached_word_is(struct kv_slice word, const char *text);
bool kv_memcached_parse_unsigned(struct kv_slice word, uint64_t max, uint64_t *ret_value);
bool kv_memcached_parse_signed(struct kv_slice word, int64_t *ret_value);
/* Of the command's `size_word`. */
bool kv_memcached_parse_size(const struct kv_memcached_step *step, uint64_t *ret_size);
/* Makes the call silent if the last word is noreply. */
void kv_memcached_note_noreply(struct kv_memcached_step *step);
/* Answers the command at once. text: static. */
void kv_memcached_answer(struct kv_memcached_step *step, const char *text);
/* Takes the value after the line, which still points into the input. False: it is not all there,
 * or an error is the answer. */
bool kv_memcached_take_value(struct kv_memcached_step *step,
                             uint64_t size,
                             struct kv_slice *ret_value);
void kv_memcached_skip_value(struct kv_memcached_step *step, uint64_t size);
/* Makes the call a login. Borrows user and password. */
void kv_memcached_log_in(struct kv_memcached_step *step,
                         struct kv_slice user,
                         struct kv_slice password);

/* --- request.c: each operation uses one part --- */
void kv_memcached_step_init(struct kv_memcached_step *step,
                            const struct kv_memcached_host *host,
                            struct kv_arena *arena,
                            struct kv_memcached_call *call);
/* The same with a new, empty call. False: no memory. */
bool kv_memcached_begin(struct kv_memcached_step *step,
                        const struct kv_memcached_host *host,
                        struct kv_arena *arena);
/* These set step->lacks_memory when they return NULL or false. */
void *kv_memcached_alloc(struct kv_memcached_step *step, size_t size);
bool kv_memcached_copy(struct kv_memcached_step *step, struct kv_slice *bytes);
/* Copies a key, and puts the prefix before it. */
bool kv_memcached_name(struct kv_memcached_step *step, struct kv_slice key, struct kv_slice *ret);
bool kv_memcached_reserve(struct kv_memcached_step *step, uint32_t n_parts);
void kv_memcached_ask(struct kv_memcached_step *step,
                      Kv__Request *request,
                      kv_memcached_render_fn render);
struct kv_memcached_life kv_memcached_life_of(const struct kv_memcached_host *host,
                                              int64_t exptime);

Kv__Request *kv_memcached_get(struct kv_memcached_step *step, struct kv_slice key);
Kv__Request *kv_memcached_ttl(struct kv_memcached_step *step, struct kv_slice key);
Kv__Request *kv_memcached_exists(struct kv_memcached_step *step, struct kv_slice key);
Kv__Request *kv_memcached_delete(struct kv_memcached_step *step, struct kv_slice key);
Kv__Request *kv_memcached_expire(struct kv_memcached_step *step,
                                 struct kv_slice key,
                                 const struct kv_memcached_life *life);
/* Reads an item, and gives it the exptime if the kind of the call is KV_MEMCACHED_TOUCH. */
Kv__Request *
kv_memcached_fetch(struct kv_memcached_step *step, struct kv_slice key, int64_t exptime);
/* Returns the item in the reply to kv_memcached_fetch(), or NULL. Counts the hit or miss. */
const Kv__KeyValue *
kv_memcached_fetched(struct kv_memcached_call *call, const Kv__Reply *reply, uint64_t *ret_cas);
/* The next ones are of call->key. life NULL: the item keeps its expiry. */
Kv__Request *kv_memcached_put(struct kv_memcached_step *step,
                              struct kv_slice value,
                              uint64_t flags,
                              const struct kv_memcached_life *life);
/* Changes the flags alone: those in kept_flags stay, and `flags` are set. */
Kv__Request *kv_memcached_mark(struct kv_memcached_step *step,
                               uint64_t kept_flags,
                               uint64_t flags,
                               const struct kv_memcached_life *life);
Kv__Request *kv_memcached_store(struct kv_memcached_step *step,
                                enum kv_memcached_mode mode,
                                struct kv_slice value,
                                uint64_t flags,
                                const struct kv_memcached_life *life);
/* Increments or decrements, by the kind of the call. */
Kv__Request *kv_memcached_add(struct kv_memcached_step *step, uint64_t delta);
/* A transaction with room for two comparisons, four operations and one `otherwise`. */
Kv__Request *kv_memcached_txn(struct kv_memcached_step *step);
void kv_memcached_then(Kv__Request *txn, Kv__Request *operation);
void kv_memcached_otherwise(Kv__Request *txn, Kv__Request *operation);
void kv_memcached_if_exists(struct kv_memcached_step *step, Kv__Request *txn, bool exists);
void kv_memcached_if_cas(struct kv_memcached_step *step,
                         Kv__Request *txn,
                         Kv__Comparison comparison,
                         uint64_t cas);
void kv_memcached_if_flags(struct kv_memcached_step *step,
                           Kv__Request *txn,
                           Kv__Comparison comparison,
                           uint64_t flags);
/* Runs the operation if the item has this cas id, and otherwise an Exists. */
enum { KV_MEMCACHED_GUARD_PARTS = 4 };
Kv__Request *
kv_memcached_guard(struct kv_memcached_step *step, Kv__Request *operation, uint64_t cas);
/* Returns what a write of one key has found, also within kv_memcached_guard(). */
enum kv_memcached_find kv_memcached_find_of(const Kv__Reply *reply);

/* --- write.c --- */
struct kv_memcached_out {
    struct kv_buf *to;
    struct kv_memcached_form form;
    int status; /* of the first write that failed */
};
enum { KV_MEMCACHED_DIGITS_MAX = 20 };
/* Returns the end of the digits. */
uint8_t *kv_memcached_format(uint8_t *p, uint64_t number);
void kv_memcached_write(struct kv_memcached_out *out, struct kv_slice bytes);
void kv_memcached_write_text(struct kv_memcached_out *out, const char *text);
void kv_memcached_write_number(struct kv_memcached_out *out, uint64_t number);
/* Writes an error whose text is `start` and the message. */
void kv_memcached_write_problem(struct kv_memcached_out *out,
                                enum kv_memcached_status status,
                                const char *start,
                                const char *message);
/* Writes the answer of a call, or its error. */
void kv_memcached_write_reply(struct kv_memcached_call *call,
                              const Kv__Reply *reply,
                              struct kv_memcached_out *out);

/* --- binary.c --- */
void kv_memcached_take_packet(struct kv_memcached_step *step);
/* Writes a response, unless out->form hides it. */
void kv_memcached_write_packet(struct kv_memcached_out *out,
                               const struct kv_memcached_packet *packet);
/* These give a binary client the status, and a text client the line, which is static. */
void kv_memcached_write_either(struct kv_memcached_out *out,
                               enum kv_memcached_status status,
                               const char *line);
void kv_memcached_answer_either(struct kv_memcached_step *step,
                                enum kv_memcached_status status,
                                const char *line);

/* --- the commands --- */
void kv_memcached_translate_get(struct kv_memcached_step *step);
/* Translates the next keys of a long get. */
void kv_memcached_translate_more_keys(struct kv_memcached_step *step);
void kv_memcached_translate_store(struct kv_memcached_step *step);
void kv_memcached_translate_delete(struct kv_memcached_step *step);
void kv_memcached_translate_add(struct kv_memcached_step *step);
void kv_memcached_translate_touch(struct kv_memcached_step *step);
/* Skips a value above value-limit. A plain set also deletes the item, which is out of date. */
void kv_memcached_refuse_value(struct kv_memcached_step *step, uint64_t size, bool deletes);
void kv_memcached_translate_flush(struct kv_memcached_step *step);
void kv_memcached_ask_flush(struct kv_memcached_step *step, int64_t delay);
void kv_memcached_continue_flush(struct kv_memcached_step *step,
                                 const struct kv_memcached_call *former,
                                 struct kv_slice bytes);
void kv_memcached_translate_crawler(struct kv_memcached_step *step);
void kv_memcached_translate_cachedump(struct kv_memcached_step *step);
void kv_memcached_continue_dump(struct kv_memcached_step *step,
                                const struct kv_memcached_call *former);
void kv_memcached_translate_mg(struct kv_memcached_step *step);
void kv_memcached_continue_mg(struct kv_memcached_step *step,
                              const struct kv_memcached_call *former);
/* Tells whether the call is an mg that cannot be one write. */
bool kv_memcached_needs_read(const struct kv_memcached_call *call);
/* Turns an mg that reads into one write, which never goes on; and back. Others stay as they are. */
void kv_memcached_claim_at_once(struct kv_memcached_step *step);
void kv_memcached_read_first(struct kv_memcached_call *call);
void kv_memcached_translate_me(struct kv_memcached_step *step);
void kv_memcached_translate_ms(struct kv_memcached_step *step);
void kv_memcached_translate_md(struct kv_memcached_step *step);
void kv_memcached_translate_ma(struct kv_memcached_step *step);
void kv_memcached_translate_stats(struct kv_memcached_step *step);
/* list: the word after stats; may be empty. */
void kv_memcached_choose_stats(struct kv_memcached_step *step, struct kv_slice list);
void kv_memcached_write_group(struct kv_memcached_call *group,
                              const Kv__Reply *reply,
                              struct kv_memcached_out *out);

#endif
