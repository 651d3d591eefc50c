/* Splits a read of a whole collection, or of many keys, into requests for one page each. So the
 * memory of the read does not grow with its result. All pages must be read from one view. */
#ifndef KV_NODE_READS_PAGES_H
#define KV_NODE_READS_PAGES_H

#include "common/bytes.h"
#include "common/limits.h"
#include "proto/kv.pb-c.h"

struct kv_machine_reader;

enum { KV_PAGES_RANGES_MAX = 2 }; /* of a transaction: database 0 of Redis has two */

struct kv_pages {
    Kv__Request request; /* for the next page */
    uint64_t n_left;     /* items that the whole request may still have */
    union {
        Kv__HashScan hash_scan;
        Kv__HashNames hash_names;
        Kv__SetMembers set_members;
        Kv__ListRange list_range;
        Kv__ZSetRange zset_range;
        struct {
            Kv__StreamRange range;
            Kv__StreamId bound; /* that moves */
        } stream;
        struct {
            Kv__Txn txn;
            Kv__Request *then[KV_PAGES_RANGES_MAX];
            Kv__Request operations[KV_PAGES_RANGES_MAX];
            Kv__Range ranges[KV_PAGES_RANGES_MAX];
            size_t n_ranges;
        } keys;
    };
    uint8_t cursor[KV_ELEMENT_CURSOR_BYTES_MAX];
};

/* Makes the request for the first page. Borrows `whole`. False: that request has no pages. */
bool kv_pages_begin(struct kv_pages *pages,
                    const Kv__Request *whole,
                    struct kv_machine_reader *reader) KV_MUST_CHECK;

enum kv_page { KV_PAGE_FAILED, KV_PAGE_LAST, KV_PAGE_MORE };
/* Takes the reply to pages->request, and makes the request for the next page. Changes the reply so
 * that it looks complete. */
enum kv_page kv_pages_advance(struct kv_pages *pages, Kv__Reply *reply);

#endif
