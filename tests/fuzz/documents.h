/* What the targets share that read documents: they are the same after they were written and read.
 */
#ifndef KV_FUZZ_DOCUMENTS_H
#define KV_FUZZ_DOCUMENTS_H

#include "client/kvctl/config/diff.h"
#include "common/assert.h"

#include <stdlib.h>

static inline void fuzz_check_written(const struct kvctl_document *document,
                                      enum kvctl_notation notation)
{
    struct kvctl_document read = {.arena = document->arena};
    struct kvctl_diff diff;
    struct kv_error error;
    char *text = NULL;
    size_t size;
    FILE *file = open_memstream(&text, &size);
    int status;

    KV_ASSERT(file);
    status = kvctl_document_write(document, notation, file, &error);
    fclose(file);
    if (status == 0) {
        status = kvctl_document_parse(&read, "again", kv_bytes_of(text, size), &error);
        KV_ASSERT(status == 0 || status == KV_NO_MEMORY);
    }
    if (status == 0) {
        status = kvctl_diff_make(document->arena, document, &read, true, &diff, &error);
        KV_ASSERT(status == KV_NO_MEMORY || diff.n_changes == 0);
    }
    free(text);
}

static inline void fuzz_check_documents(const struct kvctl_document *document)
{
    fuzz_check_written(document, KVCTL_YAML);
    fuzz_check_written(document, KVCTL_JSON_TEXT);
}

#endif
