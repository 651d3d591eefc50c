/* The users of a file. A listing cannot tell whether a user has a certain password, so the first
 * target is asked for that. */
#include "client/kvctl/apply/apply.h"
#include "client/kvctl/cli/login.h"
#include "proto/bytes.h"
#include "proto/gates.h"

#include <string.h>

/* Another run may write a user after this one has copied it. The last round finds no change. */
enum { COPY_ROUNDS_MAX = 5 };

static const struct kvctl_item *find_user(const struct kvctl_target *target,
                                          const struct kvctl_item *wanted)
{
    return kvctl_catalog_find(&target->present[KVCTL_COMMON_USERS], wanted->name);
}

/* ---------------------------------------------------------------- comparing secrets */

static void on_dry_run(void *arg, int status, const Kv__Reply *reply, const struct kv_error *error)
{
    struct kvctl_user_plan *plan = arg;
    const Kv__UserSetResult *result =
        status == 0 && reply->result_case == KV__REPLY__RESULT_USER_SET ? reply->user_set : NULL;

    if (status != 0) {
        kvctl_apply_note_failure(plan->apply, error);
    }
    if (result) {
        plan->outcome = *result;
        plan->sends_passwords &= result->passwords_kept == 0 || result->passwords_added > 0 ||
                                 result->passwords_removed > 0;
        plan->sends_keys &= !plan->asks_keys || result->access_keys_added > 0;
    }
}

/* An older machine version has no dry run, and each password that it gets ends the user's logins.
 * So a login shows whether the user has the password. */
static int try_password(struct kvctl_apply *apply, const struct kvctl_item *item)
{
    const struct kvctl_link *link = &apply->shards->links[apply->targets[0].shard];
    struct kv_client_options options = kvctl_client_options(apply->kvctl, link->endpoints);
    const struct kv_call_options call = kvctl_call_options(apply->kvctl);
    struct kvctl_user_plan *plan = item->details;
    Kv__WhoAmI who = KV__WHO_AM_I__INIT;
    struct kv_client *client = NULL;
    Kv__Reply *reply = NULL;
    int status;

    if (options.local_dir) {
        return kvctl_shards_refuse(apply->shards,
                                   "before machine version %d, --local cannot compare passwords: "
                                   "use --endpoints, as root",
                                   KV_SINCE_ROTATION);
    }
    options.direct = true;
    options.shard = 0;
    options.read_password = NULL;
    options.user = item->user->name;
    options.password = (const char *)item->user->passwords[0]->plain.data;
    status = kv_client_open(&options, &client, &apply->shards->error);
    if (status == 0) {
        status = kvctl_ask(
            client, KVCTL_REQUEST(WHO_AM_I, who_am_i, &who), &call, &reply, &apply->shards->error);
    }
    plan->sends_passwords = status != 0;
    kv_reply_free(reply);
    kv_client_close(client);
    return status == KV_UNAUTHENTICATED ? 0 : status;
}

static int compare_secrets(struct kvctl_apply *apply, const struct kvctl_item *item)
{
    const struct kvctl_target *first = &apply->targets[0];
    const struct kvctl_item *present = find_user(first, item);
    const Kv__User *user = item->user, *former = kvctl_user_of(present);
    struct kvctl_user_plan *plan = item->details;
    Kv__UserSet set = KV__USER_SET__INIT;
    bool asks_passwords, differs;

    plan->sends_passwords &= user->n_passwords > 0 || (former && former->n_passwords > 0);
    plan->sends_keys &= user->n_access_keys > 0 || (former && former->n_access_keys > 0);
    if (!former) {
        return 0;
    }
    asks_passwords = user->n_passwords > 0 && former->n_passwords > 0;
    if (first->version < KV_SINCE_ROTATION) {
        /* No login works while a user is disabled. It gets its password when it is enabled. */
        plan->sends_passwords &= !asks_passwords || former->enabled || user->enabled;
        return asks_passwords && former->enabled ? try_password(apply, item) : 0;
    }
    plan->asks_keys =
        user->n_access_keys > 0 && first->is_root && kvctl_access_keys_equal(user, former);
    differs = !kvctl_items_equal(item, present) || (plan->sends_keys && !plan->asks_keys) ||
              (plan->sends_passwords && user->n_passwords != former->n_passwords);
    /* A user that is written anyway is compared then: that saves the node a hash. */
    if ((differs && !kvctl_apply_is_dry(apply)) || (!asks_passwords && !plan->asks_keys)) {
        return 0;
    }
    set.name = user->name;
    set.dry_run = true;
    if (asks_passwords) {
        kvctl_name_passwords(&set, user);
    }
    if (plan->asks_keys) {
        kvctl_name_access_keys(&set, user, former);
    }
    return kvctl_shards_post(
        apply->shards, first->shard, KVCTL_REQUEST(USER_SET, user_set, &set), on_dry_run, plan);
}

static enum kvctl_turn turn_of(const struct kvctl_apply *apply, const struct kvctl_item *item)
{
    if (apply->own_user && strcmp(apply->own_user, item->user->name) == 0) {
        return KVCTL_TURN_OWN;
    }
    for (size_t t = 0; t < apply->n_targets; t++) {
        const struct kvctl_item *present = find_user(&apply->targets[t], item);

        if (present && kvctl_can_administer(present->user, present->user->has_password) &&
            !kvctl_will_administer(item, present)) {
            return KVCTL_TURN_DEMOTED;
        }
    }
    return KVCTL_TURN_USUAL;
}

int kvctl_apply_plan_users(struct kvctl_apply *apply)
{
    const struct kvctl_catalog *wanted = &apply->wanted[KVCTL_COMMON_USERS];
    int status = 0;

    for (size_t i = 0; i < wanted->n && status == 0 && apply->failure.status == 0; i++) {
        struct kvctl_user_plan *plan = wanted->items[i].details;

        plan->turn = turn_of(apply, &wanted->items[i]);
        status = compare_secrets(apply, &wanted->items[i]);
    }
    return kvctl_apply_flush(apply, status);
}

/* ---------------------------------------------------------------- one user */

/* Counts what the passwords of the file change. Without an answer, none counts as kept. */
static void count_plain(struct kvctl_step *step)
{
    const struct kvctl_user_plan *plan = step->wanted->details;
    const uint32_t n_former = step->present ? (uint32_t)step->present->user->n_passwords : 0;
    const uint32_t n_kept =
        plan->outcome.passwords_kept < n_former ? plan->outcome.passwords_kept : n_former;

    step->secrets.passwords_added = (uint32_t)step->wanted->user->n_passwords - n_kept;
    step->secrets.passwords_removed = n_former - n_kept;
}

/* Names the passwords that the target lacks. False: it has the right ones. */
static bool
name_passwords(const struct kvctl_apply *apply, struct kvctl_step *step, Kv__UserSet *set)
{
    const struct kvctl_user_plan *plan = step->wanted->details;
    const Kv__User *model = kvctl_user_of(find_user(&apply->targets[0], step->wanted));
    const Kv__User *former = kvctl_user_of(step->present);
    const bool is_first = step->shard == apply->targets[0].shard;

    /* The first target has had its turn before the others, except in a dry run. */
    if (plan->sends_passwords || (plan->names_passwords && !model && !is_first)) {
        count_plain(step);
        kvctl_name_passwords(set, step->wanted->user);
        return step->secrets.passwords_added + step->secrets.passwords_removed > 0;
    }
    if (is_first || !model || (former && !plan->names_passwords)) {
        return false;
    }
    step->secrets.passwords_added = (uint32_t)kvctl_passwords_missing(model, former);
    step->secrets.passwords_removed = (uint32_t)kvctl_passwords_missing(former, model);
    kvctl_name_passwords(set, model);
    return step->secrets.passwords_added + step->secrets.passwords_removed > 0;
}

/* The same for the access keys. A shard lists their secrets. */
static bool name_keys(const struct kvctl_apply *apply, struct kvctl_step *step, Kv__UserSet *set)
{
    const struct kvctl_user_plan *plan = step->wanted->details;
    const Kv__User *model = kvctl_user_of(find_user(&apply->targets[0], step->wanted));
    const Kv__User *former = kvctl_user_of(step->present);
    const Kv__User *source = plan->names_keys ? step->wanted->user : former ? NULL : model;
    const bool is_first = step->shard == apply->targets[0].shard;

    if (!source || (is_first ? !plan->sends_keys : kvctl_access_keys_equal(source, former)) ||
        (source->n_access_keys > 0 && !source->access_keys[0]->secret[0])) {
        return false;
    }
    step->keys = source;
    for (size_t i = 0; i < source->n_access_keys; i++) {
        const Kv__AccessKey *key = source->access_keys[i];
        const Kv__AccessKey *other = kvctl_find_access_key(former, key->id);

        step->secrets.access_keys_added +=
            !other || (other->secret[0] && strcmp(other->secret, key->secret) != 0);
    }
    if (is_first && plan->asks_keys) {
        step->secrets.access_keys_added = plan->outcome.access_keys_added;
    }
    kvctl_name_access_keys(set, source, former);
    return true;
}

static int send_user(struct kvctl_apply *apply,
                     const struct kvctl_target *target,
                     const struct kvctl_item *item,
                     bool with_keys)
{
    struct kvctl_step step = {.shard = target->shard,
                              .kind = KVCTL_COMMON_USERS,
                              .wanted = item,
                              .present = find_user(target, item)};
    bool differs = !step.present || !kvctl_items_equal(item, step.present);
    struct kvctl_draft draft;

    kvctl_draft_set(&draft, item, step.present);
    differs |= name_passwords(apply, &step, &draft.user_set);
    differs |= with_keys && name_keys(apply, &step, &draft.user_set);
    return differs ? kvctl_apply_post(apply, &step, &draft.request) : 0;
}

/* ---------------------------------------------------------------- the turns */

/* Sends the turn's users to the targets from `start` on and before `end`. */
static int send_turn(struct kvctl_apply *apply, enum kvctl_turn turn, size_t start, size_t end)
{
    const struct kvctl_catalog *wanted = &apply->wanted[KVCTL_COMMON_USERS];
    int status = 0;

    for (size_t i = 0; i < wanted->n; i++) {
        const struct kvctl_user_plan *plan = wanted->items[i].details;

        for (size_t t = start; t < end && plan->turn == turn && status == 0; t++) {
            status = send_user(apply, &apply->targets[t], &wanted->items[i], true);
        }
    }
    return kvctl_apply_flush(apply, status);
}

static int reread_users(struct kvctl_apply *apply)
{
    int status = 0;

    for (size_t t = 0; t < apply->n_targets && status == 0; t++) {
        status = kvctl_apply_reread(apply, &apply->targets[t], KVCTL_COMMON_USERS);
    }
    return status;
}

static int write_others(struct kvctl_apply *apply, enum kvctl_turn turn)
{
    const struct kvctl_catalog *wanted = &apply->wanted[KVCTL_COMMON_USERS];
    const struct kvctl_step *last = apply->last_step;
    int status = send_turn(apply, turn, 0, 1);

    if (status != 0 || apply->n_targets == 1 || kvctl_apply_is_dry(apply)) {
        return status ? status : send_turn(apply, turn, 1, apply->n_targets);
    }
    for (size_t i = 0; i < wanted->n; i++) {
        struct kvctl_user_plan *plan = wanted->items[i].details;

        plan->sends_passwords &= plan->turn != turn;
    }
    for (int round = 0; round < COPY_ROUNDS_MAX; round++) {
        status = last == apply->last_step ? 0 : reread_users(apply);
        last = apply->last_step;
        status = status ? status : send_turn(apply, turn, 1, apply->n_targets);
        if (status != 0 || last == apply->last_step) {
            return status;
        }
    }
    return kvctl_shards_refuse(apply->shards, "another client keeps changing the users");
}

/* The own user has been written at the target: the next request logs in as the file says. */
static void renew_login(struct kvctl_apply *apply,
                        const struct kvctl_target *target,
                        const struct kvctl_item *own)
{
    struct kvctl_link *link = &apply->shards->links[target->shard];

    link->is_anonymous = false;
    link->is_stale = true;
    if (apply->kvctl->login->user && own->user->n_passwords > 0) {
        link->password = (const char *)own->user->passwords[0]->plain.data;
    }
}

/* Gives the own user its passwords at the first target, and nothing else. */
static int send_own_passwords(struct kvctl_apply *apply, const struct kvctl_item *own)
{
    struct kvctl_target *first = &apply->targets[0];
    struct kvctl_user_plan *plan = own->details;
    struct kvctl_step step = {.shard = first->shard,
                              .kind = KVCTL_COMMON_USERS,
                              .wanted = own,
                              .present = find_user(first, own)};
    Kv__UserSet set = KV__USER_SET__INIT;
    int status;

    set.name = own->user->name;
    count_plain(&step);
    kvctl_name_passwords(&set, own->user);
    step.wanted = step.present ? step.present : own;
    status = kvctl_apply_post(apply, &step, KVCTL_REQUEST(USER_SET, user_set, &set));
    status = kvctl_apply_flush(apply, status);
    plan->sends_passwords = false;
    renew_login(apply, first, own);
    return status ? status : kvctl_apply_reread(apply, first, KVCTL_COMMON_USERS);
}

/* The change may end kvctl's login, and the other targets need the verifiers of the first one. So
 * the new passwords come before the rest, while kvctl can still read them. */
static int write_own(struct kvctl_apply *apply, const struct kvctl_item *own)
{
    const struct kvctl_user_plan *plan = own->details;
    int status = 0;

    if (apply->n_targets > 1 && plan->sends_passwords && own->user->n_passwords > 0 &&
        !kvctl_apply_is_dry(apply)) {
        status = send_own_passwords(apply, own);
    }
    status = status ? status : send_turn(apply, KVCTL_TURN_OWN, 1, apply->n_targets);
    return status ? status : send_turn(apply, KVCTL_TURN_OWN, 0, 1);
}

static int write_login(struct kvctl_apply *apply, const struct kvctl_item *own)
{
    struct kvctl_user_plan *plan = own->details;
    int status = 0;

    for (size_t t = 0; t < apply->n_targets && status == 0; t++) {
        struct kvctl_target *target = &apply->targets[t];

        if (target->becomes_root) {
            status = kvctl_apply_flush(apply, send_user(apply, target, own, false));
            plan->sends_passwords &= t > 0;
            renew_login(apply, target, own);
            status = status ? status : kvctl_apply_reread(apply, target, KVCTL_COMMON_USERS);
        }
    }
    return status;
}

int kvctl_apply_users(struct kvctl_apply *apply, enum kvctl_turn turn)
{
    const struct kvctl_item *own =
        apply->own_user
            ? kvctl_catalog_find(&apply->wanted[KVCTL_COMMON_USERS], kv_proto_str(apply->own_user))
            : NULL;

    switch (turn) {
    case KVCTL_TURN_LOGIN:
        return own && !kvctl_apply_is_dry(apply) ? write_login(apply, own) : 0;
    case KVCTL_TURN_OWN:
        return own ? write_own(apply, own) : 0;
    default:
        return write_others(apply, turn);
    }
}
