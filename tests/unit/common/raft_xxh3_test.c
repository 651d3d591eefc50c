/* The vector instructions of this processor give the hashes of any other. Files and the
 * comparison of the members' states rely on that. */
#include "common/math/xxh3.h"

#include <setjmp.h>
#include <stdarg.h>
#include <stddef.h>

#include <cmocka.h>

enum { BYTES = 3000, OFFSETS = 7 };

static uint8_t bytes[BYTES + OFFSETS];

static int fill(void **state)
{
    (void)state;
    for (size_t i = 0; i < sizeof bytes; i++) {
        bytes[i] = (uint8_t)(i * UINT64_C(0x9e3779b97f4a7c15) >> 56);
    }
    return 0;
}

static void seeded_hashes_are_those_of_the_library(void **state)
{
    (void)state;
    for (size_t size = 0; size <= BYTES; size++) {
        const uint8_t *data = bytes + size % OFFSETS;
        const uint64_t seed = size % 3 == 0 ? 0 : size * UINT64_C(0xc2b2ae3d27d4eb4f);

        assert_int_equal(kv_xxh3_seeded(data, size, seed), XXH3_64bits_withSeed(data, size, seed));
    }
}

static void a_stream_has_the_same_hash_wherever_it_is_cut(void **state)
{
    XXH3_state_t *hash = XXH3_createState();

    (void)state;
    assert_non_null(hash);
    for (size_t cut = 0; cut <= BYTES; cut++) {
        assert_int_equal(XXH3_64bits_reset(hash), XXH_OK);
        kv_xxh3_update(hash, bytes, cut);
        kv_xxh3_update(hash, bytes + cut, BYTES - cut);
        assert_int_equal(XXH3_64bits_digest(hash), XXH3_64bits(bytes, BYTES));
    }
    (void)XXH3_freeState(hash);
}

int main(void)
{
    const struct CMUnitTest tests[] = {
        cmocka_unit_test(seeded_hashes_are_those_of_the_library),
        cmocka_unit_test(a_stream_has_the_same_hash_wherever_it_is_cut),
    };

    return cmocka_run_group_tests(tests, fill, NULL);
}
