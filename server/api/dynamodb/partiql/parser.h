/* The parts of the parser. Private to this folder. Pure; errors as in work.h.
 *
 * Only the statement's text becomes tokens. A parameter is a finished value, which takes the place
 * of a `?` in the program. No function is recursive. */
#ifndef KV_PARTIQL_PARSER_H
#define KV_PARTIQL_PARSER_H

#include "server/api/dynamodb/documents/program.h"

#include <string.h>

enum kv_partiql_token {
    KV_PARTIQL_END,
    KV_PARTIQL_WORD,
    KV_PARTIQL_QUOTED_NAME,
    KV_PARTIQL_STRING,
    KV_PARTIQL_NUMBER,
    KV_PARTIQL_SYMBOL,
};

struct kv_partiql_parser {
    struct kv_dynamo_work *work;
    struct kv_slice text;
    enum kv_partiql_token kind;
    uint8_t initial;                          /* of the token, in upper case */
    struct kv_slice token;                    /* with its quotes */
    struct kv_slice rest;                     /* from the token after it */
    const struct kv_dynamo_value *parameters; /* a list */
    size_t n_used;                            /* of the parameters */
};

/* --- tokens.c --- */
/* Reads the first token. */
void kv_partiql_begin(struct kv_partiql_parser *parser);
void kv_partiql_advance(struct kv_partiql_parser *parser);
/* Refuses the statement. The message has the token and its position. */
void kv_partiql_fail(struct kv_partiql_parser *parser, const char *format, ...) KV_PRINTF(2, 3);
/* Passes this keyword or symbol, or fails. */
void kv_partiql_expect(struct kv_partiql_parser *parser, const char *word);
/* Passes a string or a quoted name, and returns its content. */
struct kv_slice kv_partiql_unquote(struct kv_partiql_parser *parser);
/* Passes a name, with or without quotes, and returns it. */
struct kv_slice kv_partiql_name(struct kv_partiql_parser *parser);
/* The same for a name that is written as a string. */
struct kv_slice kv_partiql_member_name(struct kv_partiql_parser *parser);

static inline uint8_t kv_partiql_upper(uint8_t c)
{
    return c >= 'a' && c <= 'z' ? (uint8_t)(c - 'a' + 'A') : c;
}

/* Tells whether the token is this keyword or symbol, in any case. None matches after an error. */
static inline bool kv_partiql_is_at(const struct kv_partiql_parser *parser, const char *word)
{
    if (parser->initial != kv_partiql_upper((uint8_t)word[0]) ||
        parser->token.size != strlen(word)) {
        return false;
    }
    for (size_t i = 1; i < parser->token.size; i++) {
        if (kv_partiql_upper(parser->token.data[i]) != kv_partiql_upper((uint8_t)word[i])) {
            return false;
        }
    }
    return kv_dynamo_ok(parser->work);
}

/* The same, and passes the token if so. */
static inline bool kv_partiql_take(struct kv_partiql_parser *parser, const char *word)
{
    if (!kv_partiql_is_at(parser, word)) {
        return false;
    }
    kv_partiql_advance(parser);
    return true;
}

/* Tells whether the token is the name of a function. */
static inline bool kv_partiql_is_at_call(const struct kv_partiql_parser *parser)
{
    return parser->kind == KV_PARTIQL_WORD && parser->rest.size > 0 && parser->rest.data[0] == '(';
}

/* --- literal.c --- */
/* Reads a literal or a parameter, and names it by its text. level: 0 for an item, otherwise 1. */
const struct kv_dynamo_value *kv_partiql_literal(struct kv_partiql_parser *parser, size_t level);

/* --- formula.c --- */
/* The path is empty after an error. */
struct kv_dynamo_path kv_partiql_path(struct kv_partiql_parser *parser);
/* Emits a condition, or the value of a SET. */
void kv_partiql_formula(struct kv_partiql_parser *parser, struct kv_dynamo_builder *builder);

#endif
