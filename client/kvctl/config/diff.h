/* Inside kvctl: what is different between two documents, and how it is applied. */
#ifndef KV_KVCTL_DIFF_H
#define KV_KVCTL_DIFF_H

#include "client/kvctl/cli/cli.h"
#include "client/kvctl/config/fetch.h"

enum kvctl_change_kind { KVCTL_CREATE, KVCTL_CHANGE, KVCTL_DELETE, KVCTL_N_CHANGE_KINDS };
struct kvctl_change {
    enum kvctl_change_kind kind;
    const struct kvctl_entry *from;  /* NULL: KVCTL_CREATE */
    const struct kvctl_entry *to;    /* NULL: KVCTL_DELETE */
    bool slice;                      /* of a list: `to` is what is pushed, whatever `from` holds */
    size_t trim;                     /* and then so many are taken off at the left */
    const struct kvctl_entry *whole; /* of a stream: `to` has a slice of its elements; NULL: all */
    bool is_deadline_only;           /* the content stays, and the key gets to->until_ms */
};
struct kvctl_diff {
    struct kvctl_change *changes; /* in order of keys */
    size_t n_changes;
    size_t n[KVCTL_N_CHANGE_KINDS];
};

/* --- diff.c --- */
/* From one sorted document to the other. delete_missing: what is only in `from` is removed. */
int kvctl_diff_make(struct kv_arena *arena,
                    const struct kvctl_document *from,
                    const struct kvctl_document *to,
                    bool delete_missing,
                    struct kvctl_diff *ret_diff,
                    struct kv_error *ret_error) KV_MUST_CHECK;
/* Removes the changes that would take a key from its lease, or bring it back without the lease:
 *   - the deletion of a key that has a lease;
 *   - towards a past revision, any change of a key that has or had a lease;
 *   - towards a file, the creation of an entry of a lock, an election or a barrier.
 * Returns their number. */
size_t kvctl_diff_skip_leased(struct kvctl_diff *diff);
/* + KEY: VALUE, - KEY: VALUE, ~ KEY with - and + lines below it. Long values are cut. */
void kvctl_diff_print(const struct kvctl_diff *diff, FILE *file, bool by_name);
/* "changes":[{"key":...,"change":"create|change|delete","from":VALUE,"to":VALUE},...], whole
 * values. */
void kvctl_diff_print_json(const struct kvctl_diff *diff, struct kvctl_out *out);

/* --- apply.c --- */
struct kvctl_plan {
    struct kvctl *kvctl;
    const struct kvctl_source *source;
    const struct kvctl_diff *diff;
    int64_t revision;                  /* the diff's `from` is of this one */
    const struct kv_range_spec *scope; /* only its keys of leases may be newer; NULL: any key */
    const char *too_large;             /* what to do then; NULL: it is one change alone */
    bool may_split; /* what is too large for one transaction goes in several, by plan.c */
    bool partly;    /* some of them have been applied */
};
/* Not said, and nothing was applied: it is too large, or has several slots, and may be split. */
enum { KVCTL_SPLIT = -1, KVCTL_SPREAD = -2 };
/* One transaction, on the condition that no key of the diff was changed since `revision`; who was
 * is told otherwise (KVCTL_NOT_MET). An enum kvctl_exit, KVCTL_SPLIT or KVCTL_SPREAD. */
int kvctl_plan_apply(const struct kvctl_plan *plan, int64_t *ret_revision);
/* One such transaction for each change, all at the same time. Says the first failure. An enum
 * kvctl_exit. */
int kvctl_plan_apply_each(const struct kvctl_plan *plan, size_t *ret_n_applied);

/* --- plan.c --- */
/* Shows the diff if asked for, applies it unless it is a dry run, says what was done. */
int kvctl_plan_run(const struct kvctl_plan *plan);
/* Prints the result of kvctl_diff_skip_leased() to standard error, unless it is 0. */
void kvctl_warn_of_leased(struct kvctl *kvctl, uint64_t n_keys);

/* --- pieces.c --- */
/* Tells whether `present` may be what an interrupted write of `wanted` in pieces has left. */
bool kvctl_may_be_unfinished(const struct kvctl_entry *present, const struct kvctl_entry *wanted);
/* The diff as many transactions, each on the condition that its keys are what they were. Progress
 * is shown on a terminal; where it stopped is said. Likewise. */
int kvctl_plan_apply_pieces(const struct kvctl_plan *plan,
                            int64_t *ret_revision,
                            size_t *ret_pieces);

#endif
