/* `kvctl apply`: the command, and what it learns of the cluster. */
#include "client/kvctl/admin/admin.h"
#include "client/kvctl/apply/nodes.h"
#include "client/kvctl/cli/login.h"
#include "client/kvctl/config/config.h"
#include "proto/bytes.h"

#include <stdlib.h>
#include <string.h>

static const struct kvctl_item *find_own(const struct kvctl_apply *apply,
                                         const struct kvctl_catalog *users)
{
    return apply->own_user ? kvctl_catalog_find(users, kv_proto_str(apply->own_user)) : NULL;
}

/* ---------------------------------------------------------------- the targets */

static int find_targets(struct kvctl_apply *apply)
{
    const struct kvctl_item *own = find_own(apply, &apply->wanted[KVCTL_COMMON_USERS]);
    const struct kvctl_login *login = apply->kvctl->login;
    struct kvctl_shards *shards = apply->shards;
    const Kv__ShardState *state;
    int status;

    /* An earlier run may have changed the password, on all shards or on some. */
    for (size_t i = 0; own && i < own->user->n_passwords; i++) {
        shards->other_passwords[i] = (const char *)own->user->passwords[i]->plain.data;
    }
    state = kvctl_shards_look(shards, KVCTL_SEED);
    if (!state && shards->error.status != KV_UNSUPPORTED) {
        return shards->error.status;
    }
    if (!state || state->sharded_id == 0 || login->shard || login->local_dir) {
        apply->targets[apply->n_targets++].shard = KVCTL_SEED;
        return 0;
    }
    status = kvctl_shards_survey_all(shards);
    for (uint32_t n = 1; n <= KV_SHARDS_MAX && status == 0; n++) {
        if (shards->listed[n]) {
            apply->targets[apply->n_targets++].shard = n;
        }
    }
    return status;
}

/* The node has applied what a read before has seen, also the first version of a new cluster. */
static int read_version(struct kvctl_apply *apply, struct kvctl_target *target)
{
    Kv__Status ask = KV__STATUS__INIT;
    Kv__Reply *reply = NULL;
    const int status = kvctl_shards_call(
        apply->shards, target->shard, KVCTL_REQUEST(STATUS, status, &ask), &reply);

    if (status == 0) {
        target->version = reply->status->active_machine_version;
    }
    kv_reply_free(reply);
    return status;
}

static int read_login(struct kvctl_apply *apply, struct kvctl_target *target)
{
    const struct kvctl_link *link = &apply->shards->links[target->shard];
    const char *name = apply->kvctl->login->user;
    Kv__WhoAmI ask = KV__WHO_AM_I__INIT;
    Kv__Reply *reply = NULL;
    int status = kvctl_shards_call(
        apply->shards, target->shard, KVCTL_REQUEST(WHO_AM_I, who_am_i, &ask), &reply);

    if (status == 0) {
        const Kv__User *user = link->is_anonymous ? NULL : reply->who_am_i->user;

        target->is_root = reply->who_am_i->administrator || kvctl_can_administer(user, true);
        if (user && !apply->own_user) {
            apply->own_user = kvctl_string_of(apply, 0, kv_bytes_str(user->name));
        }
        if (link->is_anonymous && reply->who_am_i->mode == KV__AUTH_MODE__AUTH_ON) {
            status = kv_error_set(
                &apply->shards->error, KV_UNAUTHENTICATED, "wrong user or password: %.128s", name);
        }
    }
    kv_reply_free(reply);
    return status == KV_UNSUPPORTED ? 0 : status;
}

/* A refused login goes on without one only to make that user a root, as on a new cluster. */
static int check_login(struct kvctl_apply *apply, struct kvctl_target *target)
{
    const struct kvctl_item *own = find_own(apply, &apply->wanted[KVCTL_COMMON_USERS]);
    const struct kvctl_item *present = find_own(apply, &target->present[KVCTL_COMMON_USERS]);
    const struct kvctl_link *link = &apply->shards->links[target->shard];

    target->becomes_root = own && !target->is_root && kvctl_will_administer(own, present);
    if (link->is_anonymous && ((present && present->user->has_password) || !target->becomes_root ||
                               !own->user->has_password)) {
        return kv_error_set(&apply->shards->error,
                            KV_UNAUTHENTICATED,
                            "wrong user or password: %.128s. On a new cluster, --user must name a "
                            "root of the file that has a password",
                            apply->own_user);
    }
    if (link->password) {
        kvctl_shards_note(apply->shards,
                          "the given password of %s was refused: logged in with one of the file",
                          apply->own_user);
    }
    return 0;
}

/* Reads only what the file concerns, because users and roles need the role root. */
static int read_target(struct kvctl_apply *apply, struct kvctl_target *target)
{
    const bool reads_all = apply->kvctl->args.set[KVCTL_PRINT];
    const bool reads_users =
        apply->sections[KVCTL_COMMON_USERS] || apply->sections[KVCTL_COMMON_ROLES];
    int status = read_login(apply, target);

    for (enum kvctl_common kind = 0; kind < KVCTL_N_COMMON && status == 0; kind++) {
        if (kvctl_section_name(kind) &&
            (reads_all ||
             (kind >= KVCTL_COMMON_ROLES ? reads_users : apply->sections[kind] != 0))) {
            status = kvctl_apply_reread(apply, target, kind);
        }
    }
    status = status ? status : read_version(apply, target);
    return status ? status : check_login(apply, target);
}

/* ---------------------------------------------------------------- the command */

static int refuse_file(struct kvctl_apply *apply, const struct kv_error *error)
{
    kvctl_sort_mistakes(&apply->document);
    return kvctl_document_fault(apply->kvctl, &apply->document, error);
}

/* The shards may differ in what the file does not name. A failure is left to `shard list`. */
static void note_differences(struct kvctl_apply *apply)
{
    int result = 0;

    for (size_t t = 1; t < apply->n_targets; t++) {
        for (enum kvctl_common kind = 0; kind < KVCTL_N_COMMON && result >= 0; kind++) {
            const uint32_t shard = apply->targets[t].shard;

            result = apply->sections[kind] ? kvctl_shards_differ(apply->shards, shard, kind) : 0;
            if (result > 0) {
                kvctl_shards_note(apply->shards,
                                  "shard %u still differs from shard 1 in its %s: see `kvctl shard "
                                  "sync --dry-run`",
                                  shard,
                                  kvctl_common_name(kind));
            }
        }
    }
}

static int run_on_cluster(struct kvctl_shards *shards)
{
    struct kvctl_apply *apply = shards->arg;
    const bool prints = apply->kvctl->args.set[KVCTL_PRINT];
    int status;

    apply->shards = shards;
    apply->own_user = apply->kvctl->login->user;
    status = find_targets(apply);
    for (size_t t = 0; t < (prints ? 1 : apply->n_targets) && status == 0; t++) {
        status = read_target(apply, &apply->targets[t]);
    }
    if (status != 0 || prints) {
        return status ? status : kvctl_apply_print(apply);
    }
    kvctl_apply_check(apply);
    if (apply->document.n_wrong > 0) {
        return refuse_file(apply, &(struct kv_error){KV_NO_MEMORY, "out of memory"});
    }
    status = kvctl_apply_change(apply);
    kvctl_apply_report(apply, status == 0);
    if (status == 0 && !kvctl_apply_is_dry(apply)) {
        note_differences(apply);
    }
    if (status != 0 && apply->first_step && !kvctl_apply_is_dry(apply)) {
        kvctl_shards_note(shards, "the file is applied only in part: run the command again");
    }
    return status;
}

static int check_arguments(struct kvctl *kvctl)
{
    const struct kvctl_args *args = &kvctl->args;

    if (args->set[KVCTL_PRINT] ? args->n_arguments > 0 || args->set[KVCTL_DRY_RUN] ||
                                     args->set[KVCTL_PRUNE] || args->set[KVCTL_YES]
                               : args->n_arguments == 0) {
        return kvctl_usage(kvctl, "apply takes either a FILE with its options, or --print alone");
    }
    if (kvctl->in_shell && args->n_arguments > 0 && strcmp(args->arguments[0], "-") == 0) {
        return kvctl_usage(kvctl, "standard input has the lines of the shell: name a file");
    }
    return KVCTL_OK;
}

int kvctl_run_apply(struct kvctl *kvctl)
{
    struct kvctl_apply *apply;
    struct kv_error error;
    int code = check_arguments(kvctl);

    if (code != KVCTL_OK) {
        return code;
    }
    apply = calloc(1, sizeof *apply);
    if (!apply) {
        return kvctl_fail(kvctl, &(struct kv_error){KV_NO_MEMORY, "out of memory"});
    }
    apply->kvctl = kvctl;
    kv_arena_init(&apply->arena, KVCTL_CATALOGS_BYTES_MAX);
    if (kvctl->args.n_arguments > 0 &&
        kvctl_apply_read(apply, kvctl->args.arguments[0], &error) != 0) {
        code = refuse_file(apply, &error);
    } else {
        code = kvctl_shards_run_with(kvctl, run_on_cluster, apply);
    }
    kvctl_apply_forget(apply);
    kv_arena_deinit(&apply->arena);
    free(apply);
    return code;
}
