/* Splits a statement into tokens, and skips white space and comments. */
#include "server/api/dynamodb/partiql/parser.h"

#include "common/text/text.h"

#include <stdarg.h>

enum { KEYWORD_BYTES_MAX = 17, PROBLEM_BYTES = 256 };

/* The keywords of SQL-92 and PartiQL. Amazon accepts them as names only in quotes. */
static const char keywords[] =
    " ABSOLUTE ACTION ADD ALL ALLOCATE ALTER AND ANY ARE AS ASC ASSERTION AT AUTHORIZATION AVG"
    " BAG BEGIN BETWEEN BIT BIT_LENGTH BLOB BOOL BOOLEAN BY CASCADE CASCADED CASE CAST CATALOG"
    " CHAR CHARACTER CHARACTER_LENGTH CHAR_LENGTH CHECK CLOB CLOSE COALESCE COLLATE COLLATION"
    " COLUMN COMMIT CONNECT CONNECTION CONSTRAINT CONSTRAINTS CONTINUE CONVERT CORRESPONDING"
    " COUNT CREATE CROSS CURRENT CURRENT_DATE CURRENT_TIME CURRENT_TIMESTAMP CURRENT_USER CURSOR"
    " DATE DEALLOCATE DEC DECIMAL DECLARE DEFAULT DEFERRABLE DEFERRED DELETE DESC DESCRIBE"
    " DESCRIPTOR DIAGNOSTICS DISCONNECT DISTINCT DOMAIN DOUBLE DROP ELSE END ESCAPE EXCEPT"
    " EXCEPTION EXEC EXECUTE EXISTS EXTERNAL EXTRACT FALSE FETCH FIRST FLOAT FOR FOREIGN FOUND"
    " FROM FULL GET GLOBAL GO GOTO GRANT GROUP HAVING IDENTITY IMMEDIATE IN INDICATOR INITIALLY"
    " INNER INPUT INSENSITIVE INSERT INT INTEGER INTERSECT INTERVAL INTO IS ISOLATION JOIN KEY"
    " LANGUAGE LAST LEFT LEVEL LIKE LIMIT LIST LOCAL LOWER MATCH MAX MIN MISSING MODULE NAMES"
    " NATIONAL NATURAL NCHAR NEXT NO NOT NULL NULLIF NUMERIC OCTET_LENGTH OF ON ONLY OPEN OPTION"
    " OR ORDER OUTER OUTPUT OVERLAPS PAD PARTIAL PIVOT POSITION PRECISION PREPARE PRESERVE"
    " PRIMARY PRIOR PRIVILEGES PROCEDURE PUBLIC READ REAL REFERENCES RELATIVE REMOVE RESTRICT"
    " RETURNING REVOKE RIGHT ROLLBACK ROWS SCHEMA SCROLL SECTION SELECT SESSION SESSION_USER SET"
    " SEXP SIZE SMALLINT SOME SPACE SQL SQLCODE SQLERROR SQLSTATE STRING STRUCT SUBSTRING SUM"
    " SYMBOL SYSTEM_USER TABLE TEMPORARY THEN TIME TIMESTAMP TO TRANSACTION TRANSLATE TRANSLATION"
    " TRIM TRUE TUPLE UNION UNIQUE UNKNOWN UNPIVOT UPDATE UPPER USAGE USER USING VALUE VALUES"
    " VARCHAR VARYING VIEW WHEN WHENEVER WHERE WITH WORK WRITE ZONE ";

/* Returns 0 after the end. */
static uint8_t byte_at(struct kv_slice text, size_t at)
{
    return at < text.size ? text.data[at] : 0;
}

static bool is_digit(uint8_t c)
{
    return c >= '0' && c <= '9';
}

static inline bool is_in_word(uint8_t c)
{
    return ((c | 0x20) >= 'a' && (c | 0x20) <= 'z') || is_digit(c) || c == '_' || c == '$';
}

/* Returns 0 unless the text begins with a complete comment. */
static size_t comment_size(struct kv_slice text)
{
    size_t at = 2;

    if (kv_slice_has_prefix(text, kv_slice_str("--"))) {
        while (at < text.size && text.data[at] != '\n' && text.data[at] != '\r') {
            at++;
        }
        return at;
    }
    for (; at < text.size && kv_slice_has_prefix(text, kv_slice_str("/*")); at++) {
        if (text.data[at] == '*' && byte_at(text, at + 1) == '/') {
            return at + 2;
        }
    }
    return 0;
}

static struct kv_slice skip_any_space(struct kv_slice text)
{
    while (text.size > 0) {
        const uint8_t c = text.data[0];
        const size_t size =
            c == '-' || c == '/' ? comment_size(text) : c == ' ' || (c >= '\t' && c <= '\r');

        if (size == 0) {
            break;
        }
        text = kv_slice_after(text, size);
    }
    return text;
}

/* Most tokens are one space apart, and no comment begins with a byte above the slash. */
static inline struct kv_slice skip_space(struct kv_slice text)
{
    text = kv_slice_after(text, byte_at(text, 0) == ' ');
    return byte_at(text, 0) > '/' ? text : skip_any_space(text);
}

/* Letters that follow belong to the token, so `1x` is a bad number. */
static size_t number_size(struct kv_slice text)
{
    for (size_t size = 1;; size++) {
        const uint8_t c = byte_at(text, size);
        const bool is_sign = (c == '+' || c == '-') && kv_partiql_upper(text.data[size - 1]) == 'E';

        if (!is_in_word(c) && c != '.' && !is_sign) {
            return size;
        }
    }
}

/* Returns 0 if the closing quote is missing. A doubled quote is content. */
static size_t quoted_size(struct kv_slice text)
{
    const uint8_t *quote;

    for (size_t at = 1; (quote = memchr(text.data + at, text.data[0], text.size - at)); at++) {
        at = (size_t)(quote - text.data) + 1;
        if (byte_at(text, at) != *quote) {
            return at;
        }
    }
    return 0;
}

static size_t symbol_size(struct kv_slice text)
{
    const uint8_t first = text.data[0], second = byte_at(text, 1);

    switch (first) {
    case '<':
        return second == '<' || second == '=' || second == '>' ? 2 : 1;
    case '>':
        return second == '=' || second == '>' ? 2 : 1;
    case '!':
        return second == '=' ? 2 : 1;
    case '/':
        return second == '*' ? 0 : 1;
    default:
        return first < 0x80 ? 1 : kv_utf8_length(text.data, text.size);
    }
}

void kv_partiql_advance(struct kv_partiql_parser *parser)
{
    const struct kv_slice rest = parser->rest;
    const uint8_t first = byte_at(rest, 0);
    size_t size = 0;

    if (rest.size == 0) {
        parser->kind = KV_PARTIQL_END;
    } else if (is_digit(first) || (first == '.' && is_digit(byte_at(rest, 1)))) {
        parser->kind = KV_PARTIQL_NUMBER;
        size = number_size(rest);
    } else if (is_in_word(first)) {
        parser->kind = KV_PARTIQL_WORD;
        do {
            size++;
        } while (is_in_word(byte_at(rest, size)));
    } else if (first == '\'' || first == '"') {
        parser->kind = first == '"' ? KV_PARTIQL_QUOTED_NAME : KV_PARTIQL_STRING;
        size = quoted_size(rest);
    } else {
        parser->kind = KV_PARTIQL_SYMBOL;
        size = symbol_size(rest);
    }
    parser->initial = kv_partiql_upper(first);
    parser->token = kv_slice_of(rest.data, size > 0 ? size : rest.size);
    parser->rest = skip_space(kv_slice_after(rest, parser->token.size));
    if (size == 0 && rest.size > 0) {
        parser->kind = KV_PARTIQL_SYMBOL;
        kv_partiql_fail(parser, "A quote or comment is not closed");
    }
}

void kv_partiql_begin(struct kv_partiql_parser *parser)
{
    kv_dynamo_step_over(parser->text.size);
    parser->rest = skip_space(parser->text);
    kv_partiql_advance(parser);
}

void kv_partiql_fail(struct kv_partiql_parser *parser, const char *format, ...)
{
    const struct kv_slice token = parser->token.size > 0 ? parser->token : kv_slice_str("<EOF>");
    char problem[PROBLEM_BYTES];
    size_t line = 1, column = 1;
    va_list arguments;

    if (!kv_dynamo_ok(parser->work)) {
        return;
    }
    for (const uint8_t *at = parser->text.data; at < parser->token.data; at++) {
        line += *at == '\n';
        column = *at == '\n' ? 1 : column + ((*at & 0xc0) != 0x80);
    }
    va_start(arguments, format);
    (void)vsnprintf(problem, sizeof problem, format, arguments);
    va_end(arguments);
    kv_dynamo_refuse(parser->work,
                     "Statement wasn't well formed, can't be processed: %s; token: %.*s at %zu:%zu",
                     problem,
                     KV_DYNAMO_SHOW(token),
                     line,
                     column);
}

void kv_partiql_expect(struct kv_partiql_parser *parser, const char *word)
{
    if (!kv_partiql_take(parser, word)) {
        kv_partiql_fail(parser, "Expected %s", word);
    }
}

struct kv_slice kv_partiql_unquote(struct kv_partiql_parser *parser)
{
    const uint8_t quote = parser->token.data[0];
    const struct kv_slice inside = {parser->token.data + 1, parser->token.size - 2};
    uint8_t *copy = memchr(inside.data, quote, inside.size)
                        ? kv_dynamo_alloc(parser->work, inside.size, 1)
                        : NULL;
    size_t size = 0;

    for (size_t i = 0; copy && i < inside.size; i += inside.data[i] == quote ? 2 : 1) {
        copy[size++] = inside.data[i];
    }
    kv_partiql_advance(parser);
    return copy ? kv_slice_of(copy, size) : inside;
}

static bool is_keyword(struct kv_slice word)
{
    char spaced[1 + KEYWORD_BYTES_MAX + 2] = " ";

    if (word.size > KEYWORD_BYTES_MAX) {
        return false;
    }
    for (size_t i = 0; i < word.size; i++) {
        spaced[1 + i] = (char)kv_partiql_upper(word.data[i]);
    }
    spaced[1 + word.size] = ' ';
    return strstr(keywords, spaced);
}

static struct kv_slice quoted_name(struct kv_partiql_parser *parser)
{
    if (parser->token.size == 2) {
        kv_partiql_fail(parser, "A name must not be empty");
    }
    return kv_partiql_unquote(parser);
}

struct kv_slice kv_partiql_name(struct kv_partiql_parser *parser)
{
    const struct kv_slice word = parser->token;

    if (parser->kind == KV_PARTIQL_QUOTED_NAME) {
        return quoted_name(parser);
    }
    if (parser->kind != KV_PARTIQL_WORD) {
        kv_partiql_fail(parser, "Expected a name");
    } else if (kv_partiql_is_at(parser, "FROM") || kv_partiql_is_at(parser, "WHERE") ||
               (parser->work->is_strict && is_keyword(word))) {
        kv_partiql_fail(parser, "Expected a name, which needs double quotes if it is a keyword");
    }
    kv_partiql_advance(parser);
    return word;
}

struct kv_slice kv_partiql_member_name(struct kv_partiql_parser *parser)
{
    if (parser->kind == KV_PARTIQL_STRING) {
        return quoted_name(parser);
    }
    kv_partiql_fail(parser, "Expected a name in single quotes");
    return parser->token;
}
