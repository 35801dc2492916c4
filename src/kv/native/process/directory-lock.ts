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
import { connect, createServer, type Server } from "node:net";
import { hostname } from "node:os";
import { join } from "node:path";
import { KvServerError } from "../../platform/server-error.ts";

/** Sockets of the processes that have the directory, or want it. */
const NAME = /^lock-[0-9a-f]{8}$/;
/** Names the process that began to use the directory last. */
const OWNER_FILE = "owner";
/** sun_path has 108 bytes, the last of them 0 (unix(7)); 104 on macOS and the BSDs (unix(4)). */
const SOCKET_PATH_MAX = process.platform === "linux" ? 107 : 103;
const ATTEMPTS = 20;
const PAUSE_MS = 50;
/** A process that was stopped (SIGSTOP) takes connections and says nothing. */
const ANSWER_MS = 1_000;
const WATCH_MS = 1_000;

/** The process behind one of the sockets. */
interface Rival {
  readonly processId: string;
  /** False: the process wants the directory, as this one does. */
  readonly isOwner: boolean;
}

/**
 * Makes sure that only one process at a time uses a data directory.
 *
 * A process that wants the directory listens on a Unix socket of its own in it, and then looks for others: if
 * nobody else listens, it has the directory; otherwise it removes its socket, and tries later or gives up.
 * The kernel closes the socket of an owner however it ends, kill -9 included. So a socket that refuses
 * connections is stale and is removed, and whoever connects learns who the owner is. (Node has no flock(2),
 * and a file with a process id means nothing in another process-id namespace.)
 *
 * Two processes cannot both find themselves alone: the one that begins to listen later looks when the other
 * one listens. (That one's socket may have been taken for stale and removed only by a process that listened
 * before it, and so on: the first of all is seen by everybody.)
 *
 * That fails where somebody removes the socket of a server that runs, or where several machines see the
 * directory: a socket of another kernel always refuses. So a process that begins to change the directory
 * first puts a file of its own in the place of `owner` (`take`). The previous owner still has the old file
 * open, and learns from its number of names that it was replaced. It checks before and after each write
 * (`requireHeld`): what it has acknowledged was there when the other one began to read, and it acknowledges
 * nothing more.
 */
export class DirectoryLock {
  private readonly directory: string;
  private server: Server | undefined;
  private path = "";
  private isOwner = false;
  /** Of the `owner` file. */
  private fd: number | undefined;
  private watching: NodeJS.Timeout | undefined;
  private lookedMs = Number.NEGATIVE_INFINITY;

  /** @throws KvServerError `USAGE` when no socket can have a path that long */
  constructor(directory: string) {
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
   * The directory must be there.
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
      await new Promise((resolve) => setTimeout(resolve, Math.random() * PAUSE_MS));
    }
    throw new KvServerError("IN_USE", `several servers are being started on ${directory} at once`);
  }

  /**
   * Tells a previous owner that it has lost the directory. Nothing in the directory may be read or changed
   * before that.
   * @param onLost  called once, when it is noticed that the same has happened to this process
   */
  take(onLost: (error: KvServerError) => void): void {
    const made = `${this.path}.${OWNER_FILE}`;
    this.fd = openSync(made, "wx", 0o600);
    try {
      writeSync(this.fd, `process ${process.pid} on ${hostname()}\n`);
    } catch {
      // The disk is full. The content of the file is only for people.
    }
    renameSync(made, join(this.directory, OWNER_FILE));
    this.watching = setInterval(() => this.look(onLost), WATCH_MS);
    this.watching.unref();
  }

  /**
   * @param withinMs  a check that was made within this time is good enough
   * @throws KvServerError `IN_USE` when the directory has another owner, or may have
   */
  requireHeld(withinMs: number = 0): void {
    if (this.fd === undefined || (withinMs > 0 && performance.now() - this.lookedMs < withinMs)) return;
    if (fstatSync(this.fd).nlink === 0) throw taken(this.directory);
    this.lookedMs = performance.now();
  }

  /** The socket goes with it. */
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

  private look(onLost: (error: KvServerError) => void): void {
    try {
      this.requireHeld();
    } catch (error) {
      clearInterval(this.watching);
      onLost(error as KvServerError);
      return;
    }
    if (!existsSync(this.path)) void this.listenAgain();
  }

  /**
   * Somebody took the socket for a stale one, and removed it: the next server that is started here must find
   * one.
   */
  private async listenAgain(): Promise<void> {
    const before = this.server;
    // Where that cannot be, the directory is gone, or full: `take` still keeps others from doing harm.
    const again = await this.listen(newName()).catch(() => undefined);
    if (again === undefined) return;
    // Released meanwhile.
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

function listen(path: string, answer: () => string): Promise<Server> {
  return new Promise((resolve, reject) => {
    const server = createServer((socket) => {
      socket.on("error", () => {});
      // Not left to the other side, which could keep this one from closing.
      socket.end(answer(), () => socket.destroy());
    });
    server.once("error", reject);
    server.listen(path, () => {
      server.unref();
      resolve(server);
    });
  });
}

/** Everybody else who listens in the directory. Removes the sockets on which nobody does. */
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

/** The process that listens on a socket; null: none does. */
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
      // The queue of the socket is full.
      else if (error.code === "EAGAIN") silent();
      // The other process gave up before it answered. Its socket may be gone by now.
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
