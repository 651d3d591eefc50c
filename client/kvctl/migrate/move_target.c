/* The cluster's side of an import. Writes wait in a list until it is long. Then the journal, which
 * has noted their keys, is synced, and they are sent in order, each exactly once. */
#include "client/kvctl/cli/routing.h"
#include "client/kvctl/migrate/move.h"
#include "client/kvctl/shell/batch.h"
#include "proto/bytes.h"
#include "proto/keyspace.h"
#include "proto/pack.h"

#include <inttypes.h>
#include <string.h>

/* Of a round: the sync of the journal is a small part of its time. */
enum { ROUND_WRITES = 4000, ROUND_BYTES = 4 * 1024 * 1024 };

enum kind {
    KIND_PIECE, /* more of its key follows */
    KIND_CREATE,
    KIND_CHANGE,
    KIND_DELETE,
    KIND_CLEAN, /* deletes what is left of a refused key */
};

struct kvctl_move_write {
    struct kvctl_move *move;
    struct kvctl_move_write *next;
    enum kind kind;
    struct kv_slice key;
    uint64_t digest;
    int64_t revision_before; /* as in the journal */
    bool changes_by_itself;  /* it has fields that expire */
    Kv__Request request;
};

/* A deletion that depends on the key's revision. */
struct deletion {
    Kv__Txn txn;
    Kv__Compare compare, *compares;
    Kv__KeyRange range;
    Kv__Request operation, *operations;
    Kv__Delete command;
};

/* A piece of a long string. The first one replaces the key, and the last one sets its expiry. */
struct string_piece {
    Kv__Txn txn;
    Kv__Request operations[3], *pointers[3];
    Kv__Put put;
    Kv__SetRange set;
    Kv__Expire expire;
};

static void *allocate(struct kvctl_move *move, size_t size)
{
    void *memory = move->error.status == 0 ? kv_arena_alloc(&move->arena, size + 1) : NULL;

    if (!memory && move->error.status == 0) {
        kv_error_set(&move->error, KV_NO_MEMORY, "out of memory");
    }
    return memory;
}

static struct kv_slice keep(struct kvctl_move *move, struct kv_slice bytes)
{
    void *copy = allocate(move, bytes.size);

    if (copy && bytes.size > 0) {
        memcpy(copy, bytes.data, bytes.size);
    }
    return kv_slice_of(copy, copy ? bytes.size : 0);
}

static void note(struct kvctl_move *move, struct kv_slice key, uint64_t digest, int64_t revision)
{
    if (move->journal) {
        kvctl_journal_note(move->journal, key, digest, revision);
    }
}

/* ---------------------------------------------------------------- reports */

static void tell(struct kvctl_move *move,
                 const char *what,
                 struct kv_slice name,
                 const char *verb,
                 const char *why)
{
    FILE *err = move->kvctl->err;

    kvctl_progress_end(&move->progress);
    fprintf(err, "kvctl import: %s ", what);
    kvctl_move_print_key(err, name);
    kvctl_print_line(err, " is not %s: %s", verb, why);
}

void kvctl_move_refuse(struct kvctl_move *move,
                       const char *what,
                       struct kv_slice name,
                       const char *why)
{
    tell(move, what, name, "imported", why);
    move->counts.refused++;
}

static void name_difference(struct kvctl_move *move, const char *sign, struct kv_slice key)
{
    if (move->n_to_name > 0) {
        move->n_to_name--;
        kvctl_progress_end(&move->progress);
        fputs(sign, move->kvctl->out);
        kvctl_move_print_key(move->kvctl->out, key);
        fputc('\n', move->kvctl->out);
    }
}

/* ---------------------------------------------------------------- rounds */

static struct kvctl_move_write *
add_write(struct kvctl_move *move, enum kind kind, struct kv_slice key)
{
    const struct kv_slice copy = keep(move, key);
    struct kvctl_move_write *write = allocate(move, sizeof *write);

    if (write) {
        *write = (struct kvctl_move_write){
            .move = move, .kind = kind, .key = copy, .request = KV__REQUEST__INIT};
        *(move->first ? &move->last->next : &move->first) = write;
        move->last = write;
        move->n_writes++;
    }
    return write;
}

static void
add_deletion(struct kvctl_move *move, enum kind kind, struct kv_slice key, int64_t revision)
{
    struct deletion *parts = allocate(move, sizeof *parts);
    struct kvctl_move_write *write = add_write(move, kind, key);

    if (!parts || !write) {
        return;
    }
    kv__txn__init(&parts->txn);
    kv__compare__init(&parts->compare);
    kv__key_range__init(&parts->range);
    kv__request__init(&parts->operation);
    kv__delete__init(&parts->command);
    parts->compares = &parts->compare;
    parts->operations = &parts->operation;
    parts->range.start = kv_proto_of_slice(write->key);
    parts->compare.range = &parts->range;
    parts->compare.comparison = KV__COMPARISON__COMPARE_LESS_EQUAL;
    parts->compare.operand_case = KV__COMPARE__OPERAND_MOD_REVISION;
    parts->compare.mod_revision = revision;
    parts->command.keys = &parts->range.start;
    parts->command.n_keys = 1;
    parts->operation.command_case = KV__REQUEST__COMMAND_DELETE;
    parts->operation.delete_ = &parts->command;
    parts->txn.compares = &parts->compares;
    parts->txn.then = &parts->operations;
    parts->txn.n_compares = parts->txn.n_then = 1;
    write->request.command_case = KV__REQUEST__COMMAND_TXN;
    write->request.txn = &parts->txn;
}

static bool is_deletion(const struct kvctl_move_write *write)
{
    return write->kind == KIND_DELETE || write->kind == KIND_CLEAN;
}

static struct kvctl_journal_entry *entry_of(struct kvctl_move *move, struct kv_slice key)
{
    return move->journal ? kvctl_journal_find(move->journal, key) : NULL;
}

/* The file forgets a key only after the round, since a later write of the round may create it. */
static void note_deletions(struct kvctl_move *move, const struct kvctl_move_write *write)
{
    for (; write; write = write->next) {
        if (is_deletion(write) && !entry_of(move, write->key)) {
            note(move, write->key, 0, 0);
        }
    }
}

static void on_deleted(const struct kvctl_move_write *write, const Kv__TxnResult *result)
{
    struct kvctl_move *move = write->move;
    struct kvctl_journal_entry *entry = entry_of(move, write->key);

    if (entry) {
        entry->revision = 0;
    }
    if (!result->succeeded) {
        tell(move, "key", write->key, "deleted", "another client has changed it in the cluster");
        move->counts.kept++;
    } else if (write->kind == KIND_DELETE && result->replies[0]->delete_->deleted > 0) {
        name_difference(move, "- ", write->key);
        move->counts.deleted++;
    }
}

static void on_written(const struct kvctl_move_write *write, const Kv__Reply *reply)
{
    struct kvctl_move *move = write->move;
    const int64_t revision = write->changes_by_itself ? KVCTL_ANY_REVISION : reply->revision;

    if (write->kind == KIND_PIECE) {
        move->key.revision = revision;
    } else if (reply->result_case == KV__REPLY__RESULT_RESTORE && !reply->restore->done) {
        note(move, write->key, 0, 0);
        move->counts.expired++;
    } else {
        note(move, write->key, write->digest, revision);
        name_difference(move, write->kind == KIND_CREATE ? "+ " : "~ ", write->key);
        *(write->kind == KIND_CREATE ? &move->counts.created : &move->counts.changed) += 1;
    }
}

/* An older or partial version would pass for the key. A key of another client stays. */
static void clean(struct kvctl_move *move, struct kv_slice key, int64_t revision)
{
    note(move, key, 0, revision);
    if (revision != 0) {
        add_deletion(move, KIND_CLEAN, key, revision);
    }
}

/* Tells whether the status is about one key, so that others can be written. */
static bool is_of_key(int status)
{
    return status == KV_INVALID || status == KV_TOO_LARGE || status == KV_OUT_OF_BOUNDS ||
           status == KV_WRONG_TYPE || status == KV_CONDITION_FAILED || status == KV_NOT_FOUND ||
           status == KV_SPREAD;
}

static void on_outcome(void *arg, const struct kvctl_outcome *outcome)
{
    const struct kvctl_move_write *write = arg;
    struct kvctl_move *move = write->move;

    if (outcome->is_skipped) {
        return;
    }
    if (outcome->status == 0 && is_deletion(write)) {
        on_deleted(write, outcome->reply->txn);
    } else if (outcome->status == 0) {
        on_written(write, outcome->reply);
    } else if (outcome->status == KV_NOT_FOUND &&
               write->request.command_case == KV__REQUEST__COMMAND_PUT) {
        note(move, write->key, 0, write->revision_before);
        move->needs_pass = true;
    } else if (is_of_key(outcome->status) && !is_deletion(write)) {
        kvctl_move_refuse(move, "key", write->key, outcome->error->message);
        clean(move, write->key, write->revision_before);
        move->key.is_refused |= write->kind == KIND_PIECE;
    } else {
        if (!is_deletion(write)) {
            note(move, write->key, 0, KVCTL_ANY_REVISION);
        }
        move->error = move->error.status ? move->error : *outcome->error;
        kvctl_batch_stop(move->batch);
    }
}

static void write_journal(struct kvctl_move *move, bool syncs)
{
    struct kv_error error;

    if (move->journal && kvctl_journal_write(move->journal, syncs, &error) != 0 &&
        move->error.status == 0) {
        move->error = error;
    }
}

static void keep_source_alive(const struct kvctl_move *move)
{
    if (move->source && move->source->keep_alive) {
        move->source->keep_alive(move->source->arg);
    }
}

void kvctl_move_flush(struct kvctl_move *move)
{
    /* Outcomes may add deletions, and these add nothing. */
    while (move->first) {
        struct kvctl_move_write *const first = move->first;

        move->first = NULL;
        write_journal(move, true);
        for (struct kvctl_move_write *write = first; write && kvctl_move_goes_on(move);
             write = write->next) {
            const struct kvctl_batch_entry entry = {.request = &write->request,
                                                    .options = kvctl_call_options(move->kvctl),
                                                    .done = on_outcome,
                                                    .arg = write};

            if (kvctl_batch_add(move->batch, &entry, kv_proto_size(&write->request.base))) {
                kvctl_batch_run(move->batch);
                keep_source_alive(move);
            }
        }
        kvctl_batch_run(move->batch);
        note_deletions(move, first);
    }
    write_journal(move, false);
    keep_source_alive(move);
    move->n_writes = 0;
    /* A reset may keep a chunk that is as large as a round. */
    kv_arena_deinit(&move->arena);
    kv_arena_init(&move->arena, KV_MOVE_ROUND_BYTES_MAX);
}

static void flush_if_full(struct kvctl_move *move)
{
    if (move->n_writes >= ROUND_WRITES || move->arena.used_bytes >= ROUND_BYTES) {
        kvctl_move_flush(move);
    }
}

int kvctl_move_ask(struct kvctl_move *move,
                   const Kv__Request *request,
                   Kv__Reply **ret_reply,
                   struct kv_error *ret_error)
{
    const struct kv_call_options options = kvctl_call_options(move->kvctl);

    return kvctl_ask(move->kvctl->client, request, &options, ret_reply, ret_error);
}

/* ---------------------------------------------------------------- keys */

bool kvctl_move_begin_key(struct kvctl_move *move,
                          struct kv_slice key,
                          uint64_t digest,
                          uint64_t until_ms)
{
    struct kvctl_journal_entry *entry = entry_of(move, key);
    struct kvctl_move_key *next = &move->key;

    kvctl_progress_tell(&move->progress, ++move->counts.keys);
    if (key.size == 0 || key.size > sizeof next->bytes) {
        kvctl_move_refuse(move,
                          "key",
                          key,
                          key.size > 0 ? "a key has at most 32 KiB"
                                       : "an empty key needs a cluster of kvd 0.11.0 or newer");
        return false;
    }
    digest |= 1;
    if (entry) {
        entry->is_seen = true;
    }
    if (entry && entry->is_intact && entry->digest == digest) {
        return false;
    }
    memcpy(next->bytes, key.data, key.size);
    next->size = key.size;
    next->digest = digest;
    next->until_ms = until_ms;
    next->revision = entry ? entry->revision : 0;
    next->n_pieces = 0;
    next->was_imported = entry != NULL;
    next->has_expiring_fields = next->is_refused = false;
    return true;
}

/* Adds a write of the key that was begun. */
static struct kvctl_move_write *add_key_write(struct kvctl_move *move, bool is_last)
{
    const struct kvctl_move_key *key = &move->key;
    const enum kind kind = !is_last ? KIND_PIECE : key->was_imported ? KIND_CHANGE : KIND_CREATE;
    struct kvctl_move_write *write = add_write(move, kind, kv_slice_of(key->bytes, key->size));

    if (write) {
        write->digest = key->digest;
        write->revision_before = key->revision;
        write->changes_by_itself = key->has_expiring_fields;
        note(move, write->key, 0, KVCTL_ANY_REVISION);
    }
    return write;
}

void kvctl_move_put(struct kvctl_move *move, struct kv_slice value, int64_t lease_id)
{
    const struct kv_slice copy = keep(move, value);
    Kv__Put *put = allocate(move, sizeof *put);
    struct kvctl_move_write *write = add_key_write(move, true);

    if (!put || !write) {
        return;
    }
    kv__put__init(put);
    put->key = kv_proto_of_slice(write->key);
    put->value = kv_proto_of_slice(copy);
    put->expiry_case = lease_id != 0 ? KV__PUT__EXPIRY_LEASE_ID : KV__PUT__EXPIRY__NOT_SET;
    put->lease_id = lease_id;
    write->request.command_case = KV__REQUEST__COMMAND_PUT;
    write->request.put = put;
    flush_if_full(move);
}

static void add_piece(struct kvctl_move *move, Kv__Content *piece, bool is_last)
{
    struct kvctl_move_key *key = &move->key;
    Kv__Restore *restore = allocate(move, sizeof *restore);
    struct kvctl_move_write *write;

    for (size_t i = 0; i < piece->n_fields; i++) {
        key->has_expiring_fields |= piece->fields[i]->until_ms != 0;
    }
    write = add_key_write(move, is_last);
    if (!restore || !write) {
        return;
    }
    kv__restore__init(restore);
    restore->key = kv_proto_of_slice(write->key);
    restore->content = piece;
    restore->continues = key->n_pieces++ > 0;
    /* A key that expired between two pieces would come back as a part of itself. */
    if (is_last && key->until_ms != 0) {
        restore->expiry_case = KV__RESTORE__EXPIRY_UNTIL_MS;
        restore->until_ms = key->until_ms;
    }
    /* So would a key that maxmemory-policy evicted. */
    write->request.by_redis = is_last && move->machine_version >= 11;
    write->request.command_case = KV__REQUEST__COMMAND_RESTORE;
    write->request.restore = restore;
}

static Kv__Request *add_operation(struct string_piece *parts, Kv__Request__CommandCase command)
{
    Kv__Request *request = &parts->operations[parts->txn.n_then];

    kv__request__init(request);
    request->command_case = command;
    parts->pointers[parts->txn.n_then++] = request;
    return request;
}

static void
add_string_piece(struct kvctl_move *move, size_t offset, struct kv_slice bytes, bool is_last)
{
    const struct kv_slice copy = keep(move, bytes);
    struct string_piece *parts = allocate(move, sizeof *parts);
    struct kvctl_move_write *write = add_key_write(move, is_last);

    if (!parts || !write) {
        return;
    }
    *parts = (struct string_piece){.txn = KV__TXN__INIT,
                                   .put = KV__PUT__INIT,
                                   .set = KV__SET_RANGE__INIT,
                                   .expire = KV__EXPIRE__INIT};
    parts->put.key = parts->set.key = parts->expire.key = kv_proto_of_slice(write->key);
    if (move->key.n_pieces++ == 0) {
        add_operation(parts, KV__REQUEST__COMMAND_PUT)->put = &parts->put;
    }
    parts->set.offset = offset;
    parts->set.value = kv_proto_of_slice(copy);
    add_operation(parts, KV__REQUEST__COMMAND_SET_RANGE)->set_range = &parts->set;
    if (is_last && move->key.until_ms != 0) {
        parts->expire.expiry_case = KV__EXPIRE__EXPIRY_UNTIL_MS;
        parts->expire.until_ms = move->key.until_ms;
        add_operation(parts, KV__REQUEST__COMMAND_EXPIRE)->expire = &parts->expire;
    }
    parts->txn.then = parts->pointers;
    write->request.by_redis = is_last && move->machine_version >= 11;
    write->request.command_case = KV__REQUEST__COMMAND_TXN;
    write->request.txn = &parts->txn;
}

static bool is_zero(struct kv_slice bytes)
{
    return bytes.data[0] == 0 && memcmp(bytes.data, bytes.data + 1, bytes.size - 1) == 0;
}

/* Sets the length first, so a cluster that refuses it changes nothing. Skips pieces of zeros. */
static void add_long_string(struct kvctl_move *move, struct kv_slice text)
{
    add_string_piece(move, text.size - 1, kv_slice_of("", 1), false);
    for (size_t at = 0; at < text.size; at += KV_MOVE_PIECE_BYTES) {
        const bool is_last = text.size - at <= KV_MOVE_PIECE_BYTES;
        const struct kv_slice bytes =
            kv_slice_of(text.data + at, is_last ? text.size - at : KV_MOVE_PIECE_BYTES);

        kvctl_move_flush(move);
        if (move->key.is_refused || !kvctl_move_goes_on(move)) {
            return;
        }
        if (is_last || !is_zero(bytes)) {
            add_string_piece(move, at, bytes, is_last);
        }
    }
}

/* A piece that is not the last one is sent at once, so that none follows a refusal. */
static int take_piece(void *arg, Kv__Content *piece, bool is_last, struct kv_error *ret_error)
{
    struct kvctl_move *move = arg;

    if (piece->is_json && move->machine_version < KV_JSON_VERSION) {
        kvctl_move_refuse_key(move, KV_RDB_DOCUMENT_TOO_EARLY);
    } else if (piece->value.len > KV_VALUE_BYTES_MAX) {
        add_long_string(move, kv_slice_of_proto(piece->value));
    } else if (!move->key.is_refused) {
        add_piece(move, piece, is_last);
    }
    if (is_last) {
        flush_if_full(move);
    } else {
        kvctl_move_flush(move);
    }
    return kvctl_move_goes_on(move) ? 0 : kv_error_set(ret_error, KV_CLOSED, "stopped");
}

void kvctl_move_put_document(struct kvctl_move *move, struct kv_slice text)
{
    Kv__Content *content = allocate(move, sizeof *content);
    struct kv_error stopped;

    if (!kv_rdb_is_document(text)) {
        kvctl_move_refuse_key(move, KV_RDB_NO_DOCUMENT);
    } else if (content) {
        kv__content__init(content);
        content->type = KV__TYPE__TYPE_STRING;
        content->value = kv_proto_of_slice(keep(move, text));
        content->is_json = true;
        (void)take_piece(move, content, true, &stopped);
    }
}

void kvctl_move_refuse_key(struct kvctl_move *move, const char *why)
{
    const struct kv_slice key = kv_slice_of(move->key.bytes, move->key.size);

    if (!move->key.is_refused) {
        kvctl_move_refuse(move, "key", key, why);
        clean(move, key, move->key.revision);
    }
    flush_if_full(move);
}

void kvctl_move_delete(struct kvctl_move *move, struct kv_slice key)
{
    struct kvctl_journal_entry *entry = kvctl_journal_find(move->journal, key);

    if (entry) {
        entry->is_intact = false;
        add_deletion(move, KIND_DELETE, key, entry->revision);
        flush_if_full(move);
    }
}

void kvctl_move_library(struct kvctl_move *move, struct kv_slice code)
{
    const uint8_t *line_end = code.size > 0 ? memchr(code.data, '\n', code.size) : NULL;
    const struct kv_call_options options = kvctl_call_options(move->kvctl);
    struct kv_error error;
    const int status = kvctl_load_library(move->kvctl->client, code, true, &options, &error);

    if (is_of_key(status) || status == KV_EXISTS || status == KV_PERMISSION) {
        code.size = line_end ? (size_t)(line_end - code.data) : code.size;
        kvctl_move_refuse(move, "library", code, error.message);
    } else if (status != 0) {
        move->error = error;
    } else {
        move->counts.libraries++;
    }
}

/* ---------------------------------------------------------------- passes */

/* Visits the keys in the cluster that the journal has, and counts the others. Each page is of the
 * present revision. */
static void
walk(struct kvctl_move *move,
     void (*visit)(struct kvctl_move *, const Kv__KeyValue *, struct kvctl_journal_entry *))
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__Range range = KV__RANGE__INIT;
    Kv__KeyRange keys = KV__KEY_RANGE__INIT;
    Kv__Reply *before = NULL;
    bool has_more = true;

    keys.start = kv_proto_of_slice(kv_slice_of(move->range.start.data, move->range.start.size));
    keys.special = KV__KEY_RANGE__SPECIAL__PREFIX;
    range.range = &keys;
    range.keys_only = range.permitted_only = true;
    range.limit = 4 * move->sink.piece_elements;
    request.command_case = KV__REQUEST__COMMAND_RANGE;
    request.range = &range;
    while (has_more && kvctl_move_goes_on(move)) {
        Kv__Reply *reply = NULL;
        const bool is_read = kvctl_move_ask(move, &request, &reply, &move->error) == 0;

        for (size_t i = 0; is_read && i < reply->range->n_kvs; i++) {
            const Kv__KeyValue *kv = reply->range->kvs[i];
            struct kvctl_journal_entry *entry =
                kvctl_journal_find(move->journal, kv_slice_of(kv->key.data, kv->key.len));

            if (entry) {
                visit(move, kv, entry);
            } else {
                move->counts.foreign++;
            }
        }
        has_more = is_read && reply->range->more;
        range.cursor = has_more ? reply->range->cursor : range.cursor;
        kv_reply_free(before);
        before = reply;
        keep_source_alive(move);
    }
    kv_reply_free(before);
}

static void
check_key(struct kvctl_move *move, const Kv__KeyValue *kv, struct kvctl_journal_entry *entry)
{
    (void)move;
    /* The cluster has lost the import's write, so this version is another client's. */
    if (entry->revision != KVCTL_ANY_REVISION && kv->mod_revision < entry->revision) {
        entry->revision = kv->mod_revision - 1;
    }
    entry->is_intact = kv->mod_revision <= entry->revision;
}

static void
delete_unseen(struct kvctl_move *move, const Kv__KeyValue *kv, struct kvctl_journal_entry *entry)
{
    if (!entry->is_seen) {
        kvctl_move_delete(move, kv_slice_of(kv->key.data, kv->key.len));
    }
}

void kvctl_move_begin_pass(struct kvctl_move *move)
{
    kvctl_journal_begin_pass(move->journal);
    move->n_to_name = 0;
    if (kvctl_journal_count_unseen(move->journal) > 0) {
        move->n_to_name = move->kvctl->args.format == KVCTL_JSON ? 0 : KV_MOVE_NAMED_MAX;
    }
    walk(move, check_key);
    if (move->counts.foreign > 0 && kvctl_move_goes_on(move)) {
        kvctl_move_warn(move,
                        "the cluster has %" PRIu64 " keys that this import has not written; those "
                        "that the source has too are replaced",
                        move->counts.foreign);
    }
}

static void
refuse_deletion(struct kvctl_move *move, const Kv__KeyValue *kv, struct kvctl_journal_entry *entry)
{
    (void)kv;
    (void)entry;
    kv_error_set(&move->error,
                 KV_CONDITION_FAILED,
                 "%s has no key, but the cluster has keys from it: nothing was deleted. If the "
                 "source is meant to be empty, delete them with kvctl del",
                 move->origin.address);
}

void kvctl_move_end_pass(struct kvctl_move *move)
{
    kvctl_move_flush(move);
    if (!kvctl_move_goes_on(move) || move->needs_pass ||
        kvctl_journal_count_unseen(move->journal) == 0) {
        return;
    }
    /* A source without any key has probably lost its data in a restart. */
    walk(move, move->counts.keys > 0 ? delete_unseen : refuse_deletion);
    kvctl_move_flush(move);
    if (kvctl_move_goes_on(move)) {
        kvctl_journal_forget_unseen(move->journal);
        write_journal(move, false);
    }
}

/* ---------------------------------------------------------------- opening */

static void read_status(struct kvctl_move *move)
{
    Kv__Request request = KV__REQUEST__INIT;
    struct kv_call_options options = kvctl_call_options(move->kvctl);
    Kv__Status command = KV__STATUS__INIT;
    Kv__Reply *reply = NULL;

    request.command_case = KV__REQUEST__COMMAND_STATUS;
    request.status = &command;
    if (kvctl_is_sharded(move->kvctl->client)) {
        /* The id names the journal, so it may not depend on which shard answered first. */
        options.shard = KV_HOME_SHARD;
    }
    if (kvctl_move_goes_on(move) &&
        kvctl_ask(move->kvctl->client, &request, &options, &reply, &move->error) == 0) {
        move->cluster_id = reply->status->cluster_id;
        move->machine_version = reply->status->active_machine_version;
        move->is_open = reply->status->auth_mode != KV__AUTH_MODE__AUTH_ON;
    }
    kv_reply_free(reply);
}

void kvctl_move_open_target(struct kvctl_move *move)
{
    Kv__Request request = KV__REQUEST__INIT;
    Kv__ConfigGet command = KV__CONFIG_GET__INIT;
    Kv__Reply *reply = NULL;

    kv_arena_init(&move->arena, KV_MOVE_ROUND_BYTES_MAX);
    move->sink = (struct kv_rdb_sink){
        &move->arena, KV_MOVE_PIECE_ELEMENTS, KV_MOVE_PIECE_BYTES, take_piece, move, true, true};
    move->batch = kvctl_batch_open(move->kvctl);
    if (!move->batch) {
        kv_error_set(&move->error, KV_NO_MEMORY, "out of memory");
        return;
    }
    command.name = (char *)(uintptr_t) "work-limit";
    request.command_case = KV__REQUEST__COMMAND_CONFIG_GET;
    request.config_get = &command;
    /* A pending entry of a stream is the work of several elements. */
    if (kvctl_move_ask(move, &request, &reply, &move->error) == 0 &&
        reply->config_get->entry->value / 8 < KV_MOVE_PIECE_ELEMENTS) {
        move->sink.piece_elements = (size_t)reply->config_get->entry->value / 8 + 1;
    }
    kv_reply_free(reply);
    read_status(move);
}

void kvctl_move_close_target(struct kvctl_move *move)
{
    kvctl_batch_close(move->batch);
    kvctl_journal_close(move->journal);
    kv_arena_deinit(&move->arena);
}
