/* Inside kvctl: typed keys outside of a cluster: a document, as export writes and import reads it.
 *
 * In a file a document is a mapping of keys to values. A text is a string. A mapping whose names
 * are these is a typed value: {"$counter": 5}, {"$hash": {NAME: VALUE}}, {"$list": [...]},
 * {"$set": [...]}, {"$zset": {MEMBER: SCORE}}, {"$stream": [...]} (document_stream.h), {"$base64":
 * "..."} for bytes that are no text,
 * {"$string": ...}, the last one so that "$ttl_ms", "$lease" and "$flags" can stand beside it. A
 * field of a hash is a text, {"$base64": ...}, or either with "$ttl_ms" beside it. Any other
 * mapping holds keys that begin with its own name and a slash. A name that is no text, or begins
 * with "$", is written as "$base64:..."; one that resembles no type, such as "$ref", is also read
 * as it stands. YAML may say !counter 5 for {$counter: 5}, and likewise for the other
 * types.
 *
 * A string above 8 MiB is {"$pieces": {OFFSET: VALUE}}. It has zeros between its pieces, and ends
 * with the last one.
 *
 * Settings files of other programs are read as well: see enum kvctl_notation. Each becomes a tree
 * of nodes, which document_tree.c makes a document.
 *
 * Everything is in the arena that is passed in; keys and values may be borrowed. */
#ifndef KV_KVCTL_DOCUMENT_H
#define KV_KVCTL_DOCUMENT_H

#include "client/kvctl/output/output.h"
#include "common/arena.h"
#include "common/text/json_write.h"

/* A file is read as a whole, and a document is held three times (file, tree, request) at most:
 * memory is what ends it, since an export of any size is to be read again. */
#define KVCTL_FILE_BYTES_MAX ((size_t)4 * 1024 * 1024 * 1024)
#define KVCTL_DOCUMENT_BYTES_MAX ((size_t)64 * 1024 * 1024 * 1024)
enum {
    KVCTL_DEPTH_MAX = 32,     /* of mappings in a file: deeper is a mistake, or meant to do harm */
    KVCTL_MISTAKES_MAX = 100, /* that are told of one file: more are the same one again */
};

/* An element of a list (name), a member of a set (name) or of a sorted set (name, score), or a
 * field of a hash (name, value), or a record of a stream (document_stream.h), or a piece of a
 * string (its offset as name, value). */
struct kvctl_element {
    struct kv_bytes name;
    struct kv_bytes value;
    double score;
    int64_t ttl_ms;     /* of a field, that remains; 0: none */
    bool has_other_ttl; /* than the field in the cluster, so a rollback writes it */
};

enum { KVCTL_NO_DEADLINE = -1 };

struct kvctl_entry {
    struct kv_bytes key;
    enum kv_type type;
    struct kv_bytes value; /* of a string without pieces */
    int64_t counter;
    struct kvctl_element *elements; /* of hash, set and zset in the order of their names */
    size_t n_elements;
    size_t capacity;
    int64_t mod_revision;  /* in the cluster; 0: read from a file */
    int64_t ttl_ms;        /* that remains; 0: none */
    int64_t expires_at_ms; /* in cluster time; 0: none, or read from a file */
    /* The deadline that a write gives the key: a Unix time, or KVCTL_NO_DEADLINE. 0: a key that
     * exists keeps its own, and a new one gets ttl_ms. */
    int64_t until_ms;
    int64_t lease_id;
    uint64_t flags; /* of a string */
    size_t line;    /* of the file; 0: not known */
};

/* What is wrong in a file, or a note: what was left out of it, which is no mistake. */
struct kvctl_mistake {
    size_t line;
    const char *text; /* with file and line */
    bool note;
};

/* Zeroed but for the arena: empty. */
struct kvctl_document {
    struct kv_arena *arena;
    struct kvctl_entry *entries; /* in order of keys after kvctl_document_sort */
    size_t n_entries;
    size_t capacity;
    int64_t revision;               /* of the cluster, that it was read at; 0: from a file */
    int64_t etcd_revision;          /* in the header of an export of etcd; else 0 */
    bool moved;                     /* some of it is newer: that revision was not kept */
    bool has_limiters;              /* $limiter is a type: only in lines */
    bool may_have_secrets;          /* mistakes quote no word of the file */
    size_t depth_max;               /* of a node that is read; 0: KVCTL_DEPTH_MAX */
    const char *file;               /* for mistakes; NULL: the cluster */
    struct kvctl_mistake *mistakes; /* in order of lines after reading */
    size_t n_mistakes;              /* with the notes */
    size_t n_wrong;                 /* without them, also those that are not kept */
};

/* How a file is written. The first two are written, too. */
enum kvctl_notation {
    KVCTL_YAML,
    KVCTL_JSON_TEXT,
    KVCTL_ENV_FILE,   /* NAME=value, as shells and containers read it */
    KVCTL_INI,        /* also by a first line that is [NAME] */
    KVCTL_PROPERTIES, /* of Java */
    KVCTL_TOML,
    KVCTL_CONSUL, /* consul kv export */
    KVCTL_ETCD,   /* etcdctl get -w json */
    KVCTL_ANY_NOTATION,
};
/* What a plain list ([a, b], without a type) becomes. */
enum kvctl_lists {
    KVCTL_LISTS_TYPED, /* a list */
    KVCTL_LISTS_SET,
    KVCTL_LISTS_JSON,  /* a text: ["a", "b"] */
    KVCTL_LISTS_COMMA, /* a text: a,b */
    KVCTL_LISTS_PATHS, /* keys: name/0, name/1 */
};
/* What null becomes where it is written; nothing behind a colon is the empty text. */
enum kvctl_nulls { KVCTL_NULLS_REFUSED, KVCTL_NULLS_EMPTY, KVCTL_NULLS_SKIPPED };

struct kvctl_node;
struct kvctl_reading {
    const char *file; /* its name, for messages */
    enum kvctl_notation notation;
    enum kvctl_lists lists;
    enum kvctl_nulls nulls;
    struct kv_bytes into;         /* what its keys get in front; ends with a slash */
    bool exported;                /* YAML or JSON by kvctl itself, whatever the file is called */
    struct kvctl_node **ret_tree; /* not NULL: it gets the tree, and no entries are made */
};

/* --- document.c --- */
/* A zeroed entry at the end, valid until the next one; NULL: no memory. */
struct kvctl_entry *kvctl_document_add(struct kvctl_document *document);
/* Likewise an element. */
struct kvctl_element *kvctl_entry_add(struct kvctl_document *document, struct kvctl_entry *entry);
/* Adds a piece to a string, and borrows its bytes. KV_NO_MEMORY. */
int kvctl_entry_add_piece(struct kvctl_document *document,
                          struct kvctl_entry *entry,
                          uint64_t offset,
                          struct kv_bytes bytes) KV_MUST_CHECK;
uint64_t kvctl_piece_offset(const struct kvctl_element *piece);
/* Returns where the last piece of a string ends; 0 without pieces. */
uint64_t kvctl_pieces_end(const struct kvctl_entry *entry);
static inline bool kvctl_has_pieces(const struct kvctl_entry *entry)
{
    return entry->type == KV_TYPE_STRING && entry->n_elements > 0;
}
/* Orders entries and elements. KV_EXISTS: a key or element is there twice; the message has no file,
 * and the document's mistakes have all of them. */
int kvctl_document_sort(struct kvctl_document *document, struct kv_error *ret_error) KV_MUST_CHECK;
/* In a sorted document; NULL. */
const struct kvctl_entry *kvctl_document_find(const struct kvctl_document *document,
                                              struct kv_bytes key);
int kvctl_bytes_compare(struct kv_bytes a, struct kv_bytes b);
bool kvctl_bytes_equal(struct kv_bytes a, struct kv_bytes b);
bool kvctl_has_prefix(struct kv_bytes key, struct kv_bytes prefix);
/* Whether it is a path without its slash: it ends with a letter or digit. */
bool kvctl_is_path(struct kv_bytes prefix);
/* The same name, value and score; of the expiry only has_other_ttl counts. */
bool kvctl_element_equal(const struct kvctl_element *a, const struct kvctl_element *b);
/* The same type, flags and elements; revisions and the key's expiry do not count. */
bool kvctl_entry_equal(const struct kvctl_entry *a, const struct kvctl_entry *b);
/* Keeps what is wrong on a line of the file; the first time of each only. KV_INVALID. */
int kvctl_wrong(struct kvctl_document *document, size_t line, const char *format, ...)
    KV_PRINTF(3, 4);
/* Likewise what was left out. */
void kvctl_note(struct kvctl_document *document, size_t line, const char *format, ...)
    KV_PRINTF(3, 4);

/* --- document_tree.c: a tree to a document --- */
enum kvctl_node_kind {
    KVCTL_SCALAR,
    KVCTL_BARE_SCALAR, /* a number, true or false: JSON writes it without quotes */
    KVCTL_NULL,        /* its text is how it was written; empty: not at all */
    KVCTL_MAPPING,
    KVCTL_SEQUENCE
};
struct kvctl_node {
    enum kvctl_node_kind kind;
    bool tagged;          /* a mapping that a tag of YAML made */
    bool merge;           /* named <<, whose members are the parent's */
    struct kv_bytes name; /* in a mapping */
    struct kv_bytes text; /* of a scalar */
    size_t line;          /* 0: not known */
    size_t name_line;     /* of a name in YAML, whose value may begin below it; else 0 */
    size_t depth;
    size_t n_children;
    struct kvctl_node *first;
    struct kvctl_node *last;
    struct kvctl_node *next; /* of a root: that of the file's next document */
    struct kvctl_node *parent;
    struct kvctl_node *queue; /* of who walks over the tree */
};
/* As the last child. */
void kvctl_node_attach(struct kvctl_node *parent, struct kvctl_node *node);
/* Notes that a node is deeper than KVCTL_DEPTH_MAX, and returns as kvctl_wrong(). */
int kvctl_too_deep(struct kvctl_document *document, size_t line);
/* A node below parent, or without one. KV_INVALID, said, KV_NO_MEMORY. */
int kvctl_read_node(struct kvctl_document *document,
                    struct kvctl_node *parent,
                    enum kvctl_node_kind kind,
                    size_t line,
                    struct kvctl_node **ret_node) KV_MUST_CHECK;
/* The entries of the trees; what is wrong in them is kept. KV_NO_MEMORY. */
int kvctl_read_tree(struct kvctl_document *document,
                    const struct kvctl_reading *reading,
                    struct kvctl_node *root) KV_MUST_CHECK;
/* prefix/name, in the arena; the prefix's own slash is enough. KV_INVALID, said, KV_NO_MEMORY. */
int kvctl_join_key(struct kvctl_document *document,
                   size_t line,
                   struct kv_bytes prefix,
                   struct kv_bytes name,
                   struct kv_bytes *ret_key) KV_MUST_CHECK;

/* --- text to trees, each in a file named after it. The text is kv_text_decode's. *ret_node NULL:
 * an empty file. KV_INVALID: the syntax is wrong, said; KV_NO_MEMORY. --- */
int kvctl_read_yaml(struct kvctl_document *document,
                    struct kv_bytes text,
                    struct kvctl_node **ret_node) KV_MUST_CHECK;
int kvctl_read_json(struct kvctl_document *document,
                    struct kv_bytes text,
                    struct kvctl_node **ret_node) KV_MUST_CHECK;
int kvctl_read_env(struct kvctl_document *document,
                   struct kv_bytes text,
                   struct kvctl_node **ret_node) KV_MUST_CHECK;
int kvctl_read_ini(struct kvctl_document *document,
                   struct kv_bytes text,
                   struct kvctl_node **ret_node) KV_MUST_CHECK;
int kvctl_read_properties(struct kvctl_document *document,
                          struct kv_bytes text,
                          struct kvctl_node **ret_node) KV_MUST_CHECK;
int kvctl_read_toml(struct kvctl_document *document,
                    struct kv_bytes text,
                    struct kvctl_node **ret_node) KV_MUST_CHECK;
/* A number as JSON writes it. */
bool kvctl_is_json_number(struct kv_bytes text);
/* Writes a node with all that is below it. */
void kvctl_node_put_json(struct kv_json_writer *writer, const struct kvctl_node *node);

/* --- document_dump.c: the exports of other stores, which are JSON --- */
/* What the tree is: KVCTL_CONSUL, KVCTL_ETCD or KVCTL_JSON_TEXT. */
enum kvctl_notation kvctl_dump_kind(const struct kvctl_node *root);
/* Whether it is what `kvctl -o json` prints of keys (get, range): no file of settings. */
bool kvctl_is_answer(const struct kvctl_node *root);
/* The entries of one; what is wrong is kept. KV_NO_MEMORY. */
int kvctl_read_dump(struct kvctl_document *document,
                    const struct kvctl_reading *reading,
                    enum kvctl_notation kind,
                    const struct kvctl_node *root) KV_MUST_CHECK;

/* --- document_value.c --- */
/* Whether it tells editors where the file's schema is: no setting. */
bool kvctl_is_schema(const struct kvctl_node *node);
/* Whether it is {"$hash": ...} or the like. */
bool kvctl_is_typed(const struct kvctl_reading *reading, const struct kvctl_node *node);
/* The bytes that a name stands for. KV_INVALID, said, KV_NO_MEMORY. */
int kvctl_read_name(struct kvctl_document *document,
                    const struct kvctl_node *node,
                    struct kv_bytes *ret_name) KV_MUST_CHECK;
/* Type and content of an entry with its key; likewise. */
int kvctl_read_entry(struct kvctl_document *document,
                     const struct kvctl_reading *reading,
                     const struct kvctl_node *node,
                     struct kvctl_entry *entry) KV_MUST_CHECK;
/* Base64, which may be on several lines; likewise. */
int kvctl_decode_text(struct kvctl_document *document,
                      size_t line,
                      struct kv_bytes text,
                      struct kv_bytes *ret_bytes) KV_MUST_CHECK;

/* --- document_parse.c --- */
/* Any file that is read, by its name, its text, or as it is said. Sorted. KV_INVALID: the first
 * mistake, all are in the document; KV_NO_MEMORY. */
int kvctl_document_read(struct kvctl_document *document,
                        const struct kvctl_reading *reading,
                        struct kv_bytes text,
                        struct kv_error *ret_error) KV_MUST_CHECK;
/* YAML or JSON, as export writes it. */
int kvctl_document_parse(struct kvctl_document *document,
                         const char *file,
                         struct kv_bytes text,
                         struct kv_error *ret_error) KV_MUST_CHECK;
/* The same for a tree that has been read. */
int kvctl_document_of_tree(struct kvctl_document *document,
                           struct kvctl_node *root,
                           struct kv_error *ret_error) KV_MUST_CHECK;
/* Orders the mistakes by their lines. */
void kvctl_sort_mistakes(struct kvctl_document *document);
/* The word of an option: "env". false: it is none. */
bool kvctl_parse_notation(const char *word, enum kvctl_notation *ret_notation);

/* --- document_write.c --- */
/* Failures to write show at the file's end (ferror). */
int kvctl_document_write(const struct kvctl_document *document,
                         enum kvctl_notation notation,
                         FILE *file,
                         struct kv_error *ret_error) KV_MUST_CHECK;
/* Writes a JSON object as YAML, and overwrites it meanwhile. KV_IO, KV_NO_MEMORY. */
int kvctl_json_to_yaml(struct kv_buf *json, FILE *file, struct kv_error *ret_error) KV_MUST_CHECK;
/* The value of one entry as JSON, on one line. */
void kvctl_entry_put_json(struct kv_json_writer *writer, const struct kvctl_entry *entry);

#endif
