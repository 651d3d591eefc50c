/* What is said of a diff that is applied, or would be. */
#include "client/kvctl/config/diff.h"

#include <inttypes.h>

static void say_json(const struct kvctl_plan *plan, int64_t revision, bool applied, size_t pieces)
{
    const struct kvctl_diff *diff = plan->diff;
    const bool *set = plan->kvctl->args.set;
    struct kvctl_out out = kvctl_out_of(plan->kvctl);

    kvctl_out_begin(&out, NULL);
    if (set[KVCTL_DIFF] || set[KVCTL_DRY_RUN]) {
        kvctl_diff_print_json(diff, &out);
    }
    kvctl_out_u64(&out, "created", diff->n[KVCTL_CREATE]);
    kvctl_out_u64(&out, "changed", diff->n[KVCTL_CHANGE]);
    kvctl_out_u64(&out, "deleted", diff->n[KVCTL_DELETE]);
    kvctl_out_bool(&out, "applied", applied);
    kvctl_out_i64(&out, "revision", applied ? revision : plan->revision);
    if (pieces > 1) {
        kvctl_out_u64(&out, "transactions", pieces);
    }
    kvctl_out_end(&out);
}

static void say(const struct kvctl_plan *plan, int64_t revision, bool applied, size_t pieces)
{
    const struct kvctl_diff *diff = plan->diff;
    FILE *out = plan->kvctl->out;

    if (diff->n_changes == 0) {
        fputs("nothing to change\n", out);
        return;
    }
    fprintf(out,
            "%zu created, %zu changed, %zu deleted",
            diff->n[KVCTL_CREATE],
            diff->n[KVCTL_CHANGE],
            diff->n[KVCTL_DELETE]);
    if (applied && revision == 0) {
        fprintf(out, ", in %zu transactions\n", pieces);
    } else if (applied && pieces > 1) {
        fprintf(out, ", revision %" PRId64 ", in %zu transactions\n", revision, pieces);
    } else if (applied) {
        fprintf(out, ", revision %" PRId64 "\n", revision);
    } else {
        fputs(" (dry run: nothing was applied)\n", out);
    }
}

int kvctl_plan_run(const struct kvctl_plan *plan)
{
    const bool *set = plan->kvctl->args.set;
    bool json = plan->kvctl->args.format == KVCTL_JSON;
    bool applied = plan->diff->n_changes > 0 && !set[KVCTL_DRY_RUN];
    int64_t revision = 0;
    size_t pieces = 1;
    int code = KVCTL_OK;

    if ((set[KVCTL_DIFF] || set[KVCTL_DRY_RUN]) && !json) {
        kvctl_diff_print(plan->diff, plan->kvctl->out, kvctl_shows_names(plan->kvctl));
    }
    if (applied) {
        code = kvctl_plan_apply(plan, &revision);
        if (code == KVCTL_SPLIT || code == KVCTL_SPREAD) {
            code = kvctl_plan_apply_pieces(plan, &revision, &pieces);
        }
    }
    if (code != KVCTL_OK) {
        return code;
    }
    if (json) {
        say_json(plan, revision, applied, pieces);
    } else {
        say(plan, revision, applied, pieces);
    }
    return KVCTL_OK;
}

void kvctl_warn_of_leased(struct kvctl *kvctl, uint64_t n_keys)
{
    if (n_keys > 0) {
        fprintf(kvctl->err,
                "kvctl %s: left out %" PRIu64
                " key%s with a lease: locks and other keys of leases belong to their holders\n",
                kvctl->args.command->name,
                n_keys,
                n_keys == 1 ? "" : "s");
    }
}
