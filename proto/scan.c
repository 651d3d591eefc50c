/* Looks through protobuf bytes before they are unpacked: protobuf-c allocates what the sender asks
 * for, and recurses as deep as it is told. */
#include "common/fiber.h"
#include "proto/frame.h"
#include "proto/gates.h"
#include "proto/unpack.h"
#include "proto/wire.h"

#include <protobuf-c/protobuf-c.h>

/* Memory besides the content, as protobuf-c and an arena (which rounds to 16 and takes nothing
 * back) need it at most. */
enum {
    ELEMENT_OVERHEAD_BYTES = 32,  /* of bytes, a message, or twice of an unknown field */
    REPEATED_OVERHEAD_BYTES = 24, /* a place in an array, and the array's rounding */
    /* While it reads a message protobuf-c notes each of its fields: the first ones on the stack,
     * the rest in slabs, each twice as large as the one before. */
    NOTE_BYTES = 32,
    NOTES_ON_STACK = 16,
    /* It also has a bit for each field of the message's type: beyond so many, not on the stack. */
    BITS_ON_STACK = 128
};

struct level {
    const ProtobufCMessageDescriptor *descriptor;
    const uint8_t *end;
    size_t slab_notes;
    size_t notes_left;
};

struct scan {
    struct level levels[KV_NESTING_DEPTH_MAX];
    size_t depth;
    const uint8_t *p;
    size_t decoded_bytes;
    bool unknown;
    bool too_deep;
    const struct kv_gate *gate; /* the highest so far */
};

static void
enter(struct scan *scan, const ProtobufCMessageDescriptor *descriptor, const uint8_t *end)
{
    scan->levels[scan->depth++] = (struct level){descriptor, end, NOTES_ON_STACK, NOTES_ON_STACK};
    if (descriptor->n_fields > BITS_ON_STACK) {
        scan->decoded_bytes += (descriptor->n_fields + 127) / 128 * 16; /* rounded by the arena */
    }
}

static unsigned expected_wire(const ProtobufCFieldDescriptor *field)
{
    switch (field->type) {
    case PROTOBUF_C_TYPE_SFIXED32:
    case PROTOBUF_C_TYPE_FIXED32:
    case PROTOBUF_C_TYPE_FLOAT:
        return KV_WIRE_FIXED32;
    case PROTOBUF_C_TYPE_SFIXED64:
    case PROTOBUF_C_TYPE_FIXED64:
    case PROTOBUF_C_TYPE_DOUBLE:
        return KV_WIRE_FIXED64;
    case PROTOBUF_C_TYPE_STRING:
    case PROTOBUF_C_TYPE_BYTES:
    case PROTOBUF_C_TYPE_MESSAGE:
        return KV_WIRE_BYTES;
    default:
        return KV_WIRE_VARINT;
    }
}

/* Enters a message field, or counts and skips bytes. False: malformed. */
static bool take_bytes(struct scan *scan, const ProtobufCFieldDescriptor *field, const uint8_t *end)
{
    uint64_t length;

    if (!kv_varint_get(&scan->p, end, &length) || length > (uint64_t)(end - scan->p)) {
        return false;
    }
    if (field && field->type == PROTOBUF_C_TYPE_MESSAGE) {
        const ProtobufCMessageDescriptor *descriptor = field->descriptor;

        if (scan->depth == KV_NESTING_DEPTH_MAX) {
            scan->too_deep = true;
            return false;
        }
        enter(scan, descriptor, scan->p + length);
        scan->decoded_bytes += descriptor->sizeof_message + ELEMENT_OVERHEAD_BYTES;
        return true;
    }
    scan->p += length;
    /* A packed number of one byte becomes eight in memory. */
    scan->decoded_bytes +=
        ELEMENT_OVERHEAD_BYTES +
        (field && expected_wire(field) != KV_WIRE_BYTES ? 8 * (size_t)length : (size_t)length);
    return true;
}

static void count_note(struct scan *scan, struct level *level)
{
    if (level->notes_left == 0) {
        level->slab_notes *= 2;
        level->notes_left = level->slab_notes;
        scan->decoded_bytes += level->slab_notes * NOTE_BYTES;
    }
    level->notes_left--;
}

static void note_gate(struct scan *scan, const struct kv_gate *gate)
{
    if (gate && (!scan->gate || gate->since > scan->gate->since)) {
        scan->gate = gate;
    }
}

/* One field of the innermost message. */
static bool take_field(struct scan *scan, struct level *level)
{
    const ProtobufCFieldDescriptor *field;
    uint64_t tag;
    uint64_t value;
    unsigned wire;
    size_t fixed;

    if (!kv_varint_get(&scan->p, level->end, &tag) || tag >> 3 == 0 || tag >> 3 > 536870911) {
        return false;
    }
    wire = tag & 7;
    field = kv_proto_field(level->descriptor, (unsigned)(tag >> 3));
    count_note(scan, level);
    note_gate(scan, kv_gate_find(level->descriptor, tag >> 3));
    if (!field) {
        scan->unknown = true;
        /* protobuf-c keeps unknown fields. */
        scan->decoded_bytes += 2 * ELEMENT_OVERHEAD_BYTES;
    } else if (wire != expected_wire(field) &&
               !(wire == KV_WIRE_BYTES && field->label == PROTOBUF_C_LABEL_REPEATED)) {
        return false;
    } else if (field->label == PROTOBUF_C_LABEL_REPEATED) {
        scan->decoded_bytes += REPEATED_OVERHEAD_BYTES;
    }
    switch (wire) {
    case KV_WIRE_VARINT:
        if (!kv_varint_get(&scan->p, level->end, &value)) {
            return false;
        }
        if (field && field->type == PROTOBUF_C_TYPE_ENUM) {
            note_gate(scan, kv_gate_find(field->descriptor, value));
        }
        return true;
    case KV_WIRE_BYTES:
        return take_bytes(scan, field, level->end);
    case KV_WIRE_FIXED32:
    case KV_WIRE_FIXED64:
        fixed = wire == KV_WIRE_FIXED32 ? 4 : 8;
        if ((size_t)(level->end - scan->p) < fixed) {
            return false;
        }
        scan->p += fixed;
        return true;
    default:
        return false;
    }
}

int kv_proto_scan(const struct ProtobufCMessageDescriptor *descriptor,
                  struct kv_slice bytes,
                  size_t max_decoded_bytes,
                  bool *ret_unknown,
                  struct kv_error *ret_error)
{
    const struct kv_gate *gate;

    return kv_proto_scan_gates(descriptor, bytes, max_decoded_bytes, ret_unknown, &gate, ret_error);
}

int kv_proto_scan_gates(const struct ProtobufCMessageDescriptor *descriptor,
                        struct kv_slice bytes,
                        size_t max_decoded_bytes,
                        bool *ret_unknown,
                        const struct kv_gate **ret_gate,
                        struct kv_error *ret_error)
{
    struct scan scan = {.p = bytes.data, .decoded_bytes = descriptor->sizeof_message};

    enter(&scan, descriptor, bytes.data + bytes.size);
    while (scan.depth > 0) {
        struct level *level = &scan.levels[scan.depth - 1];

        if (scan.p == level->end) {
            scan.depth--;
            continue;
        }
        kv_fiber_step();
        if (!take_field(&scan, level)) {
            return kv_error_set(ret_error,
                                KV_INVALID,
                                scan.too_deep ? "%s nested too deep at byte %zu"
                                              : "malformed %s at byte %zu",
                                descriptor->short_name,
                                (size_t)(scan.p - bytes.data));
        }
        if (scan.decoded_bytes > max_decoded_bytes) {
            return kv_error_set(ret_error,
                                KV_TOO_LARGE,
                                "%s would take more than %zu bytes when decoded",
                                descriptor->short_name,
                                max_decoded_bytes);
        }
    }
    *ret_unknown = scan.unknown;
    *ret_gate = scan.gate;
    return 0;
}
