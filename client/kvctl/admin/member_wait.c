/* `kvctl member wait`: waits until a change of the members is complete. */
#include "client/kvctl/admin/admin.h"
#include "client/kvctl/admin/members.h"
#include "client/kvctl/admin/wait.h"
#include "client/kvctl/config/config.h"

#include <inttypes.h>
#include <string.h>

enum {
    /* A node lists a change before it is committed. The second look shows that a majority of the
     * new members answers. */
    GOOD_LOOKS = 2,
};

struct goal {
    size_t n_voters; /* 0: any number */
    uint64_t removed[KV_MEMBERS_MAX];
    size_t n_removed;
};

static int read_goal(struct kvctl *kvctl, struct goal *goal)
{
    const struct kvctl_args *args = &kvctl->args;
    const int64_t n_voters = args->numbers[KVCTL_VOTERS];

    if (args->set[KVCTL_VOTERS] && (n_voters < 1 || n_voters > KV_MEMBERS_MAX)) {
        return kvctl_usage(
            kvctl, "member wait: --voters must be 1 to %u, not %" PRId64, KV_MEMBERS_MAX, n_voters);
    }
    goal->n_voters = (size_t)n_voters;
    if (args->set[KVCTL_REMOVED]) {
        goal->n_removed = kvctl_parse_nodes(args->strings[KVCTL_REMOVED], goal->removed);
        if (goal->n_removed == 0) {
            return kvctl_usage(
                kvctl,
                "member wait: --removed takes ids of nodes, such as 3 or 3,4, not \"%.100s\"",
                args->strings[KVCTL_REMOVED]);
        }
    }
    return KVCTL_OK;
}

/* Returns why this member is waited for; NULL: it is not. */
static const char *obstacle_of(const struct goal *goal, const struct kv_member *member, bool votes)
{
    const bool needs_all = goal->n_voters == 0 && goal->n_removed == 0;

    for (size_t i = 0; i < goal->n_removed; i++) {
        if (goal->removed[i] == member->node_id) {
            return "is still a member";
        }
    }
    if (!member->reachable && (needs_all || (votes && goal->n_voters > 0))) {
        return "is unreachable";
    }
    return needs_all && !votes ? "is a standby (--voters N does not wait for standbys)" : NULL;
}

static int
judge(const struct goal *goal, const struct kv_member_list *list, struct kv_error *ret_error)
{
    size_t n_voters = 0;

    for (size_t i = 0; i < list->n_members; i++) {
        const struct kv_member *member = &list->members[i];
        const bool votes = strcmp(member->role, "voter") == 0;
        const char *obstacle = obstacle_of(goal, member, votes);

        if (obstacle) {
            return kv_error_set(
                ret_error, KV_CONDITION_FAILED, "node %" PRIu64 " %s", member->node_id, obstacle);
        }
        n_voters += votes;
    }
    if (goal->n_voters > 0 && n_voters != goal->n_voters) {
        return kv_error_set(ret_error,
                            KV_CONDITION_FAILED,
                            "the number of voters is %zu, not %zu",
                            n_voters,
                            goal->n_voters);
    }
    return 0;
}

/* A node lists the members also without a majority, so a linearizable read comes first. */
static int
look(const struct kvctl_source *source, const struct goal *goal, struct kv_error *ret_error)
{
    struct kv_member_list list;
    int64_t revision;
    int status = kvctl_fetch_revision(source, &revision, ret_error);

    if (status == 0) {
        status = kv_member_list(source->client, &source->options, &list, ret_error);
    }
    if (status == 0) {
        status = judge(goal, &list, ret_error);
        kv_member_list_free(&list);
    }
    return status;
}

static int wait_for(struct kvctl_wait *wait, const struct goal *goal)
{
    struct kvctl *kvctl = wait->kvctl;
    struct kvctl_source source = kvctl_source_of(kvctl);
    struct kv_error said = {0};

    source.options.serializable = false;
    if (kvctl_wait_deadline_ms(wait) < source.options.deadline_ms) {
        source.options.deadline_ms = kvctl_wait_deadline_ms(wait);
    }
    for (int n_good = 0; n_good < GOOD_LOOKS; kvctl_pause()) {
        struct kv_error error;
        const int code = kvctl_exit_of(look(&source, goal, &error), false);

        if (kvctl_interrupted()) {
            return kvctl_interrupt_code();
        }
        if (code == KVCTL_OK) {
            n_good++;
            continue;
        }
        n_good = 0;
        if (code == KVCTL_NOT_MET) {
            kvctl_wait_follow_members(wait);
        }
        if ((code != KVCTL_NOT_MET && code != KVCTL_UNAVAILABLE) || kvctl_wait_gives_up(wait)) {
            kvctl_wait_end(wait);
            return kvctl_fail(kvctl, &error);
        }
        /* The message of an outage changes with each endpoint that is tried. */
        if (error.status != said.status ||
            (code == KVCTL_NOT_MET && strcmp(error.message, said.message) != 0)) {
            kvctl_wait_end(wait);
            kvctl_print_line(kvctl->err, "kvctl member wait: waiting: %s", error.message);
            said = error;
        }
    }
    return KVCTL_OK;
}

int kvctl_run_member_wait(struct kvctl *kvctl)
{
    struct goal goal = {0};
    struct kvctl_wait wait;
    int code = read_goal(kvctl, &goal);

    kvctl_wait_begin(&wait, kvctl);
    code = code ? code : wait_for(&wait, &goal);
    kvctl_wait_end(&wait);
    if (code == KVCTL_OK) {
        kvctl_print_done(kvctl);
    }
    return code;
}
