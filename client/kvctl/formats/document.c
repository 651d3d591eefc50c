/* Typed keys in memory: order, look-up, equality. */
#include "client/kvctl/formats/document.h"
#include "common/bytes.h"
#include "common/format.h"
#include "common/text/json_records.h"
#include "proto/keyspace.h"

#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

enum { CAPACITY_MIN = 16 };

/* Twice the room, in the arena; the old one stays there unused. */
static void *grow(struct kv_arena *arena, const void *old, size_t n, size_t size, size_t *capacity)
{
    size_t more = *capacity ? 2 * *capacity : CAPACITY_MIN;
    void *memory = kv_arena_alloc(arena, more * size);

    if (!memory) {
        return NULL;
    }
    if (n > 0) {
        memcpy(memory, old, n * size);
    }
    *capacity = more;
    return memory;
}

struct kvctl_entry *kvctl_document_add(struct kvctl_document *document)
{
    struct kvctl_entry *entry;

    if (document->n_entries == document->capacity) {
        void *entries = grow(document->arena,
                             document->entries,
                             document->n_entries,
                             sizeof *entry,
                             &document->capacity);

        if (!entries) {
            return NULL;
        }
        document->entries = entries;
    }
    entry = &document->entries[document->n_entries++];
    *entry = (struct kvctl_entry){0};
    return entry;
}

struct kvctl_element *kvctl_entry_add(struct kvctl_document *document, struct kvctl_entry *entry)
{
    struct kvctl_element *element;

    if (entry->n_elements == entry->capacity) {
        void *elements = grow(
            document->arena, entry->elements, entry->n_elements, sizeof *element, &entry->capacity);

        if (!elements) {
            return NULL;
        }
        entry->elements = elements;
    }
    element = &entry->elements[entry->n_elements++];
    *element = (struct kvctl_element){0};
    return element;
}

int kvctl_entry_add_piece(struct kvctl_document *document,
                          struct kvctl_entry *entry,
                          uint64_t offset,
                          struct kv_bytes bytes)
{
    char *digits = kv_arena_alloc(document->arena, KV_RECORDS_OFFSET_DIGITS);
    struct kvctl_element *piece = digits ? kvctl_entry_add(document, entry) : NULL;

    if (!piece) {
        return KV_NO_MEMORY;
    }
    piece->name = kv_bytes_of(digits, kv_records_piece_name(offset, digits).size);
    piece->value = bytes;
    return 0;
}

uint64_t kvctl_piece_offset(const struct kvctl_element *piece)
{
    const char *digits = piece->name.data;
    uint64_t offset = 0;

    for (size_t i = 0; i < piece->name.size; i++) {
        offset = 10 * offset + (uint64_t)(digits[i] - '0');
    }
    return offset;
}

uint64_t kvctl_pieces_end(const struct kvctl_entry *entry)
{
    const size_t n = entry->n_elements;

    return n > 0 ? kvctl_piece_offset(&entry->elements[n - 1]) + entry->elements[n - 1].value.size
                 : 0;
}

int kvctl_bytes_compare(struct kv_bytes a, struct kv_bytes b)
{
    return kv_slice_compare(kv_slice_of(a.data, a.size), kv_slice_of(b.data, b.size));
}

bool kvctl_bytes_equal(struct kv_bytes a, struct kv_bytes b)
{
    return a.size == b.size && kvctl_bytes_compare(a, b) == 0;
}

bool kvctl_has_prefix(struct kv_bytes key, struct kv_bytes prefix)
{
    return key.size >= prefix.size && kvctl_bytes_equal(kv_bytes_of(key.data, prefix.size), prefix);
}

bool kvctl_is_path(struct kv_bytes prefix)
{
    unsigned char c = prefix.size > 0 ? ((const unsigned char *)prefix.data)[prefix.size - 1] : 0;

    /* Other letters than those of ASCII are bytes from 0x80 on. */
    return (c >= '0' && c <= '9') || (c >= 'A' && c <= 'Z') || (c >= 'a' && c <= 'z') || c >= 0x80;
}

static int compare_entries(const void *a, const void *b)
{
    return kvctl_bytes_compare(((const struct kvctl_entry *)a)->key,
                               ((const struct kvctl_entry *)b)->key);
}

static int compare_elements(const void *a, const void *b)
{
    return kvctl_bytes_compare(((const struct kvctl_element *)a)->name,
                               ((const struct kvctl_element *)b)->name);
}

/* ---------------------------------------------------------------- mistakes */

/* Once each: the same words on the same line come from copies. */
static void keep(struct kvctl_document *document, size_t line, bool note, const char *message)
{
    char where[32] = "";
    char text[KV_ERROR_MESSAGE_SIZE];
    struct kvctl_mistake *mistake;

    if (line) {
        snprintf(where, sizeof where, " line %zu", line);
    }
    kv_format(text,
              sizeof text,
              "%.200s%s: %s",
              document->file ? document->file : "the keys",
              where,
              message);
    for (size_t i = 0; i < document->n_mistakes; i++) {
        if (strcmp(document->mistakes[i].text, text) == 0) {
            return;
        }
    }
    document->n_wrong += !note;
    if (!document->mistakes) {
        document->mistakes =
            kv_arena_alloc(document->arena, KVCTL_MISTAKES_MAX * sizeof *document->mistakes);
    }
    /* Notes leave room for what is wrong. */
    if (!document->mistakes ||
        document->n_mistakes >= (size_t)(note ? KVCTL_MISTAKES_MAX / 2 : KVCTL_MISTAKES_MAX)) {
        return;
    }
    mistake = &document->mistakes[document->n_mistakes];
    *mistake =
        (struct kvctl_mistake){line, kv_arena_copy(document->arena, text, strlen(text) + 1), note};
    document->n_mistakes += mistake->text != NULL;
}

int kvctl_wrong(struct kvctl_document *document, size_t line, const char *format, ...)
{
    char message[KV_ERROR_MESSAGE_SIZE];
    va_list arguments;

    va_start(arguments, format);
    kv_vformat(message, sizeof message, format, arguments);
    va_end(arguments);
    keep(document, line, false, message);
    return KV_INVALID;
}

void kvctl_note(struct kvctl_document *document, size_t line, const char *format, ...)
{
    char message[KV_ERROR_MESSAGE_SIZE];
    va_list arguments;

    va_start(arguments, format);
    kv_vformat(message, sizeof message, format, arguments);
    va_end(arguments);
    keep(document, line, true, message);
}

/* ---------------------------------------------------------------- order */

static void sort_elements(struct kvctl_document *document, struct kvctl_entry *entry)
{
    if (entry->type == KV_TYPE_LIST || entry->n_elements == 0) {
        return;
    }
    qsort(entry->elements, entry->n_elements, sizeof entry->elements[0], compare_elements);
    for (size_t i = 1; i < entry->n_elements; i++) {
        struct kv_bytes name = entry->elements[i].name;

        if (compare_elements(&entry->elements[i - 1], &entry->elements[i]) == 0) {
            kvctl_wrong(document,
                        entry->line,
                        "\"%.*s\" appears twice in \"%.*s\"",
                        name.size > 100 ? 100 : (int)name.size,
                        (const char *)name.data,
                        entry->key.size > 100 ? 100 : (int)entry->key.size,
                        (const char *)entry->key.data);
        }
    }
}

int kvctl_document_sort(struct kvctl_document *document, struct kv_error *ret_error)
{
    if (document->n_entries == 0) {
        return 0;
    }
    qsort(document->entries, document->n_entries, sizeof document->entries[0], compare_entries);
    for (size_t i = 0; i < document->n_entries; i++) {
        struct kvctl_entry *entry = &document->entries[i];

        sort_elements(document, entry);
        if (i > 0 && compare_entries(entry - 1, entry) == 0) {
            size_t lines[] = {entry[-1].line, entry->line};

            kvctl_wrong(document,
                        lines[lines[0] < lines[1]],
                        "the key \"%.*s\" appears twice, on lines %zu and %zu",
                        entry->key.size > 200 ? 200 : (int)entry->key.size,
                        (const char *)entry->key.data,
                        lines[lines[0] > lines[1]],
                        lines[lines[0] < lines[1]]);
        }
    }
    return document->n_wrong == 0 ? 0
                                  : kv_error_set(ret_error,
                                                 KV_EXISTS,
                                                 "%s",
                                                 document->n_mistakes ? document->mistakes[0].text
                                                                      : "a key appears twice");
}

const struct kvctl_entry *kvctl_document_find(const struct kvctl_document *document,
                                              struct kv_bytes key)
{
    struct kvctl_entry wanted = {.key = key};

    if (document->n_entries == 0) {
        return NULL;
    }
    return bsearch(&wanted,
                   document->entries,
                   document->n_entries,
                   sizeof document->entries[0],
                   compare_entries);
}

/* An edit by JSON.SET adds the mark, which is no change of a configuration. */
static uint64_t compared_flags(const struct kvctl_entry *entry)
{
    return entry->flags == KV_JSON_MARK ? 0 : entry->flags;
}

bool kvctl_element_equal(const struct kvctl_element *a, const struct kvctl_element *b)
{
    return kvctl_bytes_equal(a->name, b->name) && kvctl_bytes_equal(a->value, b->value) &&
           a->score == b->score && !a->has_other_ttl && !b->has_other_ttl;
}

bool kvctl_entry_equal(const struct kvctl_entry *a, const struct kvctl_entry *b)
{
    if (a->type != b->type || a->counter != b->counter || a->n_elements != b->n_elements ||
        compared_flags(a) != compared_flags(b) || !kvctl_bytes_equal(a->value, b->value)) {
        return false;
    }
    for (size_t i = 0; i < a->n_elements; i++) {
        if (!kvctl_element_equal(&a->elements[i], &b->elements[i])) {
            return false;
        }
    }
    return true;
}
