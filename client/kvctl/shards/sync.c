/* What all shards have in common: it compares their catalogs, and copies the differences. */
#include "client/kvctl/cli/login.h"
#include "client/kvctl/shards/catalog.h"
#include "client/lib/bytes.h"
#include "common/format.h"

/* What compare() does with a difference. COPY adds no access key, and COPY_ALL does. */
enum action { NOTHING, TELL, COPY, COPY_ALL };

struct comparison {
    struct kvctl_shards *shards;
    uint32_t to;
    enum kvctl_common kind;
    enum action action;
};

static bool
are_equal(enum kvctl_common kind, const struct kvctl_item *a, const struct kvctl_item *b)
{
    return kvctl_items_equal(a, b) &&
           (kind != KVCTL_COMMON_USERS || (a->user->n_passwords == b->user->n_passwords &&
                                           kvctl_passwords_missing(a->user, b->user) == 0 &&
                                           kvctl_access_keys_equal(a->user, b->user)));
}

static void
tell(const struct comparison *comparison, const char *verb, const struct kvctl_item *item)
{
    const struct kvctl *kvctl = comparison->shards->kvctl;
    FILE *file = kvctl->err;

    fflush(kvctl->out);
    fprintf(file, "shard %u, %s: %s", comparison->to, kvctl_common_name(comparison->kind), verb);
    fputs(item->name.len > 0 ? " " : "", file);
    kvctl_print_escaped(file, kv_bytes_of_proto(item->name));
    fputc('\n', file);
}

static int send_user(const struct comparison *comparison,
                     struct kvctl_draft *draft,
                     const Kv__User *user,
                     const Kv__User *former)
{
    char *removed[KV_USER_ACCESS_KEYS_MAX];
    Kv__UserSet *set = &draft->user_set;

    kvctl_name_passwords(set, user);
    if (comparison->action == COPY) {
        /* Another user may get one of these ids. */
        set->remove_access_keys = removed;
        for (size_t i = 0; former && i < former->n_access_keys && i < KV_USER_ACCESS_KEYS_MAX;
             i++) {
            if (!kvctl_find_access_key(user, former->access_keys[i]->id)) {
                removed[set->n_remove_access_keys++] = former->access_keys[i]->id;
            }
        }
    } else if (user->n_access_keys > 0 && !user->access_keys[0]->secret[0]) {
        return kv_error_set(&comparison->shards->error,
                            KV_PERMISSION,
                            "only a login with the role root copies the access keys of user "
                            "%.128s: run the command again with --user",
                            user->name);
    } else {
        kvctl_name_access_keys(set, user, former);
    }
    return kvctl_shards_call(comparison->shards, comparison->to, &draft->request, NULL);
}

/* former: what the shard has under the item's name, or NULL. */
static int replace(const struct comparison *comparison,
                   const struct kvctl_item *item,
                   const struct kvctl_item *former)
{
    struct kvctl_draft draft;

    if (comparison->action == TELL) {
        tell(comparison, former ? "change" : "create", item);
    }
    if (comparison->action < COPY) {
        return 0;
    }
    kvctl_draft_set(&draft, item, former);
    return comparison->kind == KVCTL_COMMON_USERS
               ? send_user(comparison, &draft, item->user, former ? former->user : NULL)
               : kvctl_shards_call(comparison->shards, comparison->to, &draft.request, NULL);
}

/* Returns 1 if the shards differed. Deletes last, so that a root user always remains. */
static int compare(struct kvctl_shards *shards,
                   uint32_t from,
                   uint32_t to,
                   enum kvctl_common kind,
                   enum action action)
{
    const struct comparison comparison = {shards, to, kind, action};
    struct kv_arena arena;
    struct kvctl_catalog wanted = {.arena = &arena}, present = {.arena = &arena};
    bool differs = false;
    int status;

    kv_arena_init(&arena, KVCTL_CATALOGS_BYTES_MAX);
    status = kvctl_catalog_read(shards, from, kind, false, &wanted);
    status = status ? status : kvctl_catalog_read(shards, to, kind, false, &present);
    for (size_t i = 0; i < wanted.n && status == 0; i++) {
        const struct kvctl_item *item = &wanted.items[i];
        const struct kvctl_item *other = kvctl_catalog_find(&present, item->name);

        if (!other || !are_equal(kind, item, other)) {
            differs = true;
            status = replace(&comparison, item, other);
        }
    }
    for (size_t i = 0; i < present.n && status == 0; i++) {
        const struct kvctl_item *item = &present.items[i];
        struct kvctl_draft draft;

        if (!kvctl_catalog_find(&wanted, item->name) && kvctl_draft_delete(&draft, item)) {
            differs = true;
            if (action == TELL) {
                tell(&comparison, "delete", item);
            }
            status = action >= COPY ? kvctl_shards_call(shards, to, &draft.request, NULL) : 0;
            status = status == KV_NOT_FOUND ? 0 : status;
        }
    }
    kv_arena_deinit(&arena);
    return status ? status : differs;
}

int kvctl_shards_differ(struct kvctl_shards *shards, uint32_t shard, enum kvctl_common kind)
{
    return compare(shards, KV_HOME_SHARD, shard, kind, NOTHING);
}

/* Copies the kinds first to last. Returns 1 if that has changed something. */
static int copy(struct kvctl_shards *shards,
                uint32_t from,
                uint32_t to,
                enum kvctl_common first,
                enum kvctl_common last)
{
    struct kvctl_link *link = &shards->links[to];
    int changed = 0;

    for (enum kvctl_common kind = first; kind <= last; kind++) {
        int result = compare(shards, from, to, kind, COPY);

        changed |= result > 0;
        if (result >= 0 && kind == KVCTL_COMMON_USERS && (result > 0 || link->is_anonymous)) {
            link->is_anonymous &= shards->links[from].is_anonymous;
            link->is_stale = true;
        }
        /* A copy of history-bytes may have changed short-history. An access key needs a login,
         * which a new shard accepts only now. */
        if (result > 0 && (kind == KVCTL_COMMON_SETTINGS || kind == KVCTL_COMMON_USERS)) {
            result = compare(shards, from, to, kind, COPY_ALL);
        }
        if (result < 0) {
            return result;
        }
    }
    return changed;
}

int kvctl_shards_copy_setup(struct kvctl_shards *shards, uint32_t from, uint32_t to)
{
    const int result = copy(shards, from, to, KVCTL_COMMON_SETTINGS, KVCTL_COMMON_FUNCTIONS);

    return result < 0 ? result : 0;
}

int kvctl_shards_copy_access(struct kvctl_shards *shards, uint32_t from, uint32_t to)
{
    const int result = copy(shards, from, to, KVCTL_COMMON_ROLES, KVCTL_COMMON_AUTH);

    return result < 0 ? result : 0;
}

static int sync_shard(struct kvctl_shards *shards, uint32_t from, uint32_t to)
{
    const bool is_dry = shards->kvctl->args.set[KVCTL_DRY_RUN];
    int result = kvctl_shards_check(shards, to);
    bool differs = false;
    char text[32];

    for (enum kvctl_common kind = 0; kind < KVCTL_N_COMMON && result >= 0; kind++) {
        result = compare(shards, from, to, kind, TELL);
        differs |= result > 0;
    }
    if (result >= 0 && differs && !is_dry) {
        result = copy(shards, from, to, KVCTL_COMMON_SETTINGS, KVCTL_COMMON_AUTH);
    }
    if (result < 0) {
        return result;
    }
    kv_format(text, sizeof text, "%s shard %u", differs ? "differs from" : "agrees with", from);
    kvctl_shards_tell(shards, to, differs, differs && !is_dry ? "is updated" : text);
    return 0;
}

int kvctl_shard_sync(struct kvctl_shards *shards)
{
    const char *named = shards->kvctl->args.strings[KVCTL_FROM_SHARD];
    const uint32_t only = shards->kvctl->login->shard;
    uint32_t from = KV_HOME_SHARD;
    int status, code = KVCTL_OK;

    if (named && !kvctl_shards_number(shards, named, &from)) {
        return KVCTL_USAGE;
    }
    status = kvctl_shards_survey(shards);
    status = status ? status : kvctl_shards_check(shards, from);
    /* After an interrupted `shard add` it has no users, and its copy would open all shards. */
    if (status == 0 && !kvctl_shards_has_slots(shards, from)) {
        return kvctl_shards_refuse(shards, "shard %u has no slots: copy from one that has", from);
    }
    for (uint32_t n = 1; n <= KV_SHARDS_MAX && status == 0; n++) {
        if (n != from && (only ? n == only : shards->listed[n] != NULL) &&
            sync_shard(shards, from, n) != 0) {
            code = kvctl_fail(shards->kvctl, &shards->error);
        }
    }
    return status ? status : code;
}
