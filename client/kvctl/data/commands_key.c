/* kvctl's commands on keys of any type, and on their past. */
#include "client/kvctl/data/data.h"
#include "client/lib/blocking.h"
#include "common/limits.h"
#include "common/text/base64.h"
#include "proto/unpack.h"
#include "server/backups/folder.h"

#include <inttypes.h>
#include <kv/keys.h>

static int print_exists(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__ExistsResult *result = reply->exists;
    struct kvctl_out *out = &call->out;

    out->format = out->format == KVCTL_VALUE ? KVCTL_TEXT : out->format;
    kvctl_out_begin_list(out, NULL);
    for (size_t i = 0; i < result->n_present; i++) {
        kvctl_out_begin(out, NULL);
        kvctl_out_key(out, "key", kv_bytes_of_proto(kvctl_word(call, i)));
        kvctl_out_bool(out, "exists", result->present[i]);
        kvctl_out_end(out);
    }
    kvctl_out_end_list(out);
    return result->count == call->args->n_arguments ? KVCTL_OK : KVCTL_NOT_MET;
}

static int print_type(struct kvctl_call *call, const Kv__Reply *reply)
{
    kvctl_out_string(kvctl_show_begin(call), "type", kv_type_name((enum kv_type)reply->type->type));
    return kvctl_show_end(call, reply);
}

static int print_dump(struct kvctl_call *call, const Kv__Reply *reply)
{
    const size_t size = kv__content__get_packed_size(reply->dump);
    uint8_t *bytes = kvctl_alloc(call, size + 1);
    char *text = kvctl_alloc(call, kv_base64_size(size) + 1);

    kv_base64_encode(
        kv_slice_of(bytes, kv__content__pack(reply->dump, bytes)), KV_BASE64_STANDARD, text);
    kvctl_out_string(kvctl_show_begin(call), "dump", text);
    return kvctl_show_end(call, reply);
}

static int fill_restore(struct kvctl_call *call)
{
    Kv__Restore *command = call->request.restore;
    ProtobufCBinaryData text;
    uint8_t *bytes;
    size_t size;
    const int code = kvctl_value(call, 1, &text);

    if (code != KVCTL_OK) {
        return code;
    }
    bytes = kvctl_alloc(call, text.len + 1);
    if (kv_base64_decode(kv_slice_of(text.data, text.len), KV_BASE64_ANY, bytes, &size)) {
        command->content =
            kv_proto_unpack_in(call->arena, &kv__content__descriptor, kv_slice_of(bytes, size));
    }
    if (!command->content) {
        return kvctl_usage(call->kvctl, "DUMP must be what kvctl dump has printed");
    }
    return KVCTL_OK;
}

static int fill_count(struct kvctl_call *call)
{
    return kvctl_range_message(call, &call->request.count->range);
}

static int fill_randomkey(struct kvctl_call *call)
{
    Kv__KeyRandom *command = call->request.key_random;

    command->ranges = kvctl_alloc(call, sizeof *command->ranges);
    command->n_ranges = 1;
    return kvctl_range_message(call, command->ranges);
}

static int print_randomkey(struct kvctl_call *call, const Kv__Reply *reply)
{
    if (!call->out.by_name || reply->key_random->n_elements == 0) {
        return kvctl_show_element(call, reply);
    }
    kvctl_out_stored_key(
        kvctl_show_begin(call), "element", kv_bytes_of_proto(reply->key_random->elements[0]));
    return kvctl_show_end(call, reply);
}

/* ---------------------------------------------------------------- the past */

static void show_version_in_json(struct kvctl_out *out, const Kv__KeyVersion *version)
{
    const struct kv_pair pair = kv_pair_of_proto(version->kv, 0);

    kvctl_out_begin(out, NULL);
    if (version->deleted) {
        kvctl_out_bool(out, "deleted", true);
        kvctl_out_i64(out, "mod_revision", pair.mod_revision);
    } else {
        kvctl_out_pair_members(out, &pair, false);
    }
    if (version->unix_ms > 0) {
        kvctl_out_i64(out, "unix_ms", version->unix_ms);
        kvctl_out_string(out, "time", kv_time_text(version->unix_ms).text);
    }
    kvctl_out_end(out);
}

static void show_version(struct kvctl_out *out, const Kv__KeyVersion *version, bool with_time)
{
    const struct kv_pair pair = kv_pair_of_proto(version->kv, 0);

    if (out->format == KVCTL_JSON) {
        show_version_in_json(out, version);
        return;
    }
    kvctl_out_prose(out, "%" PRId64 "\t", pair.mod_revision);
    if (with_time) {
        kvctl_out_prose(
            out, "%s\t", version->unix_ms > 0 ? kv_time_text(version->unix_ms).text : "-");
    }
    if (version->deleted && out->format == KVCTL_TEXT) {
        kvctl_out_prose(out, "(deleted)\n");
        return;
    }
    kvctl_out_prose(out, "%" PRId64 "\t%s\t", pair.version, kv_type_name(pair.type));
    kvctl_out_pair(out, NULL, &pair, false);
}

/* A history without its oldest versions looks like a whole one. So this asks for the first
 * revision, and reports a refusal. Other failures say nothing about the history. */
static void report_cut(struct kvctl_call *call, struct kvctl_out *out)
{
    struct kv_call_options options = kvctl_call_options(call->kvctl);
    Kv__KeyHistory probe = KV__KEY_HISTORY__INIT;
    struct kv_error error;
    Kv__Reply *reply = NULL;

    probe.key = call->request.key_history->key;
    probe.from_revision = KV_REVISION_FIRST;
    probe.limit = 1;
    probe.descending = true;
    if (kv_call(call->kvctl->client,
                KVCTL_REQUEST(KEY_HISTORY, key_history, &probe),
                &options,
                &reply,
                &error) == KV_COMPACTED) {
        if (out->format == KVCTL_JSON && reply && reply->hint) {
            kvctl_out_i64(out, "oldest_revision", reply->hint->oldest_revision);
        } else {
            fflush(out->file);
            kvctl_print_line(call->kvctl->err,
                             "kvctl history: older versions may be missing: %s",
                             error.message);
        }
    }
    kv_reply_free(reply);
}

static int print_history(struct kvctl_call *call, const Kv__Reply *reply)
{
    const Kv__KeyHistoryResult *result = reply->key_history;
    struct kvctl_out *out = kvctl_show_begin_list(call, "versions");

    for (size_t i = 0; i < result->n_versions; i++) {
        if (result->versions[i]->kv) {
            show_version(out, result->versions[i], kvctl_is_for_screen(call->kvctl));
        }
    }
    kvctl_out_end_list(out);
    if (out->format == KVCTL_JSON) {
        kvctl_out_bool(out, "more", result->more);
    } else if (result->more && !call->args->set[KVCTL_LIMIT]) {
        fputs("kvctl: there is more: use --from-rev or --to-rev\n", call->kvctl->err);
    } else if (result->n_versions == 0) {
        kvctl_hint_at_prefix(call->kvctl, call->args, "range");
    }
    if (call->request.key_history->from_revision == 0 &&
        !(result->more && call->request.key_history->descending)) {
        report_cut(call, out);
    }
    return kvctl_show_end(call, reply);
}

static int print_compact(struct kvctl_call *call, const Kv__Reply *reply)
{
    kvctl_out_i64(kvctl_show_begin(call), "oldest_revision", reply->compact->oldest_revision);
    return kvctl_show_end(call, reply);
}

static int fill_digest(struct kvctl_call *call)
{
    return kvctl_range_message(call, &call->request.digest->range);
}

static int print_digest(struct kvctl_call *call, const Kv__Reply *reply)
{
    struct kvctl_out *out = kvctl_show_begin(call);
    char hash[17];

    snprintf(hash, sizeof hash, "%016" PRIx64, reply->digest->hash);
    kvctl_out_string(out, "hash", hash);
    kvctl_out_show(out, KVCTL_IN_JSON_AND_TEXT);
    kvctl_out_u64(out, "keys", reply->digest->keys);
    kvctl_out_i64(out, "at_revision", reply->digest->revision);
    return kvctl_show_end(call, reply);
}

/* ---------------------------------------------------------------- the table */

#define PAIR_COLUMNS "KEY\tTYPE\tREVISION\tVALUE"

static const struct kvctl_command key_commands[] = {
    {.name = "del",
     .arguments = "KEY... | --prefix P | --from A [--to B] | --all",
     .min_arguments = 0,
     .max_arguments = -1,
     .options = KVCTL_OPTIONS(KVCTL_RANGE_OPTIONS, KVCTL_ATOMIC, KVCTL_PREV, KVCTL_YES),
     .writes = true,
     .summary = "delete keys or a range",
     .details = "A range that exceeds the work limit is deleted in pieces, each at its own "
                "revision, unless --atomic is\ngiven. --prev works with keys, not with a range. "
                "Prints the number of deleted keys, which can be 0.\nOn a terminal --all asks "
                "first, unless --yes is given.",
     .example = "kvctl del --prefix user/",
     .run = kvctl_run_del,
     .fill = kvctl_fill_del,
     .print = kvctl_print_deleted},
    {.name = "range",
     .arguments = "[--prefix P | --from A [--to B] | --all]",
     .options = KVCTL_OPTIONS(KVCTL_RANGE_OPTIONS,
                              KVCTL_LIMIT,
                              KVCTL_KEYS_ONLY,
                              KVCTL_COUNT_ONLY,
                              KVCTL_DESC,
                              KVCTL_SORT,
                              KVCTL_AT),
     .columns = PAIR_COLUMNS,
     .summary = "list keys with their values, in order",
     .details = "Without a selection it lists all keys. Text: key, tab, value. All keys are of one "
                "revision. If that\nrevision is compacted while the keys are read, the rest is "
                "read at the newest revision, with a message on\nstandard error. With --at or "
                "--sort-by the command fails with COMPACTED instead.",
     .example = "kvctl range --prefix user/ --limit 10",
     .run = kvctl_run_range},
    {.name = "ls",
     .arguments = "[PREFIX]",
     .options = KVCTL_OPTIONS(
         KVCTL_RANGE_OPTIONS, KVCTL_LIMIT, KVCTL_COUNT_ONLY, KVCTL_DESC, KVCTL_SORT, KVCTL_AT),
     .columns = PAIR_COLUMNS,
     .summary = "list keys without values",
     .details = "PREFIX is the same as --prefix PREFIX.",
     .example = "kvctl ls user/",
     .run = kvctl_run_ls},
    {.name = "keys",
     .arguments = "[PATTERN]",
     .options = KVCTL_OPTIONS(KVCTL_LIMIT, KVCTL_DESC, KVCTL_AT),
     .columns = PAIR_COLUMNS,
     .summary = "list the keys that match a pattern",
     .details = "In PATTERN * is any text, ? one character, [a-z] one of a set, and \\ quotes the "
                "next character. kvctl reads\nall keys that begin with the text before the first "
                "of these, in pages and at one revision.",
     .example = "kvctl keys \"user/*/name\"",
     .run = kvctl_run_keys},
    {.name = "scan",
     .arguments = "[0] [MATCH PATTERN] [COUNT N]",
     .min_arguments = 0,
     .max_arguments = 1,
     .options = KVCTL_OPTIONS(KVCTL_PATTERN, KVCTL_COUNT, KVCTL_AT),
     .columns = PAIR_COLUMNS,
     .summary = "as keys, in the words of redis",
     .details =
         "Lists all keys that match, so it prints no cursor. COUNT and --count have no effect.",
     .example = "kvctl scan 0 MATCH \"user/*\"",
     .run = kvctl_run_scan},
    {.name = "count",
     .arguments = "[--prefix P | --from A [--to B] | --all]",
     .options = KVCTL_OPTIONS(KVCTL_RANGE_OPTIONS, KVCTL_AT),
     .summary = "count keys",
     .example = "kvctl count --prefix user/",
     .run = kvctl_run_count,
     .request = KV__REQUEST__COMMAND_COUNT,
     .fill = fill_count,
     .print = kvctl_show_count},
    {.name = "exists",
     .arguments = "KEY...",
     .options = KVCTL_OPTIONS(KVCTL_AT),
     .columns = "KEY\tEXISTS",
     .summary = "check which keys exist",
     .details = "The exit code is 2 if a key is missing.",
     .example = "kvctl exists greeting color",
     .request = KV__REQUEST__COMMAND_EXISTS,
     .fields = "keys",
     .print = print_exists},
    {.name = "type",
     .arguments = "KEY",
     .options = KVCTL_OPTIONS(KVCTL_AT),
     .summary = "print the type of a key",
     .details = "Prints none if the key does not exist.",
     .example = "kvctl type greeting",
     .request = KV__REQUEST__COMMAND_TYPE,
     .fields = "key",
     .print = print_type},
    {.name = "rename",
     .arguments = "KEY NEWKEY",
     .options = KVCTL_OPTIONS(KVCTL_NX),
     .summary = "rename a key",
     .details = "An existing NEWKEY is overwritten; with --nx the command fails with exit code 2.",
     .example = "kvctl rename draft article",
     .request = KV__REQUEST__COMMAND_RENAME,
     .fields = "key to",
     .print = kvctl_show_done},
    {.name = "copy",
     .arguments = "KEY NEWKEY",
     .options = KVCTL_OPTIONS(KVCTL_NX, KVCTL_KEEP),
     .summary = "copy a key with its content",
     .details = "An existing NEWKEY is overwritten; with --nx the command fails with exit code 2.",
     .example = "kvctl copy article article:backup",
     .request = KV__REQUEST__COMMAND_COPY,
     .fields = "key to keep_life=--keep",
     .print = kvctl_show_done},
    {.name = "dump",
     .arguments = "KEY",
     .summary = "print what a key of any type holds, as one word for restore",
     .details = "The word is base64. It has no expiry, lease or flags of the key.",
     .example = "kvctl dump article",
     .request = KV__REQUEST__COMMAND_DUMP,
     .fields = "key",
     .print = print_dump},
    {.name = "restore",
     .arguments = "KEY DUMP",
     .options = KVCTL_OPTIONS(KVCTL_NX, KVCTL_TTL),
     .summary = "set a key to what dump has printed",
     .details = "DUMP may be - (standard input) or @FILE. A backup of a cluster is restored by "
                "`kvd restore`.",
     .example = "kvctl restore greeting CAESAmhp --ttl 1h",
     .request = KV__REQUEST__COMMAND_RESTORE,
     .fields = "key",
     .fill = fill_restore,
     .print = kvctl_show_done},
    {.name = "size",
     .arguments = "KEY",
     .summary = "print the bytes that a key and its content take",
     .example = "kvctl size article",
     .request = KV__REQUEST__COMMAND_KEY_SIZE,
     .fields = "key",
     .print = kvctl_show_count},
    {.name = "usage",
     .arguments = "[PREFIX]",
     .options = KVCTL_OPTIONS(KVCTL_IS_PREFIX, KVCTL_LIMIT),
     .summary = "show the largest keys and prefixes",
     .details =
         "Sums the sizes of all keys, or of those that begin with PREFIX, and fetches no value. "
         "A listed prefix ends at\nthe next / : . or |; give it as PREFIX to look into it. "
         "Each list has 10 rows, or --limit. Keys that the user\nmay not read are left out.",
     .example = "kvctl usage session: --limit 20",
     .run = kvctl_run_usage},
    {.name = "randomkey",
     .arguments = "",
     .options = KVCTL_OPTIONS(KVCTL_PREFIX, KVCTL_FROM, KVCTL_TO),
     .summary = "print a random key",
     .details = "Prints (nil) with exit code 2 if there is no key.",
     .example = "kvctl randomkey --prefix user:",
     .request = KV__REQUEST__COMMAND_KEY_RANDOM,
     .fill = fill_randomkey,
     .print = print_randomkey},
    {.name = "touch",
     .arguments = "KEY...",
     .summary = "raise the version of keys",
     .details = "Prints the number of keys that exist.",
     .example = "kvctl touch article",
     .request = KV__REQUEST__COMMAND_TOUCH,
     .fields = "keys",
     .print = kvctl_show_count},
    {.name = "history",
     .arguments = "KEY",
     .options = KVCTL_OPTIONS(KVCTL_FROM_REVISION, KVCTL_TO_REVISION, KVCTL_LIMIT, KVCTL_DESC),
     .columns = "REVISION\tVERSION\tTYPE\tVALUE",
     .screen_columns = "REVISION\tTIME\tVERSION\tTYPE\tVALUE",
     .summary = "print the versions of a key that are still kept",
     .details =
         "Text: revision, version, type, value; (deleted) for a deletion. JSON, and a terminal "
         "without -o text, also\nget the time, in UTC. The content of a collection is not printed: "
         "read it with --at REVISION.\nIf the history is cut, standard error says so, or JSON has "
         "oldest_revision.",
     .example = "kvctl history greeting --desc --limit 3",
     .request = KV__REQUEST__COMMAND_KEY_HISTORY,
     .fields = "key from_revision=--from-rev to_revision=--to-rev",
     .print = print_history},
    {.name = "compact",
     .arguments = "REVISION",
     .summary = "delete the history before a revision",
     .details = "Prints the oldest revision that can still be read. A future revision is an error.",
     .example = "kvctl compact 1000",
     .request = KV__REQUEST__COMMAND_COMPACT,
     .fields = "revision",
     .print = print_compact},
    {.name = "digest",
     .arguments = "[--prefix P | --from A [--to B] | --all]",
     .options = KVCTL_OPTIONS(KVCTL_RANGE_OPTIONS, KVCTL_AT),
     .summary = "print a hash of keys, equal on all nodes",
     .details = "Text: hash, number of keys, revision. With --serializable the node that is asked "
                "answers from its\nown state.",
     .example = "kvctl digest --prefix config/",
     .request = KV__REQUEST__COMMAND_DIGEST,
     .fill = fill_digest,
     .print = print_digest},
    {.name = "txn",
     .arguments = "[FILE]",
     .options = KVCTL_OPTIONS(KVCTL_EACH_ALONE, KVCTL_REPLY_LIMIT),
     .writes = true,
     .summary = "run a transaction from standard input or a file",
     .details =
         "One line each: first the compares, then the operations, which are commands of kvctl:\n\n "
         " if counter account:1 >= 100     # all compares must be true\n  if absent frozen:1\n  "
         "then\n  incrby account:1 -100\n  incrby account:2 100\n  else\n  incrby refused "
         "1\n\nCompares: value KEY OP V, version KEY OP N, created KEY OP REVISION, modified KEY "
         "OP REVISION,\ntype KEY OP TYPE, exists KEY, absent KEY, counter KEY OP N, field KEY NAME "
         "OP V,\nmember KEY M, not-member KEY M, score KEY M OP S; OP: = != < <= > >=. Instead of "
         "KEY:\n--prefix P, --from A [--to B] or --all, which must be true for each key. `begin` "
         "and `end` on\nlines of their own enclose an inner transaction. Words are quoted as in "
         "`kvctl shell`.\nJSON: "
         "{\"if\":[[\"counter\",\"account:1\",\">=\",100]],\"then\":[[\"incrby\",\"account:1\",-"
         "100]],\"else\":[]}.\nThe exit code is 0 if all compares were true, and 2 if not: then "
         "`else` ran.",
     .example = "kvctl txn transfer.txn",
     .run = kvctl_run_txn},
};
const struct kvctl_group kvctl_key_group = KVCTL_GROUP("keyspace", "keys", key_commands);
