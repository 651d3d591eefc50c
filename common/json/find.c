/* Finds the matches of a path, one segment after the other. Only filters are recursive, and
 * KV_JSON_FILTER_DEPTH_MAX bounds them. */
#include "common/json/path.h"

enum { SELECT_STEPS = 8 };

/* One segment's search. */
struct search {
    const struct kv_json *json;
    struct kv_json_list *found;
};

static struct kv_json_matches find_from(const struct kv_json *json,
                                        struct kv_json_path *path,
                                        const struct kv_json_segment *end,
                                        const struct kv_json_match *start);

static const struct kv_json_match root;

/* ---------------------------------------------------------------- filters */

/* Sets the term's matches, and returns the document that has them. */
static const struct kv_json *
evaluate(const struct kv_json *json, struct kv_json_term *term, const struct kv_json_match *item)
{
    if (!term->is_known) {
        term->matches = find_from(json, &term->path, NULL, term->is_relative ? item : &root);
        term->is_known = !term->is_relative;
    }
    return term->literal.text.size > 0 ? &term->literal : json;
}

/* Tells whether any pair of the terms' values compares as the test wants. */
static bool
compares(const struct kv_json *json, struct kv_json_test *test, const struct kv_json_match *item)
{
    const struct kv_json *a = evaluate(json, &test->left, item);
    const struct kv_json *b = evaluate(json, &test->right, item);
    const struct kv_json_matches left = test->left.matches, right = test->right.matches;

    if (test->orders == 0) {
        return left.n > 0;
    }
    for (size_t i = 0; i < left.n && kv_json_spend(json->work, 1); i++) {
        const size_t in_a = left.all[i].value;
        const bool is_deep = test->orders == KV_JSON_EQUAL && kv_json_opens(a->text.data[in_a]);

        for (size_t k = 0; k < right.n && kv_json_spend(json->work, SELECT_STEPS); k++) {
            if (is_deep ? kv_json_equal(a, in_a, b, right.all[k].value)
                        : (kv_json_order(a, in_a, b, right.all[k].value) & test->orders) != 0) {
                return true;
            }
        }
    }
    return false;
}

/* `&&` binds more tightly than `||`. */
static bool
passes(const struct kv_json *json, struct kv_json_test *test, const struct kv_json_match *item)
{
    bool holds = true;

    for (; test && kv_json_spend(json->work, SELECT_STEPS); test = test->next) {
        if (holds && test->follows_or) {
            break;
        }
        if (holds || test->follows_or) {
            holds = test->group ? passes(json, test->group, item)
                                : compares(json, test, item) != test->is_negated;
        }
    }
    return holds;
}

/* ---------------------------------------------------------------- selectors */

static struct kv_json_match child_of(struct kv_json_match parent, size_t item, size_t value)
{
    return (struct kv_json_match){(uint32_t)item, (uint32_t)value, parent.depth + 1};
}

static void add(const struct search *search, struct kv_json_match match)
{
    const struct kv_json *json = search->json;

    if (search->found->size < (KV_JSON_BASE_MATCHES + json->text.size / 2) * sizeof match) {
        kv_json_add(json->work, search->found, &match, sizeof match);
    } else {
        kv_json_fail(json->work,
                     KV_TOO_LARGE,
                     "the path matches the same values too many times: use fewer `..` and unions");
    }
}

static void select_elements(const struct search *search,
                            const struct kv_json_selector *selector,
                            struct kv_json_match array)
{
    const struct kv_json *json = search->json;
    const bool is_index = selector->kind == KV_JSON_BY_INDEX;
    /* Only an index from the end needs the true length. */
    const size_t length = selector->start < 0 || selector->stop < 0
                              ? kv_json_items(json, array.value).n
                              : json->text.size;
    const size_t start = kv_json_clamp(selector->start, length, length);
    const size_t stop = is_index ? start + 1 : kv_json_clamp(selector->stop, length, length);
    const size_t step = kv_json_clamp(selector->step, 0, json->text.size);
    size_t item = kv_json_first(json, array.value);

    for (size_t i = start; i < stop; i += step) {
        item = kv_json_after(json, item, i == start ? start : step);
        if (item == 0) {
            break;
        }
        add(search, child_of(array, item, item));
    }
}

static void
select_items(const struct search *search, struct kv_json_test *filter, struct kv_json_match parent)
{
    const struct kv_json *json = search->json;
    const bool is_object = json->text.data[parent.value] == '{';

    for (size_t item = kv_json_first(json, parent.value); item != 0;) {
        const struct kv_json_match match =
            child_of(parent, item, is_object ? kv_json_string_end(json, item) + 1 : item);

        if (passes(json, filter, &match)) {
            add(search, match);
        }
        item = kv_json_after(json, match.value, 1);
    }
}

/* Applies a union to an array or object. */
static void select_children(const struct search *search,
                            const struct kv_json_selector *selector,
                            struct kv_json_match parent)
{
    const struct kv_json *json = search->json;
    const bool is_object = json->text.data[parent.value] == '{';

    for (; selector && kv_json_spend(json->work, SELECT_STEPS); selector = selector->next) {
        if (selector->kind == KV_JSON_BY_FILTER) {
            select_items(search, selector->filter, parent);
        } else if (selector->kind != KV_JSON_BY_NAME && !is_object) {
            select_elements(search, selector, parent);
        } else if (selector->kind == KV_JSON_BY_NAME && is_object) {
            const size_t item = kv_json_member(json, parent.value, selector->name);

            if (item != 0) {
                add(search, child_of(parent, item, item + selector->name.size + 1));
            }
        }
    }
}

/* The same for each array and object within it, too, in the order of the text. */
static void select_descendants(const struct search *search,
                               const struct kv_json_selector *selector,
                               struct kv_json_match top)
{
    const struct kv_json *json = search->json;
    uint32_t at = top.value, depth = top.depth;

    do {
        const uint8_t c = json->text.data[at];

        if (kv_json_opens(c)) {
            select_children(search, selector, (struct kv_json_match){at, at, depth++});
        }
        depth -= kv_json_closes(c);
        at = c == '"' ? (uint32_t)kv_json_string_end(json, at) : at + 1;
    } while (depth > top.depth && kv_json_spend(json->work, 2));
}

static struct kv_json_matches find_from(const struct kv_json *json,
                                        struct kv_json_path *path,
                                        const struct kv_json_segment *end,
                                        const struct kv_json_match *start)
{
    const struct search search = {json, &path->found};
    struct kv_json_matches matches = {start, 1};

    for (const struct kv_json_segment *segment = path->segments; segment != end && matches.n > 0;
         segment = segment->next) {
        const struct kv_json_list unused = path->former;

        path->former = path->found;
        path->found = (struct kv_json_list){.data = unused.data, .capacity = unused.capacity};
        for (size_t i = 0; i < matches.n && kv_json_spend(json->work, SELECT_STEPS); i++) {
            if (kv_json_opens(json->text.data[matches.all[i].value])) {
                (segment->descends ? select_descendants
                                   : select_children)(&search, &segment->selector, matches.all[i]);
            }
        }
        matches = (struct kv_json_matches){path->found.data, path->found.size / sizeof *start};
    }
    return json->work->status == 0 ? matches : (struct kv_json_matches){0};
}

struct kv_json_matches kv_json_find(const struct kv_json *json,
                                    struct kv_json_path *path,
                                    const struct kv_json_segment *end)
{
    return find_from(json, path, end, &root);
}
