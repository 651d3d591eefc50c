/* The flags of the meta commands: reading them, and returning them in the answer. */
#ifndef KV_FRONT_MEMCACHED_META_H
#define KV_FRONT_MEMCACHED_META_H

#include "server/api/memcached/commands/command.h"

struct kv_memcached_meta {
    struct kv_slice key_word;                         /* as it was sent */
    struct kv_slice flags;                            /* the words after key and size */
    uint64_t letters;                                 /* see kv_memcached_has() */
    uint8_t mode;                                     /* M; 0: none */
    uint64_t cas;                                     /* C */
    uint64_t client_flags;                            /* F */
    uint64_t delta, initial;                          /* D, J */
    struct kv_memcached_life life, new_life, recache; /* T, N, R */
    struct kv_memcached_life created_life;            /* the later one of T and N */
    /* Of mg. */
    Kv__Request *read; /* its request outside of a group; NULL: it writes in any case */
    int64_t due_cas;   /* the item had this id when R was due; 0: R was not */
};

/* An error of kv_memcached_read_flags() that md and ma tell apart from the others. */
extern const char kv_memcached_long_opaque[];

/* What the flags can return of an item. */
struct kv_memcached_item {
    uint64_t cas;
    uint64_t flags; /* of the record */
    uint64_t size;
    int64_t ttl_s; /* before the command; -1: it never expires */
    bool is_created;
};

static inline uint64_t kv_memcached_letter(char letter)
{
    return UINT64_C(1) << (letter - 'A');
}

static inline bool kv_memcached_has(const struct kv_memcached_meta *meta, char letter)
{
    return meta->letters & kv_memcached_letter(letter);
}

/* Reads the key, and the flags from word `first` on, into *ret_meta. Returns NULL or the error. */
const char *kv_memcached_read_flags(const struct kv_memcached_step *step,
                                    uint32_t first,
                                    struct kv_memcached_meta *ret_meta);
/* Sets call->key, and call->meta to a copy. False: no memory. */
bool kv_memcached_keep_meta(struct kv_memcached_step *step, const struct kv_memcached_meta *meta);
/* Writes those of the flags in `letters` that the command has, in its order. item: NULL for k and O
 * alone. */
void kv_memcached_write_flags(const struct kv_memcached_meta *meta,
                              const char *letters,
                              const struct kv_memcached_item *item,
                              struct kv_memcached_out *out);
/* Returns the seconds that remain by the reply to a Ttl. -1: it never expires. */
int64_t kv_memcached_seconds_of(const Kv__Reply *reply);

/* --- meta_write.c: the requests for call->key and call->meta, also for the binary protocol --- */
void kv_memcached_ask_ms(struct kv_memcached_step *step,
                         enum kv_memcached_mode mode,
                         struct kv_slice value,
                         kv_memcached_render_fn render);
void kv_memcached_ask_md(struct kv_memcached_step *step, kv_memcached_render_fn render);
void kv_memcached_ask_ma(struct kv_memcached_step *step, kv_memcached_render_fn render);
/* Returns the number of the item that an ma has changed or created. Counts the hit or miss. */
uint64_t kv_memcached_sum(struct kv_memcached_call *call, const Kv__Reply *reply);

#endif
