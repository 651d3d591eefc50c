/* JSONPath (RFC 9535) in the two dialects of Redis. docs/guide/json.md has the syntax. A compiled
 * path lies in the command's memory, and is for one document. */
#ifndef KV_COMMON_JSON_PATH_H
#define KV_COMMON_JSON_PATH_H

#include "common/json/document.h"

/* The one syntax error that is a limit which Redis lacks. */
#define KV_JSON_DEEP_FILTER_ERROR "more than 32 levels of filters and parentheses"

struct kv_json_match {
    uint32_t item, value; /* they differ for a member */
    uint32_t depth;       /* the arrays and objects around it */
};

struct kv_json_matches {
    const struct kv_json_match *all;
    size_t n;
};

struct kv_json_selector {
    enum {
        KV_JSON_BY_NAME,
        KV_JSON_BY_INDEX,
        KV_JSON_BY_SLICE,
        KV_JSON_BY_FILTER, /* also the wildcard */
    } kind;
    struct kv_slice name; /* compact, with its quotes */
    int64_t start, stop, step;
    struct kv_json_test *filter;   /* NULL: all items */
    struct kv_json_selector *next; /* of a union */
};

struct kv_json_segment {
    struct kv_json_selector selector;
    bool descends; /* `..` */
    struct kv_json_segment *next;
};

struct kv_json_path {
    struct kv_json_segment *segments;  /* NULL: the root */
    struct kv_json_list found, former; /* the matches of a segment, and of the one before it */
};

/* An operand of a filter. */
struct kv_json_term {
    struct kv_json literal; /* no text: the term is a path */
    struct kv_json_path path;
    bool is_relative; /* it begins with `@` */
    bool is_known;    /* `matches` holds for all items */
    struct kv_json_matches matches;
};

/* A filter is a list of tests. */
struct kv_json_test {
    struct kv_json_test *group; /* in parentheses; else the test has terms */
    struct kv_json_term left, right;
    unsigned orders; /* enum kv_json_order: those that pass; 0: `left` must exist */
    bool is_negated; /* `!=` */
    bool follows_or; /* else `&&` */
    struct kv_json_test *next;
};

static inline bool kv_json_is_legacy(struct kv_slice path)
{
    return path.size == 0 || path.data[0] != '$' ||
           (path.size > 1 && path.data[1] != '.' && path.data[1] != '[');
}

/* --- path.c --- */

/* Borrows the text. KV_INVALID, with the column. */
bool kv_json_compile(struct kv_json_work *work,
                     struct kv_slice text,
                     struct kv_json_path *ret_path);

/* --- find.c --- */

/* Returns the matches of the segments before `end`; NULL: of all. They are valid until the path's
 * next use. KV_TOO_LARGE. */
struct kv_json_matches kv_json_find(const struct kv_json *json,
                                    struct kv_json_path *path,
                                    const struct kv_json_segment *end);

#endif
