import { linkSync, lstatSync, renameSync, unlinkSync } from "node:fs";
import { logFor } from "../../base/debug-log.ts";
import { describeSystemError, errnoOf } from "../../base/system-error.ts";
import { RpcTransportError } from "../errors.ts";
import { connectSocket } from "./connect-socket.ts";
import { listenFailed, listenProblem } from "./listener.ts";

const log = logFor("oncrpc:server");

/** How often a path is looked at again while several starting servers come and go there. */
const ATTEMPTS = 100;
const ATTEMPT_GAP_MS = 5;

/** Which file a path names, as the system tells files apart. */
interface FileId {
  readonly dev: bigint;
  readonly ino: bigint;
}

/** The file of a socket that listens, under the name where clients look for it. */
export class UnixSocketFile {
  private readonly path: string;
  private readonly id: FileId;

  private constructor(path: string, id: FileId) {
    this.path = path;
    this.id = id;
  }

  /**
   * Gives the file `made`, which a socket already listens on, the name `path`. The file that a server left
   * behind there is replaced; one that a server listens on is not, nor a file of another kind. Of several
   * servers that want the name, one gets it.
   *
   * @throws RpcTransportError `LISTEN_FAILED`; `made` is then still there
   */
  static async place(made: string, path: string): Promise<UnixSocketFile> {
    try {
      let claim = "";
      const id = lstatSync(made, { bigint: true });
      for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
        if (attempt > 0) await new Promise((resolve) => setTimeout(resolve, ATTEMPT_GAP_MS));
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

  /** Takes the file away, unless another has taken its place. To be called while the socket still listens. */
  remove(): void {
    try {
      if (isSame(lstatSync(this.path, { bigint: true }), this.id)) unlinkSync(this.path);
    } catch (error) {
      // Removed by somebody else already, or not to be removed: the next server there replaces it.
      log("cannot remove %s: %s", this.path, describeSystemError(error));
    }
  }
}

/** @returns false: something has the name already */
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
    // The server has gone meanwhile, or too many connections wait for it already.
    if (errno === "ENOENT" || errno === "ECONNREFUSED") return false;
    if (errno === "EAGAIN") return true;
    throw error;
  }
}

/**
 * Puts `made` in the place of the file `old`, if that still is at `path`. Another server may be about to do
 * the same: whoever does it holds `old` under a second name, `claim`, of which there can be only one.
 *
 * @returns false: another server was faster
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
