#include "client/kvctl/config/protect.h"

#include "client/kvctl/access/access.h"
#include "client/lib/bytes.h"
#include "common/math/min_max.h"
#include "proto/bytes.h"

#include <inttypes.h>
#include <kv/quota.h>
#include <string.h>

/* ---------------------------------------------------------------- imports */

static void ask_cluster(struct kvctl_exposure *exposure)
{
    struct kvctl *kvctl = exposure->kvctl;
    const struct kv_call_options options = kvctl_call_options(kvctl);
    Kv__ConfigGet get = KV__CONFIG_GET__INIT;

    get.name = (char *)"cache-prefix";
    (void)!kvctl_ask(kvctl->client,
                     KVCTL_REQUEST(CONFIG_GET, config_get, &get),
                     &options,
                     &exposure->cache,
                     NULL);
    (void)!kv_protect_list(kvctl->client, &options, &exposure->protected, NULL);
    exposure->has_asked = true;
}

static bool is_in_cache(const struct kvctl_exposure *exposure, struct kv_slice key)
{
    const Kv__ConfigEntry *entry = exposure->cache ? exposure->cache->config_get->entry : NULL;

    return entry && entry->text.len > 0 && kv_slice_has_prefix(key, kv_slice_of_proto(entry->text));
}

static bool is_protected(const struct kvctl_exposure *exposure, struct kv_slice key)
{
    for (size_t i = 0; i < exposure->protected.n_elements; i++) {
        const struct kv_bytes prefix = exposure->protected.elements[i];

        if (kv_slice_has_prefix(key, kv_slice_of(prefix.data, prefix.size))) {
            return true;
        }
    }
    return false;
}

static void add_to_stem(struct kvctl_stem *stem, struct kv_slice key)
{
    size_t size = 0;

    if (stem->n_keys++ == 0) {
        stem->size = kv_min_size(key.size, sizeof stem->bytes);
        memcpy(stem->bytes, key.data, stem->size);
    }
    while (size < stem->size && size < key.size && stem->bytes[size] == key.data[size]) {
        size++;
    }
    stem->size = size;
}

void kvctl_exposure_add(struct kvctl_exposure *exposure, struct kv_slice key)
{
    if (!exposure->has_asked) {
        ask_cluster(exposure);
    }
    if (key.size == 0 || is_protected(exposure, key)) {
        return;
    }
    add_to_stem(&exposure->unprotected, key);
    if (is_in_cache(exposure, key)) {
        add_to_stem(&exposure->evictable, key);
    }
}

/* Ends a line with the command that protects the keys. Its prefix has at least `least` bytes, and
 * ends with a slash if one follows these. */
static void advise(const struct kvctl *kvctl, const struct kvctl_stem *stem, size_t least)
{
    size_t size = stem->size;

    while (size > least && stem->bytes[size - 1] != '/') {
        size--;
    }
    size = size > least ? size : stem->size;
    fputs("kvctl protect ", kvctl->err);
    if (size == 0) {
        fputs("PREFIX", kvctl->err);
    } else {
        kvctl_print_word(kvctl, kvctl->err, kv_bytes_of(stem->bytes, size));
    }
    fputc('\n', kvctl->err);
    (void)fflush(kvctl->err);
}

void kvctl_exposure_warn_of_eviction(const struct kvctl_exposure *exposure)
{
    const struct kvctl *kvctl = exposure->kvctl;
    ProtobufCBinaryData cache;

    if (exposure->evictable.n_keys == 0) {
        return;
    }
    cache = exposure->cache->config_get->entry->text;
    (void)fflush(kvctl->out);
    fputs("kvctl import: a full store evicts the keys below the cache-prefix ", kvctl->err);
    kvctl_print_word(kvctl, kvctl->err, kv_bytes_of_proto(cache));
    fprintf(kvctl->err,
            ", and this import has %" PRIu64 ": give them another prefix, or run ",
            exposure->evictable.n_keys);
    advise(kvctl, &exposure->evictable, cache.len);
}

void kvctl_exposure_warn_of_flush(const struct kvctl_exposure *exposure)
{
    if (exposure->unprotected.n_keys > 0) {
        fputs("kvctl import: FLUSHDB of a Redis client would delete imported keys; to keep them, "
              "run ",
              exposure->kvctl->err);
        advise(exposure->kvctl, &exposure->unprotected, 0);
    }
}

void kvctl_exposure_deinit(struct kvctl_exposure *exposure)
{
    kv_reply_free(exposure->cache);
    kv_elements_free(&exposure->protected);
    *exposure = (struct kvctl_exposure){.kvctl = exposure->kvctl};
}

/* ---------------------------------------------------------------- the commands */

static int change(struct kvctl *kvctl, bool removes)
{
    Kv__Protect command = KV__PROTECT__INIT;
    Kv__Request request = KV__REQUEST__INIT;
    const int code = kvctl_read_prefix(kvctl, &command.prefix);

    command.remove = removes;
    request.command_case = KV__REQUEST__COMMAND_PROTECT;
    request.protect = &command;
    return code != KVCTL_OK ? code : kvctl_run_change(kvctl, &request);
}

static int run_protect(struct kvctl *kvctl)
{
    const struct kvctl_args *args = &kvctl->args;

    if (args->n_arguments > 0 && !args->set[KVCTL_IS_PREFIX] &&
        strcmp(args->arguments[0], "list") == 0) {
        return kvctl_usage(
            kvctl,
            "kvctl protected lists the prefixes; kvctl protect --prefix list protects that one");
    }
    return change(kvctl, false);
}

static int run_unprotect(struct kvctl *kvctl)
{
    return change(kvctl, true);
}

static int run_list(struct kvctl *kvctl)
{
    struct kvctl_out out = kvctl_out_of(kvctl);
    const struct kv_call_options options = kvctl_call_options(kvctl);
    struct kv_elements prefixes;
    struct kv_error error;

    if (kv_protect_list(kvctl->client, &options, &prefixes, &error) < 0) {
        return kvctl_fail(kvctl, &error);
    }
    kvctl_begin_items(&out);
    for (size_t i = 0; i < prefixes.n_elements; i++) {
        const struct kv_bytes prefix = prefixes.elements[i];

        if (out.format == KVCTL_TEXT && prefix.size == 0) {
            fputs("(all keys)\n", kvctl->out);
            continue;
        }
        kvctl_out_begin(&out, NULL);
        kvctl_out_key(&out, "prefix", prefix);
        kvctl_out_end(&out);
    }
    kvctl_out_end_list(&out);
    kv_elements_free(&prefixes);
    return KVCTL_OK;
}

static const struct kvctl_command commands[] = {
    {.name = "protect",
     .arguments = "PREFIX | --all",
     .min_arguments = 0,
     .max_arguments = 1,
     .options = KVCTL_OPTIONS(KVCTL_IS_PREFIX, KVCTL_ALL),
     .writes = true,
     .summary = "keep the keys of a prefix from flushes and eviction",
     .details = "FLUSHDB, FLUSHALL, SWAPDB, Memcached's flush_all and eviction leave the keys that "
                "begin with PREFIX alone.\nClients can still change and delete them, and they "
                "still expire.",
     .example = "kvctl protect app/",
     .run = run_protect},
    {.name = "protected",
     .arguments = "",
     .summary = "list the protected prefixes",
     .example = "kvctl protected",
     .run = run_list},
    {.name = "unprotect",
     .arguments = "PREFIX | --all",
     .min_arguments = 0,
     .max_arguments = 1,
     .options = KVCTL_OPTIONS(KVCTL_IS_PREFIX, KVCTL_ALL),
     .writes = true,
     .summary = "end the protection of a prefix",
     .details = "Removes exactly this prefix; --all undoes only kvctl protect --all. No key is "
                "deleted.",
     .example = "kvctl unprotect app/",
     .run = run_unprotect},
};
const struct kvctl_group kvctl_protect_group =
    KVCTL_GROUP("protection", "protected prefixes", commands);
