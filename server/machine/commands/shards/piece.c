#include "server/machine/commands/shards/piece.h"

#include "common/math/xxh3.h"
#include "server/machine/types/sound.h"

/* Of an item's first byte. */
enum { TYPE = 0x0f, IS_ELEMENT = 0x10, IS_LARGE = 0x20, CONTINUES = 0x40, BY_REDIS = 0x80 };
enum { CHECKSUM_AT = KV_PIECE_HEAD_BYTES - 8, NUMBERS = 5, CURSORS = KV_PIECE_AT_END + 1 };

/* Positions and items have the same shape. */
static uint8_t *
put_fields(uint8_t *to, const uint64_t numbers[NUMBERS], struct kv_slice a, struct kv_slice b)
{
    for (size_t i = 0; i < NUMBERS; i++) {
        to = kv_varint_put(to, numbers[i]);
    }
    return kv_sized_put(kv_sized_put(to, a), b);
}

static bool take_numbers(struct kv_slice *rest, uint64_t ret_numbers[NUMBERS])
{
    for (size_t i = 0; i < NUMBERS; i++) {
        if (!kv_varint_take(rest, &ret_numbers[i])) {
            return false;
        }
    }
    return true;
}

/* ---------------------------------------------------------------- positions */

uint8_t *kv_piece_put_position(uint8_t *to, const struct kv_piece_position *position)
{
    const uint64_t numbers[] = {(uint64_t)position->revision,
                                position->records,
                                position->elements,
                                position->skip,
                                position->cursor + CURSORS * position->pass};

    return put_fields(to, numbers, position->key, position->name);
}

bool kv_piece_get_position(struct kv_slice bytes, struct kv_piece_position *ret_position)
{
    uint64_t numbers[NUMBERS];

    if (!take_numbers(&bytes, numbers) || numbers[0] > INT64_MAX || numbers[4] > UINT16_MAX) {
        return false;
    }
    *ret_position =
        (struct kv_piece_position){.revision = (int64_t)numbers[0],
                                   .records = numbers[1],
                                   .elements = numbers[2],
                                   .skip = numbers[3],
                                   .cursor = (enum kv_piece_cursor)(numbers[4] % CURSORS),
                                   .pass = numbers[4] / CURSORS};
    return kv_sized_take(&bytes, KV_LONG_KEY_BYTES_MAX, &ret_position->key) &&
           kv_sized_take(&bytes, KV_PIECE_NAME_BYTES, &ret_position->name) && bytes.size == 0;
}

/* ---------------------------------------------------------------- the head */

/* Covers all that the target acts on, so a mover cannot mix up the parts of two pieces. */
static uint64_t checksum(const Kv__MoveId *id, const Kv__MovePiece *piece)
{
    const uint64_t numbers[] = {
        id->sharded_id, id->source, id->target, id->number, piece->records, piece->is_final != 0};
    uint8_t bytes[sizeof numbers];
    uint64_t hash;

    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        kv_put_u64(bytes + 8 * i, numbers[i]);
    }
    hash = kv_xxh3_seeded(bytes, sizeof bytes, 0);
    hash = kv_xxh3_seeded(piece->position.data, piece->position.len, hash);
    hash = kv_xxh3_seeded(piece->next_position.data, piece->next_position.len, hash);
    hash = kv_xxh3_seeded(piece->content.data, CHECKSUM_AT, hash);
    return kv_xxh3_seeded(
        piece->content.data + KV_PIECE_HEAD_BYTES, piece->content.len - KV_PIECE_HEAD_BYTES, hash);
}

void kv_piece_seal(const Kv__MoveId *id, const struct kv_piece_head *head, Kv__MovePiece *piece)
{
    uint8_t *p = piece->content.data;

    kv_put_u64(p, head->version);
    kv_put_u64(p + 8, head->revision);
    kv_put_u64(p + 16, head->time_ms);
    kv_put_u64(p + 24, head->keys);
    kv_put_u64(p + 32, head->bytes);
    kv_put_u64(p + CHECKSUM_AT, checksum(id, piece));
}

bool kv_piece_unseal(const Kv__MoveId *id,
                     const Kv__MovePiece *piece,
                     struct kv_piece_head *ret_head)
{
    const uint8_t *p = piece->content.data;

    if (piece->content.len < KV_PIECE_HEAD_BYTES ||
        kv_get_u64(p + CHECKSUM_AT) != checksum(id, piece)) {
        return false;
    }
    *ret_head = (struct kv_piece_head){kv_get_u64(p),
                                       kv_get_u64(p + 8),
                                       kv_get_u64(p + 16),
                                       kv_get_u64(p + 24),
                                       kv_get_u64(p + 32)};
    return ret_head->revision <= KV_MOVES_NUMBER_MAX && ret_head->time_ms <= KV_MOVES_NUMBER_MAX;
}

/* ---------------------------------------------------------------- items */

uint8_t *kv_piece_put_item(uint8_t *to, const struct kv_piece_item *item)
{
    const uint64_t numbers[] = {item->create_revision,
                                item->version,
                                (uint64_t)item->life.expires_at_ms,
                                (uint64_t)item->life.fields_due_ms,
                                item->life.flags};

    *to = (uint8_t)(item->type | (item->is_element ? IS_ELEMENT : 0) |
                    (item->is_large ? IS_LARGE : 0) | (item->continues ? CONTINUES : 0) |
                    (item->life.by_redis ? BY_REDIS : 0));
    return put_fields(to + 1, numbers, item->name, item->value);
}

/* A version that wraps to 0 would not load, so it needs room to rise. */
static bool is_sound_key(const struct kv_piece_item *item)
{
    const bool may_have_fields = item->type == KV_MACHINE_TYPE_STREAM ||
                                 (item->type == KV_MACHINE_TYPE_HASH && item->is_large);

    return item->name.size > 0 && item->name.size <= KV_LONG_KEY_BYTES_MAX &&
           item->type <= KV_MACHINE_TYPE_STREAM &&
           !kv_value_fault(item->type, item->is_large, item->value) &&
           (item->life.fields_due_ms == 0 || may_have_fields) &&
           (item->type == KV_MACHINE_TYPE_NONE || (item->create_revision > 0 && item->version > 0 &&
                                                   item->version <= KV_VERSION_MAX / 2));
}

static bool is_sound_element(const struct kv_piece_item *item)
{
    return item->name.size + item->value.size <= KV_ELEMENT_BYTES_MAX &&
           (item->life.expires_at_ms == 0 || item->type == KV_MACHINE_TYPE_HASH) &&
           (item->type == KV_MACHINE_TYPE_NONE ||
            kv_element_is_sound(item->type, item->name, item->value));
}

bool kv_piece_take_item(struct kv_slice *rest, struct kv_piece_item *ret_item)
{
    uint64_t numbers[NUMBERS];
    unsigned first;

    if (rest->size == 0) {
        return false;
    }
    first = rest->data[0];
    *rest = kv_slice_after(*rest, 1);
    if (!take_numbers(rest, numbers) || numbers[2] > INT64_MAX || numbers[3] > INT64_MAX) {
        return false;
    }
    *ret_item = (struct kv_piece_item){.type = (enum kv_machine_type)(first & TYPE),
                                       .is_element = first & IS_ELEMENT,
                                       .is_large = first & IS_LARGE,
                                       .continues = first & CONTINUES,
                                       .create_revision = numbers[0],
                                       .version = numbers[1],
                                       .life = {.expires_at_ms = (int64_t)numbers[2],
                                                .fields_due_ms = (int64_t)numbers[3],
                                                .flags = numbers[4],
                                                .by_redis = first & BY_REDIS}};
    return kv_sized_take(rest, KV_ELEMENT_BYTES_MAX, &ret_item->name) &&
           kv_sized_take(rest, KV_VALUE_BYTES_MAX, &ret_item->value) &&
           (ret_item->is_element ? is_sound_element(ret_item) : is_sound_key(ret_item));
}

bool kv_piece_has_element_next(struct kv_slice rest)
{
    return rest.size > 0 && (rest.data[0] & IS_ELEMENT);
}
