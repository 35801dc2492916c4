import { errnoOf } from "../../base/system-error.ts";

/**
 * Why a server does not start, or stops by itself. Each has an exit code of its own, see
 * `docs/reference/kv_server.md`.
 */
export type KvServerErrorCode =
  /** The flags contradict each other or the data directory. */
  | "USAGE"
  /** The port is in use, the address does not belong to this machine, or the certificate is not valid yet. */
  | "CANNOT_LISTEN"
  /** Registration with rpcbind was requested, but rpcbind is not running or rejected it. */
  | "NOT_REGISTERED"
  /** The servers do not agree on who the members are. */
  | "DISAGREEMENT"
  /** This server is no member of its cluster any more. */
  | "REMOVED"
  /** Another process uses the data directory. */
  | "IN_USE"
  /** Something in the data directory fails its checksum or makes no sense. */
  | "DAMAGED"
  /**
   * The disk failed, is full or refuses access; what was written last may be lost, so the server may not go
   * on.
   */
  | "DISK_FAILED"
  /** A bug in the server. */
  | "INTERNAL";

export class KvServerError extends Error {
  override readonly name: string = "KvServerError";
  readonly code: KvServerErrorCode;

  constructor(code: KvServerErrorCode, message: string, cause?: unknown) {
    super(message, { cause });
    this.code = code;
  }
}

/**
 * The advice for a server with damaged data. Restoring an older copy is unsafe, because the server would forget votes
 * and log entries that it has acknowledged.
 */
export const DAMAGE_ADVICE =
  "restore the data directory from a copy made after this server last ran. If there is no such copy, replace the server (kv_client member remove, then member add), or restore a single-server cluster from a backup (--restore)";

/** Returns the advice after a failure to listen, in terms of the flags that set the host and the port. */
export function listenAdvice(error: unknown, hostFlag: string, portFlag: string): string {
  switch (errnoOf(error)) {
    case "EADDRINUSE":
      return `stop the program that uses the port, or choose another ${portFlag}`;
    case "EACCES":
      return `ports below 1024 are privileged, so choose another ${portFlag}`;
    case "EADDRNOTAVAIL":
      return `start the server again when the network is up, or correct ${hostFlag}`;
    case "ENOTFOUND":
    case "EAI_AGAIN":
    case "EAI_FAIL":
      return `start the server again when DNS resolves the name, or correct ${hostFlag}`;
    default:
      return `check ${hostFlag} and the machine's network`;
  }
}
