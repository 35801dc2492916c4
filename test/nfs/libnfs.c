/* Has libnfs call each procedure of NFS and MOUNT, on an empty export: libnfs PORT. Prints what does not hold. */
#include <errno.h>
#include <fcntl.h>
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <sys/time.h>
#include <unistd.h>

#include <nfsc/libnfs.h>
#include <nfsc/libnfs-raw.h>
#include <nfsc/libnfs-raw-mount.h>
#include <nfsc/libnfs-raw-nfs.h>

#define CHECK(what) do { if (!(what)) { printf("line %d: %s\n", __LINE__, #what); exit(1); } } while (0)
/* A call below the interface of files; `reply` looks at its result. */
#define CALL(started) do { answered = 0; CHECK((started) == 0); serve(); } while (0)

static struct nfs_context *nfs;
static struct rpc_context *rpc;
static int answered;
static nfs_fh3 root;

static void serve(void) {
    while (!answered) {
        struct pollfd fd = {rpc_get_fd(rpc), rpc_which_events(rpc), 0};
        CHECK(poll(&fd, 1, -1) == 1 && rpc_service(rpc, fd.revents) == 0);
    }
}

static void reply(struct rpc_context *context, int status, void *result, void *look) {
    CHECK(context == rpc && status == RPC_STATUS_SUCCESS);
    if (look) ((void (*)(void *))look)(result);
    answered = 1;
}

static void mounted(mountres3 *result) {
    fhandle3 *handle = &result->mountres3_u.mountinfo.fhandle;
    CHECK(result->fhs_status == MNT3_OK);
    root.data.data_len = handle->fhandle3_len;
    root.data.data_val = memcpy(malloc(handle->fhandle3_len), handle->fhandle3_val, handle->fhandle3_len);
}

static void exported(exports *list) { CHECK(strcmp((*list)->ex_dir, "/") == 0 && !(*list)->ex_next); }
static void dumped(mountlist *list) { CHECK(!*list); }
static void configured(PATHCONF3res *result) { CHECK(result->PATHCONF3res_u.resok.name_max == 255); }

static void listed(READDIR3res *result) {
    dirlist3 *list = &result->READDIR3res_u.resok.reply;
    CHECK(result->status == NFS3_OK && list->eof && strcmp(list->entries->nextentry->nextentry->name, "d") == 0);
}

static void use_files(void) {
    static char out[2500000], in[sizeof out + 1];
    struct timeval times[2] = {{1000, 1}, {2000, 123456}};
    struct nfsfh *file;
    struct nfs_stat_64 info;
    for (size_t i = 0; i < sizeof out; i++) out[i] = i % 251;

    CHECK(nfs_mkdir2(nfs, "/d", 0775) == 0 && nfs_mkdir(nfs, "/d") == -EEXIST);
    CHECK(nfs_create(nfs, "/d/f", O_RDWR | O_EXCL, 0666, &file) == 0);
    CHECK(nfs_pwrite(nfs, file, 0, sizeof out, out) == sizeof out && nfs_fsync(nfs, file) == 0);
    CHECK(nfs_rename(nfs, "/d/f", "/d/g") == 0 && nfs_stat64(nfs, "/d/f", &info) == -ENOENT);
    CHECK(nfs_pread(nfs, file, 0, sizeof in, in) == sizeof out && memcmp(in, out, sizeof out) == 0);
    CHECK(nfs_close(nfs, file) == 0 && nfs_link(nfs, "/d/g", "/d/hard") == 0 && nfs_symlink(nfs, "g", "/d/soft") == 0);
    CHECK(nfs_readlink(nfs, "/d/soft", in, 9) == 0 && strcmp(in, "g") == 0);
    CHECK(nfs_truncate(nfs, "/d/g", 5) == 0 && nfs_chmod(nfs, "/d/g", 0640) == 0 && nfs_utimes(nfs, "/d/g", times) == 0);
    CHECK(nfs_stat64(nfs, "/d/soft", &info) == 0 && info.nfs_size == 5 && info.nfs_mode == (S_IFREG | 0640));
    CHECK(info.nfs_nlink == 2 && info.nfs_mtime == 2000 && info.nfs_mtime_nsec == 123456000);
    CHECK(nfs_access(nfs, "/d/g", R_OK | W_OK) == 0 && nfs_access(nfs, "/d/g", X_OK) == -EACCES);
    CHECK(nfs_mknod(nfs, "/d/pipe", S_IFIFO | 0600, 0) == -EPERM && nfs_rmdir(nfs, "/d") == -ENOTEMPTY);
}

static void use_directories(void) {
    struct nfsdir *directory;
    struct statvfs space;
    int count = 0;
    CHECK(nfs_opendir(nfs, "/d", &directory) == 0);
    while (nfs_readdir(nfs, directory)) count++;
    CHECK(count == 5 && nfs_statvfs(nfs, "/", &space) == 0 && space.f_blocks > 0);
    CALL(rpc_nfs3_readdir_async(rpc, reply, &(READDIR3args){.dir = root, .count = 4096}, listed));
    CHECK(nfs_unlink(nfs, "/d/g") == 0 && nfs_unlink(nfs, "/d/hard") == 0 && nfs_unlink(nfs, "/d/soft") == 0);
    CHECK(nfs_rmdir(nfs, "/d") == 0);
}

int main(int argc, char **argv) {
    char url[99];
    CHECK(argc == 2 && (nfs = nfs_init_context()));
    snprintf(url, sizeof url, "nfs://127.0.0.1/?nfsport=%s&mountport=%s", argv[1], argv[1]);
    nfs_set_timeout(nfs, 100000);
    CHECK(nfs_parse_url_dir(nfs, url) && nfs_mount(nfs, "127.0.0.1", "/") == 0);
    rpc = nfs_get_rpc_context(nfs);
    CALL(rpc_nfs3_null_async(rpc, reply, NULL));
    CALL(rpc_mount3_null_async(rpc, reply, NULL));
    CALL(rpc_mount3_export_async(rpc, reply, exported));
    CALL(rpc_mount3_mnt_async(rpc, reply, "/", mounted));
    CALL(rpc_nfs3_pathconf_async(rpc, reply, &(PATHCONF3args){root}, configured));
    use_files();
    use_directories();
    CALL(rpc_mount3_umnt_async(rpc, reply, "/", NULL));
    CALL(rpc_mount3_umntall_async(rpc, reply, NULL));
    CALL(rpc_mount3_dump_async(rpc, reply, dumped));
    return 0;
}
