/* The form of a compiled expression. For this folder and partiql/. Pure; errors as in work.h.
 *
 * parse.c, legacy.c and partiql/ make programs through program.c, which checks operands and paths.
 * evaluate.c runs their postfix code. update.c builds items along their paths. */
#ifndef KV_DYNAMO_PROGRAM_H
#define KV_DYNAMO_PROGRAM_H

#include "server/api/dynamodb/documents/expression.h"
#include "server/api/dynamodb/documents/value.h"

enum { KV_DYNAMO_IN_OPERANDS_MAX = 100 };

enum kv_dynamo_op {
    /* Of conditions. A key condition has only relations and AND. */
    KV_DYNAMO_OP_EQ = KV_DYNAMO_EQ,
    KV_DYNAMO_OP_LT = KV_DYNAMO_LT,
    KV_DYNAMO_OP_LE = KV_DYNAMO_LE,
    KV_DYNAMO_OP_GT = KV_DYNAMO_GT,
    KV_DYNAMO_OP_GE = KV_DYNAMO_GE,
    KV_DYNAMO_OP_BETWEEN = KV_DYNAMO_BETWEEN,
    KV_DYNAMO_OP_BEGINS_WITH = KV_DYNAMO_BEGINS_WITH,
    KV_DYNAMO_OP_AND,
    KV_DYNAMO_OP_OR,
    KV_DYNAMO_OP_NOT,
    KV_DYNAMO_OP_NE,
    KV_DYNAMO_OP_IN,
    KV_DYNAMO_OP_EXISTS,
    KV_DYNAMO_OP_NOT_EXISTS,
    KV_DYNAMO_OP_HAS_TYPE,
    KV_DYNAMO_OP_CONTAINS,
    KV_DYNAMO_OP_SIZE,
    /* Of updates. */
    KV_DYNAMO_OP_PLUS,
    KV_DYNAMO_OP_MINUS,
    KV_DYNAMO_OP_IF_NOT_EXISTS,
    KV_DYNAMO_OP_LIST_APPEND,
    /* The actions of updates. Each gives the new value of its first operand, which is a path. */
    KV_DYNAMO_OP_SET,
    KV_DYNAMO_OP_REMOVE,
    KV_DYNAMO_OP_ADD,
    KV_DYNAMO_OP_DELETE,
    /* Without operands. */
    KV_DYNAMO_OP_PATH,
    KV_DYNAMO_OP_VALUE,
};

/* A member of a map; with an empty name, an element of a list. */
struct kv_dynamo_step {
    struct kv_slice name;
    size_t index;
};

/* The first step has a name. */
struct kv_dynamo_path {
    const struct kv_dynamo_step *steps;
    size_t count;
};

/* An instruction replaces its operands on a stack with its result. */
struct kv_dynamo_instruction {
    enum kv_dynamo_op op;
    uint32_t n_operands;
    uint32_t span; /* the instructions of its operands, and itself */
    union {
        struct kv_dynamo_path path;
        const struct kv_dynamo_value *value;
    };
};

/* A path that a condition reads, an update changes, or a projection keeps. */
struct kv_dynamo_target {
    struct kv_dynamo_path path;
    uint32_t action;   /* of an update: its position in the code */
    uint32_t n_shared; /* the steps that it shares with the target before it, if they are sorted */
};

/* An attribute in the result of a SELECT. */
struct kv_dynamo_column {
    struct kv_slice name;
    struct kv_dynamo_path path;
};

enum kv_dynamo_program_kind {
    KV_DYNAMO_PROGRAM_CONDITION,
    KV_DYNAMO_PROGRAM_UPDATE,
    KV_DYNAMO_PROGRAM_PROJECTION,
};

struct kv_dynamo_program {
    enum kv_dynamo_program_kind kind;
    const char *parameter; /* its source, for messages */
    struct kv_dynamo_instruction *code;
    size_t n_code;
    struct kv_dynamo_target *targets; /* sorted and disjoint, except in a condition */
    size_t n_targets;
    const struct kv_dynamo_column *columns; /* of a SELECT: one for each target, sorted by name */
    size_t height_max;                      /* of the stack */
};

/* A program in the making. */
struct kv_dynamo_builder {
    struct kv_dynamo_work *work;
    struct kv_dynamo_program program;
    size_t code_capacity, targets_capacity;
    size_t height;
};

/* ExpressionAttributeNames or ExpressionAttributeValues. */
struct kv_dynamo_placeholders {
    const char *parameter;
    const struct kv_dynamo_value *map; /* NULL if it is absent; names are of type S */
    bool *is_used;
};

#define kv_dynamo_invalid(builder, format, ...) \
    kv_dynamo_refuse(                           \
        (builder)->work, "Invalid %s: " format, (builder)->program.parameter, __VA_ARGS__)

/* program.c. Nothing is emitted after an error. */
const char *kv_dynamo_op_name(enum kv_dynamo_op op);
bool kv_dynamo_paths_equal(struct kv_dynamo_path a, struct kv_dynamo_path b);
void kv_dynamo_emit_path(struct kv_dynamo_builder *builder, struct kv_dynamo_path path);
void kv_dynamo_emit_value(struct kv_dynamo_builder *builder, const struct kv_dynamo_value *value);
/* Emits an operator after its operands, and checks their number and types. */
void kv_dynamo_emit(struct kv_dynamo_builder *builder, enum kv_dynamo_op op, uint32_t n_operands);
/* Checks the whole program, and returns it. NULL also if nothing was emitted. */
const struct kv_dynamo_program *kv_dynamo_build(struct kv_dynamo_builder *builder);

/* expression.c. Takes an instruction up to KV_DYNAMO_OP_BEGINS_WITH. Returns false, without an
 * error, unless it relates one top-level attribute to values. */
bool kv_dynamo_key_term_of(const struct kv_dynamo_instruction *relation,
                           struct kv_dynamo_key_term *ret_term);

/* parse.c */
void kv_dynamo_parse(struct kv_dynamo_builder *builder,
                     struct kv_slice text,
                     struct kv_dynamo_placeholders *names,
                     struct kv_dynamo_placeholders *values);

/* strict.c. These do nothing unless the work is strict. */
/* Checks a name that is written without a placeholder. */
void kv_dynamo_strict_name(struct kv_dynamo_builder *builder, struct kv_slice name);
/* Checks the operators and functions of a whole expression. */
void kv_dynamo_strict_operators(struct kv_dynamo_builder *builder);

/* legacy.c. `joiner` is AND or OR, and joins conditions. */
void kv_dynamo_parse_legacy(struct kv_dynamo_builder *builder,
                            const struct kv_dynamo_json *json,
                            enum kv_dynamo_op joiner);

/* evaluate.c. These also return NULL for a value that is absent. */
const struct kv_dynamo_value *kv_dynamo_child(const struct kv_dynamo_value *parent,
                                              const struct kv_dynamo_step *step);
const struct kv_dynamo_value *kv_dynamo_resolve(struct kv_dynamo_work *work,
                                                const struct kv_dynamo_value *item,
                                                struct kv_dynamo_path path);
/* Returns the result of an instruction. The stack has room for the program's height_max. */
const struct kv_dynamo_value *kv_dynamo_evaluate(struct kv_dynamo_work *work,
                                                 const struct kv_dynamo_instruction *last,
                                                 const struct kv_dynamo_value *item,
                                                 const struct kv_dynamo_value **stack);

#endif
