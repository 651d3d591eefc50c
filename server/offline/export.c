/* The notation is that of `kvctl export --lines` (client/kvctl/config/lines.c). */
#include "server/offline/export.h"

#include "common/text/base64.h"
#include "common/text/text.h"
#include "raft/io/disk_posix.h"
#include "raft/members/meta.h"
#include "server/machine/machine.h"
#include "server/offline/backup.h"
#include "server/offline/read_only.h"
#include "server/offline/state.h"

#include <inttypes.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>

static const char usage[] =
    "Usage: kvd export FILE|DIR [--prefix P]\n\n"
    "Prints the keys of a backup, or of the data directory of a node that has stopped, as lines "
    "that\n"
    "`kvctl import --lines` reads. It needs as much memory as the node, and changes no "
    "file.\n\n"
    "Exit codes: 0 done; 1 usage; 2 it cannot be read or written; 3 the node is running; 4 it "
    "needs "
    "a newer\n"
    "kvd; 5 damaged.\n";

/* Of a value on one line; the rest follows on lines of its own. Base64 of so many has no padding.
 */
enum { LINE_BYTES = 3 * 349525 };

struct export
{
    struct kv_machine *machine;
    FILE *out;
    uint64_t n_keys;
    uint64_t n_left_out; /* rate limiters of leases: nobody can tell how full they are */
    uint8_t key[KV_KEY_BYTES_MAX + 1]; /* the present one; then where the next one begins */
    size_t key_size;
    const char *open; /* what begins its value, and ends it */
    char close;
    uint64_t ttl_ms;
    uint64_t flags;
    size_t line_bytes; /* of elements on the present line */
    bool is_first;     /* no element is there yet */
    uint8_t cursor[KV_KEY_BYTES_MAX + 64];
    size_t cursor_size;
    bool has_more; /* elements, or keys */
};

/* ---------------------------------------------------------------- JSON */

static bool is_text(struct kv_slice bytes)
{
    for (size_t i = 0; i < bytes.size;) {
        size_t length = kv_utf8_length(bytes.data + i, bytes.size - i);

        if (length == 0 || bytes.data[i] == 0) {
            return false;
        }
        i += length;
    }
    return true;
}

static void put_text(FILE *out, struct kv_slice text)
{
    fputc('"', out);
    for (size_t i = 0; i < text.size; i++) {
        const uint8_t c = text.data[i];
        const size_t control = kv_utf8_control(text.data + i, text.size - i);

        if (c == '"' || c == '\\') {
            fputc('\\', out);
            fputc(c, out);
        } else if (control > 0) {
            fprintf(out, "\\u%04" PRIx32, kv_utf8_get(text.data + i, control));
            i += control - 1;
        } else {
            fputc(c, out);
        }
    }
    fputc('"', out);
}

static void put_base64(FILE *out, struct kv_slice bytes)
{
    enum { PIECE_BYTES = 3 * 256 };
    char text[PIECE_BYTES / 3 * 4];

    for (size_t i = 0; i < bytes.size; i += PIECE_BYTES) {
        const size_t n = bytes.size - i < PIECE_BYTES ? bytes.size - i : PIECE_BYTES;

        fwrite(text,
               1,
               kv_base64_encode(kv_slice_of(bytes.data + i, n), KV_BASE64_STANDARD, text),
               out);
    }
}

/* Keys, fields and members of sorted sets. */
static void put_name(FILE *out, struct kv_slice name)
{
    if (is_text(name) && name.size > 0 && name.data[0] != '$') {
        put_text(out, name);
        return;
    }
    fputs("\"$base64:", out);
    put_base64(out, name);
    fputc('"', out);
}

static void put_value(FILE *out, struct kv_slice value)
{
    if (is_text(value)) {
        put_text(out, value);
        return;
    }
    fputs("{\"$base64\":\"", out);
    put_base64(out, value);
    fputs("\"}", out);
}

static struct kv_slice slice_of(ProtobufCBinaryData data)
{
    return kv_slice_of(data.data, data.len);
}

/* ---------------------------------------------------------------- lines */

static void begin_line(struct export *export)
{
    fputs("{\"key\":", export->out);
    put_name(export->out, kv_slice_of(export->key, export->key_size));
    fprintf(export->out, ",\"value\":{\"%s", export->open);
    export->line_bytes = 0;
    export->is_first = true;
}

static void end_line(struct export *export, bool more)
{
    if (export->close) {
        fputc(export->close, export->out);
    }
    if (export->ttl_ms > 0) {
        fprintf(export->out, ",\"$ttl_ms\":%" PRIu64, export->ttl_ms);
    }
    if (export->flags != 0) {
        /* Readers of JSON refuse a number from 2^63 on. */
        const char *quote = export->flags > INT64_MAX ? "\"" : "";

        fprintf(export->out, ",\"$flags\":%s%" PRIu64 "%s", quote, export->flags, quote);
    }
    fputs(more ? "},\"more\":true}\n" : "}}\n", export->out);
}

static void begin_element(struct export *export, size_t bytes)
{
    if (export->line_bytes >= LINE_BYTES) {
        end_line(export, true);
        begin_line(export);
    }
    fputs(export->is_first ? "" : ",", export->out);
    export->is_first = false;
    export->line_bytes += bytes;
}

/* All pieces are text, or none is, as the whole value. */
static void put_string(struct export *export, struct kv_slice value)
{
    const bool text = is_text(value);
    size_t done = 0;

    export->open = text ? "$string\":" : "$base64\":\"";
    export->close = text ? '\0' : '"';
    do {
        size_t size = value.size - done < LINE_BYTES ? value.size - done : LINE_BYTES;

        while (text && done + size < value.size && (value.data[done + size] & 0xc0) == 0x80) {
            size--;
        }
        begin_line(export);
        (text ? put_text : put_base64)(export->out, kv_slice_of(value.data + done, size));
        done += size;
        end_line(export, done < value.size);
    } while (done < value.size);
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
    const struct kv_slice value = slice_of(field->value);
    const bool text = is_text(value);

    begin_element(export, field->name.len + value.size);
    put_name(export->out, slice_of(field->name));
    fputc(':', export->out);
    if (field->ttl_ms == 0) {
        put_value(export->out, value);
        return;
    }
    fputs(text ? "{\"$string\":" : "{\"$base64\":\"", export->out);
    (text ? put_text : put_base64)(export->out, value);
    fprintf(export->out, "%s,\"$ttl_ms\":%" PRIu64 "}", text ? "" : "\"", field->ttl_ms);
}

static void put_score(struct export *export, const Kv__ZSetMember *member)
{
    begin_element(export, member->member.len);
    put_name(export->out, slice_of(member->member));
    if (isinf(member->score)) {
        fputs(member->score > 0 ? ":\"inf\"" : ":\"-inf\"", export->out);
    } else {
        fprintf(export->out, ":%.17g", member->score);
    }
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
    }
    for (size_t i = 0; elements && i < elements->n_elements; i++) {
        begin_element(export, elements->elements[i].len);
        put_value(export->out, slice_of(elements->elements[i]));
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

    hash.key = set.key = zset.key = list.key = key;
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
    } else {
        request.command_case = KV__REQUEST__COMMAND_LIST_RANGE;
        request.list_range = &list;
    }
    request.identity = KV_IDENTITY_ADMINISTRATOR;
    kv_machine_read(export->machine, &request, on_elements, export);
}

static void put_collection(struct export *export, Kv__Type type)
{
    const bool is_mapping = type == KV__TYPE__TYPE_HASH || type == KV__TYPE__TYPE_ZSET;

    export->open = type == KV__TYPE__TYPE_HASH   ? "$hash\":{"
                   : type == KV__TYPE__TYPE_ZSET ? "$zset\":{"
                   : type == KV__TYPE__TYPE_SET  ? "$set\":["
                                                 : "$list\":[";
    export->close = is_mapping ? '}' : ']';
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

static void put_id(FILE *out, const char *before, const Kv__StreamId *id)
{
    fprintf(out, "%s\"%" PRIu64 "-%" PRIu64 "\"", before, id->ms, id->sequence);
}

static void put_entry(struct export *export, const Kv__StreamEntry *entry)
{
    begin_element(export, RECORD_BYTES + kv__stream_entry__get_packed_size(entry));
    put_id(export->out, "{\"id\":", entry->id);
    for (size_t i = 0; i < entry->n_pairs; i++) {
        fputs(i == 0 ? ",\"pairs\":[" : ",", export->out);
        put_value(export->out, slice_of(entry->pairs[i]));
    }
    fputs("]}", export->out);
}

/* `consumer` may be NULL. */
static void begin_of_group(struct export *export,
                           const Kv__StreamGroup *group,
                           const ProtobufCBinaryData *consumer)
{
    begin_element(export, RECORD_BYTES + group->name.len + (consumer ? consumer->len : 0));
    fputs("{\"group\":", export->out);
    put_value(export->out, slice_of(group->name));
    if (consumer) {
        fputs(",\"consumer\":", export->out);
        put_value(export->out, slice_of(*consumer));
    }
}

static void put_group(struct export *export, const Kv__StreamGroup *group, bool is_first_part)
{
    FILE *out = export->out;

    if (is_first_part) {
        begin_of_group(export, group, NULL);
        put_id(out, ",\"last_id\":", group->last_id);
        fprintf(out, ",\"entries_read\":%" PRId64 "}", group->entries_read);
    }
    for (size_t i = 0; i < group->n_consumers; i++) {
        const Kv__StreamConsumer *consumer = group->consumers[i];

        begin_of_group(export, group, &consumer->name);
        fprintf(out,
                ",\"seen_ms\":%" PRId64 ",\"active_ms\":%" PRId64 "}",
                consumer->seen_ms,
                consumer->active_ms);
    }
    for (size_t i = 0; i < group->n_pending; i++) {
        const Kv__StreamPending *pending = group->pending[i];

        begin_of_group(export, group, &pending->consumer);
        put_id(out, ",\"id\":", pending->id);
        fprintf(out,
                ",\"delivered_ms\":%" PRId64 ",\"deliveries\":%" PRIu64 "}",
                pending->delivered_ms,
                pending->deliveries);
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
        put_id(export->out, "{\"last_id\":", content->last_id);
        put_id(export->out, ",\"max_deleted_id\":", content->max_deleted_id);
        fprintf(export->out, ",\"entries_added\":%" PRIu64 "}", content->entries_added);
    }
    for (size_t i = 0; i < content->n_entries; i++) {
        put_entry(export, content->entries[i]);
    }
    for (size_t i = 0; i < content->n_groups; i++) {
        const struct kv_slice name = slice_of(content->groups[i]->name);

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
    export->open = "$stream\":[";
    export->close = ']';
    export->cursor_size = 0;
    begin_line(export);
    do {
        dump.cursor = (ProtobufCBinaryData){export->cursor_size, export->cursor};
        kv_machine_read(export->machine, &request, on_stream_piece, &stream);
    } while (export->has_more);
    end_line(export, false);
}

/* ---------------------------------------------------------------- keys */

/* What is kept of a limiter is when its bucket is full again, and then the key ends. */
static void put_limiter(struct export *export)
{
    const uint64_t full_ms = export->ttl_ms;

    if (full_ms == 0) {
        export->n_left_out++;
        return;
    }
    export->n_keys++;
    export->ttl_ms = 0;
    export->open = "$limiter\":";
    export->close = '\0';
    begin_line(export);
    fprintf(export->out, "%" PRIu64, full_ms);
    end_line(export, false);
}

struct found {
    struct export *export;
    struct kv_slice prefix;
    Kv__Type type; /* NONE: there is no further key */
};

static void on_key(void *arg, Kv__Reply *reply)
{
    struct found *found = arg;
    struct export *export = found->export;
    const int64_t now_ms = kv_machine_cluster_time_ms(export->machine);
    const Kv__KeyValue *kv;

    found->type = KV__TYPE__TYPE_NONE;
    if (reply->result_case != KV__REPLY__RESULT_RANGE || reply->range->n_kvs == 0) {
        return;
    }
    kv = reply->range->kvs[0];
    if (kv->key.len < found->prefix.size ||
        memcmp(kv->key.data, found->prefix.data, found->prefix.size) != 0) {
        return;
    }
    memcpy(export->key, kv->key.data, kv->key.len);
    export->key_size = kv->key.len;
    export->ttl_ms = kv->expires_at_ms == 0       ? 0
                     : kv->expires_at_ms > now_ms ? (uint64_t)(kv->expires_at_ms - now_ms)
                                                  : 1;
    export->flags = kv->flags;
    found->type = kv->type;
    if (kv->type == KV__TYPE__TYPE_STRING) {
        put_string(export, slice_of(kv->value));
    } else if (kv->type == KV__TYPE__TYPE_COUNTER) {
        export->open = "$counter\":";
        export->close = '\0';
        begin_line(export);
        fprintf(export->out, "%" PRId64, kv->counter);
        end_line(export, false);
    } else if (kv->type == KV__TYPE__TYPE_LIMITER) {
        put_limiter(export);
    }
}

/* The first key that is not before export->key, and its value. */
static Kv__Type put_next(struct export *export, struct kv_slice prefix)
{
    struct found found = {export, prefix, KV__TYPE__TYPE_NONE};
    Kv__Request request = KV__REQUEST__INIT;
    Kv__Range range = KV__RANGE__INIT;
    Kv__KeyRange keys = KV__KEY_RANGE__INIT;

    keys.start = (ProtobufCBinaryData){export->key_size, export->key};
    keys.special =
        export->key_size > 0 ? KV__KEY_RANGE__SPECIAL__FROM_KEY : KV__KEY_RANGE__SPECIAL__ALL;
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
        } else if (found.type != KV__TYPE__TYPE_STRING && found.type != KV__TYPE__TYPE_COUNTER) {
            put_collection(export, found.type);
        }
    }
    export->key[export->key_size++] = 0; /* the least key after it */
    return found.type;
}

/* ---------------------------------------------------------------- libraries */

static void
list_libraries(struct kv_machine *machine, struct kv_slice name, kv_machine_reply_fn fn, void *arg)
{
    Kv__LibraryList list = KV__LIBRARY_LIST__INIT;
    Kv__Request request = KV__REQUEST__INIT;

    list.pattern = (ProtobufCBinaryData){name.size, (uint8_t *)(uintptr_t)name.data};
    list.with_text = name.size > 0;
    request.command_case = KV__REQUEST__COMMAND_LIBRARY_LIST;
    request.library_list = &list;
    request.identity = KV_IDENTITY_ADMINISTRATOR;
    kv_machine_read(machine, &request, fn, arg);
}

struct libraries {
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

        if (kv_slice_equal(slice_of(library->name), kv_slice_str(libraries->name))) {
            fputs("{\"library\":", stdout);
            put_value(stdout, slice_of(library->text));
            fputs("}\n", stdout);
        }
    }
}

/* Writes the first line, and the libraries if they are wanted. False: one of them cannot be read.
 */
static bool put_head(struct kv_machine *machine, bool with_libraries)
{
    struct libraries libraries = {0};

    kv_buf_init(&libraries.names, KV_LUA_STORED_BYTES_MAX);
    if (with_libraries) {
        list_libraries(machine, kv_slice_str(""), on_library_names, &libraries);
    }
    printf("{\"version\":%d,\"revision\":%" PRId64 "}\n",
           libraries.names.size > 0 ? 2 : 1,
           kv_machine_revision(machine));
    for (size_t at = 0; at < libraries.names.size && !libraries.has_failed;
         at += strlen(libraries.name) + 1) {
        libraries.name = (const char *)libraries.names.data + at;
        list_libraries(machine, kv_slice_str(libraries.name), on_library, &libraries);
    }
    kv_buf_deinit(&libraries.names);
    return !libraries.has_failed;
}

/* ---------------------------------------------------------------- all of it */

static int export_all(struct kv_machine *machine, const char *prefix, struct kv_error *ret_error)
{
    struct export *export = calloc(1, sizeof *export);
    int status = 0;

    if (!export) {
        return kv_error_set(ret_error, KV_NO_MEMORY, "no memory");
    }
    export->machine = machine;
    export->out = stdout;
    export->key_size = strlen(prefix);
    memcpy(export->key, prefix, export->key_size);
    if (!put_head(machine, prefix[0] == '\0')) {
        free(export);
        return kv_error_set(ret_error, KV_TOO_LARGE, "a library of functions exceeds reply-limit");
    }
    while (put_next(export, kv_slice_str(prefix)) != KV__TYPE__TYPE_NONE && !ferror(stdout)) {
    }
    printf("{\"keys\":%" PRIu64 "}\n", export->n_keys);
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
        return kv_error_set(ret_error, KV_NO_MEMORY, "no memory");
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
    const char *path = NULL, *prefix = "";
    struct kv_machine *machine = NULL;
    struct kv_error error = {0};
    int status;

    for (int i = 0; i < argc; i++) {
        const char *value = kv_offline_option(argc, argv, &i, "prefix");

        if (value) {
            prefix = value;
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
    if (!path || strlen(prefix) > KV_KEY_BYTES_MAX) {
        fputs(usage, stderr);
        return kv_offline_exit_code(KV_INVALID);
    }
    status = load(path, &machine, &error);
    if (status == 0) {
        status = export_all(machine, prefix, &error);
    }
    kv_machine_close(machine);
    if (status != 0) {
        fprintf(stderr, "kvd export: %s\n", error.message);
    }
    return kv_offline_exit_code(status);
}
