/* A statement of PartiQL, compiled to the programs of documents/. Nothing here reads the store.
 * Pure; errors as in work.h. */
#ifndef KV_PARTIQL_STATEMENT_H
#define KV_PARTIQL_STATEMENT_H

#include "server/api/dynamodb/operations/items.h"

/* A write has the number of its action's verb. */
enum kv_partiql_verb {
    KV_PARTIQL_INSERT = KV_DYNAMO_PUT,
    KV_PARTIQL_DELETE = KV_DYNAMO_DELETE,
    KV_PARTIQL_UPDATE = KV_DYNAMO_UPDATE,
    KV_PARTIQL_EXISTS = KV_DYNAMO_CHECK,
    KV_PARTIQL_SELECT,
};

/* An attribute of ORDER BY. */
struct kv_partiql_ordering {
    struct kv_slice name;
    bool is_descending;
};

struct kv_partiql_statement {
    enum kv_partiql_verb verb;
    const struct kv_dynamo_json *source;                         /* the member Statement */
    struct kv_slice table, index;                                /* an empty index: none */
    const struct kv_dynamo_program *where, *update, *projection; /* each may be NULL */
    const struct kv_dynamo_value *item;                          /* of INSERT */
    const struct kv_partiql_ordering *orderings;
    size_t n_orderings;
    enum kv_dynamo_returned returned;
    enum kv_dynamo_weight weight;
    bool shows_failed_item;
};

/* --- statement.c --- */
/* Compiles the members Statement and Parameters, and reads the options beside them. Refuses all
 * that is wrong without regard to a table. */
bool kv_partiql_compile(struct kv_dynamo_work *work,
                        struct kv_dynamo_list object,
                        struct kv_partiql_statement *ret_statement);

/* --- cover.c --- */
/* A condition on one key attribute, in a list that AND joins. */
struct kv_partiql_term {
    struct kv_dynamo_key_term condition;
    size_t position; /* of the attribute in the schema */
    const struct kv_partiql_term *next;
};

/* Terms, in a list that OR joins. */
struct kv_partiql_branch {
    const struct kv_partiql_term *terms;
    struct kv_partiql_branch *next;
};

/* A condition on keys that holds for each item that a WHERE accepts. */
struct kv_partiql_cover {
    struct kv_partiql_branch *first, *last; /* NULL: it holds for all keys */
    size_t n_branches, n_terms;
    unsigned fixed; /* a bit for each position that has an equality in every branch */
    bool is_exact;  /* it holds for no other item */
};

/* Returns the position of a key attribute, or the count of the schema. */
size_t kv_partiql_position(const struct kv_dynamo_schema *schema, struct kv_slice name);
/* Takes NULL for `where`. After an error the cover has no branches. */
struct kv_partiql_cover kv_partiql_cover_of(struct kv_dynamo_work *work,
                                            const struct kv_dynamo_schema *schema,
                                            const struct kv_dynamo_program *where);
/* Tells whether every branch has equalities for the first `count` key attributes. */
bool kv_partiql_fixes(const struct kv_partiql_cover *cover, size_t count);
/* Returns the first equality of a branch for this position, or NULL. */
const struct kv_partiql_term *kv_partiql_equality(const struct kv_partiql_branch *branch,
                                                  size_t position);

/* The one item that a WHERE names. */
struct kv_partiql_point {
    const struct kv_dynamo_value
        *key;           /* unchecked. NULL, without an error: there is no such item */
    bool has_condition; /* beyond the key */
};

struct kv_partiql_point kv_partiql_point_of(struct kv_dynamo_work *work,
                                            const struct kv_dynamo_schema *schema,
                                            const struct kv_partiql_cover *cover);

/* --- plan.c --- */
/* Sets the spans, their direction and the programs of a selection that has its order. */
bool kv_partiql_plan(struct kv_dynamo_work *work,
                     const struct kv_partiql_statement *statement,
                     const struct kv_partiql_cover *cover,
                     struct kv_dynamo_selection *selection);

#endif
