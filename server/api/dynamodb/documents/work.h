/* The memory and the error of one request. Pure; one thread.
 *
 * The first error stays. A function that takes a work and returns false or NULL has set it, unless
 * its comment gives that result another meaning. Such a function is safe to call after an error.
 * Its results live in the work's arena, and may borrow its arguments. Its long loops take steps of
 * common/fiber.h, and nothing it allocates needs to be freed. */
#ifndef KV_DYNAMO_WORK_H
#define KV_DYNAMO_WORK_H

#include "common/arena.h"
#include "common/text/json_write.h"
#include "server/api/dynamodb/limits.h"

/* Constant, Amazon's name, status of HTTP. */
#define KV_DYNAMO_ERRORS(X)                                        \
    X(OK, "None", 200)                                             \
    X(VALIDATION, "ValidationException", 400)                      \
    X(SERIALIZATION, "SerializationException", 400)                \
    X(UNKNOWN_OPERATION, "UnknownOperationException", 400)         \
    X(NOT_FOUND, "ResourceNotFoundException", 400)                 \
    X(TABLE_NOT_FOUND, "TableNotFoundException", 400)              \
    X(IN_USE, "ResourceInUseException", 400)                       \
    X(LIMIT, "LimitExceededException", 400)                        \
    X(CONDITION, "ConditionalCheckFailedException", 400)           \
    X(DUPLICATE, "DuplicateItemException", 400)                    \
    X(CANCELED, "TransactionCanceledException", 400)               \
    X(TOKEN_MISMATCH, "IdempotentParameterMismatchException", 400) \
    X(EXPIRED_ITERATOR, "ExpiredIteratorException", 400)           \
    X(TRIMMED, "TrimmedDataAccessException", 400)                  \
    X(THROTTLING, "ThrottlingException", 400)                      \
    X(NO_SPACE, "ItemCollectionSizeLimitExceededException", 400)   \
    X(DENIED, "AccessDeniedException", 400)                        \
    X(NO_SIGNATURE, "MissingAuthenticationTokenException", 400)    \
    X(INCOMPLETE_SIGNATURE, "IncompleteSignatureException", 400)   \
    X(UNKNOWN_CLIENT, "UnrecognizedClientException", 400)          \
    X(INVALID_SIGNATURE, "InvalidSignatureException", 400)         \
    X(INTERNAL, "InternalServerError", 500)                        \
    X(UNAVAILABLE, "ServiceUnavailable", 503)

enum kv_dynamo_error {
#define KV_DYNAMO_ERROR(constant, name, status) KV_DYNAMO_##constant,
    KV_DYNAMO_ERRORS(KV_DYNAMO_ERROR)
#undef KV_DYNAMO_ERROR
        KV_DYNAMO_ERROR_COUNT
};

/* The longest message lists a reason for each action of a transaction. */
enum { KV_DYNAMO_MESSAGE_BYTES = 2560, KV_DYNAMO_SHOWN_BYTES = 255 };

struct kv_dynamo_work {
    struct kv_arena arena;
    /* Accounts the arena after it has grown. False: the node has too little. May be NULL. */
    bool (*has_grown)(struct kv_dynamo_work *work);
    uint64_t looked_bytes; /* by expressions; the caller resets it for each item */
    bool is_strict;        /* refuses what Amazon refuses, although kvd could serve it */
    bool is_exact;         /* the error is of kv_dynamo_refuse_exactly() */
    enum kv_dynamo_error error;
    char message[KV_DYNAMO_MESSAGE_BYTES];
};

/* Amazon's texts, or their beginnings, that several files use. */
#define KV_DYNAMO_INVALID "One or more parameter values were invalid: "
#define KV_DYNAMO_TOO_LARGE "Item size has exceeded the maximum allowed size"
#define KV_DYNAMO_UPDATE_TOO_LARGE "Item size to update has exceeded the maximum allowed size"
#define KV_DYNAMO_UPDATE_TOO_DEEP "Nesting Levels have exceeded supported limits"
#define KV_DYNAMO_TOO_DEEP \
    KV_DYNAMO_UPDATE_TOO_DEEP ": Attributes in the item have nested levels beyond supported limit"
#define KV_DYNAMO_TWICE_IN_BATCH "Provided list of item keys contains duplicates"
#define KV_DYNAMO_TWICE_IN_TRANSACTION \
    "Transaction request cannot include multiple operations on one item"

/* The arguments of "%.*s" for a slice of the client's. */
#define KV_DYNAMO_SHOW(slice)                                                           \
    (int)((slice).size < KV_DYNAMO_SHOWN_BYTES ? (slice).size : KV_DYNAMO_SHOWN_BYTES), \
        (slice).size > 0 ? (const char *)(slice).data : ""

static inline bool kv_dynamo_ok(const struct kv_dynamo_work *work)
{
    return work->error == KV_DYNAMO_OK;
}

/* Sets the error, unless there is one. Returns false. */
bool kv_dynamo_fail(struct kv_dynamo_work *work,
                    enum kv_dynamo_error error,
                    const char *format,
                    ...) KV_PRINTF(3, 4);
#define kv_dynamo_refuse(work, ...) kv_dynamo_fail((work), KV_DYNAMO_VALIDATION, __VA_ARGS__)
/* The same for an error that depends on the data. Programs compare its text with Amazon's for
 * equality, so no caller adds to it. */
bool kv_dynamo_refuse_exactly(struct kv_dynamo_work *work, const char *format, ...) KV_PRINTF(2, 3);
bool kv_dynamo_fail_memory(struct kv_dynamo_work *work);

/* Returns count * size bytes, which are not cleared. */
void *kv_dynamo_alloc(struct kv_dynamo_work *work, size_t count, size_t size) KV_MUST_CHECK;
/* Returns a copy, which is empty after an error. */
struct kv_slice kv_dynamo_copy(struct kv_dynamo_work *work, struct kv_slice bytes);

const char *kv_dynamo_error_name(enum kv_dynamo_error error);
/* Returns the Code of an error in one action of a transaction, or in one statement of a batch. */
const char *kv_dynamo_error_code(enum kv_dynamo_error error);
unsigned kv_dynamo_error_status(enum kv_dynamo_error error);
/* Writes the members `__type` and `message` into an open object. */
void kv_dynamo_error_write(struct kv_json_writer *writer,
                           enum kv_dynamo_error error,
                           const char *message);

#endif
