#include "client/kvctl/cli/cli.h"

#include <time.h>

int64_t kvctl_now_us(void)
{
    struct timespec now;

    clock_gettime(CLOCK_MONOTONIC, &now);
    return now.tv_sec * 1000000LL + now.tv_nsec / 1000;
}

int64_t kvctl_now_ms(void)
{
    return kvctl_now_us() / 1000;
}

void kvctl_pause(void)
{
    nanosleep(&(struct timespec){.tv_nsec = KVCTL_LOOK_MS * 1000000L}, NULL);
}
