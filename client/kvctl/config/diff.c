/* What is different between two documents. */
#include "client/kvctl/config/diff.h"
#include "client/kvctl/formats/document_stream.h"
#include "common/format.h"

#include <inttypes.h>
#include <kv/keys.h>
#include <string.h>

enum { SHOWN_BYTES = 400 }; /* of one value: a diff is for eyes */

int kvctl_diff_make(struct kv_arena *arena,
                    const struct kvctl_document *from,
                    const struct kvctl_document *to,
                    bool delete_missing,
                    struct kvctl_diff *ret_diff,
                    struct kv_error *ret_error)
{
    struct kvctl_diff diff = {
        .changes =
            kv_arena_alloc(arena, (from->n_entries + to->n_entries + 1) * sizeof diff.changes[0])};
    size_t i = 0;
    size_t k = 0;

    if (!diff.changes) {
        return kv_error_set(ret_error, KV_NO_MEMORY, "out of memory for the diff");
    }
    while (i < from->n_entries || k < to->n_entries) {
        const struct kvctl_entry *a = i < from->n_entries ? &from->entries[i] : NULL;
        const struct kvctl_entry *b = k < to->n_entries ? &to->entries[k] : NULL;
        int order = !a ? 1 : !b ? -1 : kvctl_bytes_compare(a->key, b->key);
        struct kvctl_change change = {.kind = KVCTL_CHANGE, .from = a, .to = b};

        i += order <= 0;
        k += order >= 0;
        if (order < 0) {
            change = (struct kvctl_change){.kind = KVCTL_DELETE, .from = a};
        } else if (order > 0) {
            change = (struct kvctl_change){.kind = KVCTL_CREATE, .to = b};
        }
        change.is_deadline_only = order == 0 && kvctl_entry_equal(a, b);
        if ((order < 0 && !delete_missing) ||
            (change.is_deadline_only &&
             (b->until_ms == 0 || a->expires_at_ms == b->expires_at_ms))) {
            continue;
        }
        diff.changes[diff.n_changes++] = change;
        diff.n[change.kind]++;
    }
    *ret_diff = diff;
    return 0;
}

static bool ends_with(struct kv_bytes key, const char *text)
{
    const size_t size = strlen(text);

    return key.size >= size && memcmp((const char *)key.data + key.size - size, text, size) == 0;
}

/* The name of an entry ends with the id of its lease, as libkv or etcd's clients print it. */
static bool is_lock_entry(const struct kvctl_entry *entry)
{
    const int64_t id = entry->lease_id;
    char of_libkv[sizeof "-8000000000000000"], of_etcd[sizeof "/-8000000000000000"];

    kv_format(of_libkv, sizeof of_libkv, "-%016" PRIx64, (uint64_t)id);
    kv_format(of_etcd,
              sizeof of_etcd,
              "/%s%" PRIx64,
              id < 0 ? "-" : "",
              id < 0 ? -(uint64_t)id : (uint64_t)id);
    return ends_with(entry->key, of_libkv) || ends_with(entry->key, of_etcd);
}

static bool is_of_lease(const struct kvctl_change *change)
{
    const struct kvctl_entry *from = change->from, *to = change->to;

    if (to && to->mod_revision == 0) { /* of a file */
        return !from && to->lease_id != 0 && is_lock_entry(to);
    }
    return (from && from->lease_id != 0) || (to && to->lease_id != 0);
}

size_t kvctl_diff_skip_leased(struct kvctl_diff *diff)
{
    const size_t n_before = diff->n_changes;

    diff->n_changes = 0;
    for (size_t i = 0; i < n_before; i++) {
        if (is_of_lease(&diff->changes[i])) {
            diff->n[diff->changes[i].kind]--;
        } else {
            diff->changes[diff->n_changes++] = diff->changes[i];
        }
    }
    return n_before - diff->n_changes;
}

/* ---------------------------------------------------------------- printing */

static void print_bytes(FILE *file, struct kv_bytes bytes)
{
    size_t shown = bytes.size > SHOWN_BYTES ? SHOWN_BYTES : bytes.size;

    kvctl_print_text(file, kv_bytes_of(bytes.data, shown));
    if (shown < bytes.size) {
        fprintf(file, "... (%zu bytes)", bytes.size);
    }
}

static void print_value(FILE *file, const struct kvctl_entry *entry)
{
    switch (entry->type) {
    case KV_TYPE_STRING:
        if (kvctl_has_pieces(entry)) {
            fprintf(file, "(string of %" PRIu64 " bytes)", kvctl_pieces_end(entry));
        } else {
            print_bytes(file, entry->value);
        }
        break;
    case KV_TYPE_COUNTER:
        fprintf(file, "(counter) %" PRId64, entry->counter);
        break;
    case KV_TYPE_LIMITER:
        fputs("(limiter)", file);
        break;
    case KV_TYPE_STREAM:
        fprintf(file, "(stream of %zu)", kvctl_stream_length(entry));
        break;
    default:
        fprintf(file, "(%s of %zu)", kv_type_name(entry->type), entry->n_elements);
    }
}

static void print_element(FILE *file,
                          char sign,
                          const struct kvctl_entry *entry,
                          const struct kvctl_element *element)
{
    fprintf(file, "  %c ", sign);
    print_bytes(file, element->name);
    if (entry->type == KV_TYPE_HASH) {
        fputs(": ", file);
        print_bytes(file, element->value);
    } else if (entry->type == KV_TYPE_ZSET) {
        fputs(": ", file);
        kvctl_print_score(file, element->score);
    }
    fputc('\n', file);
}

/* Without what both begin and end with. */
static void print_list(FILE *file, const struct kvctl_entry *from, const struct kvctl_entry *to)
{
    size_t shorter = from->n_elements < to->n_elements ? from->n_elements : to->n_elements;
    size_t head = 0;
    size_t tail = 0;

    while (head < shorter && kvctl_element_equal(&from->elements[head], &to->elements[head])) {
        head++;
    }
    while (tail < shorter - head &&
           kvctl_element_equal(&from->elements[from->n_elements - 1 - tail],
                               &to->elements[to->n_elements - 1 - tail])) {
        tail++;
    }
    for (size_t i = head; i < from->n_elements - tail; i++) {
        print_element(file, '-', from, &from->elements[i]);
    }
    for (size_t i = head; i < to->n_elements - tail; i++) {
        print_element(file, '+', to, &to->elements[i]);
    }
}

static void print_elements(FILE *file, const struct kvctl_entry *from, const struct kvctl_entry *to)
{
    size_t i = 0;
    size_t k = 0;

    while (i < from->n_elements || k < to->n_elements) {
        const struct kvctl_element *a = i < from->n_elements ? &from->elements[i] : NULL;
        const struct kvctl_element *b = k < to->n_elements ? &to->elements[k] : NULL;
        int order = !a ? 1 : !b ? -1 : kvctl_bytes_compare(a->name, b->name);
        bool equal = order == 0 && kvctl_element_equal(a, b);

        if (order <= 0 && !equal) {
            print_element(file, '-', from, a);
        }
        if (order >= 0 && !equal) {
            print_element(file, '+', to, b);
        }
        i += order <= 0;
        k += order >= 0;
    }
}

static bool shows_elements(const struct kvctl_entry *entry)
{
    return entry->type != KV_TYPE_STREAM && entry->type != KV_TYPE_STRING;
}

static void print_all(FILE *file, char sign, const struct kvctl_entry *entry)
{
    for (size_t i = 0; i < entry->n_elements && shows_elements(entry); i++) {
        print_element(file, sign, entry, &entry->elements[i]);
    }
}

static void print_change(FILE *file, const struct kvctl_change *change, bool by_name)
{
    static const char signs[] = {[KVCTL_CREATE] = '+', [KVCTL_CHANGE] = '~', [KVCTL_DELETE] = '-'};
    const struct kvctl_entry *entry = change->to ? change->to : change->from;

    fprintf(file, "%c ", signs[change->kind]);
    kvctl_print_key(file, entry->key, by_name);
    fputc(':', file);
    if (change->kind != KVCTL_CHANGE) {
        fputc(' ', file);
        print_value(file, entry);
        fputc('\n', file);
        print_all(file, signs[change->kind], entry);
    } else if (change->is_deadline_only) {
        fputs(" (its deadline)\n", file);
    } else if (change->from->type != change->to->type || change->from->n_elements == 0 ||
               !shows_elements(entry)) {
        fputs("\n  - ", file);
        print_value(file, change->from);
        fputs("\n  + ", file);
        print_value(file, change->to);
        fputc('\n', file);
    } else {
        fprintf(file, " (%s)\n", kv_type_name(entry->type));
        (entry->type == KV_TYPE_LIST ? print_list : print_elements)(file, change->from, change->to);
    }
}

void kvctl_diff_print(const struct kvctl_diff *diff, FILE *file, bool by_name)
{
    for (size_t i = 0; i < diff->n_changes; i++) {
        print_change(file, &diff->changes[i], by_name);
    }
}

/* A value is spelled as in a file, with spaces. */
static void print_side(struct kvctl_out *out, const char *name, const struct kvctl_entry *entry)
{
    struct kv_json_writer value = {.file = out->file, .escapes = KV_JSON_FOR_TERMINAL};

    if (!entry) {
        return;
    }
    kv_json_put_raw(&out->json, name, kv_slice_str(""));
    if (entry->type != KV_TYPE_LIMITER) {
        kvctl_entry_put_json(&value, entry);
        return;
    }
    value.is_spaced = true;
    kv_json_begin_object(&value, NULL);
    kv_json_put_null(&value, "$limiter");
    kv_json_end_object(&value);
}

void kvctl_diff_print_json(const struct kvctl_diff *diff, struct kvctl_out *out)
{
    static const char *const names[] = {
        [KVCTL_CREATE] = "create", [KVCTL_CHANGE] = "change", [KVCTL_DELETE] = "delete"};

    kvctl_out_begin_list(out, "changes");
    for (size_t i = 0; i < diff->n_changes; i++) {
        const struct kvctl_change *change = &diff->changes[i];

        kvctl_out_begin(out, NULL);
        kvctl_out_key(out, "key", (change->to ? change->to : change->from)->key);
        kvctl_out_string(out, "change", names[change->kind]);
        print_side(out, "from", change->from);
        print_side(out, "to", change->to);
        kvctl_out_end(out);
    }
    kvctl_out_end_list(out);
}
