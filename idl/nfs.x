/*
 * nfs.x: NFS version 3 (RFC 1813 section 3). The bytes on the wire are the RFC's. Where it repeats a type under
 * several names, there is one here, and its unions on a bool are optional data.
 */

const NFS3_FHSIZE = 64;         /* bytes in a file handle */
const NFS3_VERFSIZE = 8;        /* bytes in a verifier */

typedef opaque nfs_fh3<NFS3_FHSIZE>;
typedef opaque verf3[NFS3_VERFSIZE];
typedef string filename3<>;
typedef string nfspath3<>;

enum nfsstat3 {
    NFS3_OK = 0,
    NFS3ERR_PERM = 1,
    NFS3ERR_NOENT = 2,
    NFS3ERR_IO = 5,
    NFS3ERR_NXIO = 6,
    NFS3ERR_ACCES = 13,
    NFS3ERR_EXIST = 17,
    NFS3ERR_XDEV = 18,
    NFS3ERR_NODEV = 19,
    NFS3ERR_NOTDIR = 20,
    NFS3ERR_ISDIR = 21,
    NFS3ERR_INVAL = 22,
    NFS3ERR_FBIG = 27,
    NFS3ERR_NOSPC = 28,
    NFS3ERR_ROFS = 30,
    NFS3ERR_MLINK = 31,
    NFS3ERR_NAMETOOLONG = 63,
    NFS3ERR_NOTEMPTY = 66,
    NFS3ERR_DQUOT = 69,
    NFS3ERR_STALE = 70,
    NFS3ERR_REMOTE = 71,
    NFS3ERR_BADHANDLE = 10001,
    NFS3ERR_NOT_SYNC = 10002,
    NFS3ERR_BAD_COOKIE = 10003,
    NFS3ERR_NOTSUPP = 10004,
    NFS3ERR_TOOSMALL = 10005,
    NFS3ERR_SERVERFAULT = 10006,
    NFS3ERR_BADTYPE = 10007,
    NFS3ERR_JUKEBOX = 10008     /* ask again later */
};

/* Attributes (sections 2.5 and 2.6) */

enum ftype3 { NF3REG = 1, NF3DIR = 2, NF3BLK = 3, NF3CHR = 4, NF3LNK = 5, NF3SOCK = 6, NF3FIFO = 7 };

struct specdata3 { unsigned int specdata1; unsigned int specdata2; };
struct nfstime3 { unsigned int seconds; unsigned int nseconds; };

struct fattr3 {
    ftype3 type;
    unsigned int mode;
    unsigned int nlink;
    unsigned int uid;
    unsigned int gid;
    unsigned hyper size;
    unsigned hyper used;
    specdata3 rdev;
    unsigned hyper fsid;
    unsigned hyper fileid;
    nfstime3 atime;
    nfstime3 mtime;
    nfstime3 ctime;
};

typedef fattr3 *post_op_attr;

struct wcc_attr { unsigned hyper size; nfstime3 mtime; nfstime3 ctime; };

/* A file before and after a change: if `before` is what a client has cached, nobody else has changed it. */
struct wcc_data { wcc_attr *before; post_op_attr after; };

enum time_how { DONT_CHANGE = 0, SET_TO_SERVER_TIME = 1, SET_TO_CLIENT_TIME = 2 };

union set_time switch (time_how set_it) {
case SET_TO_CLIENT_TIME: nfstime3 time;
default: void;
};

struct sattr3 {
    unsigned int *mode;
    unsigned int *uid;
    unsigned int *gid;
    unsigned hyper *size;
    set_time atime;
    set_time mtime;
};

struct diropargs3 { nfs_fh3 dir; filename3 name; };

/* Reading */

union getattr3res switch (nfsstat3 status) {
case NFS3_OK: fattr3 attributes;
default: void;
};

struct lookup3resok { nfs_fh3 object; post_op_attr obj_attributes; post_op_attr dir_attributes; };

union lookup3res switch (nfsstat3 status) {
case NFS3_OK: lookup3resok resok;
default: post_op_attr attributes;
};

const ACCESS3_READ = 0x01;
const ACCESS3_LOOKUP = 0x02;
const ACCESS3_MODIFY = 0x04;
const ACCESS3_EXTEND = 0x08;
const ACCESS3_DELETE = 0x10;
const ACCESS3_EXECUTE = 0x20;

struct access3args { nfs_fh3 object; unsigned int access; };
struct access3resok { post_op_attr attributes; unsigned int access; };

union access3res switch (nfsstat3 status) {
case NFS3_OK: access3resok resok;
default: post_op_attr attributes;
};

struct readlink3resok { post_op_attr attributes; nfspath3 data; };

union readlink3res switch (nfsstat3 status) {
case NFS3_OK: readlink3resok resok;
default: post_op_attr attributes;
};

struct range3args { nfs_fh3 file; unsigned hyper offset; unsigned int count; };
struct read3resok { post_op_attr attributes; unsigned int count; bool eof; opaque data<>; };

union read3res switch (nfsstat3 status) {
case NFS3_OK: read3resok resok;
default: post_op_attr attributes;
};

/* Listing */

struct readdir3args { nfs_fh3 dir; unsigned hyper cookie; verf3 cookieverf; unsigned int count; };
struct entry3 { unsigned hyper fileid; filename3 name; unsigned hyper cookie; entry3 *nextentry; };
struct readdir3resok { post_op_attr attributes; verf3 cookieverf; entry3 *entries; bool eof; };

union readdir3res switch (nfsstat3 status) {
case NFS3_OK: readdir3resok resok;
default: post_op_attr attributes;
};

struct readdirplus3args {
    nfs_fh3 dir;
    unsigned hyper cookie;
    verf3 cookieverf;
    unsigned int dircount;
    unsigned int maxcount;
};

struct entryplus3 {
    unsigned hyper fileid;
    filename3 name;
    unsigned hyper cookie;
    post_op_attr name_attributes;
    nfs_fh3 *name_handle;
    entryplus3 *nextentry;
};

struct readdirplus3resok { post_op_attr attributes; verf3 cookieverf; entryplus3 *entries; bool eof; };

union readdirplus3res switch (nfsstat3 status) {
case NFS3_OK: readdirplus3resok resok;
default: post_op_attr attributes;
};

/* Changing a file */

/* Of SETATTR, REMOVE and RMDIR. */
struct wcc3res { nfsstat3 status; wcc_data wcc; };

struct setattr3args { nfs_fh3 object; sattr3 new_attributes; nfstime3 *guard; };

enum stable_how { UNSTABLE = 0, DATA_SYNC = 1, FILE_SYNC = 2 };

struct write3args { nfs_fh3 file; unsigned hyper offset; unsigned int count; stable_how stable; opaque data<>; };
struct write3resok { wcc_data wcc; unsigned int count; stable_how committed; verf3 verf; };

union write3res switch (nfsstat3 status) {
case NFS3_OK: write3resok resok;
default: wcc_data wcc;
};

struct commit3resok { wcc_data wcc; verf3 verf; };

union commit3res switch (nfsstat3 status) {
case NFS3_OK: commit3resok resok;
default: wcc_data wcc;
};

/* Changing a directory */

enum createmode3 { UNCHECKED = 0, GUARDED = 1, EXCLUSIVE = 2 };

union createhow3 switch (createmode3 mode) {
case UNCHECKED:
case GUARDED: sattr3 attributes;
case EXCLUSIVE: verf3 verf;
};

struct create3args { diropargs3 where; createhow3 how; };
struct mkdir3args { diropargs3 where; sattr3 attributes; };
struct symlink3args { diropargs3 where; sattr3 attributes; nfspath3 data; };
struct devicedata3 { sattr3 attributes; specdata3 spec; };

union mknoddata3 switch (ftype3 type) {
case NF3CHR:
case NF3BLK: devicedata3 device;
case NF3SOCK:
case NF3FIFO: sattr3 attributes;
default: void;
};

struct mknod3args { diropargs3 where; mknoddata3 what; };
struct create3resok { nfs_fh3 *object; post_op_attr attributes; wcc_data wcc; };

/* Of CREATE, MKDIR, SYMLINK and MKNOD. */
union create3res switch (nfsstat3 status) {
case NFS3_OK: create3resok resok;
default: wcc_data wcc;
};

struct rename3args { diropargs3 from; diropargs3 to; };
struct rename3res { nfsstat3 status; wcc_data wcc; wcc_data to_wcc; };

struct link3args { nfs_fh3 file; diropargs3 where; };
struct link3res { nfsstat3 status; post_op_attr attributes; wcc_data wcc; };

/* The file system as a whole */

struct fsstat3resok {
    post_op_attr attributes;
    unsigned hyper tbytes;
    unsigned hyper fbytes;
    unsigned hyper abytes;
    unsigned hyper tfiles;
    unsigned hyper ffiles;
    unsigned hyper afiles;
    unsigned int invarsec;
};

union fsstat3res switch (nfsstat3 status) {
case NFS3_OK: fsstat3resok resok;
default: post_op_attr attributes;
};

const FSF3_LINK = 0x01;
const FSF3_SYMLINK = 0x02;
const FSF3_HOMOGENEOUS = 0x08;
const FSF3_CANSETTIME = 0x10;

struct fsinfo3resok {
    post_op_attr attributes;
    unsigned int rtmax;
    unsigned int rtpref;
    unsigned int rtmult;
    unsigned int wtmax;
    unsigned int wtpref;
    unsigned int wtmult;
    unsigned int dtpref;
    unsigned hyper maxfilesize;
    nfstime3 time_delta;
    unsigned int properties;
};

union fsinfo3res switch (nfsstat3 status) {
case NFS3_OK: fsinfo3resok resok;
default: post_op_attr attributes;
};

struct pathconf3resok {
    post_op_attr attributes;
    unsigned int linkmax;
    unsigned int name_max;
    bool no_trunc;
    bool chown_restricted;
    bool case_insensitive;
    bool case_preserving;
};

union pathconf3res switch (nfsstat3 status) {
case NFS3_OK: pathconf3resok resok;
default: post_op_attr attributes;
};

program NFS_PROGRAM {
    version NFS_V3 {
        void NFSPROC3_NULL(void) = 0;
        getattr3res NFSPROC3_GETATTR(nfs_fh3) = 1;
        wcc3res NFSPROC3_SETATTR(setattr3args) = 2;
        lookup3res NFSPROC3_LOOKUP(diropargs3) = 3;
        access3res NFSPROC3_ACCESS(access3args) = 4;
        readlink3res NFSPROC3_READLINK(nfs_fh3) = 5;
        read3res NFSPROC3_READ(range3args) = 6;
        write3res NFSPROC3_WRITE(write3args) = 7;
        create3res NFSPROC3_CREATE(create3args) = 8;
        create3res NFSPROC3_MKDIR(mkdir3args) = 9;
        create3res NFSPROC3_SYMLINK(symlink3args) = 10;
        create3res NFSPROC3_MKNOD(mknod3args) = 11;
        wcc3res NFSPROC3_REMOVE(diropargs3) = 12;
        wcc3res NFSPROC3_RMDIR(diropargs3) = 13;
        rename3res NFSPROC3_RENAME(rename3args) = 14;
        link3res NFSPROC3_LINK(link3args) = 15;
        readdir3res NFSPROC3_READDIR(readdir3args) = 16;
        readdirplus3res NFSPROC3_READDIRPLUS(readdirplus3args) = 17;
        fsstat3res NFSPROC3_FSSTAT(nfs_fh3) = 18;
        fsinfo3res NFSPROC3_FSINFO(nfs_fh3) = 19;
        pathconf3res NFSPROC3_PATHCONF(nfs_fh3) = 20;
        commit3res NFSPROC3_COMMIT(range3args) = 21;
    } = 3;
} = 100003;
