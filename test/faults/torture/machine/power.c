/*
 * Comes between a program and the C library (LD_PRELOAD), and keeps what is needed to take back all that is not synced
 * in one directory: power.ts does it when the power fails. The program itself sees its files as they are.
 *
 * SUNDIAL_POWER_DATA is the directory. In SUNDIAL_POWER_STATE there is a file for each inode, with what each write since
 * the last sync has replaced; and "names", with what was made, moved and removed in which order. SUNDIAL_POWER_KEPT, on
 * the file system of the data, has the files themselves whose removal is not synced. All is with the kernel before a change
 * is made, so a SIGKILL may come at any time.
 *
 * What kv_server and LMDB do is followed, and no more: no mkdir, no O_TRUNC on what is there, no maps for writing (of
 * LMDB's lock file, which it makes anew after a crash, what was written to the map is there), and paths that are absolute.
 */
#undef _FORTIFY_SOURCE
#define _GNU_SOURCE
#include <dirent.h>
#include <dlfcn.h>
#include <fcntl.h>
#include <limits.h>
#include <pthread.h>
#include <stdarg.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/uio.h>
#include <time.h>
#include <unistd.h>

#define REAL(name)                                                 \
    ({                                                             \
        static __typeof__(&name) found;                            \
        if (found == NULL)                                         \
            found = (__typeof__(&name))dlsym(RTLD_NEXT, #name);    \
        found;                                                     \
    })

/* Both are read by unsynced-content.ts. */
struct header {
    uint64_t synced; /* changes up to this one are */
    uint64_t latest;
    uint64_t end; /* of the last change that is noted whole */
};
struct change {
    uint64_t sequence;
    uint64_t kind;
    uint64_t at;
    uint64_t length;
    uint64_t old_size;
    uint64_t old_length; /* of what follows: the bytes from `at` on before the change */
};
enum { WRITTEN, WRITTEN_AND_SYNCED, CUT };

static const char *data, *state, *kept;
/* Held from before a change is noted until it is made. */
static pthread_mutex_t lock = PTHREAD_MUTEX_INITIALIZER;
static uint64_t latest;
/* The change that is being made: its file, the position of its note, and whether it is a write with O_DSYNC. */
static struct {
    ino_t inode;
    uint64_t note_at;
    bool is_durable;
} current;

__attribute__((constructor)) static void begin(void)
{
    state = getenv("SUNDIAL_POWER_STATE");
    kept = getenv("SUNDIAL_POWER_KEPT");
    data = getenv("SUNDIAL_POWER_DATA");
}

static void require(bool is_so, const char *what)
{
    if (is_so)
        return;
    perror(what);
    abort();
}

/* Goes on rising when the program is started again. */
static uint64_t next_sequence(void)
{
    struct timespec now;
    clock_gettime(CLOCK_MONOTONIC, &now);
    uint64_t time = (uint64_t)now.tv_sec * 1000000000 + (uint64_t)now.tv_nsec;
    latest = time > latest ? time : latest + 1;
    return latest;
}

/* The path below the directory, "" for itself; NULL: it is elsewhere. */
static const char *below_data(const char *path)
{
    size_t length = data == NULL ? 0 : strlen(data);
    if (length == 0 || strncmp(path, data, length) != 0)
        return NULL;
    return path[length] == '/' ? path + length + 1 : path[length] == '\0' ? path + length : NULL;
}

/* The same for an open file or directory, which also says what it is. */
static const char *place_of(int file, struct stat *about, char path[PATH_MAX])
{
    char link[64];
    if (data == NULL || fstat(file, about) != 0 || !(S_ISREG(about->st_mode) || S_ISDIR(about->st_mode)))
        return NULL;
    snprintf(link, sizeof link, "/proc/self/fd/%d", file);
    ssize_t length = readlink(link, path, PATH_MAX - 1);
    if (length < 0)
        return NULL;
    path[length] = '\0';
    return below_data(path);
}

/* ---- What is in files ---- */

static int open_changes(ino_t inode, int flags)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/%lu", state, inode);
    return REAL(open64)(path, flags | O_RDWR | O_CLOEXEC, 0600);
}

static struct header read_header(int changes)
{
    struct header header = {0, 0, sizeof header};
    require(pread(changes, &header, sizeof header, 0) >= 0, "power.c: read");
    return header;
}

static void write_header(int changes, struct header header)
{
    require(pwrite(changes, &header, sizeof header, 0) == sizeof header, "power.c: write");
}

static void note_change(int file, const struct stat *about, uint64_t kind, uint64_t at, uint64_t length)
{
    uint64_t size = (uint64_t)about->st_size;
    uint64_t rest = at < size ? size - at : 0;
    uint64_t old_length = kind == CUT || rest < length ? rest : length;
    struct change *change = malloc(sizeof *change + old_length);
    require(change != NULL, "power.c: malloc");
    *change = (struct change){next_sequence(), kind, at, length, size, old_length};
    if (old_length > 0 && pread(file, change + 1, old_length, (off_t)at) < 0) {
        /* It is open for writing alone. */
        char link[64];
        snprintf(link, sizeof link, "/proc/self/fd/%d", file);
        int reader = REAL(open64)(link, O_RDONLY | O_CLOEXEC);
        require(pread(reader, change + 1, old_length, (off_t)at) == (ssize_t)old_length, "power.c: read");
        close(reader);
    }
    int changes = open_changes(about->st_ino, O_CREAT);
    struct header header = read_header(changes);
    ssize_t bytes = (ssize_t)(sizeof *change + old_length);
    require(pwrite(changes, change, (size_t)bytes, (off_t)header.end) == bytes, "power.c: write");
    current.inode = about->st_ino;
    current.note_at = header.end;
    current.is_durable = false;
    header.latest = change->sequence;
    header.end += (uint64_t)bytes;
    write_header(changes, header);
    close(changes);
    free(change);
}

/* at: -1 where the file stands. Returns whether the lock is held now: then the caller writes, and gives it back. */
static bool begin_write(int file, off_t at, size_t length)
{
    struct stat about;
    char path[PATH_MAX];
    if (place_of(file, &about, path) == NULL)
        return false;
    pthread_mutex_lock(&lock);
    fstat(file, &about);
    int flags = fcntl(file, F_GETFL);
    if (at < 0)
        at = flags & O_APPEND ? about.st_size : lseek(file, 0, SEEK_CUR);
    note_change(file, &about, WRITTEN, (uint64_t)at, length);
    current.is_durable = (flags & O_DSYNC) != 0;
    return true;
}

static bool begin_cut(int file, off_t size)
{
    struct stat about;
    char path[PATH_MAX];
    if (place_of(file, &about, path) == NULL)
        return false;
    pthread_mutex_lock(&lock);
    fstat(file, &about);
    note_change(file, &about, CUT, (uint64_t)size, 0);
    return true;
}

static size_t length_of(const struct iovec *parts, int count)
{
    size_t length = 0;
    for (int i = 0; i < count; i++)
        length += parts[i].iov_len;
    return length;
}

/* A write with O_DSYNC is durable only when it has returned. If the power fails before that, it may be torn. */
static void end_change(bool has_succeeded)
{
    if (has_succeeded && current.is_durable) {
        int changes = open_changes(current.inode, 0);
        struct header header = read_header(changes);
        if (current.note_at == sizeof header) {
            /* It was the only unsynced change. */
            write_header(changes, (struct header){header.latest, header.latest, sizeof header});
        } else {
            uint64_t kind = WRITTEN_AND_SYNCED;
            off_t kind_at = (off_t)(current.note_at + offsetof(struct change, kind));
            require(pwrite(changes, &kind, sizeof kind, kind_at) == sizeof kind, "power.c: write");
        }
        close(changes);
    }
    pthread_mutex_unlock(&lock);
}

#define FOLLOWED(begin, change)              \
    bool is_followed = begin;                \
    __typeof__(change) result = change;      \
    if (is_followed)                         \
        end_change(result >= 0);             \
    return result

ssize_t write(int file, const void *bytes, size_t length)
{
    FOLLOWED(begin_write(file, -1, length), REAL(write)(file, bytes, length));
}

ssize_t writev(int file, const struct iovec *parts, int count)
{
    FOLLOWED(begin_write(file, -1, length_of(parts, count)), REAL(writev)(file, parts, count));
}

ssize_t pwrite64(int file, const void *bytes, size_t length, off64_t at)
{
    FOLLOWED(begin_write(file, at, length), REAL(pwrite64)(file, bytes, length, at));
}

ssize_t pwritev64(int file, const struct iovec *parts, int count, off64_t at)
{
    FOLLOWED(begin_write(file, at, length_of(parts, count)), REAL(pwritev64)(file, parts, count, at));
}

int ftruncate64(int file, off64_t size)
{
    FOLLOWED(begin_cut(file, size), REAL(ftruncate64)(file, size));
}

/* ---- Names ---- */

/* A line of "names", which unsynced-names.ts reads. */
__attribute__((format(printf, 1, 2))) static void note_name(const char *format, ...)
{
    char path[PATH_MAX], line[2 * PATH_MAX];
    va_list values;
    va_start(values, format);
    int length = vsnprintf(line, sizeof line, format, values);
    va_end(values);
    snprintf(path, sizeof path, "%s/names", state);
    int names = REAL(open64)(path, O_WRONLY | O_CREAT | O_APPEND | O_CLOEXEC, 0600);
    require(names >= 0 && REAL(write)(names, line, (size_t)length) == length, "power.c: names");
    close(names);
}

static bool is_file(const char *path, struct stat *about)
{
    return lstat(path, about) == 0 && S_ISREG(about->st_mode);
}

/* Keeps the file that is about to lose its name. Its own name begins with the inode of the directory. */
static void keep(const char *path, uint64_t sequence)
{
    char directory[PATH_MAX], copy[PATH_MAX];
    struct stat about;
    snprintf(directory, sizeof directory, "%s", path);
    *strrchr(directory, '/') = '\0';
    require(stat(directory, &about) == 0, "power.c: directory");
    snprintf(copy, sizeof copy, "%s/%lu-%lu", kept, about.st_ino, sequence);
    require(link(path, copy) == 0, "power.c: link");
}

static void forget_kept(ino_t directory, uint64_t synced)
{
    DIR *all = opendir(kept);
    require(all != NULL, "power.c: kept");
    for (struct dirent *one; (one = readdir(all)) != NULL;) {
        unsigned long of, sequence;
        if (sscanf(one->d_name, "%lu-%lu", &of, &sequence) == 2 && of == directory && sequence <= synced)
            unlinkat(dirfd(all), one->d_name, 0);
    }
    closedir(all);
}

static int open_and_note(const char *path, int flags, mode_t mode)
{
    struct stat about;
    const char *name = flags & O_CREAT ? below_data(path) : NULL;
    if (name == NULL || lstat(path, &about) == 0)
        return REAL(open64)(path, flags, mode);
    pthread_mutex_lock(&lock);
    int file = REAL(open64)(path, flags, mode);
    if (file >= 0) {
        char changes[PATH_MAX];
        fstat(file, &about);
        /* Of a file that had this inode before. */
        snprintf(changes, sizeof changes, "%s/%lu", state, about.st_ino);
        REAL(unlink)(changes);
        note_name("%lu made %lu %s\n", next_sequence(), about.st_ino, name);
    }
    pthread_mutex_unlock(&lock);
    return file;
}

int open64(const char *path, int flags, ...)
{
    va_list more;
    va_start(more, flags);
    mode_t mode = flags & (O_CREAT | O_TMPFILE) ? va_arg(more, mode_t) : 0;
    va_end(more);
    return open_and_note(path, flags, mode);
}

int unlink(const char *path)
{
    struct stat about;
    const char *name = below_data(path);
    if (name == NULL || !is_file(path, &about))
        return REAL(unlink)(path);
    pthread_mutex_lock(&lock);
    uint64_t sequence = next_sequence();
    keep(path, sequence);
    note_name("%lu removed %lu %s\n", sequence, about.st_ino, name);
    int result = REAL(unlink)(path);
    pthread_mutex_unlock(&lock);
    return result;
}

int rename(const char *from, const char *to)
{
    struct stat about, replaced;
    const char *name = below_data(from), *next = below_data(to);
    if (name == NULL || next == NULL || !is_file(from, &about))
        return REAL(rename)(from, to);
    pthread_mutex_lock(&lock);
    uint64_t sequence = next_sequence();
    if (is_file(to, &replaced))
        keep(to, sequence);
    note_name("%lu moved %lu %s %s\n", sequence, about.st_ino, name, next);
    int result = REAL(rename)(from, to);
    pthread_mutex_unlock(&lock);
    return result;
}

/* ---- Syncs ---- */

static void note_synced(ino_t inode, uint64_t synced)
{
    int changes = open_changes(inode, 0);
    if (changes < 0)
        return;
    struct header header = read_header(changes);
    if (synced > header.synced)
        header.synced = synced;
    if (header.latest <= header.synced)
        header.end = sizeof header;
    write_header(changes, header);
    close(changes);
}

/* What was changed before the sync began is durable when it has succeeded. */
static int sync_and_note(int (*sync)(int), int file)
{
    struct stat about;
    char path[PATH_MAX];
    const char *name = place_of(file, &about, path);
    if (name == NULL)
        return sync(file);
    pthread_mutex_lock(&lock);
    uint64_t synced = next_sequence();
    pthread_mutex_unlock(&lock);
    int result = sync(file);
    if (result != 0)
        return result;
    pthread_mutex_lock(&lock);
    if (S_ISDIR(about.st_mode)) {
        note_name("%lu synced %lu %s\n", synced, about.st_ino, *name == '\0' ? "." : name);
        forget_kept(about.st_ino, synced);
    } else {
        note_synced(about.st_ino, synced);
    }
    pthread_mutex_unlock(&lock);
    return result;
}

int fdatasync(int file)
{
    return sync_and_note(REAL(fdatasync), file);
}

int fsync(int file)
{
    return sync_and_note(REAL(fsync), file);
}

/* A libuv that was built apart from Node calls these by their plain names, which are the same functions here. */
#ifdef __LP64__
__typeof__(open) open __attribute__((alias("open64")));
__typeof__(pwrite) pwrite __attribute__((alias("pwrite64")));
__typeof__(pwritev) pwritev __attribute__((alias("pwritev64")));
__typeof__(ftruncate) ftruncate __attribute__((alias("ftruncate64")));
#endif
