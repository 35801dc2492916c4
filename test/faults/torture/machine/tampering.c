/*
 * Comes between a program and the C library (LD_PRELOAD), and tells it another time of day, or lets the disk be slow or
 * fail. What is to be wrong stands in a file that is mapped, so that it changes while the program runs: tampering.ts
 * writes it. The clock that only runs forward is left alone, as it is when somebody sets the time of day.
 */
#define _GNU_SOURCE
#include <dlfcn.h>
#include <errno.h>
#include <fcntl.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <sys/time.h>
#include <time.h>
#include <unistd.h>

/* The order is that of tampering.ts. */
struct orders {
    volatile int64_t clock_offset_s;
    volatile int64_t sync_delay_ms;
    volatile int64_t sync_errno;
    volatile int64_t syncs_disturbed;
};

static struct orders none;
static struct orders *orders = &none;
static int (*real_clock_gettime)(clockid_t, struct timespec *);
static int (*real_gettimeofday)(struct timeval *restrict, void *restrict);
static time_t (*real_time)(time_t *);
static int (*real_fdatasync)(int);
static int (*real_fsync)(int);
static ssize_t (*real_pwrite64)(int, const void *, size_t, off64_t);

__attribute__((constructor)) static void begin(void)
{
    real_clock_gettime = dlsym(RTLD_NEXT, "clock_gettime");
    real_gettimeofday = dlsym(RTLD_NEXT, "gettimeofday");
    real_time = dlsym(RTLD_NEXT, "time");
    real_fdatasync = dlsym(RTLD_NEXT, "fdatasync");
    real_fsync = dlsym(RTLD_NEXT, "fsync");
    real_pwrite64 = dlsym(RTLD_NEXT, "pwrite64");
    const char *path = getenv("SUNDIAL_TAMPERING");
    int file = path == NULL ? -1 : open(path, O_RDWR | O_CLOEXEC);
    if (file < 0)
        return;
    void *mapped = mmap(NULL, sizeof *orders, PROT_READ | PROT_WRITE, MAP_SHARED, file, 0);
    if (mapped != MAP_FAILED)
        orders = mapped;
    close(file);
}

int clock_gettime(clockid_t clock, struct timespec *now)
{
    if (real_clock_gettime == NULL)
        begin();
    int result = real_clock_gettime(clock, now);
    if (result == 0 && (clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE))
        now->tv_sec += orders->clock_offset_s;
    return result;
}

int gettimeofday(struct timeval *restrict now, void *restrict zone)
{
    if (real_gettimeofday == NULL)
        begin();
    int result = real_gettimeofday(now, zone);
    if (result == 0)
        now->tv_sec += orders->clock_offset_s;
    return result;
}

time_t time(time_t *where)
{
    if (real_time == NULL)
        begin();
    time_t now = real_time(NULL) + orders->clock_offset_s;
    if (where != NULL)
        *where = now;
    return now;
}

/* Waits as long as a sync is to take. Returns whether the sync is to fail, and sets errno then. */
static bool delays_and_fails(void)
{
    int64_t delay_ms = orders->sync_delay_ms;
    if (delay_ms > 0) {
        __atomic_add_fetch(&orders->syncs_disturbed, 1, __ATOMIC_RELAXED);
        /* In steps, so that a long delay ends as soon as it is cancelled. */
        for (; delay_ms > 0 && orders->sync_delay_ms > 0; delay_ms -= 100)
            usleep((useconds_t)(delay_ms < 100 ? delay_ms : 100) * 1000);
    }
    if (orders->sync_errno != 0) {
        __atomic_add_fetch(&orders->syncs_disturbed, 1, __ATOMIC_RELAXED);
        errno = (int)orders->sync_errno;
        return true;
    }
    return false;
}

static int disturbed(int (*sync)(int), int file)
{
    /* The server's output is a pipe or a socket, which no disk can slow down or fail. */
    struct stat status;
    if (fstat(file, &status) == 0 && (S_ISFIFO(status.st_mode) || S_ISSOCK(status.st_mode)))
        return sync(file);
    return delays_and_fails() ? -1 : sync(file);
}

int fdatasync(int file)
{
    return disturbed(real_fdatasync, file);
}

int fsync(int file)
{
    return disturbed(real_fsync, file);
}

/* Puts the bytes into the page cache, as a write with O_DSYNC does before it waits for the disk. */
static void write_unsynced(int file, const void *bytes, size_t length, off64_t at)
{
    char link[64];
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    int unsynced = open(link, O_WRONLY | O_CLOEXEC);
    if (unsynced < 0)
        return;
    real_pwrite64(unsynced, bytes, length, at);
    close(unsynced);
}

/* A write to a file with O_DSYNC includes a sync. */
ssize_t pwrite64(int file, const void *bytes, size_t length, off64_t at)
{
    if (real_pwrite64 == NULL)
        begin();
    int flags = orders->sync_delay_ms > 0 || orders->sync_errno != 0 ? fcntl(file, F_GETFL) : 0;
    if (flags > 0 && (flags & O_DSYNC) != 0) {
        write_unsynced(file, bytes, length, at);
        if (delays_and_fails())
            return -1;
    }
    return real_pwrite64(file, bytes, length, at);
}

/* A libuv that was built apart from Node calls this by its plain name. */
#ifdef __LP64__
__typeof__(pwrite) pwrite __attribute__((alias("pwrite64")));
#endif
