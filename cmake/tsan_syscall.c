/* Replaces syscall(2) in the programs of the preset tsan.
 *
 * libuv closes descriptors by that call, which the sanitizer does not intercept. The next owner of
 * a number would then seem to race with the former one. */
#define _GNU_SOURCE /* RTLD_NEXT */
#include <dlfcn.h>
#include <stdarg.h>
#include <sys/syscall.h>
#include <unistd.h>

enum { ARGUMENTS_MAX = 6 };

static long (*syscall_of_libc)(long, ...);

__attribute__((constructor)) static void find_syscall_of_libc(void)
{
    *(void **)&syscall_of_libc = dlsym(RTLD_NEXT, "syscall");
}

__attribute__((visibility("default"))) long syscall(long number, ...)
{
    long given[ARGUMENTS_MAX];
    va_list list;

    va_start(list, number);
    for (int i = 0; i < ARGUMENTS_MAX; i++) {
        given[i] = va_arg(list, long);
    }
    va_end(list);
    if (number == SYS_close) {
        return close((int)given[0]);
    }
    return syscall_of_libc(number, given[0], given[1], given[2], given[3], given[4], given[5]);
}
