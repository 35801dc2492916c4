import { randomBytes } from "node:crypto";
import {
  closeSync,
  existsSync,
  fstatSync,
  openSync,
  readdirSync,
  readFileSync,
  renameSync,
  unlinkSync,
  writeSync,
} from "node:fs";
import { connect, type Server } from "node:net";
import { hostname } from "node:os";
import { join } from "node:path";
import { HAS_LOCK_SOCKETS, listenAt, SOCKET_PATH_MAX } from "../../../base/os/lock-sockets.ts";
import { processClock } from "../../platform/process-clock.ts";
import { KvServerError } from "../../platform/server-error.ts";
import { sleep } from "../../platform/sleep.ts";

/** Matches the socket names of the processes that hold the lock or are trying to acquire it. */
const NAME = /^lock-[0-9a-f]{8}$/;
/** The file that identifies the process that most recently took over the directory. */
const OWNER_FILE = "owner";
const ATTEMPTS = 20;
const RIVAL_PAUSE_MAX_MS = 50;
/** How long to wait for a response on a lock socket. A stopped process (SIGSTOP) accepts but never responds. */
const ANSWER_MS = 1_000;
const LOCK_CHECK_MS = 1_000;

/** Another process that listens on a lock socket in the directory. */
interface Rival {
  readonly processId: string;
  /** True if the process holds the lock, and false if it is only trying to acquire it. */
  readonly isOwner: boolean;
}

/**
 * Ensures that only one process at a time uses a data directory.
 *
 * A process listens on its own Unix socket in the directory, and then connects to all other sockets there. If no other
 * process is listening, it holds the lock. Otherwise it removes its socket, and retries or gives up. The kernel closes
 * a socket however its process ends, even with kill -9. A socket that refuses connections is therefore stale, and is
 * removed. A live socket responds with its process id. (Node has no flock(2), and a PID file is meaningless in another
 * PID namespace.)
 *
 * Two processes cannot both acquire the lock, because the second to listen finds the first. (A socket can be mistaken
 * for stale only by a process that was listening even earlier, so all processes see the earliest.)
 *
 * This fails if a running server's socket is deleted, or if several machines share the directory, since a socket of
 * another kernel always refuses connections. So a process also replaces the `owner` file before it changes anything
 * (`take`). The previous owner still has the old file open, and sees its link count drop to 0. It checks that before
 * and after each write (`requireHeld`). Every write that it acknowledged was therefore on disk before the new owner
 * began to read, and it acknowledges no more.
 */
export class DirectoryLock {
  private readonly directory: string;
  private server: Server | undefined;
  private path = "";
  private isOwner = false;
  /** The file descriptor of the `owner` file. */
  private fd: number | undefined;
  private watching: NodeJS.Timeout | undefined;
  private lookedMs = Number.NEGATIVE_INFINITY;

  /** @throws KvServerError `USAGE` on Windows, or if the directory's path is too long to contain a Unix socket */
  constructor(directory: string) {
    if (!HAS_LOCK_SOCKETS)
      throw new KvServerError(
        "USAGE",
        "a server cannot store data on Windows; run it in WSL, where Windows clients can reach it at localhost",
      );
    this.directory = directory;
    const name = newName();
    const most = SOCKET_PATH_MAX - 1 - name.length;
    if (Buffer.byteLength(join(directory, name)) <= SOCKET_PATH_MAX) return;
    throw new KvServerError(
      "USAGE",
      `--data-dir=${directory} is too long: the limit is ${most} bytes, because it contains a Unix socket; use a shorter or a relative path`,
    );
  }

  /**
   * Acquires the lock. The directory must exist.
   * @throws KvServerError `IN_USE`
   */
  async acquire(): Promise<void> {
    const { directory } = this;
    for (let attempt = 0; attempt < ATTEMPTS; attempt++) {
      const name = newName();
      this.server = await this.listen(name);
      const rivals = await findRivals(directory, name);
      if (rivals.length === 0) {
        this.isOwner = true;
        return;
      }
      await this.release();
      const owner = rivals.find((rival) => rival.isOwner);
      if (owner !== undefined) throw inUse(directory, owner.processId);
      await sleep(processClock, Math.random() * RIVAL_PAUSE_MAX_MS);
    }
    throw new KvServerError("IN_USE", `several servers are being started on ${directory} at once`);
  }

  /**
   * Replaces the `owner` file, which fences off any previous owner. Call it before reading or changing any data.
   * @param onLost called once if this process later finds that it has lost the directory
   */
  take(onLost: (error: KvServerError) => void): void {
    const made = `${this.path}.${OWNER_FILE}`;
    this.fd = openSync(made, "wx", 0o600);
    try {
      writeSync(this.fd, `process ${process.pid} on ${hostname()}\n`);
    } catch {
      // Ignore a failed write, as on a full disk. The owner file's content is only informational.
    }
    renameSync(made, join(this.directory, OWNER_FILE));
    this.watching = setInterval(() => this.poll(onLost), LOCK_CHECK_MS);
    this.watching.unref();
  }

  /**
   * Checks that this process still owns the directory.
   * @param withinMs the check is skipped if the previous check is more recent than this
   * @throws KvServerError `IN_USE` if the directory has, or may have, another owner
   */
  requireHeld(withinMs: number = 0): void {
    if (this.fd === undefined || (withinMs > 0 && performance.now() - this.lookedMs < withinMs)) return;
    if (fstatSync(this.fd).nlink === 0) throw taken(this.directory);
    this.lookedMs = performance.now();
  }

  /** Releases the lock and removes its socket. */
  async release(): Promise<void> {
    this.isOwner = false;
    clearInterval(this.watching);
    if (this.fd !== undefined) closeSync(this.fd);
    this.fd = undefined;
    await close(this.server);
  }

  private async listen(name: string): Promise<Server> {
    this.path = join(this.directory, name);
    return await listen(this.path, () => `${process.pid} ${this.isOwner ? OWNER : ""}`);
  }

  private poll(onLost: (error: KvServerError) => void): void {
    try {
      this.requireHeld();
    } catch (error) {
      clearInterval(this.watching);
      onLost(error as KvServerError);
      return;
    }
    if (!existsSync(this.path)) void this.listenAgain();
  }

  /** Recreates the lock socket after it was deleted, so that another server still finds the directory locked. */
  private async listenAgain(): Promise<void> {
    const before = this.server;
    // Ignore a failure to create the socket, as on a full disk or in a deleted directory. The
    // `owner` file still protects the data.
    const again = await this.listen(newName()).catch(() => undefined);
    if (again === undefined) return;
    // Close the new socket if the directory lock was released while the socket was being created.
    if (!this.isOwner) return close(again);
    this.server = again;
    await close(before);
  }
}

const OWNER = "owner";

function newName(): string {
  return `lock-${randomBytes(4).toString("hex")}`;
}

function close(server: Server | undefined): Promise<void> {
  return new Promise((resolve) => {
    if (server === undefined) resolve();
    else server.close(() => resolve());
  });
}

async function listen(path: string, answer: () => string): Promise<Server> {
  const server = await listenAt(path, (socket) => {
    socket.on("error", () => {});
    // Destroy the socket here, because a peer that kept it open would prevent the server from closing.
    socket.end(answer(), () => socket.destroy());
  });
  return server.unref();
}

/** Returns the other processes that listen on lock sockets in the directory, and removes stale sockets. */
async function findRivals(directory: string, ownName: string): Promise<Rival[]> {
  const names = readdirSync(directory).filter((name) => NAME.test(name) && name !== ownName);
  const rivals: Rival[] = [];
  for (const name of names) {
    const rival = await ask(join(directory, name));
    if (rival !== null) rivals.push(rival);
    else remove(join(directory, name));
  }
  return rivals;
}

/** Returns the process that listens on a lock socket, or null if the socket is stale. */
function ask(path: string): Promise<Rival | null> {
  return new Promise((resolve, reject) => {
    let answer = "";
    const socket = connect(path);
    const silent = (): void => {
      socket.destroy();
      resolve({ processId: "unknown (it does not answer)", isOwner: true });
    };
    socket.setTimeout(ANSWER_MS, silent);
    socket.on("data", (chunk) => {
      answer += chunk.toString();
    });
    socket.on("end", () => {
      const [processId = "unknown", role] = answer.split(" ");
      resolve({ processId, isOwner: role === OWNER });
    });
    socket.on("error", (error: NodeJS.ErrnoException) => {
      if (error.code === "ECONNREFUSED" || error.code === "ENOENT") resolve(null);
      // EAGAIN means that the socket's listen backlog is full: its process exists, but does not respond.
      else if (error.code === "EAGAIN") silent();
      // A reset means that the other process stopped competing for the directory lock before it responded.
      else if (error.code === "ECONNRESET") resolve({ processId: "unknown", isOwner: false });
      else reject(error);
    });
  });
}

function remove(path: string): void {
  try {
    unlinkSync(path);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ENOENT") throw error;
  }
}

function inUse(directory: string, processId: string): KvServerError {
  return new KvServerError(
    "IN_USE",
    `${directory} is in use by the server with process id ${processId}; stop that server, or use another --data-dir`,
  );
}

function taken(directory: string): KvServerError {
  const path = join(directory, OWNER_FILE);
  const what = existsSync(path)
    ? `${readFileSync(path, "utf8").trim() || "another process"} has begun to use ${directory}`
    : `${path} was removed, so another server may use the directory`;
  return new KvServerError(
    "IN_USE",
    `${what}: this server is stopping, and has acknowledged no writes since then; only one server can use a data directory`,
  );
}
