import { linkSync, lstatSync, renameSync, unlinkSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { logFor } from "../../base/debug-log.ts";
import { describeSystemError, errnoOf } from "../../base/system-error.ts";
import { RpcTransportError } from "../errors.ts";
import { connectSocket } from "./connect-socket.ts";
import { listenFailed, listenProblem } from "./listener.ts";

const log = logFor("oncrpc:server");

/** The number of attempts to claim a socket path while other starting servers compete for it. */
const ATTEMPTS = 100;
const ATTEMPT_GAP_MS = 5;

/** The identity of a file: its device and inode numbers. */
interface FileId {
  readonly dev: bigint;
  readonly ino: bigint;
}

/** The file of a listening Unix-domain socket, at the path to which clients connect. */
export class UnixSocketFile {
  private readonly path: string;
  private readonly id: FileId;

  private constructor(path: string, id: FileId) {
    this.path = path;
    this.id = id;
  }

  /**
   * Moves a listening socket's file from the temporary path `made` to `path`. A stale socket file is replaced, but a
   * live socket or another kind of file is not. If several servers compete for the path, exactly one succeeds.
   *
   * @throws RpcTransportError `LISTEN_FAILED`; the file at `made` then still exists
   */
  static async place(made: string, path: string): Promise<UnixSocketFile> {
    try {
      let claim = "";
      const id = lstatSync(made, { bigint: true });
      for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
        if (attempt > 0) await sleep(ATTEMPT_GAP_MS);
        if (linkUnlessPresent(made, path)) {
          unlinkSync(made);
          return new UnixSocketFile(path, id);
        }
        const present = lstatSync(path, { bigint: true, throwIfNoEntry: false });
        if (present === undefined) continue;
        if (!present.isSocket()) throw listenProblem(path, "the file exists and is not a socket");
        if (await isServed(path)) throw listenProblem(path, "another server listens there");
        claim = `${path}.${present.ino}`;
        if (replace(made, path, present, claim)) return new UnixSocketFile(path, id);
      }
      throw listenProblem(path, `another server is starting on this path; if none is, remove ${claim}`);
    } catch (error) {
      throw error instanceof RpcTransportError ? error : listenFailed(path, error);
    }
  }

  /** Removes the file, unless another file has replaced it. Call this while the socket is still listening. */
  remove(): void {
    try {
      if (isSame(lstatSync(this.path, { bigint: true }), this.id)) unlinkSync(this.path);
    } catch (error) {
      // The file is already gone or cannot be removed. That is harmless, because the next server replaces it.
      log("cannot remove %s: %s", this.path, describeSystemError(error));
    }
  }
}

/** Creates a hard link to `file`. Returns false if `name` already exists. */
function linkUnlessPresent(file: string, name: string): boolean {
  try {
    linkSync(file, name);
    return true;
  } catch (error) {
    if (errnoOf(error) !== "EEXIST") throw error;
    return false;
  }
}

async function isServed(path: string): Promise<boolean> {
  try {
    (await connectSocket({ path }, new AbortController().signal)).destroy();
    return true;
  } catch (error) {
    const errno = errnoOf(error);
    // ENOENT and ECONNREFUSED mean that the server has stopped. EAGAIN means that it runs, but its backlog is full.
    if (errno === "ENOENT" || errno === "ECONNREFUSED") return false;
    if (errno === "EAGAIN") return true;
    throw error;
  }
}

/**
 * Renames `made` to `path`, if the stale file `old` is still there. A hard link named `claim` acts as a lock against
 * other servers that try the same, because only one of them can create it.
 *
 * @returns false if another server was faster
 */
function replace(made: string, path: string, old: FileId, claim: string): boolean {
  try {
    if (!linkUnlessPresent(path, claim)) return false;
  } catch (error) {
    if (errnoOf(error) === "ENOENT") return false;
    throw error;
  }
  try {
    if (!isSame(lstatSync(claim, { bigint: true }), old)) return false;
    renameSync(made, path);
    return true;
  } finally {
    unlinkSync(claim);
  }
}

function isSame(one: FileId, other: FileId): boolean {
  return one.dev === other.dev && one.ino === other.ino;
}
