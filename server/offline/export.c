#include "server/offline/export.h"

#include "common/text/json_records.h"
#include "proto/bytes.h"
#include "raft/io/disk_posix.h"
#include "raft/members/meta.h"
#include "server/machine/commands/shards/slots.h"
#include "server/machine/machine.h"
#include "server/machine/rdb_export.h"
#include "server/machine/state/internal.h"
#include "server/offline/backup.h"
#include "server/offline/read_only.h"
#include "server/offline/state.h"

#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <time.h>

static const char usage[] =
    "Usage: kvd export FILE|DIR [--prefix P] [--rdb] [--rdb-target any|older|redis|valkey]\n\n"
    "Prints the keys of a backup, or of the data directory of a node that has stopped, as lines "
    "that\n"
    "`kvctl import --lines` reads. It needs as much memory as the node, and changes no "
    "file.\n\n"
    "With --rdb it prints an RDB file for both Redis and Valkey, which lacks the TTLs of hash\n"
    "fields. The targets redis and valkey have them. The target older is for servers before Redis\n"
    "8.8 and Valkey 9.1, which read some streams differently. Standard error names what is left\n"
    "out. With --prefix the file has only those keys, and no function library.\n\n"
    "JSON documents are strings in the file. For a server with the JSON module, add +json to the\n"
    "target, as in redis+json.\n\n"
    "Exit codes: 0 done; 1 usage; 2 it cannot be read or written; 3 the node is running; 4 it "
    "needs "
    "a newer\n"
    "kvd; 5 damaged.\n";

struct export
{
    struct kv_machine *machine;
    struct kv_json_writer out;
    uint64_t n_keys;
    uint64_t n_left_out; /* rate limiters of leases: nobody can tell how full they are */
    uint8_t key[KV_LONG_KEY_BYTES_MAX + 1]; /* the present one; then where the next one begins */
    size_t key_size;
    struct kv_key_attributes attributes;
    const char *type; /* of a collection, such as "$hash" */
    bool is_mapping;
    size_t line_bytes; /* of elements on the present line */
    uint8_t cursor[KV_ELEMENT_CURSOR_BYTES_MAX];
    size_t cursor_size;
    uint64_t offset; /* in a long string, after the last piece */
    bool has_more;   /* elements, or keys */
};

/* ---------------------------------------------------------------- lines of collections */

static void begin_line(struct export *export)
{
    kv_records_begin_line(&export->out, kv_slice_of(export->key, export->key_size));
    kv_json_begin_object(&export->out, NULL);
    (export->is_mapping ? kv_json_begin_object : kv_json_begin_array)(&export->out, export->type);
    export->line_bytes = 0;
}

static void end_line(struct export *export, bool has_more)
{
    (export->is_mapping ? kv_json_end_object : kv_json_end_array)(&export->out);
    kv_records_put_attributes(&export->out, &export->attributes);
    kv_json_end_object(&export->out);
    kv_records_end_line(&export->out, has_more);
}

static void begin_element(struct export *export, size_t bytes)
{
    if (export->line_bytes >= KV_RECORDS_LINE_BYTES) {
        end_line(export, true);
        begin_line(export);
    }
    export->line_bytes += bytes;
}

/* ---------------------------------------------------------------- elements */

static void note_cursor(struct export *export, bool more, ProtobufCBinaryData cursor)
{
    export->has_more = more && cursor.len <= sizeof export->cursor;
    if (export->has_more && cursor.len > 0) {
        memcpy(export->cursor, cursor.data, cursor.len);
        export->cursor_size = cursor.len;
    }
}

static void put_field(struct export *export, const Kv__HashField *field)
{
    begin_element(export, field->name.len + field->value.len);
    kv_records_put_name(&export->out, kv_slice_of_proto(field->name));
    kv_records_put_field(&export->out, kv_slice_of_proto(field->value), (int64_t)field->ttl_ms);
}

static void put_score(struct export *export, const Kv__ZSetMember *member)
{
    char score[32];

    snprintf(score, sizeof score, "%.17g", member->score);
    begin_element(export, member->member.len);
    kv_records_put_name(&export->out, kv_slice_of_proto(member->member));
    kv_records_put_score(&export->out, score);
}

static void put_pieces(struct export *export, const Kv__GetRangeResult *result)
{
    char digits[KV_RECORDS_OFFSET_DIGITS];

    for (size_t i = 0; i < result->n_pieces; i++) {
        begin_element(export, sizeof digits + result->pieces[i].len);
        kv_records_put_name(&export->out, kv_records_piece_name(result->offsets[i], digits));
        kv_records_put_bytes(&export->out, NULL, kv_slice_of_proto(result->pieces[i]));
        export->offset = result->offsets[i] + result->pieces[i].len;
    }
    export->has_more = result->n_pieces > 0;
}

static void on_elements(void *arg, Kv__Reply *reply)
{
    struct export *export = arg;
    const Kv__ElementsResult *elements = NULL;

    export->has_more = false;
    if (reply->result_case == KV__REPLY__RESULT_HASH_SCAN) {
        for (size_t i = 0; i < reply->hash_scan->n_fields; i++) {
            put_field(export, reply->hash_scan->fields[i]);
        }
        note_cursor(export, reply->hash_scan->more, reply->hash_scan->cursor);
    } else if (reply->result_case == KV__REPLY__RESULT_ZSET_RANGE) {
        for (size_t i = 0; i < reply->zset_range->n_members; i++) {
            put_score(export, reply->zset_range->members[i]);
        }
        export->has_more = reply->zset_range->more;
    } else if (reply->result_case == KV__REPLY__RESULT_SET_MEMBERS) {
        elements = reply->set_members;
        note_cursor(export, elements->more, elements->cursor);
    } else if (reply->result_case == KV__REPLY__RESULT_LIST_RANGE) {
        elements = reply->list_range;
        export->has_more = elements->n_elements > 0;
    } else if (reply->result_case == KV__REPLY__RESULT_GET_RANGE) {
        put_pieces(export, reply->get_range);
    }
    for (size_t i = 0; elements && i < elements->n_elements; i++) {
        begin_element(export, elements->elements[i].len);
        kv_records_put_bytes(&export->out, NULL, kv_slice_of_proto(elements->elements[i]));
    }
}

enum { PAGE = 1000 };

/* The page that begins with the n-th element, or behind the cursor. */
static void read_page(struct export *export, Kv__Type type, uint64_t n)
{
    const ProtobufCBinaryData key = {export->key_size, export->key};
    const ProtobufCBinaryData cursor = {export->cursor_size, export->cursor};
    Kv__Request request = KV__REQUEST__INIT;
    Kv__HashScan hash = KV__HASH_SCAN__INIT;
    Kv__SetMembers set = KV__SET_MEMBERS__INIT;
    Kv__ZSetSpan span = KV__ZSET_SPAN__INIT;
    Kv__ZSetSpan__Ranks ranks = KV__ZSET_SPAN__RANKS__INIT;
    Kv__ZSetRange zset = KV__ZSET_RANGE__INIT;
    Kv__ListRange list = KV__LIST_RANGE__INIT;
    Kv__GetRange string = KV__GET_RANGE__INIT;

    string.first = (int64_t) export->offset;
    string.last = -1;
    string.skip_holes = true;
    string.key = hash.key = set.key = zset.key = list.key = key;
    hash.cursor = set.cursor = cursor;
    hash.limit = set.limit = zset.limit = PAGE;
    ranks.first = list.first = (int64_t)n;
    ranks.last = -1;
    list.last = (int64_t)n + PAGE - 1;
    span.span_case = KV__ZSET_SPAN__SPAN_RANKS;
    span.ranks = &ranks;
    zset.span = &span;
    if (type == KV__TYPE__TYPE_HASH) {
        request.command_case = KV__REQUEST__COMMAND_HASH_SCAN;
        request.hash_scan = &hash;
    } else if (type == KV__TYPE__TYPE_SET) {
        request.command_case = KV__REQUEST__COMMAND_SET_MEMBERS;
        request.set_members = &set;
    } else if (type == KV__TYPE__TYPE_ZSET) {
        request.command_case = KV__REQUEST__COMMAND_ZSET_RANGE;
        request.zset_range = &zset;
    } else if (type == KV__TYPE__TYPE_STRING) {
        request.command_case = KV__REQUEST__COMMAND_GET_RANGE;
        request.get_range = &string;
    } else {
        request.command_case = KV__REQUEST__COMMAND_LIST_RANGE;
        request.list_range = &list;
    }
    request.identity = KV_IDENTITY_ADMINISTRATOR;
    kv_machine_read(export->machine, &request, on_elements, export);
}

static void put_collection(struct export *export, Kv__Type type)
{
    export->type = type == KV__TYPE__TYPE_HASH     ? "$hash"
                   : type == KV__TYPE__TYPE_ZSET   ? "$zset"
                   : type == KV__TYPE__TYPE_SET    ? "$set"
                   : type == KV__TYPE__TYPE_STRING ? "$pieces"
                                                   : "$list";
    export->is_mapping = type != KV__TYPE__TYPE_SET && type != KV__TYPE__TYPE_LIST;
    export->offset = 0;
    export->cursor_size = 0;
    export->has_more = true;
    begin_line(export);
    for (uint64_t n = 0; export->has_more; n += PAGE) {
        read_page(export, type, n);
    }
    end_line(export, false);
}

/* ---------------------------------------------------------------- streams */

/* Of a record in a stream's array, besides its names and values. */
enum { RECORD_BYTES = 96 };

static void put_id(struct export *export, const char *name, const Kv__StreamId *id)
{
    kv_records_put_id(&export->out, name, id->ms, id->sequence);
}

static void put_entry(struct export *export, const Kv__StreamEntry *entry)
{
    begin_element(export, RECORD_BYTES + kv__stream_entry__get_packed_size(entry));
    kv_json_begin_object(&export->out, NULL);
    put_id(export, "id", entry->id);
    kv_json_begin_array(&export->out, "pairs");
    for (size_t i = 0; i < entry->n_pairs; i++) {
        kv_records_put_bytes(&export->out, NULL, kv_slice_of_proto(entry->pairs[i]));
    }
    kv_json_end_array(&export->out);
    kv_json_end_object(&export->out);
}

/* `consumer` may be NULL. */
static void begin_of_group(struct export *export,
                           const Kv__StreamGroup *group,
                           const ProtobufCBinaryData *consumer)
{
    begin_element(export, RECORD_BYTES + group->name.len + (consumer ? consumer->len : 0));
    kv_json_begin_object(&export->out, NULL);
    kv_records_put_bytes(&export->out, "group", kv_slice_of_proto(group->name));
    if (consumer) {
        kv_records_put_bytes(&export->out, "consumer", kv_slice_of_proto(*consumer));
    }
}

static void put_group(struct export *export, const Kv__StreamGroup *group, bool is_first_part)
{
    struct kv_json_writer *out = &export->out;

    if (is_first_part) {
        begin_of_group(export, group, NULL);
        put_id(export, "last_id", group->last_id);
        kv_json_put_int(out, "entries_read", group->entries_read);
        kv_json_end_object(out);
    }
    for (size_t i = 0; i < group->n_consumers; i++) {
        const Kv__StreamConsumer *consumer = group->consumers[i];

        begin_of_group(export, group, &consumer->name);
        kv_json_put_int(out, "seen_ms", consumer->seen_ms);
        kv_json_put_int(out, "active_ms", consumer->active_ms);
        kv_json_end_object(out);
    }
    for (size_t i = 0; i < group->n_pending; i++) {
        const Kv__StreamPending *pending = group->pending[i];

        begin_of_group(export, group, &pending->consumer);
        put_id(export, "id", pending->id);
        kv_json_put_int(out, "delivered_ms", pending->delivered_ms);
        kv_json_put_uint(out, "deliveries", pending->deliveries);
        kv_json_end_object(out);
    }
}

struct stream_export {
    struct export *export;
    uint8_t group[KV_STREAM_NAME_BYTES_MAX]; /* the last one, which may go on in the next piece */
    size_t group_size;
    bool has_group;
};

static void on_stream_piece(void *arg, Kv__Reply *reply)
{
    struct stream_export *stream = arg;
    struct export *export = stream->export;
    const Kv__StreamContent *content;

    export->has_more = false;
    if (reply->result_case != KV__REPLY__RESULT_STREAM_DUMP) {
        return;
    }
    content = reply->stream_dump->content;
    if (export->cursor_size == 0) {
        begin_element(export, RECORD_BYTES);
        kv_json_begin_object(&export->out, NULL);
        put_id(export, "last_id", content->last_id);
        put_id(export, "max_deleted_id", content->max_deleted_id);
        kv_json_put_uint(&export->out, "entries_added", content->entries_added);
        kv_json_end_object(&export->out);
    }
    for (size_t i = 0; i < content->n_entries; i++) {
        put_entry(export, content->entries[i]);
    }
    for (size_t i = 0; i < content->n_groups; i++) {
        const struct kv_slice name = kv_slice_of_proto(content->groups[i]->name);

        put_group(export,
                  content->groups[i],
                  !stream->has_group ||
                      !kv_slice_equal(name, kv_slice_of(stream->group, stream->group_size)));
        memcpy(stream->group, name.data, name.size);
        stream->group_size = name.size;
        stream->has_group = true;
    }
    note_cursor(export, reply->stream_dump->more, reply->stream_dump->cursor);
}

static void put_stream(struct export *export)
{
    struct stream_export stream = {.export = export};
    Kv__Request request = KV__REQUEST__INIT;
    Kv__StreamDump dump = KV__STREAM_DUMP__INIT;

    dump.key = (ProtobufCBinaryData){export->key_size, export->key};
    dump.limit = PAGE;
    request.command_case = KV__REQUEST__COMMAND_STREAM_DUMP;
    request.stream_dump = &dump;
    request.identity = KV_IDENTITY_ADMINISTRATOR;
    export->type = "$stream";
    export->is_mapping = false;
    export->cursor_size = 0;
    begin_line(export);
    do {
        dump.cursor = (ProtobufCBinaryData){export->cursor_size, export->cursor};
        kv_machine_read(export->machine, &request, on_stream_piece, &stream);
    } while (export->has_more);
    end_line(export, false);
}

/* ---------------------------------------------------------------- keys */

static void put_counter(struct export *export, struct kv_slice key, int64_t counter)
{
    kv_records_begin_line(&export->out, key);
    kv_json_begin_object(&export->out, NULL);
    kv_json_put_int(&export->out, "$counter", counter);
    kv_records_put_attributes(&export->out, &export->attributes);
    kv_json_end_object(&export->out);
    kv_records_end_line(&export->out, false);
}

struct found {
    struct export *export;
    struct kv_slice prefix;
    Kv__Type type;     /* NONE: no key was found */
    bool has_elements; /* a collection or a long string */
    bool has_skipped;  /* only hidden keys were seen, up to export->key */
};

static void on_key(void *arg, Kv__Reply *reply)
{
    struct found *found = arg;
    struct export *export = found->export;
    const int64_t now_ms = kv_machine_cluster_time_ms(export->machine);
    const Kv__KeyValue *kv;

    found->type = KV__TYPE__TYPE_NONE;
    if (reply->result_case != KV__REPLY__RESULT_RANGE) {
        return;
    }
    if (reply->range->n_kvs == 0) {
        found->has_skipped = reply->range->more;
        if (found->has_skipped) {
            export->key_size = reply->range->cursor.len;
            memmove(export->key, reply->range->cursor.data, export->key_size);
        }
        return;
    }
    kv = reply->range->kvs[0];
    if (kv->key.len < found->prefix.size ||
        memcmp(kv->key.data, found->prefix.data, found->prefix.size) != 0) {
        return;
    }
    memcpy(export->key, kv->key.data, kv->key.len);
    export->key_size = kv->key.len;
    export->attributes.ttl_ms = kv->expires_at_ms == 0       ? 0
                                : kv->expires_at_ms > now_ms ? kv->expires_at_ms - now_ms
                                                             : 1;
    export->attributes.flags = kv->flags;
    found->type = kv->type;
    found->has_elements = kv->elements > 0;
    if (kv->type == KV__TYPE__TYPE_STRING && !found->has_elements) {
        kv_records_put_string(&export->out,
                              kv_slice_of_proto(kv->key),
                              kv_slice_of_proto(kv->value),
                              &export->attributes);
    } else if (kv->type == KV__TYPE__TYPE_COUNTER) {
        put_counter(export, kv_slice_of_proto(kv->key), kv->counter);
    } else if (kv->type == KV__TYPE__TYPE_LIMITER && kv->expires_at_ms == 0) {
        export->n_left_out++;
    } else if (kv->type == KV__TYPE__TYPE_LIMITER) {
        kv_records_put_limiter(&export->out, kv_slice_of_proto(kv->key), export->attributes.ttl_ms);
        export->n_keys++;
    }
}

/* Prints the first key that is not before export->key. False: there is no further one. */
static bool put_next(struct export *export, struct kv_slice prefix)
{
    struct found found = {.export = export, .prefix = prefix};
    Kv__Request request = KV__REQUEST__INIT;
    Kv__Range range = KV__RANGE__INIT;
    Kv__KeyRange keys = KV__KEY_RANGE__INIT;

    keys.start = (ProtobufCBinaryData){export->key_size, export->key};
    keys.special =
        export->key_size > 0 ? KV__KEY_RANGE__SPECIAL__FROM_KEY : KV__KEY_RANGE__SPECIAL__ALL;
    keys.served_slots = kv_machine_shards(export->machine) != NULL;
    range.range = &keys;
    range.limit = 1;
    request.command_case = KV__REQUEST__COMMAND_RANGE;
    request.range = &range;
    request.identity = KV_IDENTITY_ADMINISTRATOR;
    kv_machine_read(export->machine, &request, on_key, &found);
    if (found.type != KV__TYPE__TYPE_NONE && found.type != KV__TYPE__TYPE_LIMITER) {
        export->n_keys++;
        if (found.type == KV__TYPE__TYPE_STREAM) {
            put_stream(export);
        } else if (found.has_elements) {
            put_collection(export, found.type);
        }
    }
    export->key[export->key_size++] = 0; /* the least key after it */
    return found.type != KV__TYPE__TYPE_NONE || found.has_skipped;
}

/* ---------------------------------------------------------------- libraries */

static void
list_libraries(struct kv_machine *machine, struct kv_slice name, kv_machine_reply_fn fn, void *arg)
{
    Kv__LibraryList list = KV__LIBRARY_LIST__INIT;
    Kv__Request request = KV__REQUEST__INIT;

    list.pattern = kv_proto_of_slice(name);
    list.with_text = name.size > 0;
    request.command_case = KV__REQUEST__COMMAND_LIBRARY_LIST;
    request.library_list = &list;
    request.identity = KV_IDENTITY_ADMINISTRATOR;
    kv_machine_read(machine, &request, fn, arg);
}

struct libraries {
    struct kv_json_writer *out;
    struct kv_buf names; /* each with a null byte after it */
    const char *name;    /* that is being read */
    bool has_failed;
};

/* Machines before version 10 answer UNSUPPORTED. */
static void on_library_names(void *arg, Kv__Reply *reply)
{
    struct libraries *libraries = arg;

    libraries->has_failed = reply->code != KV__CODE__OK && reply->code != KV__CODE__UNSUPPORTED;
    for (size_t i = 0; reply->code == KV__CODE__OK && i < reply->library_list->n_libraries; i++) {
        const ProtobufCBinaryData name = reply->library_list->libraries[i]->name;

        libraries->has_failed |= kv_buf_append(&libraries->names, name.data, name.len) != 0 ||
                                 kv_buf_append(&libraries->names, "", 1) != 0;
    }
}

static void on_library(void *arg, Kv__Reply *reply)
{
    struct libraries *libraries = arg;

    libraries->has_failed = reply->code != KV__CODE__OK;
    for (size_t i = 0; reply->code == KV__CODE__OK && i < reply->library_list->n_libraries; i++) {
        const Kv__Library *library = reply->library_list->libraries[i];

        if (kv_slice_equal(kv_slice_of_proto(library->name), kv_slice_str(libraries->name))) {
            kv_records_put_library(libraries->out, kv_slice_of_proto(library->text));
        }
    }
}

/* Writes the first line, and the libraries if they are wanted. False: one of them cannot be read.
 */
static bool put_head(struct export *export, bool with_libraries)
{
    struct kv_machine *machine = export->machine;
    struct libraries libraries = {.out = &export->out};

    kv_buf_init(&libraries.names, KV_LUA_STORED_BYTES_MAX);
    if (with_libraries) {
        list_libraries(machine, kv_slice_str(""), on_library_names, &libraries);
    }
    kv_records_put_first(&export->out, kv_machine_revision(machine), libraries.names.size > 0);
    for (size_t at = 0; at < libraries.names.size && !libraries.has_failed;
         at += strlen(libraries.name) + 1) {
        libraries.name = (const char *)libraries.names.data + at;
        list_libraries(machine, kv_slice_str(libraries.name), on_library, &libraries);
    }
    kv_buf_deinit(&libraries.names);
    return !libraries.has_failed;
}

/* ---------------------------------------------------------------- all of it */

/* A replaced shard may have acknowledged writes that its successor lacks. */
static void show_replaced_keys(struct kv_shards *shards)
{
    struct kv_shard_table *table = kv_shard_table_copy(shards->table);

    table->needs_repair = table->is_replaced = false;
    kv_shards_commit(shards, table);
    (void)fprintf(stderr, "kvd export: this shard was replaced; these are its last keys\n");
}

/* The keys of a fenced slot may be in no shard's export. */
static int check_shard(struct kv_machine *machine, struct kv_error *ret_error)
{
    const struct kv_shards *shards = kv_machine_shards(machine);
    const uint64_t n_fenced = shards ? shards->by_state[KV__SLOT_STATE__SLOT_FENCED].keys : 0;

    if (shards && shards->table->is_replaced) {
        show_replaced_keys(machine->store.shards);
    } else if (shards && shards->table->needs_repair) {
        return kv_error_set(
            ret_error,
            KV_CONDITION_FAILED,
            "shard %" PRIu32
            " was restored, and serves no key: export its backup, or run kvctl shard repair first",
            shards->table->number);
    }
    kv_state_print_shard(machine, "kvd export: ", stderr);
    if (n_fenced > 0) {
        (void)fprintf(stderr,
                      "kvd export: left out %" PRIu64
                      " keys of fenced slots: export the target after the move has ended\n",
                      n_fenced);
    }
    return 0;
}

static int export_all(struct kv_machine *machine, const char *prefix, struct kv_error *ret_error)
{
    struct export *export = calloc(1, sizeof *export);
    int status = 0;

    if (!export) {
        return kv_error_set(ret_error, KV_NO_MEMORY, "no memory");
    }
    export->machine = machine;
    export->out = (struct kv_json_writer){.file = stdout, .escapes = KV_JSON_BY_NUMBER};
    export->key_size = strlen(prefix);
    memcpy(export->key, prefix, export->key_size);
    if (!put_head(export, prefix[0] == '\0')) {
        free(export);
        return kv_error_set(ret_error, KV_TOO_LARGE, "a library of functions exceeds reply-limit");
    }
    while (put_next(export, kv_slice_str(prefix)) && !ferror(stdout)) {
    }
    kv_records_put_last(&export->out, export->n_keys);
    if (fflush(stdout) != 0 || ferror(stdout)) {
        status = kv_error_set(ret_error, KV_IO, "cannot write the output");
    } else if (export->n_left_out > 0) {
        fprintf(stderr,
                "kvd export: left out %" PRIu64 " rate limiters of leases: their state cannot be "
                "read\n",
                export->n_left_out);
    }
    free(export);
    return status;
}

/* ---------------------------------------------------------------- as an RDB file */

static int
print_pieces(struct kv_rdb_export *rdb, struct kv_machine *machine, struct kv_error *ret_error)
{
    struct kv_buf piece;
    int status = 0;

    kv_buf_init(&piece, KV_NET_ANSWER_BYTES_MAX);
    while (status == 0 && !kv_rdb_export_report(rdb)->is_complete) {
        kv_buf_clear(&piece);
        status = kv_rdb_export_next(rdb, machine, &piece, ret_error);
        if (status == 0 &&
            (fwrite(piece.data, 1, piece.size, stdout) != piece.size || fflush(stdout) != 0)) {
            status = kv_error_set(ret_error, KV_IO, "cannot write the output");
        }
    }
    kv_buf_deinit(&piece);
    return status;
}

static int export_rdb(struct kv_machine *machine,
                      const char *prefix,
                      enum kv_rdb_target target,
                      bool has_json,
                      struct kv_error *ret_error)
{
    const struct kv_rdb_export_options options = {.target = target,
                                                  .has_json = has_json,
                                                  .prefix = kv_slice_str(prefix),
                                                  .unix_ms = (uint64_t)time(NULL) * 1000};
    const struct kv_rdb_export_report *report;
    struct kv_rdb_export *rdb;
    int status = kv_rdb_export_open(&options, &rdb);

    if (status != 0) {
        return kv_error_set(ret_error, status, "no memory");
    }
    status = print_pieces(rdb, machine, ret_error);
    report = kv_rdb_export_report(rdb);
    if (status == 0 && report->left_out[0]) {
        (void)fprintf(stderr,
                      "kvd export: left out %s%s\n",
                      report->left_out,
                      report->needs_target ? ". --rdb-target chooses a format" : "");
    }
    kv_rdb_export_close(rdb);
    return status;
}

/* ---------------------------------------------------------------- where they are */

static int
load_directory(const char *path, struct kv_machine **ret_machine, struct kv_error *ret_error)
{
    struct kv_stopped_node *node = calloc(1, sizeof *node);
    struct kv_disk_posix *posix = NULL;
    struct kv_read_only view = {.lock = -1};
    struct kv_disk disk;
    int status;

    if (!node) {
        (void)kv_error_set(ret_error, KV_NO_MEMORY, "no memory");
        return KV_NO_MEMORY;
    }
    status = kv_disk_posix_open(path, &posix, ret_error);
    if (status == 0) {
        disk = kv_read_only_init(&view, kv_disk_posix_disk(posix));
        status = kv_meta_lock(&disk, ret_error);
    }
    if (status == 0) {
        status = kv_stopped_node_read(&disk, true, node, ret_error);
    }
    if (status == 0) {
        *ret_machine = node->machine;
    }
    kv_read_only_deinit(&view);
    kv_disk_posix_close(posix);
    free(node);
    return status;
}

static int load(const char *path, struct kv_machine **ret_machine, struct kv_error *ret_error)
{
    struct kv_backup *backup = NULL;
    struct stat what;
    int status;

    if (stat(path, &what) == 0 && S_ISDIR(what.st_mode)) {
        return load_directory(path, ret_machine, ret_error);
    }
    status = kv_backup_open(path, &backup, ret_error);
    if (status == 0) {
        status = kv_backup_load(backup, ret_machine, ret_error);
    }
    kv_backup_close(backup);
    return status;
}

int kv_export_main(int argc, char *const *argv)
{
    const char *path = NULL, *prefix = "", *target_name = NULL;
    enum kv_rdb_target target = KV_RDB_FOR_ANY;
    bool has_json = false;
    struct kv_machine *machine = NULL;
    struct kv_error error = {0};
    int status;

    for (int i = 0; i < argc; i++) {
        const char *value = kv_offline_option(argc, argv, &i, "prefix");

        if (value) {
            prefix = value;
        } else if ((value = kv_offline_option(argc, argv, &i, "rdb-target"))) {
            target_name = value;
        } else if (strcmp(argv[i], "--rdb") == 0) {
            target_name = target_name ? target_name : "any";
        } else if (strcmp(argv[i], "--help") == 0) {
            fputs(usage, stdout);
            return 0;
        } else if (path || argv[i][0] == '-') {
            path = NULL;
            break;
        } else {
            path = argv[i];
        }
    }
    if (!path || strlen(prefix) > KV_LONG_KEY_BYTES_MAX ||
        (target_name && !kv_rdb_parse_target(kv_slice_str(target_name), &target, &has_json))) {
        fputs(usage, stderr);
        return kv_offline_exit_code(KV_INVALID);
    }
    status = load(path, &machine, &error);
    status = status ? status : check_shard(machine, &error);
    if (status == 0) {
        status = target_name ? export_rdb(machine, prefix, target, has_json, &error)
                             : export_all(machine, prefix, &error);
    }
    kv_machine_close(machine);
    if (status != 0) {
        fprintf(stderr, "kvd export: %s\n", error.message);
    }
    return kv_offline_exit_code(status);
}
