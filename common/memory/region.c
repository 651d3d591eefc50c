/* MAP_ANONYMOUS, madvise */
#define _DEFAULT_SOURCE
#include "common/memory/region.h"

#include <stdint.h>
#include <sys/mman.h>

#define ALIGNMENT ((uintptr_t)1 << 32)

/* Each region of the process takes one of the places that are tried. */
enum { PLACES_TRIED = 256 };

static uint8_t *map(uint8_t *place, size_t size, int protection)
{
    void *memory =
        mmap(place, size, protection, MAP_PRIVATE | MAP_ANONYMOUS | MAP_NORESERVE, -1, 0);

    return memory == MAP_FAILED ? NULL : memory;
}

/* Reserves enough addresses to contain an aligned place, and keeps only that. */
static uint8_t *cut_out(size_t size)
{
    uint8_t *reserved = map(NULL, ALIGNMENT + size, PROT_NONE);
    const size_t before = -(uintptr_t)reserved % ALIGNMENT;

    if (!reserved) {
        return NULL;
    }
    if (before > 0) {
        (void)munmap(reserved, before);
    }
    (void)munmap(reserved + before + size, ALIGNMENT - before);
    if (mprotect(reserved + before, size, PROT_READ | PROT_WRITE) != 0) {
        (void)munmap(reserved + before, size);
        return NULL;
    }
    return reserved + before;
}

/* Asks for aligned places below the other mappings. This works under a limit of addresses, too. */
static uint8_t *ask_for_place(size_t size)
{
    uint8_t *place = NULL;

    for (unsigned i = 0; i < PLACES_TRIED; i++) {
        uint8_t *memory = map(place, size, PROT_READ | PROT_WRITE);

        if ((uintptr_t)memory % ALIGNMENT == 0) {
            return memory;
        }
        (void)munmap(memory, size);
        place = place ? place - ALIGNMENT : memory - (uintptr_t)memory % ALIGNMENT;
    }
    return NULL;
}

void *kv_region_open(size_t size)
{
    uint8_t *region = cut_out(size);

    return region ? region : ask_for_place(size);
}

void kv_region_close(void *region, size_t size)
{
    (void)munmap(region, size);
}

void kv_region_trim(void *region, size_t size, size_t offset)
{
    (void)madvise((uint8_t *)region + offset, size - offset, MADV_DONTNEED);
}
