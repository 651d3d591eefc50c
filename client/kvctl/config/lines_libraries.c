#include "client/kvctl/config/lines_libraries.h"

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

static int write_library(FILE *out, struct kv_bytes code, struct kv_error *ret_error)
{
    char *encoded;

    if (kvctl_is_text(code)) {
        fputs("{\"library\":", out);
        kvctl_print_json_text(out, code.data, code.size);
        fputs("}\n", out);
        return 0;
    }
    encoded = malloc(kvctl_base64_size(code.size) + 1);
    if (!encoded) {
        return kv_error_set(ret_error, KV_NO_MEMORY, "out of memory");
    }
    kvctl_base64_encode(code, encoded);
    fprintf(out, "{\"library\":{\"$base64\":\"%s\"}}\n", encoded);
    free(encoded);
    return 0;
}

/* One request for each, since all together may exceed a reply. A name has no wildcards. */
int kvctl_write_libraries(struct kvctl *kvctl,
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
                status = write_library(kvctl->out, library->text, ret_error);
            }
        }
        kv_libraries_free(&found);
        if (status != 0) {
            return status;
        }
    }
    return 0;
}

static int load(struct kvctl *kvctl, struct kv_bytes code, struct kv_error *ret_error)
{
    const bool if_absent = kvctl->args.set[KVCTL_IF_ABSENT];
    const struct kv_library_load_options options = {.call = kvctl_call_options(kvctl),
                                                    .replace = !if_absent};
    struct kv_elements names;
    const int status = kv_library_load(kvctl->client, &code, 1, &options, &names, ret_error);

    if (status != 0) {
        return status == KV_EXISTS && if_absent ? 0 : status;
    }
    kv_elements_free(&names);
    return 1;
}

int kvctl_import_library(struct kvctl *kvctl, const json_t *code, struct kv_error *ret_error)
{
    const json_t *encoded = json_object_get(code, "$base64");
    const json_t *string = encoded ? encoded : code;
    const struct kv_bytes text = kv_bytes_of(json_string_value(string), json_string_length(string));
    uint8_t *bytes;
    size_t size;
    int status;

    if (!json_is_string(string)) {
        return kv_error_set(ret_error, KV_INVALID, "the code of a library must be a string");
    }
    if (!encoded) {
        return load(kvctl, text, ret_error);
    }
    bytes = malloc(text.size + 1);
    if (!bytes) {
        return kv_error_set(ret_error, KV_NO_MEMORY, "out of memory");
    }
    status = kvctl_base64_decode(text, bytes, &size)
                 ? load(kvctl, kv_bytes_of(bytes, size), ret_error)
                 : kv_error_set(ret_error, KV_INVALID, "the code of a library is not base64");
    free(bytes);
    return status;
}
