/* Scripts in Lua, and libraries of functions (docs/guide/scripts.md). Conventions (status, threads,
 * memory, retries): kv/client.h. KV_UNSUPPORTED: a member of the cluster runs a kvd older than
 * 0.10.0. */
#ifndef KV_SCRIPT_H
#define KV_SCRIPT_H

#include <kv/elements.h>

#ifdef __cplusplus
extern "C" {
#endif

enum kv_script_source {
    KV_SCRIPT_TEXT = 0,
    KV_SCRIPT_SHA1 = 1,     /* of a stored script, as 40 hexadecimal digits */
    KV_SCRIPT_FUNCTION = 2, /* the name of a library's function */
};

struct kv_script_call {
    enum kv_script_source kind;
    struct kv_bytes source;
    const struct kv_bytes *keys; /* KEYS */
    size_t n_keys;
    const struct kv_bytes *arguments; /* ARGV */
    size_t n_arguments;
};

enum kv_script_kind {
    KV_SCRIPT_NIL = 0,
    KV_SCRIPT_INTEGER = 1,
    KV_SCRIPT_STRING = 2,
    KV_SCRIPT_STATUS = 3,
    KV_SCRIPT_ERROR = 4,
    KV_SCRIPT_ARRAY = 5,
    KV_SCRIPT_SET = 6,
    KV_SCRIPT_MAP = 7, /* its elements are keys and values by turns */
    KV_SCRIPT_DOUBLE = 8,
    KV_SCRIPT_BOOLEAN = 9,
    KV_SCRIPT_BIG_NUMBER = 10,
    KV_SCRIPT_VERBATIM = 11, /* its text begins with a format, such as "txt:" */
};

struct kv_script_value {
    enum kv_script_kind kind;
    int64_t integer;      /* of an integer or boolean */
    double number;        /* of a double */
    struct kv_bytes text; /* of a string, status, error, big number or verbatim text */
    size_t n_elements;    /* of an array, set or map */
    struct kv_script_value *elements;
};

struct kv_script_result {
    struct kv_script_value value;
    bool raised;      /* the script has not returned, and the value is its error */
    int64_t revision; /* of the store when this was answered */
    void *memory;     /* libkv's own */
};
void kv_script_result_free(struct kv_script_result *result);

/* Runs a script or function as one write. An error of the script is a result with the status 0 and
 * a value of the kind KV_SCRIPT_ERROR; the writes before the error stay. After these statuses the
 * script has changed nothing. KV_NOT_FOUND: no such SHA1 or function. KV_INVALID: the text does not
 * compile. KV_TOO_LARGE: it was stopped at a limit. */
int kv_script(struct kv_client *client,
              const struct kv_script_call *call,
              const struct kv_call_options *options,
              struct kv_script_result *ret_result,
              struct kv_error *ret_error) KV_MUST_CHECK;
/* The same as a read: the script may not write, and its text is not stored. */
int kv_script_read(struct kv_client *client,
                   const struct kv_script_call *call,
                   const struct kv_call_options *options,
                   struct kv_script_result *ret_result,
                   struct kv_error *ret_error) KV_MUST_CHECK;

#define KV_SCRIPT_SHA1_SIZE 41 /* 40 digits and a null byte */
/* Compiles and stores a script. KV_INVALID: it does not compile. */
int kv_script_load(struct kv_client *client,
                   struct kv_bytes text,
                   const struct kv_call_options *options,
                   char ret_sha1[KV_SCRIPT_SHA1_SIZE],
                   struct kv_error *ret_error) KV_MUST_CHECK;
/* ret_present: room for n_sha1s. */
int kv_script_exists(struct kv_client *client,
                     const struct kv_bytes *sha1s,
                     size_t n_sha1s,
                     const struct kv_call_options *options,
                     bool *ret_present,
                     struct kv_error *ret_error) KV_MUST_CHECK;
/* Deletes all stored scripts; libraries stay. *ret_deleted may be NULL. */
int kv_script_flush(struct kv_client *client,
                    const struct kv_call_options *options,
                    uint64_t *ret_deleted,
                    struct kv_error *ret_error) KV_MUST_CHECK;

struct kv_library_load_options {
    struct kv_call_options call;
    bool replace; /* a library takes the place of the one with its name */
    bool flush;   /* all other libraries are deleted */
};
/* Stores libraries, all or none, and returns their names. A text begins with the line
 * "#!lua name=NAME" and calls redis.register_function(); otherwise KV_INVALID. KV_EXISTS: a library
 * or function of that name is there. */
int kv_library_load(struct kv_client *client,
                    const struct kv_bytes *texts,
                    size_t n_texts,
                    const struct kv_library_load_options *options,
                    struct kv_elements *ret_names,
                    struct kv_error *ret_error) KV_MUST_CHECK;
/* KV_NOT_FOUND. */
int kv_library_delete(struct kv_client *client,
                      struct kv_bytes name,
                      const struct kv_call_options *options,
                      struct kv_error *ret_error) KV_MUST_CHECK;
/* Deletes all libraries. *ret_deleted may be NULL. */
int kv_library_flush(struct kv_client *client,
                     const struct kv_call_options *options,
                     uint64_t *ret_deleted,
                     struct kv_error *ret_error) KV_MUST_CHECK;

struct kv_library_function {
    struct kv_bytes name;
    struct kv_bytes description;
    size_t n_flags;
    struct kv_bytes *flags; /* such as "no-writes" */
};
struct kv_library {
    struct kv_bytes name;
    struct kv_bytes text; /* empty unless it was asked for */
    size_t n_functions;
    struct kv_library_function *functions;
};
struct kv_libraries {
    size_t n_libraries;
    struct kv_library *libraries; /* by ascending name */
    void *memory;                 /* libkv's own */
};
void kv_libraries_free(struct kv_libraries *libraries);

/* Lists the libraries whose names match a pattern such as "shop*"; empty: all. KV_TOO_LARGE: the
 * texts do not fit one reply. */
int kv_library_list(struct kv_client *client,
                    struct kv_bytes pattern,
                    bool with_text,
                    const struct kv_call_options *options,
                    struct kv_libraries *ret_libraries,
                    struct kv_error *ret_error) KV_MUST_CHECK;

#ifdef __cplusplus
}
#endif

#endif
