/* Other programs' files, as import reads them, and commands, as txn does: errors with a text, a
 * file and a line, or keys that are the same after they were written and read again; commands whose
 * words are the same when they are quoted and read again.
 *
 * Input: a letter for the notation (notations[]), a character for --lists and --null (0: the
 * defaults), the text. */
#include "client/kvctl/data/txn.h"
#include "documents.h"

#include <string.h>

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

#define ARENA_BYTES_MAX ((size_t)64 * 1024 * 1024)
/* Others are one of these, too. The last one is commands. */
static const char notations[] = "yjniptcear";

static void check_mistakes(const struct kvctl_document *document, const struct kv_error *error)
{
    KV_ASSERT(error->message[0] != '\0');
    for (size_t i = 0; i < document->n_mistakes; i++) {
        KV_ASSERT(document->mistakes[i].line == 0 ||
                  strncmp(document->mistakes[i].text, "f line ", 7) == 0);
    }
}

static void
check_file(struct kv_arena *arena, size_t notation, uint8_t options, struct kv_bytes text)
{
    const struct kvctl_reading reading = {
        .file = "f",
        .notation = (enum kvctl_notation)notation,
        .lists = (enum kvctl_lists)(options % (KVCTL_LISTS_PATHS + 1)),
        .nulls = (enum kvctl_nulls)(options / (KVCTL_LISTS_PATHS + 1) % (KVCTL_NULLS_SKIPPED + 1)),
    };
    struct kvctl_document document = {.arena = arena};
    struct kv_error error = {0};

    if (kvctl_document_read(&document, &reading, text, &error) == 0) {
        fuzz_check_documents(&document);
    } else {
        check_mistakes(&document, &error);
    }
}

/* ---------------------------------------------------------------- commands */

static void check_words(struct kv_arena *arena, const struct kvctl_line *line)
{
    struct kvctl_line again;
    struct kv_error error;
    char *text = NULL;
    size_t size;
    FILE *file = open_memstream(&text, &size);

    KV_ASSERT(file);
    for (size_t i = 0; i < line->n_words; i++) {
        kvctl_quote(file, line->words[i]);
        fputc(' ', file);
    }
    fclose(file);
    KV_ASSERT(kvctl_split(arena, text, &again, &error) == 0 && again.n_words == line->n_words);
    for (size_t i = 0; i < line->n_words; i++) {
        KV_ASSERT(strcmp(again.words[i], line->words[i]) == 0);
    }
    free(text);
}

static void check_commands(struct kv_arena *arena, struct kv_bytes text)
{
    char *told = NULL;
    size_t told_size = 0;
    FILE *file = open_memstream(&told, &told_size);
    struct kvctl kvctl = {.out = file, .err = file};
    struct kvctl_txn_reader reader = {.kvctl = &kvctl, .arena = arena};
    char *copy = kv_arena_alloc(arena, text.size + 1);
    struct kvctl_txn *txn;
    int code;

    KV_ASSERT(file && copy);
    /* Files are text without zero bytes; a value that begins with an @ would be read from one. */
    for (size_t i = 0; i < text.size; i++) {
        char c = ((const char *)text.data)[i];

        copy[i] = c == '@' || c == '\0' ? 'a' : c;
    }
    copy[text.size] = '\0';
    code = kvctl_txn_read(&reader, kv_slice_of(copy, text.size), &txn);
    fflush(file);
    KV_ASSERT(code == KVCTL_OK || told_size > 0);
    for (struct kvctl_operation *o = txn->first[0]; o && code == KVCTL_OK; o = o->next) {
        check_words(arena, &o->words);
    }
    KV_ASSERT(code != KVCTL_OK || kv__txn__get_packed_size(&txn->message) < ARENA_BYTES_MAX);
    kvctl_txn_free(txn);
    fclose(file);
    free(told);
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    const char *letter = size >= 2 && data[0] ? strchr(notations, data[0]) : NULL;
    size_t notation = letter     ? (size_t)(letter - notations)
                      : size > 1 ? data[0] % strlen(notations)
                                 : 0;
    struct kv_arena arena;

    if (size < 2) {
        return 0;
    }
    kv_arena_init(&arena, ARENA_BYTES_MAX);
    if (notation <= KVCTL_ANY_NOTATION) {
        check_file(&arena, notation, (uint8_t)(data[1] - '0'), kv_bytes_of(data + 2, size - 2));
    } else {
        check_commands(&arena, kv_bytes_of(data + 2, size - 2));
    }
    kv_arena_deinit(&arena);
    return 0;
}
