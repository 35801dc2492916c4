/**
 * The definitions that rpcgen's C code gets implicitly from <rpc/rpc.h>, in `.x` syntax. The structs are what
 * their routines in libtirpc put on the wire, with the names of RFC 5531 and RFC 1833 for their fields.
 */
export const RPC_HEADER: ReadonlyMap<string, string> = new Map(
  [
    "typedef opaque des_block[8];",
    "typedef opaque netobj<1024>;",
    "struct netbuf { unsigned int maxlen; opaque buf<>; };",
    "struct opaque_auth { int flavor; opaque body<400>; };",
    ...["authsys_parms", "authunix_parms"].map(
      (name) =>
        `struct ${name} { unsigned int stamp; string machinename<255>; unsigned int uid; unsigned int gid; unsigned int gids<16>; };`,
    ),
    "const MAXNETNAMELEN = 255;",
    "const MAX_AUTH_BYTES = 400;",
    "const MAX_NETOBJ_SZ = 1024;",
    "const AUTH_NONE = 0;",
    "const AUTH_NULL = 0;",
    "const AUTH_SYS = 1;",
    "const AUTH_UNIX = 1;",
    "const AUTH_SHORT = 2;",
    "const AUTH_DH = 3;",
    "const AUTH_DES = 3;",
    "const AUTH_KERB = 4;",
    "const RPCSEC_GSS = 6;",
    "const IPPROTO_TCP = 6;",
    "const IPPROTO_UDP = 17;",
  ].map((text) => [nameIn(text), text]),
);

function nameIn(text: string): string {
  return /^(?:struct|const) (\w+)|(\w+)[[<]/
    .exec(text)!
    .slice(1)
    .find((name) => name !== undefined)!;
}

/**
 * The numbers of <errno.h> that all systems share: those of the first Unix. The others differ between them.
 */
export const ERRNO: ReadonlyMap<string, bigint> = new Map(
  (
    "EPERM ENOENT ESRCH EINTR EIO ENXIO E2BIG ENOEXEC EBADF ECHILD - ENOMEM EACCES EFAULT ENOTBLK EBUSY EEXIST EXDEV " +
    "ENODEV ENOTDIR EISDIR EINVAL ENFILE EMFILE ENOTTY ETXTBSY EFBIG ENOSPC ESPIPE EROFS EMLINK EPIPE EDOM ERANGE"
  )
    .split(" ")
    .map((name, index) => [name, BigInt(index + 1)]),
);

/** The usual definitions of types and constants from C headers. They appear only as suggestions in error messages. */
export const LIKELY: ReadonlyMap<string, string> = new Map([
  ...["Bool", "BOOL", "boolean", "boolean_t"].map((name): [string, string] => [name, "bool"]),
  ...["dev_t", "size_t", "mode_t", "time_t", "ino_t"].map((name): [string, string] => [name, "u_int"]),
  ["off_t", "hyper"],
  ["PATH_MAX", "4096"],
  ["MAXPATHLEN", "4096"],
  ["NAME_MAX", "255"],
  ["UNIX_PATH_MAX", "108"],
  ["HOST_NAME_MAX", "64"],
  ["MAXHOSTNAMELEN", "64"],
]);
