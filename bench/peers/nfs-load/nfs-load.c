/*
 * nfs-load URL WORK COUNT: one client of libnfs, one call at a time. Prints the seconds that it took.
 *
 *   create  makes COUNT files of 4 KiB       cat   reads them, and checks each byte
 *   write   makes a file of COUNT MiB        read  reads it, and checks each page
 *   list    lists the directory with attributes, which must have COUNT files
 *   prime   makes and reads COUNT more files of 4 KiB, for a server that has just started
 *
 * The first four are done once before, with other files, to warm the server up.
 */
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <nfsc/libnfs.h>

#define SMALL 4096
#define MIB (1 << 20)
#define CHECK(what) do { if (!(what)) { fprintf(stderr, "%s: %s\n", #what, nfs_get_error(nfs)); exit(1); } } while (0)

static struct nfs_context *nfs;
static int data[MIB / sizeof(int)];

static double now(void) {
    struct timespec time;
    clock_gettime(CLOCK_MONOTONIC, &time);
    return time.tv_sec + time.tv_nsec / 1e9;
}

/* Writes or reads `pieces` of a file. Each `step`th word of a piece holds `mark` and the piece's number. */
static void transfer(int writes, const char *path, int pieces, int bytes, int step, int mark) {
    struct nfsfh *file;
    CHECK((writes ? nfs_creat(nfs, path, 0644, &file) : nfs_open(nfs, path, O_RDONLY, &file)) == 0);
    for (int piece = 0; piece < pieces; piece++) {
        if (!writes) CHECK(nfs_read(nfs, file, bytes, data) == bytes);
        for (size_t at = 0; at < bytes / sizeof(int); at += step)
            if (writes) data[at] = mark + piece;
            else CHECK(data[at] == mark + piece);
        if (writes) CHECK(nfs_write(nfs, file, bytes, data) == bytes);
    }
    CHECK(nfs_close(nfs, file) == 0);
}

static void use_files(const char *work, int count, const char *name) {
    char path[32];
    int large = !strcmp(work, "write") || !strcmp(work, "read");
    int writes = !strcmp(work, "write") || !strcmp(work, "create");
    for (int i = 0; i < (large ? 1 : count); i++) {
        snprintf(path, sizeof path, "/%s-%s-%d", name, large ? "large" : "small", i);
        if (large) transfer(writes, path, count, MIB, 1024, 1);
        else transfer(writes, path, 1, SMALL, 1, i);
    }
}

static void list(int count) {
    struct nfsdir *directory;
    struct nfsdirent *entry;
    CHECK(nfs_opendir(nfs, "/", &directory) == 0);
    while ((entry = nfs_readdir(nfs, directory))) count -= entry->type == 1;
    CHECK(count == 0);
}

int main(int argc, char **argv) {
    if (argc != 4) return 2;
    const char *work = argv[2];
    int count = atoi(argv[3]);
    nfs = nfs_init_context();
    struct nfs_url *url = nfs_parse_url_dir(nfs, argv[1]);
    CHECK(url && nfs_mount(nfs, url->server, url->path) == 0);
    CHECK(!strcmp(work, "list") || (nfs_get_readmax(nfs) >= MIB && nfs_get_writemax(nfs) >= MIB));
    double began = now();
    if (!strcmp(work, "list")) list(count);
    else if (!strcmp(work, "prime")) {
        use_files("create", count, work);
        use_files("cat", count, work);
    } else {
        use_files(work, count, "warm");
        began = now();
        use_files(work, count, "timed");
    }
    printf("%f\n", now() - began);
    return 0;
}
