#include "server/api/dynamodb/documents/work.h"

#include "common/fiber.h"

#include <stdarg.h>
#include <string.h>

static const struct {
    const char *name;
    unsigned status;
} errors[] = {
#define ROW(constant, name, status) {name, status},
    KV_DYNAMO_ERRORS(ROW)
#undef ROW
};

bool kv_dynamo_fail(struct kv_dynamo_work *work,
                    enum kv_dynamo_error error,
                    const char *format,
                    ...)
{
    va_list arguments;

    if (kv_dynamo_ok(work)) {
        work->error = error;
        work->is_exact = false;
        va_start(arguments, format);
        (void)vsnprintf(work->message, sizeof work->message, format, arguments);
        va_end(arguments);
    }
    return false;
}

bool kv_dynamo_refuse_exactly(struct kv_dynamo_work *work, const char *format, ...)
{
    va_list arguments;

    if (kv_dynamo_ok(work)) {
        work->error = KV_DYNAMO_VALIDATION;
        work->is_exact = true;
        va_start(arguments, format);
        (void)vsnprintf(work->message, sizeof work->message, format, arguments);
        va_end(arguments);
    }
    return false;
}

bool kv_dynamo_fail_memory(struct kv_dynamo_work *work)
{
    return kv_dynamo_fail(
        work,
        KV_DYNAMO_THROTTLING,
        "The node has no memory for this request: try again, or ask for less at once");
}

void *kv_dynamo_alloc(struct kv_dynamo_work *work, size_t count, size_t size)
{
    const size_t before = work->arena.used_bytes;
    size_t bytes;
    void *memory;

    if (!kv_dynamo_ok(work)) {
        return NULL;
    }
    memory =
        __builtin_mul_overflow(count, size, &bytes) ? NULL : kv_arena_alloc(&work->arena, bytes);
    if (!memory ||
        (work->arena.used_bytes != before && work->has_grown && !work->has_grown(work))) {
        kv_dynamo_fail_memory(work);
        return NULL;
    }
    kv_fiber_step_by(bytes / KV_FIBER_STEP_BYTES);
    return memory;
}

struct kv_slice kv_dynamo_copy(struct kv_dynamo_work *work, struct kv_slice bytes)
{
    void *copy = bytes.size > 0 ? kv_dynamo_alloc(work, bytes.size, 1) : NULL;

    return copy ? kv_slice_of(memcpy(copy, bytes.data, bytes.size), bytes.size)
                : kv_slice_of(NULL, 0);
}

const char *kv_dynamo_error_name(enum kv_dynamo_error error)
{
    return errors[error].name;
}

const char *kv_dynamo_error_code(enum kv_dynamo_error error)
{
    static const char *const codes[KV_DYNAMO_ERROR_COUNT] = {
        [KV_DYNAMO_OK] = "None",
        [KV_DYNAMO_VALIDATION] = "ValidationError",
        [KV_DYNAMO_NOT_FOUND] = "ResourceNotFound",
        [KV_DYNAMO_CONDITION] = "ConditionalCheckFailed",
        [KV_DYNAMO_DUPLICATE] = "DuplicateItem",
        [KV_DYNAMO_THROTTLING] = "ThrottlingError",
        [KV_DYNAMO_NO_SPACE] = "ItemCollectionSizeLimitExceeded",
        [KV_DYNAMO_DENIED] = "AccessDenied",
        [KV_DYNAMO_UNKNOWN_CLIENT] = "AccessDenied",
    };

    return codes[error] ? codes[error] : "InternalServerError";
}

unsigned kv_dynamo_error_status(enum kv_dynamo_error error)
{
    return errors[error].status;
}

void kv_dynamo_error_write(struct kv_json_writer *writer,
                           enum kv_dynamo_error error,
                           const char *message)
{
    kv_json_put_format(
        writer, "__type", "\"com.amazonaws.dynamodb.v20120810#%s\"", errors[error].name);
    kv_json_put_string(writer, "message", message);
}
