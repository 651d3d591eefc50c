/* Amazon's rules for expressions that kvd applies only with the option dynamodb-strict. */
#include "server/api/dynamodb/documents/program.h"

#include <string.h>

enum { OPERATORS_MAX = 300, RESERVED_BYTES_MAX = 14 };

/* The 573 "Reserved words in DynamoDB" of Amazon's Developer Guide, with its spellings. */
static const char *const reserved['Z' - 'A' + 1] = {
    ['A' - 'A'] = " ABORT ABSOLUTE ACTION ADD AFTER AGENT AGGREGATE ALL ALLOCATE ALTER ANALYZE AND "
                  "ANY ARCHIVE ARE ARRAY AS ASC ASCII ASENSITIVE ASSERTION ASYMMETRIC AT ATOMIC "
                  "ATTACH ATTRIBUTE AUTH AUTHORIZATION AUTHORIZE AUTO AVG ",
    ['B' - 'A'] = " BACK BACKUP BASE BATCH BEFORE BEGIN BETWEEN BIGINT BINARY BIT BLOB BLOCK "
                  "BOOLEAN BOTH BREADTH BUCKET BULK BY BYTE ",
    ['C' - 'A'] = " CALL CALLED CALLING CAPACITY CASCADE CASCADED CASE CAST CATALOG CHAR CHARACTER "
                  "CHECK CLASS CLOB CLOSE CLUSTER CLUSTERED CLUSTERING CLUSTERS COALESCE COLLATE "
                  "COLLATION COLLECTION COLUMN COLUMNS COMBINE COMMENT COMMIT COMPACT COMPILE "
                  "COMPRESS CONDITION CONFLICT CONNECT CONNECTION CONSISTENCY CONSISTENT "
                  "CONSTRAINT CONSTRAINTS CONSTRUCTOR CONSUMED CONTINUE CONVERT COPY "
                  "CORRESPONDING COUNT COUNTER CREATE CROSS CUBE CURRENT CURSOR CYCLE ",
    ['D' - 'A'] = " DATA DATABASE DATE DATETIME DAY DEALLOCATE DEC DECIMAL DECLARE DEFAULT "
                  "DEFERRABLE DEFERRED DEFINE DEFINED DEFINITION DELETE DELIMITED DEPTH DEREF "
                  "DESC DESCRIBE DESCRIPTOR DETACH DETERMINISTIC DIAGNOSTICS DIRECTORIES DISABLE "
                  "DISCONNECT DISTINCT DISTRIBUTE DO DOMAIN DOUBLE DROP DUMP DURATION DYNAMIC ",
    ['E' - 'A'] = " EACH ELEMENT ELSE ELSEIF EMPTY ENABLE END EQUAL EQUALS ERROR ESCAPE ESCAPED "
                  "EVAL EVALUATE EXCEEDED EXCEPT EXCEPTION EXCEPTIONS EXCLUSIVE EXEC EXECUTE "
                  "EXISTS EXIT EXPLAIN EXPLODE EXPORT EXPRESSION EXTENDED EXTERNAL EXTRACT ",
    ['F' - 'A'] = " FAIL FALSE FAMILY FETCH FIELDS FILE FILTER FILTERING FINAL FINISH FIRST FIXED "
                  "FLATTERN FLOAT FOR FORCE FOREIGN FORMAT FORWARD FOUND FREE FROM FULL FUNCTION "
                  "FUNCTIONS ",
    ['G' - 'A'] = " GENERAL GENERATE GET GLOB GLOBAL GO GOTO GRANT GREATER GROUP GROUPING ",
    ['H' - 'A'] = " HANDLER HASH HAVE HAVING HEAP HIDDEN HOLD HOUR ",
    ['I' - 'A'] = " IDENTIFIED IDENTITY IF IGNORE IMMEDIATE IMPORT IN INCLUDING INCLUSIVE "
                  "INCREMENT INCREMENTAL INDEX INDEXED INDEXES INDICATOR INFINITE INITIALLY "
                  "INLINE INNER INNTER INOUT INPUT INSENSITIVE INSERT INSTEAD INT INTEGER "
                  "INTERSECT INTERVAL INTO INVALIDATE IS ISOLATION ITEM ITEMS ITERATE ",
    ['J' - 'A'] = " JOIN ",
    ['K' - 'A'] = " KEY KEYS ",
    ['L' - 'A'] = " LAG LANGUAGE LARGE LAST LATERAL LEAD LEADING LEAVE LEFT LENGTH LESS LEVEL LIKE "
                  "LIMIT LIMITED LINES LIST LOAD LOCAL LOCALTIME LOCALTIMESTAMP LOCATION LOCATOR "
                  "LOCK LOCKS LOG LOGED LONG LOOP LOWER ",
    ['M' - 'A'] = " MAP MATCH MATERIALIZED MAX MAXLEN MEMBER MERGE METHOD METRICS MIN MINUS MINUTE "
                  "MISSING MOD MODE MODIFIES MODIFY MODULE MONTH MULTI MULTISET ",
    ['N' - 'A'] = " NAME NAMES NATIONAL NATURAL NCHAR NCLOB NEW NEXT NO NONE NOT NULL NULLIF "
                  "NUMBER NUMERIC ",
    ['O' - 'A'] = " OBJECT OF OFFLINE OFFSET OLD ON ONLINE ONLY OPAQUE OPEN OPERATOR OPTION OR "
                  "ORDER ORDINALITY OTHER OTHERS OUT OUTER OUTPUT OVER OVERLAPS OVERRIDE OWNER ",
    ['P' - 'A'] = " PAD PARALLEL PARAMETER PARAMETERS PARTIAL PARTITION PARTITIONED PARTITIONS "
                  "PATH PERCENT PERCENTILE PERMISSION PERMISSIONS PIPE PIPELINED PLAN POOL "
                  "POSITION PRECISION PREPARE PRESERVE PRIMARY PRIOR PRIVATE PRIVILEGES PROCEDURE "
                  "PROCESSED PROJECT PROJECTION PROPERTY PROVISIONING PUBLIC PUT ",
    ['Q' - 'A'] = " QUERY QUIT QUORUM ",
    ['R' - 'A'] = " RAISE RANDOM RANGE RANK RAW READ READS REAL REBUILD RECORD RECURSIVE REDUCE "
                  "REF REFERENCE REFERENCES REFERENCING REGEXP REGION REINDEX RELATIVE RELEASE "
                  "REMAINDER RENAME REPEAT REPLACE REQUEST RESET RESIGNAL RESOURCE RESPONSE "
                  "RESTORE RESTRICT RESULT RETURN RETURNING RETURNS REVERSE REVOKE RIGHT ROLE "
                  "ROLES ROLLBACK ROLLUP ROUTINE ROW ROWS RULE RULES ",
    ['S' - 'A'] = " SAMPLE SATISFIES SAVE SAVEPOINT SCAN SCHEMA SCOPE SCROLL SEARCH SECOND SECTION "
                  "SEGMENT SEGMENTS SELECT SELF SEMI SENSITIVE SEPARATE SEQUENCE SERIALIZABLE "
                  "SESSION SET SETS SHARD SHARE SHARED SHORT SHOW SIGNAL SIMILAR SIZE SKEWED "
                  "SMALLINT SNAPSHOT SOME SOURCE SPACE SPACES SPARSE SPECIFIC SPECIFICTYPE SPLIT "
                  "SQL SQLCODE SQLERROR SQLEXCEPTION SQLSTATE SQLWARNING START STATE STATIC "
                  "STATUS STORAGE STORE STORED STREAM STRING STRUCT STYLE SUB SUBMULTISET "
                  "SUBPARTITION SUBSTRING SUBTYPE SUM SUPER SYMMETRIC SYNONYM SYSTEM ",
    ['T' - 'A'] = " TABLE TABLESAMPLE TEMP TEMPORARY TERMINATED TEXT THAN THEN THROUGHPUT TIME "
                  "TIMESTAMP TIMEZONE TINYINT TO TOKEN TOTAL TOUCH TRAILING TRANSACTION TRANSFORM "
                  "TRANSLATE TRANSLATION TREAT TRIGGER TRIM TRUE TRUNCATE TTL TUPLE TYPE ",
    ['U' - 'A'] = " UNDER UNDO UNION UNIQUE UNIT UNKNOWN UNLOGGED UNNEST UNPROCESSED UNSIGNED "
                  "UNTIL UPDATE UPPER URL USAGE USE USER USERS USING UUID ",
    ['V' - 'A'] = " VACUUM VALUE VALUED VALUES VARCHAR VARIABLE VARIANCE VARINT VARYING VIEW VIEWS "
                  "VIRTUAL VOID ",
    ['W' - 'A'] = " WAIT WHEN WHENEVER WHERE WHILE WINDOW WITH WITHIN WITHOUT WORK WRAPPED WRITE ",
    ['Y' - 'A'] = " YEAR ",
    ['Z' - 'A'] = " ZONE ",
};

static bool is_reserved(struct kv_slice name)
{
    char spaced[RESERVED_BYTES_MAX + sizeof "  "] = " ";
    const char *words;

    if (name.size > RESERVED_BYTES_MAX) {
        return false;
    }
    for (size_t i = 0; i < name.size; i++) {
        spaced[1 + i] = (char)(name.data[i] >= 'a' ? name.data[i] - 'a' + 'A' : name.data[i]);
    }
    spaced[1 + name.size] = ' ';
    words = spaced[1] >= 'A' && spaced[1] <= 'Z' ? reserved[spaced[1] - 'A'] : NULL;
    return words && strstr(words, spaced);
}

void kv_dynamo_strict_name(struct kv_dynamo_builder *builder, struct kv_slice name)
{
    if (builder->work->is_strict && is_reserved(name)) {
        kv_dynamo_invalid(builder,
                          "Attribute name is a reserved keyword; reserved keyword: %.*s; use a "
                          "placeholder of ExpressionAttributeNames",
                          KV_DYNAMO_SHOW(name));
    }
}

static bool are_same_path(const struct kv_dynamo_instruction *a,
                          const struct kv_dynamo_instruction *b)
{
    return a->op == KV_DYNAMO_OP_PATH && b->op == KV_DYNAMO_OP_PATH &&
           kv_dynamo_paths_equal(a->path, b->path);
}

void kv_dynamo_strict_operators(struct kv_dynamo_builder *builder)
{
    const struct kv_dynamo_program *program = &builder->program;
    size_t count = 0;

    if (!builder->work->is_strict || !kv_dynamo_ok(builder->work)) {
        return;
    }
    for (size_t i = 0; i < program->n_code; i++) {
        const struct kv_dynamo_instruction *at = &program->code[i];

        count += at->op < KV_DYNAMO_OP_SET;
        if (program->kind == KV_DYNAMO_PROGRAM_CONDITION && at->n_operands == 2 &&
            are_same_path(at - 2, at - 1)) {
            kv_dynamo_invalid(builder,
                              "The first operand must be distinct from the remaining operands for "
                              "this operator or function; operator: %s, first operand: %.*s",
                              kv_dynamo_op_name(at->op),
                              KV_DYNAMO_SHOW(at[-1].path.steps[0].name));
        } else if (at->op == KV_DYNAMO_OP_LIST_APPEND &&
                   (at[-1].op == at->op || (at - 1 - at[-1].span)->op == at->op)) {
            kv_dynamo_invalid(builder,
                              "The function is not allowed to be used this way in an expression; "
                              "function: %s, as its own operand",
                              kv_dynamo_op_name(at->op));
        }
    }
    if (count > OPERATORS_MAX) {
        kv_dynamo_invalid(builder,
                          "The expression contains too many operators; operator count: %zu; at "
                          "most %d are allowed",
                          count,
                          OPERATORS_MAX);
    }
}
