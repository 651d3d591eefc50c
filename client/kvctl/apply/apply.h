/* Inside kvctl: `kvctl apply`. It reads a file into catalogs (shards/catalog.h), checks them
 * against those of the cluster, and sends the differences.
 *
 * A target is a cluster to change: each shard, or the one cluster. Only the first target gets
 * passwords in plain. The others get its verifiers, so that they are equal and need no hash. */
#ifndef KV_KVCTL_APPLY_H
#define KV_KVCTL_APPLY_H

#include "client/kvctl/formats/document.h"
#include "client/kvctl/shards/catalog.h"

#define KVCTL_ROOT_ROLE "root"
#define KVCTL_DEFAULT_USER "default"

/* When a user is written. A root exists at each moment, and kvctl's login lasts to the end. */
enum kvctl_turn {
    KVCTL_TURN_LOGIN,   /* kvctl's own user, where it becomes root; it gets its keys later */
    KVCTL_TURN_USUAL,   /* all others */
    KVCTL_TURN_DEMOTED, /* a root that the file takes away */
    KVCTL_TURN_OWN,     /* kvctl's own user, after the deletions */
};

/* The `details` of a user of the file. */
struct kvctl_user_plan {
    bool names_passwords, names_keys; /* else the user keeps those that it has */
    bool sends_passwords, sends_keys; /* the first target is not known to have the named ones */
    bool asks_keys; /* the listed ids are right, so a dry run may compare their secrets */
    size_t roles_line;
    enum kvctl_turn turn;
    Kv__UserSetResult outcome; /* of the secrets at the first target; zero: not known */
    struct kvctl_apply *apply;
};

/* One item that differs at one target. */
struct kvctl_step {
    struct kvctl_step *next;
    struct kvctl_apply *apply;
    uint32_t shard;
    enum kvctl_common kind;
    const struct kvctl_item *wanted;  /* NULL: a deletion */
    const struct kvctl_item *present; /* NULL: a creation */
    const Kv__User *keys;             /* has the access keys that the request names; NULL: none */
    Kv__UserSetResult secrets;        /* how many are added and removed */
    bool is_done;                     /* in a dry run: it would be sent */
};

struct kvctl_target {
    uint32_t shard; /* KVCTL_SEED: the cluster of the endpoints */
    uint64_t version;
    bool is_root;      /* kvctl's login has that role, or is the administrator of the node */
    bool becomes_root; /* KVCTL_TURN_LOGIN gives it that role */
    struct kvctl_catalog present[KVCTL_N_COMMON];
};

struct kvctl_apply {
    struct kvctl *kvctl;
    struct kvctl_shards *shards;
    struct kv_arena arena;           /* has all that is pointed to below */
    struct kvctl_document document;  /* only for the mistakes of the file */
    size_t sections[KVCTL_N_COMMON]; /* the line of each; 0: the file lacks it */
    struct kvctl_catalog wanted[KVCTL_N_COMMON];
    struct kvctl_secret *secrets; /* all that were read */
    struct kvctl_target targets[KV_SHARDS_MAX];
    size_t n_targets;
    const char *own_user; /* of kvctl's login; NULL: none */
    struct kvctl_step *first_step, *last_step;
    struct kv_error failure; /* the first one of the posted requests */
};

/* --- file.c --- */
/* Returns zeroed memory of the arena. Ends the program if there is none. */
void *kvctl_apply_alloc(struct kvctl_apply *apply, size_t size);
/* Fills `sections` and `wanted`. A setting has only its `text` so far. KV_INVALID: the document has
 * mistakes, or else the error says why. Other errors as of kvctl_file_read(). */
int kvctl_apply_read(struct kvctl_apply *apply,
                     const char *path,
                     struct kv_error *ret_error) KV_MUST_CHECK;
/* Returns the name of the kind's section; NULL: a file has none. */
const char *kvctl_section_name(enum kvctl_common kind);
/* Returns the word for one of its items. */
const char *kvctl_item_noun(enum kvctl_common kind);
/* Returns the i-th limit of a UserLimits or Quota, which the file names as the message does. NULL:
 * there is no further one. message may be NULL, which has no limit. */
const char *kvctl_limit_at(const void *message, size_t i, uint64_t *ret_value);

/* --- secrets.c --- */
/* Reads the secret that the node names. Returns it as a string; NULL: a mistake is noted. */
char *
kvctl_apply_secret(struct kvctl_apply *apply, const struct kvctl_node *node, const char *path);
/* Overwrites all secrets that were read. */
void kvctl_apply_forget(struct kvctl_apply *apply);

/* --- check.c --- */
/* Tells whether a user with the role root can log in. user may be NULL. */
bool kvctl_can_administer(const Kv__User *user, bool has_password);
/* The same for a user of the file, once it is applied over `present`, which may be NULL. */
bool kvctl_will_administer(const struct kvctl_item *wanted, const struct kvctl_item *present);
/* Tells whether the nodes or other commands set this setting. */
bool kvctl_is_managed_setting(const char *name);
/* Tells whether the run deletes this item of a target. */
bool kvctl_apply_prunes(const struct kvctl_apply *apply,
                        enum kvctl_common kind,
                        const struct kvctl_item *present);
/* Gives the settings their values, and notes as mistakes all that a target would refuse. */
void kvctl_apply_check(struct kvctl_apply *apply);

/* --- steps.c, users.c: these return 0, or a status with shards->error --- */
/* Makes the steps, and sends them unless the run is dry. */
int kvctl_apply_change(struct kvctl_apply *apply) KV_MUST_CHECK;
/* Reads the kind's catalog of the target anew. Items of the former one stay valid. */
int kvctl_apply_reread(struct kvctl_apply *apply,
                       struct kvctl_target *target,
                       enum kvctl_common kind) KV_MUST_CHECK;
/* Appends a copy of the step, and posts its request. */
int kvctl_apply_post(struct kvctl_apply *apply,
                     const struct kvctl_step *step,
                     const Kv__Request *request) KV_MUST_CHECK;
/* Keeps the first failure of the posted requests. */
void kvctl_apply_note_failure(struct kvctl_apply *apply, const struct kv_error *error);
/* Waits for the posted requests. `status` is that of posting them. */
int kvctl_apply_flush(struct kvctl_apply *apply, int status) KV_MUST_CHECK;
/* Gives each user its turn, and finds those whose secrets the first target has. */
int kvctl_apply_plan_users(struct kvctl_apply *apply) KV_MUST_CHECK;
int kvctl_apply_users(struct kvctl_apply *apply, enum kvctl_turn turn) KV_MUST_CHECK;

static inline bool kvctl_apply_is_dry(const struct kvctl_apply *apply)
{
    return apply->kvctl->args.set[KVCTL_DRY_RUN];
}

static inline const Kv__User *kvctl_user_of(const struct kvctl_item *item)
{
    return item ? item->user : NULL;
}

/* --- print.c --- */
/* Prints the steps that are done. */
void kvctl_apply_report(struct kvctl_apply *apply, bool is_complete);
/* Prints the first target's catalogs as a file. */
int kvctl_apply_print(struct kvctl_apply *apply) KV_MUST_CHECK;

#endif
