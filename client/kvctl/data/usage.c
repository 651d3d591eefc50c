/* `kvctl usage`: the largest keys and prefixes. It lists a page of names, then asks for their
 * sizes, which a node knows without reading a value or an element. Names come in order, so the keys
 * of a prefix follow each other: one running sum gives the exact size of every prefix. */
#include "client/kvctl/cli/progress.h"
#include "client/kvctl/cli/routing.h"
#include "client/kvctl/cli/screen.h"
#include "client/kvctl/data/data.h"
#include "client/kvctl/output/columns.h"
#include "client/lib/blocking.h"
#include "proto/keyspace.h"

#include <inttypes.h>
#include <kv/keys.h>
#include <stdlib.h>
#include <string.h>

enum {
    PAGE_KEYS = 256, /* a short turn of the node, and 8 MiB with the longest names */
    ROWS_DEFAULT = 10,
    ROWS_MAX = KVCTL_PAGE_ROWS,
    TYPES_MAX = 32, /* leaves room for those of later servers */
};
#define SEPARATORS "/:.|"

struct row {
    struct kv_slice name; /* owned in a ranking */
    uint64_t bytes;
    uint64_t count;    /* of a key: its elements; otherwise keys */
    enum kv_type type; /* of a key */
};

/* The largest rows, in descending order. */
struct ranking {
    struct row rows[ROWS_MAX];
    size_t n;
    size_t n_max;
};

struct usage {
    struct kvctl *kvctl;
    struct kv_range_spec spec;
    struct kv_error refusal; /* of the whole range; status 0: none */
    struct row total;
    struct row of_type[TYPES_MAX];
    struct row prefix; /* of the last key that had one; its name is in prefix_bytes */
    uint8_t prefix_bytes[KV_LONG_KEY_BYTES_MAX];
    struct ranking types, prefixes, keys;
    bool no_memory;
};

/* ---------------------------------------------------------------- sums */

/* Copies the row into the ranking, if it is among the largest. */
static void rank(struct usage *usage, struct ranking *ranking, struct row row)
{
    size_t place = ranking->n;
    uint8_t *name;

    while (place > 0 && ranking->rows[place - 1].bytes < row.bytes) {
        place--;
    }
    if (place == ranking->n_max || row.bytes == 0 || row.name.size == 0) {
        return;
    }
    name = malloc(row.name.size);
    if (!name) {
        usage->no_memory = true;
        return;
    }
    row.name.data = memcpy(name, row.name.data, row.name.size);
    if (ranking->n == ranking->n_max) {
        free((void *)(uintptr_t)ranking->rows[--ranking->n].name.data);
    }
    memmove(ranking->rows + place + 1, ranking->rows + place, (ranking->n - place) * sizeof row);
    ranking->rows[place] = row;
    ranking->n++;
}

static void ranking_deinit(struct ranking *ranking)
{
    for (size_t i = 0; i < ranking->n; i++) {
        free((void *)(uintptr_t)ranking->rows[i].name.data);
    }
}

/* Returns the key up to the separator that ends its first part after `from`; empty: none does. */
static struct kv_slice prefix_of(struct kv_slice key, size_t from)
{
    bool has_part = false;

    for (size_t i = from; i < key.size && i < KV_LONG_KEY_BYTES_MAX; i++) {
        if (!memchr(SEPARATORS, key.data[i], strlen(SEPARATORS))) {
            has_part = true;
        } else if (has_part) {
            return kv_slice_of(key.data, i + 1);
        }
    }
    return kv_slice_of(key.data, 0);
}

static void add(struct row *sum, uint64_t bytes)
{
    sum->bytes += bytes;
    sum->count++;
}

static void count_key(struct usage *usage, const Kv__KeyValue *kv, uint64_t bytes)
{
    const struct kv_slice key = kv_slice_of(kv->key.data, kv->key.len);
    const struct kv_slice prefix = prefix_of(key, usage->spec.start.size);

    add(&usage->total, bytes);
    add(&usage->of_type[(unsigned)kv->type < TYPES_MAX ? kv->type : TYPES_MAX - 1], bytes);
    rank(usage, &usage->keys, (struct row){key, bytes, kv->elements, (enum kv_type)kv->type});
    if (prefix.size == 0) {
        return;
    }
    if (!kv_slice_equal(prefix, usage->prefix.name)) {
        rank(usage, &usage->prefixes, usage->prefix);
        memcpy(usage->prefix_bytes, prefix.data, prefix.size);
        usage->prefix = (struct row){.name = kv_slice_of(usage->prefix_bytes, prefix.size)};
    }
    add(&usage->prefix, bytes);
}

static void rank_sums(struct usage *usage)
{
    rank(usage, &usage->prefixes, usage->prefix);
    for (int type = 0; type < TYPES_MAX; type++) {
        usage->of_type[type].name = kv_slice_str(kv_type_name((enum kv_type)type));
        rank(usage, &usage->types, usage->of_type[type]);
    }
}

/* ---------------------------------------------------------------- pages */

static int ask_sizes(struct kvctl *kvctl,
                     const Kv__RangeResult *page,
                     Kv__Reply **ret_reply,
                     struct kv_error *ret_error)
{
    const struct kv_call_options options = kvctl_call_options(kvctl);
    Kv__Txn txn = KV__TXN__INIT;
    Kv__KeySize sizes[PAGE_KEYS];
    Kv__Request operations[PAGE_KEYS];
    Kv__Request *pointers[PAGE_KEYS];

    for (size_t i = 0; i < page->n_kvs && i < PAGE_KEYS; i++) {
        kv__key_size__init(&sizes[i]);
        sizes[i].key = page->kvs[i]->key;
        kv__request__init(&operations[i]);
        operations[i].command_case = KV__REQUEST__COMMAND_KEY_SIZE;
        operations[i].key_size = &sizes[i];
        pointers[txn.n_then++] = &operations[i];
    }
    txn.then = pointers;
    txn.each_alone = true; /* a key may have been deleted since it was listed */
    return kvctl_ask_reads(kvctl->client, &txn, &options, ret_reply, ret_error);
}

/* Counts all keys of the page, or none. */
static int count_page(struct usage *usage, const Kv__RangeResult *page, struct kv_error *ret_error)
{
    Kv__Reply *reply;
    int status = ask_sizes(usage->kvctl, page, &reply, ret_error);

    /* That is how a node refuses an operation that it does not know. */
    if (status == KV_INVALID) {
        return kv_error_set(ret_error,
                            KV_UNSUPPORTED,
                            "the node does not report the sizes of keys: upgrade all nodes first "
                            "(kvctl status shows their versions)");
    }
    if (status != 0) {
        return status;
    }
    if (reply->txn->n_replies != page->n_kvs || (page->more && page->cursor.len == 0)) {
        status = kv_missing_result(ret_error);
    }
    for (size_t i = 0; i < page->n_kvs && status == 0; i++) {
        const Kv__Reply *size = reply->txn->replies[i];

        if (size->code != KV__CODE__OK && size->code != KV__CODE__NOT_FOUND) {
            status = kv_error_set(ret_error, -(int)size->code, "%s", size->message);
        }
    }
    for (size_t i = 0; i < page->n_kvs && status == 0; i++) {
        const Kv__Reply *size = reply->txn->replies[i];

        if (size->result_case == KV__REPLY__RESULT_KEY_SIZE) {
            count_key(usage, page->kvs[i], size->key_size->count);
        }
    }
    kv_reply_free(reply);
    return status;
}

/* Changes the request so that it may succeed after this error, or returns the error's status. */
static int adapt(struct usage *usage, Kv__Range *command, const struct kv_error *error)
{
    if (error->status == KV_PERMISSION && !command->permitted_only) {
        usage->refusal = *error;
        command->permitted_only = true;
        return 0;
    }
    if (error->status == KV_TOO_LARGE && command->limit > 1) {
        command->limit /= 2; /* the settings work-limit and reply-limit may be low */
        return 0;
    }
    return error->status;
}

/* Each page is of the newest revision, so the scan needs no history. */
static int scan(struct usage *usage, struct kvctl_progress *progress, struct kv_error *ret_error)
{
    const struct kv_call_options options = kvctl_call_options(usage->kvctl);
    Kv__Request request = KV__REQUEST__INIT;
    Kv__Range command = KV__RANGE__INIT;
    Kv__KeyRange range;
    Kv__Reply *counted = NULL; /* the last page; it holds the cursor */
    int status = kv_range_to_proto(&usage->spec, &range, ret_error);

    command.range = &range;
    command.keys_only = true;
    command.limit = PAGE_KEYS;
    request.command_case = KV__REQUEST__COMMAND_RANGE;
    request.range = &command;
    while (status == 0 && (!counted || counted->range->more) && !kvctl_interrupted()) {
        Kv__Reply *page = NULL;

        status = kvctl_ask(usage->kvctl->client, &request, &options, &page, ret_error);
        status = status ? status : count_page(usage, page->range, ret_error);
        if (status != 0) {
            kv_reply_free(page);
            status = adapt(usage, &command, ret_error);
            continue;
        }
        kv_reply_free(counted);
        counted = page;
        command.cursor = page->range->cursor;
        kvctl_progress_tell(progress, usage->total.count);
    }
    kv_reply_free(counted);
    return status;
}

/* ---------------------------------------------------------------- output */

static void write_ranking(struct kvctl_out *out,
                          const char *name,
                          const char *row_name,
                          const struct ranking *ranking)
{
    kvctl_out_begin_list(out, name);
    for (size_t i = 0; i < ranking->n; i++) {
        const struct row *row = &ranking->rows[i];

        kvctl_out_begin(out, NULL);
        kvctl_out_key(out, row_name, kv_bytes_of(row->name.data, row->name.size));
        if (row->type != KV_TYPE_NONE) {
            kvctl_out_string(out, "type", kv_type_name(row->type));
        }
        kvctl_out_u64(out, row->type != KV_TYPE_NONE ? "elements" : "keys", row->count);
        kvctl_out_u64(out, "bytes", row->bytes);
        kvctl_out_end(out);
    }
    kvctl_out_end_list(out);
}

static void write_usage(const struct usage *usage)
{
    struct kvctl_out out = kvctl_out_of(usage->kvctl);

    kvctl_out_begin(&out, NULL);
    kvctl_out_u64(&out, "keys", usage->total.count);
    kvctl_out_u64(&out, "bytes", usage->total.bytes);
    write_ranking(&out, "types", "type", &usage->types);
    write_ranking(&out, "largest_prefixes", "prefix", &usage->prefixes);
    write_ranking(&out, "largest_keys", "key", &usage->keys);
    if (usage->refusal.status != 0) {
        kvctl_out_bool(&out, "partial", true);
    }
    kvctl_out_end(&out);
}

static void print_row(FILE *table, const struct row *row, uint64_t total_bytes, bool by_name)
{
    struct kv_slice name = row->name;
    const unsigned database = kv_keyspace_split(&name);
    char size[KV_AMOUNT_TEXT_BYTES];

    /* The precision leaves out a count of 0: a string has no elements. */
    fprintf(table,
            "%7s\t%4.0f%%\t%8.0" PRIu64 "\t",
            kvctl_rounded_size(row->bytes, size),
            100 * (double)row->bytes / (double)total_bytes,
            row->count);
    if (row->type != KV_TYPE_NONE) {
        fprintf(table, "%s\t", kv_type_name(row->type));
    }
    if (database > 0 && !by_name) {
        fprintf(table, "(db %u) ", database);
    } else {
        name = row->name;
    }
    kvctl_print_key(table, kv_bytes_of(name.data, name.size), by_name);
    fputc('\n', table);
}

static void print_ranking(struct usage *usage, const char *titles, const struct ranking *ranking)
{
    FILE *out = usage->kvctl->out;
    FILE *table = kvctl_columns_open(out, titles, kvctl_table_width(out));

    fputs(ranking->n > 0 ? "\n" : "", out);
    for (size_t i = 0; table && i < ranking->n; i++) {
        print_row(table, &ranking->rows[i], usage->total.bytes, kvctl_shows_names(usage->kvctl));
    }
    usage->no_memory |= (!table || fclose(table) != 0) && !ferror(out);
}

static void print_usage(struct usage *usage)
{
    char size[KV_AMOUNT_TEXT_BYTES];

    fprintf(usage->kvctl->out,
            "%s in %" PRIu64 " key%s\n",
            kvctl_rounded_size(usage->total.bytes, size),
            usage->total.count,
            usage->total.count == 1 ? "" : "s");
    print_ranking(usage, "   SIZE\tSHARE\t    KEYS\tTYPE", &usage->types);
    print_ranking(usage, "   SIZE\tSHARE\t    KEYS\tPREFIX", &usage->prefixes);
    print_ranking(usage, "   SIZE\tSHARE\tELEMENTS\tTYPE\tKEY", &usage->keys);
}

/* ---------------------------------------------------------------- the command */

static int report(struct usage *usage)
{
    struct kvctl *kvctl = usage->kvctl;
    struct kvctl_progress progress;
    struct kv_error error;
    int status;
    int code;

    kvctl_progress_begin(&progress, kvctl, "keys measured");
    progress.range = &usage->spec;
    status = scan(usage, &progress, &error);
    kvctl_progress_end(&progress);
    if (kvctl_interrupted()) {
        return kvctl_interrupt_code();
    }
    if (status != 0) {
        return kvctl_fail(kvctl, &error);
    }
    rank_sums(usage);
    code = kvctl_tell_partial(kvctl, &usage->spec, &usage->refusal, usage->total.count);
    if (code != KVCTL_OK || usage->no_memory) {
        return code;
    }
    if (kvctl->args.format == KVCTL_JSON) {
        write_usage(usage);
    } else {
        print_usage(usage);
    }
    return KVCTL_OK;
}

int kvctl_run_usage(struct kvctl *kvctl)
{
    const struct kvctl_args *args = &kvctl->args;
    const int64_t n_rows = args->set[KVCTL_LIMIT] ? args->numbers[KVCTL_LIMIT] : ROWS_DEFAULT;
    const char *prefix = args->n_arguments > 0 ? args->arguments[0] : "";
    struct usage *usage;
    int code = KVCTL_OK;

    if (n_rows < 1 || n_rows > ROWS_MAX) {
        return kvctl_usage(kvctl, "usage: --limit must be 1 to %d, not %" PRId64, ROWS_MAX, n_rows);
    }
    usage = calloc(1, sizeof *usage);
    if (usage) {
        usage->kvctl = kvctl;
        usage->spec.kind = prefix[0] ? KV_RANGE_PREFIX : KV_RANGE_ALL;
        usage->spec.start = kv_bytes_str(prefix);
        usage->types.n_max = TYPES_MAX;
        usage->prefixes.n_max = usage->keys.n_max = (size_t)n_rows;
        code = report(usage);
        ranking_deinit(&usage->types);
        ranking_deinit(&usage->prefixes);
        ranking_deinit(&usage->keys);
    }
    if (!usage || usage->no_memory) {
        fputs("kvctl usage: out of memory: use a lower --limit\n", kvctl->err);
        code = KVCTL_LOCAL;
    }
    free(usage);
    return code;
}
