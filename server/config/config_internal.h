/* What the files of the configuration share. */
#ifndef KV_NODE_CONFIG_INTERNAL_H
#define KV_NODE_CONFIG_INTERNAL_H

#include "server/config/config.h"

enum { KV_OPTIONS_MAX = 80 };

enum kv_option_type {
    KV_OPTION_TEXT,
    KV_OPTION_FILE,           /* a path; may be empty */
    KV_OPTION_CHOICE,         /* one of a few words (config_security.c) */
    KV_OPTION_LISTEN,         /* an address to listen on; its default has the usual port */
    KV_OPTION_LISTENS,        /* several */
    KV_OPTION_LISTEN_OR_PATH, /* one, the path of a Unix socket, or both: redis-listen */
    KV_OPTION_WORDS,          /* a list of words */
    KV_OPTION_ADDRESS,        /* one to connect to */
    KV_OPTION_ADDRESSES,      /* several */
    KV_OPTION_MEMBERS,        /* ID=ADDRESS,... */
    KV_OPTION_NUMBER,
    KV_OPTION_TIME,
    KV_OPTION_SIZE,
    KV_OPTION_BOOL
};

struct kv_option {
    const char *name;
    enum kv_option_type type;
    size_t offset; /* of the field in struct kv_config */
    size_t size;
    const char *default_text;
    uint64_t min, max;
    const char *unit;
    const char *help;
};

extern const struct kv_option kv_options[];
extern const size_t kv_n_options;

const struct kv_option *kv_option_find(const char *name, size_t size); /* NULL: there is none */
/* The option that was probably meant; NULL: none is like it. */
const char *kv_option_nearest(const char *name);
/* config_value.c. place: where the text stands, for the message. */
int kv_option_set(struct kv_config *config,
                  const struct kv_option *option,
                  const char *text,
                  const char *place,
                  struct kv_error *ret_error) KV_MUST_CHECK;
bool kv_option_is_text(const struct kv_option *option);
/* config_file.c */
int kv_config_read_file(struct kv_config *config,
                        const char *path,
                        struct kv_error *ret_error) KV_MUST_CHECK;
/* Appends the whole file to `raw`. KV_INVALID: it cannot be read, or does not fit. */
int kv_config_read_bytes(const char *path,
                         struct kv_buf *raw,
                         struct kv_error *ret_error) KV_MUST_CHECK;
/* Tells whether the option gives clients a port beside client-listen. It may be empty. */
bool kv_option_is_extra_listener(const struct kv_option *option);
/* Returns the address of an option that has one to listen on; "": none. */
const char *kv_option_listener(const struct kv_config *config, const struct kv_option *option);
/* config_check.c: the text of one option, and what is derived from it ... */
int kv_option_check(struct kv_config *config,
                    const struct kv_option *option,
                    struct kv_error *ret_error) KV_MUST_CHECK;
/* ... and combinations. */
int kv_config_check(struct kv_config *config, struct kv_error *ret_error) KV_MUST_CHECK;
/* config_protocols.c: the same for the options of other protocols; 0 for any other option. */
int kv_option_check_protocols(struct kv_config *config,
                              const struct kv_option *option,
                              struct kv_error *ret_error) KV_MUST_CHECK;
/* config_security.c: the same for TLS and open-to. */
int kv_option_check_choice(const struct kv_option *option,
                           const char *text,
                           struct kv_error *ret_error) KV_MUST_CHECK;
int kv_config_check_security(struct kv_config *config, struct kv_error *ret_error) KV_MUST_CHECK;

#endif
