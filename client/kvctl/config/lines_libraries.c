#include "client/kvctl/config/lines_libraries.h"
#include "client/kvctl/cli/routing.h"

#include "common/text/json_records.h"

#include <stdlib.h>
#include <string.h>

int kvctl_list_libraries(struct kvctl *kvctl,
                         struct kv_libraries *ret_libraries,
                         struct kv_error *ret_error)
{
    const struct kv_call_options options = kvctl_call_options(kvctl);
    int status;

    *ret_libraries = (struct kv_libraries){0};
    status =
        kv_library_list(kvctl->client, kv_bytes_str(""), false, &options, ret_libraries, ret_error);
    /* Older releases answer INVALID to a command that they do not know. */
    return status == KV_UNSUPPORTED || status == KV_INVALID ? 0 : status;
}

/* One request for each, since all together may exceed a reply. A name has no wildcards. */
int kvctl_write_libraries(struct kvctl *kvctl,
                          struct kv_json_writer *out,
                          const struct kv_libraries *listed,
                          struct kv_error *ret_error)
{
    const struct kv_call_options options = kvctl_call_options(kvctl);

    for (size_t i = 0; i < listed->n_libraries; i++) {
        const struct kv_bytes name = listed->libraries[i].name;
        struct kv_libraries found;
        int status = kv_library_list(kvctl->client, name, true, &options, &found, ret_error);

        if (status != 0) {
            return status;
        }
        for (size_t k = 0; k < found.n_libraries; k++) {
            const struct kv_library *library = &found.libraries[k];

            if (library->name.size == name.size &&
                memcmp(library->name.data, name.data, name.size) == 0) {
                kv_records_put_library(out, kv_slice_of(library->text.data, library->text.size));
            }
        }
        kv_libraries_free(&found);
    }
    return 0;
}

static int load(struct kvctl *kvctl, struct kv_bytes code, struct kv_error *ret_error)
{
    const bool if_absent = kvctl->args.set[KVCTL_IF_ABSENT];
    const struct kv_call_options options = kvctl_call_options(kvctl);
    const int status = kvctl_load_library(
        kvctl->client, kv_slice_of(code.data, code.size), !if_absent, &options, ret_error);

    if (status != 0) {
        return status == KV_EXISTS && if_absent ? 0 : status;
    }
    return 1;
}

int kvctl_import_library(struct kvctl *kvctl,
                         const struct kvctl_node *code,
                         bool is_base64,
                         struct kv_error *ret_error)
{
    const struct kv_bytes text = code->text;
    uint8_t *bytes;
    size_t size;
    int status;

    if (code->kind != KVCTL_SCALAR) {
        return kv_error_set(ret_error, KV_INVALID, "the code of a library must be a string");
    }
    if (!is_base64) {
        return load(kvctl, text, ret_error);
    }
    bytes = malloc(text.size + 1);
    if (!bytes) {
        return kv_error_set(ret_error, KV_NO_MEMORY, "out of memory");
    }
    status = kv_base64_decode(kv_slice_of(text.data, text.size), KV_BASE64_STANDARD, bytes, &size)
                 ? load(kvctl, kv_bytes_of(bytes, size), ret_error)
                 : kv_error_set(ret_error, KV_INVALID, "the code of a library is not base64");
    free(bytes);
    return status;
}
