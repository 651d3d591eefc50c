/* For LD_PRELOAD: fsync() of a directory fails with the errno in KV_DIRECTORY_SYNC_ERRNO. */
#define _GNU_SOURCE /* syscall */
#include <errno.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <unistd.h>

int fsync(int fd)
{
    const char *number = getenv("KV_DIRECTORY_SYNC_ERRNO");
    struct stat file;

    if (number && fstat(fd, &file) == 0 && S_ISDIR(file.st_mode)) {
        errno = (int)strtol(number, NULL, 10);
        return -1;
    }
    return (int)syscall(SYS_fsync, fd);
}
