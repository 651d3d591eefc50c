/* A diff that is too large for one transaction, as many: keys in their order, and a large
 * collection by itself, some of its elements after the other. */
#include "client/kvctl/cli/progress.h"
#include "client/kvctl/cli/request.h"
#include "client/kvctl/config/diff.h"
#include "common/text/quote.h"

#include <inttypes.h>

enum {
    PIECE_CHANGES = 1000,      /* a few milliseconds of the cluster's time */
    PIECE_BYTES = 1024 * 1024, /* likewise */
    CHANGE_BYTES = 64,         /* what is around a key and a value, about */
    ELEMENT_BYTES = 16,        /* around an element */
};

struct pieces {
    struct kvctl_plan plan; /* of the next piece */
    struct kv_arena arena;  /* of one large collection */
    size_t n_total;         /* changes */
    size_t n_done;
    size_t n_applied; /* by the last apply() */
    size_t n_pieces;
    int64_t revision;                     /* of the last piece */
    bool is_spread;                       /* over several slots, so the whole has no revision */
    const struct kvctl_entry *unfinished; /* the large key at which it has stopped, or NULL */
    struct kvctl_progress progress;
};

/* ---------------------------------------------------------------- progress */

static void show(struct pieces *pieces)
{
    kvctl_progress_tell(&pieces->progress, pieces->n_done);
}

static size_t bytes_of(const struct kvctl_entry *entry)
{
    size_t bytes = entry ? entry->key.size + entry->value.size : 0;

    for (size_t i = 0; entry && i < entry->n_elements; i++) {
        bytes += entry->elements[i].name.size + entry->elements[i].value.size + ELEMENT_BYTES;
    }
    return bytes;
}

static bool is_same_type(const struct kvctl_change *change)
{
    return change->from && change->to && change->from->type == change->to->type;
}

/* What a change takes of a piece at most. Of a key that goes only its name is sent. */
static size_t weigh(const struct kvctl_change *change)
{
    return CHANGE_BYTES + (change->to ? bytes_of(change->to) : change->from->key.size) +
           (is_same_type(change) ? bytes_of(change->from) : 0);
}

/* ---------------------------------------------------------------- one piece */

/* In one transaction, or in more where the cluster finds it too much work. */
static int apply(struct pieces *pieces, struct kvctl_change *changes, size_t n)
{
    struct kvctl_diff diff = {.changes = changes, .n_changes = n};
    int code = KVCTL_OK;

    pieces->n_applied = 0;
    while (n > 0 && code == KVCTL_OK) {
        size_t n_applied;

        if (kvctl_interrupted()) {
            code = kvctl_interrupt_code();
            break;
        }
        pieces->plan.diff = &diff;
        pieces->plan.may_split = diff.n_changes > 1;
        code = pieces->is_spread && diff.n_changes > 1
                   ? KVCTL_SPREAD
                   : kvctl_plan_apply(&pieces->plan, &pieces->revision);
        if (code == KVCTL_SPLIT) {
            diff.n_changes /= 2;
            code = KVCTL_OK;
            continue;
        }
        n_applied = code == KVCTL_OK ? diff.n_changes : 0;
        pieces->n_pieces += code == KVCTL_OK;
        if (code == KVCTL_SPREAD) {
            code = kvctl_plan_apply_each(&pieces->plan, &n_applied);
            pieces->is_spread = true;
            pieces->n_pieces += n_applied;
        }
        pieces->plan.partly = pieces->plan.partly || n_applied > 0;
        pieces->n_applied += n_applied;
        n -= diff.n_changes;
        diff.changes += diff.n_changes;
        diff.n_changes = n < diff.n_changes ? n : diff.n_changes;
    }
    pieces->plan.diff = NULL;
    show(pieces);
    return code;
}

/* ---------------------------------------------------------------- a large collection */

/* Elements of a that b has not, both in the order of names; or, unless `by_name`, has otherwise. */
static struct kvctl_element *list_only(struct pieces *pieces,
                                       const struct kvctl_entry *a,
                                       const struct kvctl_entry *b,
                                       bool by_name,
                                       size_t *ret_n)
{
    struct kvctl_call call = {.kvctl = pieces->plan.kvctl, .arena = &pieces->arena};
    struct kvctl_element *list = kvctl_alloc(&call, (a->n_elements + 1) * sizeof *list);
    size_t k = 0;
    size_t n = 0;

    for (size_t i = 0; i < a->n_elements; i++) {
        const struct kvctl_element *x = &a->elements[i];
        const struct kvctl_element *y;

        while (k < b->n_elements && kvctl_bytes_compare(b->elements[k].name, x->name) < 0) {
            k++;
        }
        y = k < b->n_elements && kvctl_bytes_equal(b->elements[k].name, x->name) ? &b->elements[k]
                                                                                 : NULL;
        if (!y || (!by_name && !kvctl_element_equal(x, y))) {
            list[n++] = *x;
        }
    }
    *ret_n = n;
    return list;
}

/* How many elements fit a piece. */
static size_t count_piece(const struct kvctl_element *elements, size_t n)
{
    size_t bytes = 0;
    size_t i = 0;

    for (; i < n && bytes < PIECE_BYTES; i++) {
        bytes += elements[i].name.size + elements[i].value.size + ELEMENT_BYTES;
    }
    return i;
}

/* The key as the last piece left it: what it holds does not matter to the next. */
static void go_on(struct pieces *pieces, struct kvctl_change *change, struct kvctl_entry *now)
{
    *now = *change->to;
    now->elements = NULL;
    now->n_elements = 0;
    now->mod_revision = pieces->revision;
    change->from = now;
}

/* Into the key, from elements[0] on; a list loses `trim` old ones with the last. */
static int put_elements(struct pieces *pieces,
                        struct kvctl_change *change,
                        struct kvctl_entry *now,
                        const struct kvctl_element *elements,
                        size_t n,
                        size_t trim)
{
    const struct kvctl_entry *whole = change->to;
    struct kvctl_entry to = *whole;
    /* Each piece of a string is an operation. */
    const size_t most = kvctl_has_pieces(whole) ? PIECE_CHANGES : SIZE_MAX;
    int code = KVCTL_OK;

    change->to = &to;
    while (n > 0 && code == KVCTL_OK) {
        to.elements = (struct kvctl_element *)elements;
        to.n_elements = count_piece(elements, n < most ? n : most);
        elements += to.n_elements;
        n -= to.n_elements;
        change->trim = n == 0 ? trim : 0;
        code = apply(pieces, change, 1);
        if (code == KVCTL_OK) {
            go_on(pieces, change, now);
        }
    }
    change->to = whole;
    return code;
}

/* Out of the key. */
static int take_elements(struct pieces *pieces,
                         struct kvctl_change *change,
                         struct kvctl_entry *now,
                         struct kvctl_element *elements,
                         size_t n)
{
    const struct kvctl_entry *whole = change->to;
    struct kvctl_entry to = *whole;
    int code = KVCTL_OK;

    to.elements = NULL;
    to.n_elements = 0;
    change->to = &to;
    while (n > 0 && code == KVCTL_OK) {
        now->elements = elements;
        now->n_elements = count_piece(elements, n);
        elements += now->n_elements;
        n -= now->n_elements;
        code = apply(pieces, change, 1);
        if (code == KVCTL_OK) {
            go_on(pieces, change, now);
        }
    }
    change->to = whole;
    return code;
}

static bool begins_with(const struct kvctl_entry *list, const struct kvctl_entry *start)
{
    for (size_t i = 0; i < start->n_elements; i++) {
        if (i == list->n_elements ||
            !kvctl_bytes_equal(list->elements[i].name, start->elements[i].name)) {
            return false;
        }
    }
    return true;
}

/* What the key has goes only after what is new is in, so that it does not end in between. A stream
 * or string is replaced with its first piece. */
static int apply_large(struct pieces *pieces, const struct kvctl_change *whole)
{
    const struct kvctl_entry *to = whole->to;
    struct kvctl_change change = {
        .kind = whole->kind, .from = whole->from, .to = to, .slice = true, .whole = to};
    struct kvctl_entry now = is_same_type(whole) ? *whole->from : (struct kvctl_entry){0};
    struct kvctl_entry old = now;
    struct kvctl_element *elements = to->elements;
    struct kvctl_element *gone = NULL;
    size_t n = to->n_elements;
    size_t n_gone = 0;
    size_t trim = 0;
    int code;

    if (is_same_type(whole)) {
        now.n_elements = 0;
        change.from = &now;
    }
    if (to->type == KV_TYPE_LIST) {
        bool longer = begins_with(to, &old);

        elements += longer ? old.n_elements : 0;
        n -= longer ? old.n_elements : 0;
        trim = longer ? 0 : old.n_elements;
    } else if (to->type != KV_TYPE_STREAM && to->type != KV_TYPE_STRING) {
        elements = list_only(pieces, to, &old, false, &n);
        gone = list_only(pieces, &old, to, true, &n_gone);
    }
    code = put_elements(pieces, &change, &now, elements, n, trim);
    change.trim = 0;
    return code == KVCTL_OK ? take_elements(pieces, &change, &now, gone, n_gone) : code;
}

/* ---------------------------------------------------------------- the whole */

static uint64_t length_of(const struct kvctl_entry *entry)
{
    if (entry->type != KV_TYPE_STRING) {
        return entry->n_elements;
    }
    return kvctl_has_pieces(entry) ? kvctl_pieces_end(entry) : entry->value.size;
}

bool kvctl_may_be_unfinished(const struct kvctl_entry *present, const struct kvctl_entry *wanted)
{
    return present->type == wanted->type && length_of(present) < length_of(wanted) &&
           (kvctl_has_pieces(wanted) || bytes_of(wanted) > PIECE_BYTES);
}

static bool is_large(const struct kvctl_change *change)
{
    return change->to && change->to->n_elements > 0 && !change->is_deadline_only &&
           (kvctl_has_pieces(change->to) || weigh(change) > PIECE_BYTES);
}

/* The changes from the i-th on that make the next piece; a large one is alone. */
static size_t take_piece(const struct kvctl_diff *diff, size_t i, size_t *ret_bytes)
{
    size_t n = 0;

    *ret_bytes = 0;
    while (i + n < diff->n_changes && n < PIECE_CHANGES && *ret_bytes < PIECE_BYTES) {
        if (n > 0 && (is_large(&diff->changes[i]) || is_large(&diff->changes[i + n]))) {
            break;
        }
        *ret_bytes += weigh(&diff->changes[i + n++]);
    }
    return n;
}

/* Part of the whole is in: what the other exit codes say of "nothing" would be wrong. */
static int tell_stop(struct pieces *pieces, int code)
{
    if (!pieces->plan.partly) {
        return kvctl_interrupted() ? kvctl_interrupt_code() : code;
    }
    fprintf(pieces->plan.kvctl->err,
            "kvctl %s: %zu of %zu keys are applied",
            pieces->plan.kvctl->args.command->name,
            pieces->n_done,
            pieces->n_total);
    if (!pieces->is_spread) {
        fprintf(pieces->plan.kvctl->err, ", up to revision %" PRId64, pieces->revision);
    }
    fputs("; the same command applies the rest\n", pieces->plan.kvctl->err);
    if (pieces->unfinished) {
        char name[KV_QUOTED_NAME_BYTES];

        kv_quote_name(kv_slice_of(pieces->unfinished->key.data, pieces->unfinished->key.size),
                      name,
                      sizeof name);
        fprintf(pieces->plan.kvctl->err,
                "kvctl %s: the key %s may be incomplete%s\n",
                pieces->plan.kvctl->args.command->name,
                name,
                pieces->plan.kvctl->args.set[KVCTL_IF_ABSENT]
                    ? ": delete it first, or --if-absent will keep it so"
                    : "");
    }
    return kvctl_interrupted() ? kvctl_interrupt_code() : KVCTL_UNKNOWN;
}

int kvctl_plan_apply_pieces(const struct kvctl_plan *plan,
                            int64_t *ret_revision,
                            size_t *ret_pieces)
{
    const struct kvctl_diff *diff = plan->diff;
    struct pieces pieces = {.plan = *plan, .n_total = diff->n_changes};
    int code = KVCTL_OK;

    /* Keys that come into the scope meanwhile stay: it is no one moment any more. */
    pieces.plan.scope = NULL;
    pieces.plan.too_large = NULL;
    kvctl_progress_begin(&pieces.progress, plan->kvctl, "keys applied");
    pieces.progress.total = diff->n_changes;
    for (size_t i = 0; i < diff->n_changes; i++) {
        pieces.progress.total_bytes += weigh(&diff->changes[i]);
    }
    kv_arena_init(&pieces.arena, KVCTL_DOCUMENT_BYTES_MAX);
    kvctl_interrupts_begin();
    for (size_t i = 0; i < diff->n_changes && code == KVCTL_OK;) {
        bool large = is_large(&diff->changes[i]);
        size_t bytes;
        size_t n = take_piece(diff, i, &bytes);

        kv_arena_reset(&pieces.arena);
        code =
            large ? apply_large(&pieces, &diff->changes[i]) : apply(&pieces, diff->changes + i, n);
        pieces.unfinished = large && code != KVCTL_OK ? diff->changes[i].to : NULL;
        pieces.progress.done_bytes += bytes;
        pieces.n_done += large ? code == KVCTL_OK : pieces.n_applied;
        i += n;
    }
    kvctl_progress_end(&pieces.progress);
    if (code != KVCTL_OK) {
        code = tell_stop(&pieces, code);
    }
    kvctl_interrupts_end();
    kv_arena_deinit(&pieces.arena);
    *ret_revision = pieces.is_spread ? 0 : pieces.revision;
    *ret_pieces = pieces.n_pieces;
    return code;
}
