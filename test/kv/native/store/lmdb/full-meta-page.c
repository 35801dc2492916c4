/* Makes LMDB's writes of its meta page fail with the errno in META_ERRNO, while that variable is set (LD_PRELOAD). */
#define _GNU_SOURCE
#include <errno.h>
#include <stdlib.h>
#include <sys/syscall.h>
#include <unistd.h>

/* All other writes consist of whole pages. */
#define META_BYTES_MAX 512

ssize_t pwrite64(int file, const void *bytes, size_t count, off64_t offset)
{
    const char *failure = getenv("META_ERRNO");
    if (failure == NULL || count > META_BYTES_MAX)
        return syscall(SYS_pwrite64, file, bytes, count, offset);
    errno = atoi(failure);
    return -1;
}

ssize_t pwrite(int file, const void *bytes, size_t count, off_t offset)
{
    return pwrite64(file, bytes, count, offset);
}
