/* A library for LD_PRELOAD that adds SUNDIAL_SYNC_DELAY_MS to each write to a file with O_DSYNC. */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

static ssize_t (*real_pwrite64)(int, const void *, size_t, off64_t);
static useconds_t delay_us;

__attribute__((constructor)) static void begin(void)
{
    real_pwrite64 = dlsym(RTLD_NEXT, "pwrite64");
    const char *delay_ms = getenv("SUNDIAL_SYNC_DELAY_MS");
    delay_us = delay_ms == NULL ? 0 : (useconds_t)atoi(delay_ms) * 1000;
}

ssize_t pwrite64(int file, const void *bytes, size_t length, off64_t at)
{
    ssize_t written = real_pwrite64(file, bytes, length, at);
    if (written > 0 && (fcntl(file, F_GETFL) & O_DSYNC) != 0)
        usleep(delay_us);
    return written;
}

#ifdef __LP64__
__typeof__(pwrite) pwrite __attribute__((alias("pwrite64")));
#endif
