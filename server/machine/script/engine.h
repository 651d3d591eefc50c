/* Compiles and runs scripts in Lua (docs/internals/scripts.md).
 *
 * An engine is no state: it keeps compiled texts, and no result depends on which ones it has. One
 * thread at a time. Without memory the process ends (machine.h). */
#ifndef KV_MACHINE_SCRIPT_ENGINE_H
#define KV_MACHINE_SCRIPT_ENGINE_H

#include "common/math/sha1.h"
#include "server/machine/access/rights.h"
#include "server/machine/script/stored.h"
#include "server/machine/store/store.h"

/* The values are in snapshots. */
enum kv_script_flag { KV_SCRIPT_NO_WRITES = 1, KV_SCRIPT_ALLOW_OOM = 2 };
/* The name of each bit of the flags. Only the first two have an effect. */
enum { KV_SCRIPT_FLAGS = 5 };
extern const char *const kv_script_flag_names[KV_SCRIPT_FLAGS];

struct kv_redis_host;
struct kv_script_engine;

struct kv_script_engine *kv_script_engine_open(void);
/* Takes NULL. */
void kv_script_engine_close(struct kv_script_engine *engine);

/* Tells, without compiling, whether a script or function has the flag no-writes. Any thread. */
bool kv_script_declares_no_writes(const struct kv_scripts *stored, const Kv__Script *command);

struct kv_script_text {
    struct kv_slice bytes;
    uint64_t hash; /* kv_scripts_hash_body() */
    bool is_library;
};

/* A compiled text: a Lua state in which it is ready to run. */
struct kv_script_image {
    struct kv_script_text text;
    struct kv_slice state;
    /* Of a script. */
    char sha1[KV_SHA1_DIGITS + 1];
    bool has_shebang;
    uint8_t flags;
    /* Of a library. */
    struct kv_slice name;
    struct kv_scripts_function *functions;
    size_t n_functions;
};

/* What the settings say of scripts. */
struct kv_script_limits {
    uint32_t version;         /* of the machine */
    uint64_t compiling_bytes; /* of Lua's heap for a text */
    uint64_t images_bytes;    /* that the engine keeps */
};

/* Holds for the next texts and runs. Drops the images that other limits have made. */
void kv_script_engine_follow(struct kv_script_engine *engine,
                             const struct kv_script_limits *limits);

/* Returns the image, which is borrowed until the next call of this function. *ret_elements is the
 * work of compiling the text, also if that fails or was done before. KV_INVALID, KV_TOO_LARGE. */
int kv_script_compile(struct kv_script_engine *engine,
                      const struct kv_script_text *text,
                      const struct kv_script_image **ret_image,
                      uint64_t *ret_elements,
                      struct kv_refusal *refusal) KV_MUST_CHECK;

/* What a script needs of the machine. A status that is not 0 stops the script, and the function has
 * then filled the refusal. These may pause the fiber. */
struct kv_script_ops {
    /* Counts the work of Lua itself. */
    int (*work)(void *arg, uint64_t elements);
    /* Returns the steps that count against the setting script-steps so far. */
    uint64_t (*steps)(void *arg);
    /* Runs a request that may be in a transaction. The reply lies in store->arena. */
    int (*execute)(void *arg, const Kv__Request *request, const Kv__Reply **ret_reply);
    /* Tells that the front has refused a call with this error, for a limit that Redis lacks. */
    int (*refused)(void *arg, struct kv_slice error);
};

struct kv_script_run {
    const struct kv_script_image *image;
    const Kv__Script *command;
    struct kv_slice function; /* of a library, as it was registered */
    bool is_read_only;
    bool is_unlogged; /* only this node runs it */
    uint64_t unix_ms;
    uint64_t seed;
    uint64_t subscribed;            /* subscribed.h */
    uint64_t reply_bytes;           /* for the result */
    uint64_t user_id;               /* owns the cursors */
    const struct kv_rights *rights; /* NULL: users are not on, or the caller is the administrator */
    const struct kv_scripts *stored; /* has the cursors of earlier runs */
    /* Each call has a fresh arena in its place. The result lies in the one that was there. */
    struct kv_arena *arena;
    struct kv_copies *copies; /* those after the mark go with each call */
    size_t copies_mark;
    struct kv_held *held; /* of the command; the result stays in its scratch_bytes */
    /* Gets the calls and the cursors, and decides nothing of a logged run. May be NULL. */
    struct kv_redis_host *observer;
    const struct kv_script_ops *ops;
    void *arg;
};

struct kv_script_outcome {
    Kv__ScriptResult result;
    bool varies; /* set when the script uses unix_ms or the seed, and never cleared */
    /* The newest cursors that the script has got and not continued; their numbers are not set. */
    struct kv_scripts_item cursors[KV_LUA_OPEN_CURSORS_MAX];
    size_t n_cursors;
    uint64_t continued[KV_LUA_OPEN_CURSORS_MAX]; /* the numbers of stored ones that it has used */
    size_t n_continued;
};

/* An error that the script raises is a result. KV_PERMISSION: the user's rules forbid scripts.
 * KV_TOO_LARGE, or a status of `ops`: it is stopped, and the caller takes its changes back. */
int kv_script_run(struct kv_script_engine *engine,
                  const struct kv_script_run *run,
                  struct kv_script_outcome *ret_outcome,
                  struct kv_refusal *refusal) KV_MUST_CHECK;

/* Gives the open cursors of a run to its observer, so that other commands can continue them. */
void kv_script_share_cursors(const struct kv_script_run *run,
                             const struct kv_script_outcome *outcome);

/* Reports the calls of a command's scripts to their observer, unless the command will run again. */
void kv_script_end_command(struct kv_script_engine *engine, bool runs_again);

/* Fills the refusal for a limit, and returns KV_TOO_LARGE. */
int kv_script_refuse(struct kv_refusal *refusal,
                     const char *limit,
                     uint64_t value,
                     const char *why);

/* Copies a name in small letters, as the table has those of scripts and functions. Empty: it is
 * longer than KV_LUA_NAME_BYTES_MAX. */
struct kv_slice kv_script_small_name(struct kv_slice name,
                                     uint8_t ret_bytes[KV_LUA_NAME_BYTES_MAX]);

#endif
