/* Pieces of a copied log: only the next one of the same backup is taken, whole. */
#include "proto/log_copy.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>
#include <string.h>

#include <cmocka.h>

enum { BODY = 5, PIECE = KV_LOG_PIECE_HEAD_BYTES + BODY };

static uint32_t put(uint8_t *p, const char *body, uint32_t crc)
{
    memcpy(p + KV_LOG_PIECE_HEAD_BYTES, body, BODY);
    return kv_log_piece_encode(p, kv_slice_of(p + KV_LOG_PIECE_HEAD_BYTES, BODY), 1234567, crc);
}

static void pieces_follow_each_other(void **state)
{
    uint8_t log[2 * PIECE];
    struct kv_log_piece piece;
    const uint32_t first = put(log, "first", 7);

    (void)state;
    (void)put(log + PIECE, "other", first);
    assert_true(kv_log_piece_decode(kv_slice_of(log, sizeof log), 7, &piece));
    assert_true(piece.crc == first && piece.time_ms == 1234567 && piece.body.size == BODY);
    assert_memory_equal(piece.body.data, "first", BODY);
    assert_true(kv_log_piece_decode(kv_slice_of(log + PIECE, PIECE), first, &piece));
    /* Of another backup; out of order; at the end. */
    assert_false(kv_log_piece_decode(kv_slice_of(log, sizeof log), 8, &piece));
    assert_false(kv_log_piece_decode(kv_slice_of(log + PIECE, PIECE), 7, &piece));
    assert_false(kv_log_piece_decode(kv_slice_of(log, 0), 7, &piece));
}

static void damage_is_seen(void **state)
{
    uint8_t log[PIECE];
    struct kv_log_piece piece;

    (void)state;
    (void)put(log, "first", 7);
    for (size_t size = 0; size < sizeof log; size++) {
        assert_false(kv_log_piece_decode(kv_slice_of(log, size), 7, &piece));
    }
    for (size_t i = 0; i < 8 * sizeof log; i++) {
        log[i / 8] ^= (uint8_t)(1 << i % 8);
        assert_false(kv_log_piece_decode(kv_slice_of(log, sizeof log), 7, &piece));
        log[i / 8] ^= (uint8_t)(1 << i % 8);
    }
    assert_true(kv_log_piece_decode(kv_slice_of(log, sizeof log), 7, &piece));
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(pieces_follow_each_other),
        cmocka_unit_test(damage_is_seen),
    };

    return cmocka_run_group_tests(tests, NULL, NULL);
}
