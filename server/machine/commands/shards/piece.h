/* The bytes of a MovePiece (docs/internals/shards/moves.md). Pure.
 *
 *   position  revision, records, elements, skip, cursor + 3 * pass; key, name. Empty at first
 *   content   the head as u64 each, a checksum, then items
 *   item      type, create revision, version, expiry, fields' deadline, flags; name, value
 *
 * Other numbers are varints, and so are the sizes before keys, names and values. The elements of a
 * large collection follow its key. Pieces lie in the log: they change only with a version of the
 * machine. */
#ifndef KV_MACHINE_PIECE_H
#define KV_MACHINE_PIECE_H

#include "server/machine/store/shards/moves.h"
#include "server/machine/store/shards/sized.h"

enum {
    KV_PIECE_BYTES = 1 * KV_MIB, /* then a piece ends; its last record may exceed that */
    KV_PIECE_NAME_BYTES = 4096,  /* of an element's name in a position */
    KV_PIECE_HEAD_BYTES = 48,
    KV_PIECE_FIXED_BYTES_MAX = 8 * KV_VARINT_BYTES_MAX, /* of an item or a position */
    KV_PIECE_BYTES_MAX = KV_PIECE_BYTES + KV_SNAPSHOT_ITEM_BYTES_MAX,
    KV_PIECE_ITEMS_MAX = KV_PIECE_RECORDS + 1, /* the last key brings one element */
};
_Static_assert(KV_PIECE_FIXED_BYTES_MAX + KV_LONG_KEY_BYTES_MAX + KV_PIECE_NAME_BYTES <=
                   KV_MOVES_CURSOR_BYTES_MAX,
               "the target stores any position");
_Static_assert(KV_PIECE_BYTES_MAX + 2 * KV_MOVES_CURSOR_BYTES_MAX < KV_REQUEST_BYTES_MAX,
               "any piece fits a frame");

/* What the target has. */
struct kv_piece_position {
    int64_t revision;  /* the changes up to this one, ... */
    uint64_t records;  /* ... so many records of the next one, ... */
    uint64_t elements; /* ... and of the next record its elements below this offset */
    /* It has them for the keys before `key`. Within that, it has the elements before `name`, and
     * the first `skip` of those that begin with a name of KV_PIECE_NAME_BYTES. */
    enum kv_piece_cursor { KV_PIECE_BEFORE_KEY, KV_PIECE_WITHIN_KEY, KV_PIECE_AT_END } cursor;
    struct kv_slice key, name;
    uint64_t skip;
    /* Above 0, from version 12 on: the target has all keys, and the cursor passes over them again
     * to correct their times. */
    uint64_t pass;
};

/* The source when it made the piece. */
struct kv_piece_head {
    uint64_t version; /* of the machine */
    uint64_t revision;
    uint64_t time_ms;
    uint64_t keys, bytes; /* of the slots */
};

struct kv_piece_item {
    enum kv_machine_type type; /* none: the key or element is deleted */
    bool is_element;
    bool is_large;
    bool continues; /* the target has this large collection, and keeps its other elements */
    uint64_t create_revision, version;
    struct kv_life life; /* in the source's time */
    struct kv_slice name, value;
};

/* Both need KV_PIECE_FIXED_BYTES_MAX beside the slices, and return the end of what they wrote. */
uint8_t *kv_piece_put_position(uint8_t *to, const struct kv_piece_position *position);
uint8_t *kv_piece_put_item(uint8_t *to, const struct kv_piece_item *item);
/* Writes the head into the content of a piece that is otherwise complete. */
void kv_piece_seal(const Kv__MoveId *id, const struct kv_piece_head *head, Kv__MovePiece *piece);

/* These borrow the bytes. False: the bytes are damaged. */
bool kv_piece_get_position(struct kv_slice bytes,
                           struct kv_piece_position *ret_position) KV_MUST_CHECK;
/* Also false for a piece of another move. */
bool kv_piece_unseal(const Kv__MoveId *id,
                     const Kv__MovePiece *piece,
                     struct kv_piece_head *ret_head) KV_MUST_CHECK;
/* Checks all that can be told of one item alone. */
bool kv_piece_take_item(struct kv_slice *rest, struct kv_piece_item *ret_item) KV_MUST_CHECK;
bool kv_piece_has_element_next(struct kv_slice rest);

#endif
