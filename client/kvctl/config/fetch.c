/* Typed keys out of a cluster, all of one revision: the range, then the content of collections. */
#include "client/kvctl/config/fetch.h"
#include "client/kvctl/cli/routing.h"
#include "client/kvctl/formats/document_stream.h"
#include "client/lib/blocking.h"
#include "client/lib/bytes.h"

#include <stdlib.h>
#include <string.h>

enum {
    LIST_PAGE = 4096, /* elements asked for at a time; fewer when they do not fit a reply */
    KEYS_PAGE = 256,  /* keys, likewise */
    PAGE_BYTES = 4 * 1024 * 1024, /* of keys and values that are held at a time */
    PAGE_KEY_BYTES = 64,          /* that a key or an element takes besides */
    TRIES = 10,                   /* to read a collection that outlives the history */
};

/* One reading. */
struct fetch {
    const struct kvctl_source *source;
    struct kvctl_document *document;
    int64_t revision;                    /* that is read; 0: on shards, each key has its own */
    bool one_moment;                     /* no other one will do */
    int64_t times_ms[KV_SHARDS_MAX + 1]; /* cluster time, by shard; 0: not asked for yet */
    size_t n_seen;                       /* keys */
    size_t n_pending;                    /* of them, collections without their content */
    struct kv_error *error;
};

static int no_memory(struct fetch *fetch)
{
    return kv_error_set(fetch->error,
                        KV_NO_MEMORY,
                        "out of memory: read fewer keys at a time, with longer prefixes");
}

static int copy(struct fetch *fetch, const void *data, size_t size, struct kv_bytes *ret_bytes)
{
    void *memory = kv_arena_copy(fetch->document->arena, size ? data : "", size);

    if (!memory) {
        return no_memory(fetch);
    }
    *ret_bytes = kv_bytes_of(memory, size);
    return 0;
}

static int no_result(struct fetch *fetch)
{
    return kv_error_set(fetch->error, KV_INTERNAL, "the reply of the server has no result");
}

/* One request with its reply, which has the result that belongs to it. */
static int call(struct fetch *fetch, const Kv__Request *request, Kv__Reply **ret_reply)
{
    Kv__Reply *reply;
    int status =
        kv_call(fetch->source->client, request, &fetch->source->options, &reply, fetch->error);

    if (status == 0 && (int)reply->result_case != (int)request->command_case) {
        status = no_result(fetch);
    }
    if (status < 0) {
        kv_reply_free(reply);
        return status;
    }
    *ret_reply = reply;
    return 0;
}

/* Some keys, for one request. */
struct page {
    struct kvctl_entry *entries[KEYS_PAGE];
    int64_t revisions[KEYS_PAGE]; /* of collections: at which their content is read */
    size_t n;
};

/* Keys that are complete: a collection is when its content is read. */
static void tell_progress(struct fetch *fetch)
{
    const struct kv_progress *progress = &fetch->source->progress;

    if (progress->fn) {
        progress->fn(progress->arg, fetch->n_seen - fetch->n_pending);
    }
}

/* ---------------------------------------------------------------- collections */

/* A long string is read as a collection of pieces. Until then, `line` is its length. */
static bool is_collection(const struct kvctl_entry *entry)
{
    return entry->type == KV_TYPE_HASH || entry->type == KV_TYPE_LIST ||
           entry->type == KV_TYPE_SET || entry->type == KV_TYPE_ZSET ||
           entry->type == KV_TYPE_STREAM || (entry->type == KV_TYPE_STRING && entry->line > 0);
}

static int add_element(struct fetch *fetch,
                       struct kvctl_entry *entry,
                       ProtobufCBinaryData name,
                       ProtobufCBinaryData value,
                       double score)
{
    struct kvctl_element *element = kvctl_entry_add(fetch->document, entry);
    int status;

    if (!element) {
        return no_memory(fetch);
    }
    element->score = score;
    status = copy(fetch, name.data, name.len, &element->name);
    return status < 0 ? status : copy(fetch, value.data, value.len, &element->value);
}

/* The request for the elements that come after those that the entry has. */
struct question {
    Kv__Request request;
    Kv__HashScan hash;
    Kv__SetMembers set;
    Kv__ZSetRange zset;
    Kv__ZSetSpan span;
    Kv__ZSetSpan__Ranks ranks;
    Kv__ListRange list;
    Kv__StreamDump stream;
    Kv__GetRange string;
    struct kv_bytes cursor; /* of hashes, sets and streams: where the last answer ended */
    size_t page;            /* of lists */
};

static void ask(int64_t revision, const struct kvctl_entry *entry, struct question *ask)
{
    const ProtobufCBinaryData key = kv_bytes_to_proto(entry->key);

    kv__request__init(&ask->request);
    switch (entry->type) {
    case KV_TYPE_HASH:
        kv__hash_scan__init(&ask->hash);
        ask->hash.key = key;
        ask->hash.cursor = kv_bytes_to_proto(ask->cursor);
        ask->hash.at_revision = revision;
        ask->request.command_case = KV__REQUEST__COMMAND_HASH_SCAN;
        ask->request.hash_scan = &ask->hash;
        break;
    case KV_TYPE_SET:
        kv__set_members__init(&ask->set);
        ask->set.key = key;
        ask->set.cursor = kv_bytes_to_proto(ask->cursor);
        ask->set.at_revision = revision;
        ask->request.command_case = KV__REQUEST__COMMAND_SET_MEMBERS;
        ask->request.set_members = &ask->set;
        break;
    case KV_TYPE_ZSET:
        kv__zset_range__init(&ask->zset);
        kv__zset_span__init(&ask->span);
        kv__zset_span__ranks__init(&ask->ranks);
        ask->ranks.last = -1;
        ask->span.span_case = KV__ZSET_SPAN__SPAN_RANKS;
        ask->span.ranks = &ask->ranks;
        ask->zset.key = key;
        ask->zset.span = &ask->span;
        ask->zset.offset = entry->n_elements;
        ask->zset.at_revision = revision;
        ask->request.command_case = KV__REQUEST__COMMAND_ZSET_RANGE;
        ask->request.zset_range = &ask->zset;
        break;
    case KV_TYPE_STREAM:
        kv__stream_dump__init(&ask->stream);
        ask->stream.key = key;
        ask->stream.cursor = kv_bytes_to_proto(ask->cursor);
        ask->stream.at_revision = revision;
        ask->request.command_case = KV__REQUEST__COMMAND_STREAM_DUMP;
        ask->request.stream_dump = &ask->stream;
        break;
    case KV_TYPE_STRING:
        kv__get_range__init(&ask->string);
        ask->string.key = key;
        ask->string.first = (int64_t)kvctl_pieces_end(entry);
        ask->string.last = -1;
        ask->string.skip_holes = true;
        ask->string.at_revision = revision;
        ask->request.command_case = KV__REQUEST__COMMAND_GET_RANGE;
        ask->request.get_range = &ask->string;
        break;
    default:
        kv__list_range__init(&ask->list);
        ask->list.key = key;
        ask->list.first = (int64_t)entry->n_elements;
        ask->list.last = ask->list.first + (int64_t)ask->page - 1;
        ask->list.at_revision = revision;
        ask->request.command_case = KV__REQUEST__COMMAND_LIST_RANGE;
        ask->request.list_range = &ask->list;
    }
}

static int
take_fields(struct fetch *fetch, struct kvctl_entry *entry, const Kv__HashFieldsResult *result)
{
    int status = 0;

    for (size_t i = 0; i < result->n_fields && status == 0; i++) {
        status = add_element(fetch, entry, result->fields[i]->name, result->fields[i]->value, 0);
        if (status == 0) {
            entry->elements[entry->n_elements - 1].ttl_ms = (int64_t)result->fields[i]->ttl_ms;
        }
    }
    return status;
}

static int
take_records(struct fetch *fetch, struct kvctl_entry *entry, const Kv__StreamDumpResult *result)
{
    int status;

    if (!result->content) {
        return no_result(fetch);
    }
    status = kvctl_stream_add_piece(fetch->document, entry, result->content);
    if (status == 0 && !result->more) {
        status = kvctl_stream_finish(fetch->document, entry);
    }
    return status == KV_INVALID ? no_result(fetch) : status != 0 ? no_memory(fetch) : 0;
}

static int
take_pieces(struct fetch *fetch, struct kvctl_entry *entry, const Kv__GetRangeResult *result)
{
    if (result->n_pieces == 0 || result->n_offsets != result->n_pieces) {
        return no_result(fetch);
    }
    for (size_t i = 0; i < result->n_pieces; i++) {
        struct kv_bytes bytes = {0};

        if (copy(fetch, result->pieces[i].data, result->pieces[i].len, &bytes) != 0 ||
            kvctl_entry_add_piece(fetch->document, entry, result->offsets[i], bytes) != 0) {
            return no_memory(fetch);
        }
    }
    return 0;
}

/* The elements of an answer to `ask`; *ret_more: there are others after them. */
static int take(struct fetch *fetch,
                struct kvctl_entry *entry,
                const Kv__Reply *reply,
                struct kv_bytes *cursor,
                bool *ret_more)
{
    const ProtobufCBinaryData none = {0, NULL};
    const Kv__ElementsResult *elements = NULL;
    const Kv__ZSetMembersResult *members = NULL;
    ProtobufCBinaryData next = none;
    int status = 0;

    switch ((int)reply->result_case) {
    case KV__REPLY__RESULT_HASH_SCAN:
        status = take_fields(fetch, entry, reply->hash_scan);
        next = reply->hash_scan->cursor;
        *ret_more = reply->hash_scan->more;
        break;
    case KV__REPLY__RESULT_STREAM_DUMP:
        status = take_records(fetch, entry, reply->stream_dump);
        next = reply->stream_dump->cursor;
        *ret_more = reply->stream_dump->more;
        break;
    case KV__REPLY__RESULT_GET_RANGE:
        status = take_pieces(fetch, entry, reply->get_range);
        *ret_more = kvctl_pieces_end(entry) < entry->line;
        break;
    case KV__REPLY__RESULT_ZSET_RANGE:
        members = reply->zset_range;
        *ret_more = members->more && members->n_members > 0;
        break;
    case KV__REPLY__RESULT_SET_MEMBERS:
        elements = reply->set_members;
        next = elements->cursor;
        *ret_more = elements->more;
        break;
    case KV__REPLY__RESULT_LIST_RANGE:
        elements = reply->list_range;
        *ret_more =
            elements->n_elements > 0 && entry->n_elements + elements->n_elements < entry->line;
        break;
    default:
        return no_result(fetch);
    }
    for (size_t i = 0; members && i < members->n_members && status == 0; i++) {
        status = add_element(
            fetch, entry, members->members[i]->member, none, members->members[i]->score);
    }
    for (size_t i = 0; elements && i < elements->n_elements && status == 0; i++) {
        status = add_element(fetch, entry, elements->elements[i], none, 0);
    }
    return status < 0 ? status : copy(fetch, next.data, next.len, cursor);
}

/* What is still missing of a collection, by requests of its own. */
static int
fetch_rest(struct fetch *fetch, const struct page *page, size_t i, struct kv_bytes cursor)
{
    struct kvctl_entry *entry = page->entries[i];
    struct question question = {.cursor = cursor, .page = LIST_PAGE};
    bool more = true;
    int status = 0;

    while (status == 0 && more) {
        Kv__Reply *reply;

        ask(page->revisions[i], entry, &question);
        status = call(fetch, &question.request, &reply);
        if (status == KV_TOO_LARGE && entry->type == KV_TYPE_LIST && question.page > 1) {
            question.page /= 2;
            status = 0;
        } else if (status == 0) {
            status = take(fetch, entry, reply, &question.cursor, &more);
            kv_reply_free(reply);
        }
    }
    return status;
}

/* Gives a reply for each request. *ret_reply is the caller's to free, also after a failure. */
static int call_all(struct fetch *fetch, Kv__Request **requests, size_t n, Kv__Reply **ret_reply)
{
    const struct kvctl_source *source = fetch->source;
    Kv__Txn txn = KV__TXN__INIT;
    int status;

    txn.then = requests;
    txn.n_then = n;
    status = kvctl_ask_reads(source->client, &txn, &source->options, ret_reply, fetch->error);
    return status == 0 && (*ret_reply)->txn->n_replies != n ? no_result(fetch) : status;
}

/* Collections by one transaction of reads: all of small ones, the beginning of large ones. */
static int fetch_together(struct fetch *fetch, const struct page *page)
{
    struct question *questions = calloc(page->n, sizeof *questions);
    Kv__Request *requests[KEYS_PAGE];
    Kv__Reply *reply = NULL;
    int status;

    if (!questions) {
        return no_memory(fetch);
    }
    for (size_t i = 0; i < page->n; i++) {
        questions[i].page = LIST_PAGE;
        ask(page->revisions[i], page->entries[i], &questions[i]);
        requests[i] = &questions[i].request;
    }
    status = call_all(fetch, requests, page->n, &reply);
    for (size_t i = 0; i < page->n && status == 0; i++) {
        struct kv_bytes cursor;
        bool more = false;

        status = take(fetch, page->entries[i], reply->txn->replies[i], &cursor, &more);
        if (status == 0 && more) {
            status = fetch_rest(fetch, page, i, cursor);
        }
    }
    kv_reply_free(reply);
    free(questions);
    return status;
}

/* ---------------------------------------------------------------- entries */

/* What of the key's time remains, and never 0: that would be for ever. */
static int set_ttl(struct fetch *fetch, struct kvctl_entry *entry, int64_t expires_at_ms)
{
    const unsigned shard =
        fetch->times_ms[0] ? 0 : kvctl_shard_of(fetch->source->client, entry->key);
    struct kv_call_options options = fetch->source->options;
    int64_t *now_ms = &fetch->times_ms[shard];
    struct kv_node_info info;

    options.shard = options.shard ? options.shard : shard;
    if (*now_ms == 0) {
        int status = kv_status(fetch->source->client, &options, &info, fetch->error);

        if (status < 0) {
            return status;
        }
        *now_ms = info.cluster_time_ms;
        kv_node_info_free(&info);
    }
    entry->ttl_ms = expires_at_ms > *now_ms ? expires_at_ms - *now_ms : 1;
    return 0;
}

/* The key without the content of a collection. */
static int set_entry(struct fetch *fetch, struct kvctl_entry *entry, const struct kv_pair *pair)
{
    int status;

    entry->type = pair->type;
    entry->counter = pair->counter;
    entry->n_elements = 0;
    entry->mod_revision = pair->mod_revision;
    entry->lease_id = pair->lease_id;
    entry->flags = pair->flags;
    entry->ttl_ms = 0;
    entry->expires_at_ms = pair->expires_at_ms;
    entry->line = pair->elements; /* until the content is read */
    status = copy(fetch, pair->key.data, pair->key.size, &entry->key);
    if (status == 0) {
        status = copy(fetch, pair->value.data, pair->value.size, &entry->value);
    }
    if (status == 0 && fetch->source->no_content && pair->type == KV_TYPE_STRING &&
        pair->elements > 0 &&
        kvctl_entry_add_piece(fetch->document, entry, pair->elements - 1, kv_bytes_of("", 1)) !=
            0) {
        status = no_memory(fetch);
    }
    if (status == 0 && pair->expires_at_ms != 0) {
        status = set_ttl(fetch, entry, pair->expires_at_ms);
    }
    return status;
}

static int add_entry(struct fetch *fetch, const struct kv_pair *pair)
{
    struct kvctl_entry *entry = kvctl_document_add(fetch->document);
    int status = entry ? set_entry(fetch, entry, pair) : no_memory(fetch);

    if (status == 0) {
        fetch->n_pending += is_collection(entry);
    }
    return status;
}

/* Asks for keys, as call_all() does. */
static int ask_keys(struct fetch *fetch, const struct page *page, Kv__Reply **ret_reply)
{
    Kv__KeyRange ranges[KEYS_PAGE];
    Kv__Range reads[KEYS_PAGE];
    Kv__Request requests[KEYS_PAGE], *pointers[KEYS_PAGE];

    for (size_t i = 0; i < page->n; i++) {
        kv__key_range__init(&ranges[i]);
        ranges[i].start = kv_bytes_to_proto(page->entries[i]->key);
        kv__range__init(&reads[i]);
        reads[i].range = &ranges[i];
        reads[i].at_revision = fetch->revision;
        kv__request__init(&requests[i]);
        requests[i].command_case = KV__REQUEST__COMMAND_RANGE;
        requests[i].range = &reads[i];
        pointers[i] = &requests[i];
    }
    return call_all(fetch, pointers, page->n, ret_reply);
}

/* False: the key does not exist. */
static bool take_key(const Kv__Reply *reply, struct kv_pair *ret_pair)
{
    if (reply->result_case != KV__REPLY__RESULT_RANGE || reply->range->n_kvs == 0) {
        return false;
    }
    *ret_pair = kv_pair_of_proto(reply->range->kvs[0], reply->range->revision);
    return true;
}

/* Goes on at the newest revision. */
static int catch_up(struct fetch *fetch)
{
    const int status = kvctl_fetch_revision(fetch->source, &fetch->revision, fetch->error);

    fetch->revision = kvctl_is_sharded(fetch->source->client) ? 0 : fetch->revision;
    return status;
}

/* Keys as they are now, whose content at the document's revision cannot be read. */
static int renew(struct fetch *fetch, struct page *page)
{
    Kv__Reply *reply = NULL;
    int status = fetch->revision != 0 ? catch_up(fetch) : 0;

    status = status ? status : ask_keys(fetch, page, &reply);
    for (size_t i = 0; i < page->n && status == 0; i++) {
        struct kv_pair pair;

        if (take_key(reply->txn->replies[i], &pair)) {
            page->revisions[i] = pair.revision;
            status = set_entry(fetch, page->entries[i], &pair);
        } else {
            page->entries[i]->type = KV_TYPE_NONE;
        }
    }
    kv_reply_free(reply);
    return status;
}

static int fetch_keys(struct fetch *fetch, const struct page *page)
{
    Kv__Reply *reply = NULL;
    int status = ask_keys(fetch, page, &reply);

    for (size_t i = 0; i < page->n && status == 0; i++) {
        struct kv_pair pair;

        status = take_key(reply->txn->replies[i], &pair) ? add_entry(fetch, &pair) : 0;
    }
    kv_reply_free(reply);
    return status;
}

/* ---------------------------------------------------------------- contents */

/* The next collections from *at on, which is moved past them. */
static void
take_page(const struct kvctl_document *document, size_t size, size_t *at, struct page *ret_page)
{
    ret_page->n = 0;
    for (; *at < document->n_entries && ret_page->n < size; (*at)++) {
        if (is_collection(&document->entries[*at])) {
            ret_page->entries[ret_page->n++] = &document->entries[*at];
        }
    }
}

static int fetch_page(struct fetch *fetch, struct page *page)
{
    struct page rest = {.n = 0};
    const bool renews = fetch->document->moved || fetch->revision == 0;
    int status = page->n > 0 && renews ? renew(fetch, page) : 0;

    for (size_t i = 0; i < page->n; i++) {
        page->entries[i]->n_elements = 0; /* of a page that has failed */
        if (is_collection(page->entries[i])) {
            rest.revisions[rest.n] = renews ? page->revisions[i] : fetch->revision;
            rest.entries[rest.n++] = page->entries[i];
        }
    }
    if (status < 0 || rest.n == 0) {
        return status;
    }
    return rest.n == 1 ? fetch_rest(fetch, &rest, 0, kv_bytes_of(NULL, 0))
                       : fetch_together(fetch, &rest);
}

/* The content of the collections from `first` on. A long reading may outlive the history that its
 * revision needs: unless one moment was asked for, it goes on in the present. */
static int fetch_contents(struct fetch *fetch, size_t first)
{
    struct kvctl_document *document = fetch->document;
    size_t size = KEYS_PAGE;
    unsigned tries = 0;
    int status = 0;

    while (status == 0 && first < document->n_entries && !fetch->source->no_content) {
        size_t next = first;
        struct page page;

        take_page(document, size, &next, &page);
        status = fetch_page(fetch, &page);
        if (status == 0) {
            first = next;
            tries = 0;
            fetch->n_pending -= page.n;
            tell_progress(fetch);
        } else if (status == KV_TOO_LARGE && page.n > 1) {
            size = page.n / 2;
            status = 0;
        } else if (status == KV_COMPACTED && (!fetch->one_moment || fetch->revision == 0) &&
                   tries++ < TRIES) {
            document->moved = document->moved || fetch->revision != 0;
            status = 0;
        }
    }
    return status;
}

/* Takes out what has no content to tell, from `first` on: keys that are gone, and rate limiters,
 * which are counted in *ret_limiters unless it is NULL. */
static void finish(struct fetch *fetch, size_t first, bool keep_limiters, size_t *ret_limiters)
{
    struct kvctl_document *document = fetch->document;
    size_t limiters = 0;
    size_t n = first;

    for (size_t i = first; i < document->n_entries; i++) {
        struct kvctl_entry *entry = &document->entries[i];

        limiters += entry->type == KV_TYPE_LIMITER;
        if (entry->type != KV_TYPE_NONE && (keep_limiters || entry->type != KV_TYPE_LIMITER)) {
            entry->line = 0;
            document->entries[n++] = *entry;
        }
    }
    document->n_entries = n;
    if (ret_limiters) {
        *ret_limiters = limiters;
    }
}

/* ---------------------------------------------------------------- what is called */

int kvctl_fetch_revision(const struct kvctl_source *source,
                         int64_t *ret_revision,
                         struct kv_error *ret_error)
{
    struct fetch fetch = {.source = source, .error = ret_error};
    Kv__ConfigGet get = KV__CONFIG_GET__INIT;
    Kv__Request request = KV__REQUEST__INIT;
    Kv__Reply *reply;
    int status;

    /* A read that needs no right to any key. Every release has this setting. */
    get.name = (char *)"value-limit";
    request.command_case = KV__REQUEST__COMMAND_CONFIG_GET;
    request.config_get = &get;
    status = call(&fetch, &request, &reply);
    if (status == 0) {
        *ret_revision = reply->revision;
        kv_reply_free(reply);
    }
    return status;
}

int kvctl_fetch_home_revision(const struct kvctl_source *source,
                              int64_t *ret_revision,
                              struct kv_error *ret_error)
{
    struct kvctl_source home = *source;
    const int status = kvctl_fetch_revision(source, ret_revision, ret_error);

    home.options.shard = KV_HOME_SHARD;
    return status == 0 && kvctl_is_sharded(source->client)
               ? kvctl_fetch_revision(&home, ret_revision, ret_error)
               : status;
}

int kvctl_fetch_range(const struct kvctl_source *source,
                      const struct kv_range_spec *range,
                      int64_t at_revision,
                      struct kvctl_document *document,
                      size_t *ret_limiters,
                      struct kv_error *ret_error)
{
    struct fetch fetch = {.source = source,
                          .document = document,
                          .revision = at_revision,
                          .one_moment = at_revision != 0,
                          .error = ret_error};
    struct kv_range_options options = {.at_revision = at_revision, .call = source->options};
    size_t first = document->n_entries;
    struct kv_range_iterator *iterator;
    struct kv_pair pair;
    int status = kv_range(source->client, range, &options, &iterator, ret_error);

    if (status < 0) {
        return status;
    }
    while ((status = kv_range_next(iterator, &pair, ret_error)) != 0) {
        if (status == KV_COMPACTED && kv_range_move_on(iterator)) {
            document->moved = true;
            continue;
        }
        if (status == 1) {
            fetch.revision = fetch.revision ? fetch.revision : kv_range_revision(iterator);
            status = add_entry(&fetch, &pair);
        }
        if (status < 0) {
            break;
        }
        fetch.n_seen++;
        tell_progress(&fetch);
    }
    document->revision = fetch.revision ? fetch.revision : kv_range_revision(iterator);
    kv_range_close(iterator);
    if (status == 0) {
        status = fetch_contents(&fetch, first);
    }
    finish(&fetch, first, false, ret_limiters);
    return status;
}

/* What the keys of a page hold is read, then they go. */
static int end_page(struct fetch *fetch, struct kvctl_pages *pages)
{
    struct kvctl_document *document = fetch->document;
    int status = fetch_contents(fetch, 0);

    finish(fetch, 0, true, NULL);
    document->revision = fetch->revision;
    if (status == 0) {
        status = kvctl_document_sort(document, fetch->error);
    }
    if (status == 0) {
        status = pages->fn(pages->arg, document, fetch->error);
    }
    kv_arena_reset(document->arena);
    *document = (struct kvctl_document){.arena = document->arena};
    return status;
}

int kvctl_fetch_pages(const struct kvctl_source *source,
                      const struct kv_range_spec *range,
                      int64_t at_revision,
                      struct kvctl_pages *pages,
                      struct kv_error *ret_error)
{
    struct kv_arena arena;
    struct kvctl_document document = {.arena = &arena};
    struct fetch fetch = {
        .source = source, .document = &document, .one_moment = true, .error = ret_error};
    struct kv_range_options options = {.at_revision = at_revision, .call = source->options};
    struct kv_range_iterator *iterator;
    struct kv_pair pair;
    uint64_t bytes = 0;
    int status = kv_range(source->client, range, &options, &iterator, ret_error);

    if (status < 0) {
        return status;
    }
    kv_arena_init(&arena, KVCTL_DOCUMENT_BYTES_MAX);
    while ((status = kv_range_next(iterator, &pair, ret_error)) == 1) {
        fetch.revision = kv_range_revision(iterator);
        bytes += pair.key.size + pair.value.size + PAGE_KEY_BYTES * (1 + pair.elements);
        status = add_entry(&fetch, &pair);
        fetch.n_seen++;
        if (status == 0 && bytes >= PAGE_BYTES) {
            bytes = 0;
            status = end_page(&fetch, pages);
        }
        if (status < 0) {
            break;
        }
    }
    if (status == 0) {
        fetch.revision = fetch.revision ? fetch.revision : kv_range_revision(iterator);
        status = end_page(&fetch, pages);
    }
    kv_range_close(iterator);
    kv_arena_deinit(&arena);
    return status;
}

int kvctl_fetch_keys(const struct kvctl_source *source,
                     const struct kvctl_document *wanted,
                     int64_t at_revision,
                     struct kvctl_document *document,
                     struct kv_error *ret_error)
{
    struct fetch fetch = {.source = source,
                          .document = document,
                          .revision = at_revision,
                          .one_moment = at_revision != 0,
                          .error = ret_error};
    size_t first = document->n_entries;
    size_t size = KEYS_PAGE;
    int status = 0;

    if (at_revision == 0) {
        status = catch_up(&fetch);
    }
    while (status == 0 && fetch.n_seen < wanted->n_entries) {
        struct page page = {.n = 0};

        while (page.n < size && fetch.n_seen + page.n < wanted->n_entries) {
            page.entries[page.n] = &wanted->entries[fetch.n_seen + page.n];
            page.n++;
        }
        status = fetch_keys(&fetch, &page);
        if (status == 0) {
            fetch.n_seen += page.n;
            tell_progress(&fetch);
        } else if (status == KV_TOO_LARGE && page.n > 1) {
            size = page.n / 2;
            status = 0;
        } else if (status == KV_COMPACTED && at_revision == 0) {
            /* Many keys, under load: the others may be newer, each has its own revision. */
            status = catch_up(&fetch);
        }
    }
    document->revision = fetch.revision;
    if (status == 0) {
        status = fetch_contents(&fetch, first);
    }
    finish(&fetch, first, true, NULL);
    return status;
}
