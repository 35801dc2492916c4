import { createHmac, randomBytes } from "node:crypto";
import { once } from "node:events";
import { connect, createServer, type Socket } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { errnoOf } from "../../base/system-error.ts";

/** How long to wait for the lock's holder to respond. It is long, because that worker's event loop may be blocked. */
const ANSWER_TIMEOUT_MS = 30_000;
const HOLDER_RETRY_MS = 10;
/**
 * The maximum number of connections to the lock's socket, which any local process can reach. It is far above the number
 * of workers.
 */
const CONNECTIONS_LIMIT = 1024;
const CHALLENGE_BYTES = 16;

/** The lock, in the worker that has acquired it. */
export interface HeldLock {
  /** Sends `text` to the workers that are waiting for the lock. */
  announce(text: string): void;
  release(): void;
}

/** The lock, in a worker that waits for it. */
export interface AwaitedLock {
  /** The text that the holder has announced. */
  readonly text: string;
  /** Resolves when the holder has released the lock or has died, or after `stopWaiting`. */
  readonly released: Promise<void>;
  stopWaiting(): void;
}

/**
 * A lock between the workers of one `node:cluster` primary.
 *
 * The holder listens on an abstract Unix-domain socket, and the other workers stay connected to it. The kernel allows one
 * listener for a name, and closes the connections however the holder ends. Abstract sockets have no permissions, so the
 * name is derived from the workers' secret, and the holder signs its answers with that secret.
 */
export class WorkerLock {
  private readonly secret: Uint8Array;
  private readonly name: string;
  private readonly path: string;

  constructor(secret: Uint8Array, name: string) {
    this.secret = secret;
    this.name = name;
    this.path = `\0sundial-${this.sign("path")}`;
  }

  /**
   * Acquires the lock, or connects to the worker that holds it.
   * @returns undefined if the socket belongs to a process that does not prove in time that it is one of the workers
   * @throws Error from the operating system, or the reason of `signal`
   */
  async contend(signal: AbortSignal): Promise<HeldLock | AwaitedLock | undefined> {
    const deadlineMs = performance.now() + ANSWER_TIMEOUT_MS;
    while (performance.now() < deadlineMs) {
      const lock = (await this.acquire()) ?? (await this.askHolder(deadlineMs, signal));
      if (lock !== undefined) return lock;
      await sleep(HOLDER_RETRY_MS, undefined, { signal });
    }
    return undefined;
  }

  private async acquire(): Promise<HeldLock | undefined> {
    let announce!: (text: string) => void;
    const announced = new Promise<string>((resolve) => {
      announce = resolve;
    });
    const waiting = new Set<Socket>();
    const server = createServer((socket) => {
      waiting.add(socket);
      socket.on("error", () => {});
      socket.on("close", () => waiting.delete(socket));
      socket.once("data", async (challenge) => {
        const text = await announced;
        socket.write(this.answer(challenge.toString(), text));
      });
    });
    server.maxConnections = CONNECTIONS_LIMIT;
    try {
      await once(server.listen({ path: this.path, exclusive: true }), "listening");
    } catch (error) {
      if (errnoOf(error) === "EADDRINUSE") return undefined;
      throw error;
    }
    // Ignore a failure to accept a connection, because the connecting worker tries again.
    server.on("error", () => {});
    const release = (): void => {
      server.close();
      for (const socket of waiting) socket.destroy();
    };
    return { announce, release };
  }

  /** Sends a random challenge to the lock's holder. Returns undefined unless a correctly signed response arrives. */
  private askHolder(deadlineMs: number, signal: AbortSignal): Promise<AwaitedLock | undefined> {
    return new Promise((resolve) => {
      signal.throwIfAborted();
      const challenge = randomBytes(CHALLENGE_BYTES).toString("hex");
      const socket = connect(this.path);
      const stopWaiting = (): void => void socket.destroy();
      const timer = setTimeout(stopWaiting, Math.max(deadlineMs - performance.now(), 1));
      signal.addEventListener("abort", stopWaiting);
      const released = new Promise<void>((onClosed) => socket.on("close", () => onClosed()));
      socket.on("error", () => {});
      socket.on("close", () => {
        clearTimeout(timer);
        signal.removeEventListener("abort", stopWaiting);
        resolve(undefined);
      });
      socket.once("data", (chunk) => {
        clearTimeout(timer);
        const answer = chunk.toString();
        const text = answer.slice(answer.indexOf(" ") + 1);
        if (answer === this.answer(challenge, text)) resolve({ text, released, stopWaiting });
        else stopWaiting();
      });
      socket.write(challenge);
    });
  }

  private answer(challenge: string, text: string): string {
    return `${this.sign("answer", challenge, text)} ${text}`;
  }

  private sign(...parts: readonly string[]): string {
    return createHmac("sha256", this.secret)
      .update(JSON.stringify([this.name, ...parts]))
      .digest("hex");
  }
}
