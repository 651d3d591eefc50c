#include "common/json/merge.h"

#include "common/json/members.h"
#include "common/json/splice.h"

/* A value of the document, and the value of the patch for it. */
struct pair {
    uint32_t target, patch;
};

struct merger {
    const struct kv_json *json, *patch;
    struct kv_json_list *splices;
    struct kv_json_list pairs;      /* that are still to be merged */
    struct kv_json_members members; /* of an object of the patch */
    uint8_t *is_patched;            /* a bit for each offset of the document; NULL: one match */
    uint8_t *is_used;               /* the same of the patch: the target has that member */
    size_t copied_bytes;            /* from the patch */
};

static uint8_t *make_bits(const struct kv_json *json)
{
    const size_t size = json->text.size / 8 + 1;
    uint8_t *bits = kv_json_alloc(json->work, size);

    return bits ? memset(bits, 0, size) : NULL;
}

/* Returns the former bit. */
static bool exchange_bit(uint8_t *bits, size_t i, bool value)
{
    const bool former = bits[i / 8] >> i % 8 & 1;

    bits[i / 8] ^= (uint8_t)((former != value) << i % 8);
    return former;
}

/* Copies a member or an object of the patch that has no target. Leaves out the members that are
 * null, except within arrays. */
static void add_without_nulls(struct merger *merger, size_t at, struct kv_json_list *to)
{
    const struct kv_json *patch = merger->patch;
    const uint8_t *text = patch->text.data;
    const size_t end = kv_json_end(patch, at), size_before = to->size;

    while (at < end && kv_json_spend(patch->work, 1)) {
        size_t next = at + 1;

        if (text[at] == '"') {
            const size_t value = kv_json_string_end(patch, at) + 1;

            next = text[value] == '{' ? value : kv_json_end(patch, value);
            if (text[value] != 'n') {
                kv_json_add_comma(patch->work, to);
                kv_json_add_text(patch->work, to, kv_json_span(patch, at, next));
            }
        } else if (text[at] != ',') {
            kv_json_add_byte(patch->work, to, text[at]);
        }
        at = next;
    }
    merger->copied_bytes += to->size - size_before;
    if (merger->copied_bytes > KV_VALUE_BYTES_MAX) {
        kv_json_fail(patch->work,
                     KV_TOO_LARGE,
                     "the document would exceed the maximum allowed size (value-limit)");
    }
}

/* Appends the members of the patch that the target lacks, and clears the bits of the others. */
static void append_unused(struct merger *merger, size_t object, size_t target_end)
{
    const struct kv_json *patch = merger->patch;
    struct kv_json_list added = {0};

    for (size_t at = kv_json_first(patch, object); at != 0; at = kv_json_after(patch, at, 1)) {
        if (!exchange_bit(merger->is_used, at, false)) {
            add_without_nulls(merger, at, &added);
        }
    }
    if (added.size > 0) {
        kv_json_insert(merger->json, merger->splices, target_end, kv_json_text_of(&added));
    }
}

static void merge_objects(struct merger *merger, struct pair pair)
{
    const struct kv_json *json = merger->json, *patch = merger->patch;
    size_t n_unused = kv_json_items(patch, pair.patch).n, member = pair.target + 1;

    kv_json_members_reset(&merger->members, n_unused);
    for (size_t at = kv_json_first(patch, pair.patch); at != 0; at = kv_json_after(patch, at, 1)) {
        const struct kv_json_name name =
            kv_json_name(patch->text, at, kv_json_string_end(patch, at));

        *kv_json_members_slot(&merger->members, patch, name) = name;
    }
    while (n_unused > 0 && json->text.data[member] != '}' && json->work->status == 0) {
        const size_t colon = kv_json_string_end(json, member);
        const struct kv_json_name name = kv_json_name(json->text, member, colon);
        const size_t found = kv_json_members_slot(&merger->members, json, name)->at;
        const struct pair inner = {(uint32_t)colon + 1, (uint32_t)(found + colon - member) + 1};

        if (found != 0 && json->work->status == 0) {
            exchange_bit(merger->is_used, found, true);
            n_unused--;
            if (patch->text.data[inner.patch] == 'n') {
                kv_json_remove(json, merger->splices, member, kv_json_end(json, member));
            } else {
                kv_json_add(json->work, &merger->pairs, &inner, sizeof inner);
            }
        }
        if (n_unused > 0) {
            member = kv_json_end(json, inner.target);
            member += json->text.data[member] == ',';
        }
    }
    append_unused(merger, pair.patch, member);
}

static void merge_pair(struct merger *merger, struct pair pair)
{
    const struct kv_json *json = merger->json, *patch = merger->patch;
    struct kv_json_list object = {0};

    if (merger->is_patched && exchange_bit(merger->is_patched, pair.target, true)) {
        return;
    }
    if (patch->text.data[pair.patch] != '{') {
        kv_json_replace(json, merger->splices, pair.target, kv_json_value(patch, pair.patch));
    } else if (json->text.data[pair.target] != '{') {
        add_without_nulls(merger, pair.patch, &object);
        kv_json_replace(json, merger->splices, pair.target, kv_json_text_of(&object));
    } else {
        merge_objects(merger, pair);
    }
}

void kv_json_merge(const struct kv_json *json,
                   struct kv_json_matches matches,
                   const struct kv_json *patch,
                   struct kv_json_list *splices)
{
    struct merger merger = {
        .json = json, .patch = patch, .splices = splices, .members.json = patch};

    merger.is_patched = matches.n > 1 ? make_bits(json) : NULL;
    merger.is_used = make_bits(patch);
    for (size_t i = 0; i < matches.n && merger.is_used && kv_json_spend(json->work, 1); i++) {
        merge_pair(&merger, (struct pair){matches.all[i].value, 0});
        while (merger.pairs.size > 0 && json->work->status == 0) {
            const struct pair *pairs = merger.pairs.data;

            merger.pairs.size -= sizeof *pairs;
            merge_pair(&merger, pairs[merger.pairs.size / sizeof *pairs]);
        }
    }
}
