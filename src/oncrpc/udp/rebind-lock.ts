import { once } from "node:events";
import { createServer, type Server } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { errnoOf } from "../../base/system-error.ts";

const RETRY_MS = 5;
/** The lock is held for a moment. Any local process can take it, so it must not keep a server from starting. */
const PATIENCE_MS = 2_000;

/**
 * Runs `rebind`, which replaces an exclusive socket on `port` with a shared one, while no other server does so.
 *
 * The port is free between the two sockets, and another server may bind it then. That server keeps its exclusive socket
 * while it waits for the lock, so `rebind` fails, and only one of the two listens. The lock is an abstract Unix-domain
 * socket. Where none can be created, as outside Linux, `rebind` runs without it.
 */
export async function withRebindLock<T>(port: number, rebind: () => Promise<T>): Promise<T> {
  const lock = process.platform === "linux" ? await acquire(`\0sundial-udp-port-${port}`) : undefined;
  try {
    return await rebind();
  } finally {
    lock?.close();
  }
}

async function acquire(path: string): Promise<Server | undefined> {
  const deadlineMs = performance.now() + PATIENCE_MS;
  for (;;) {
    const server = createServer((socket) => socket.destroy());
    try {
      await once(server.listen({ path, exclusive: true }), "listening");
      return server.on("error", () => {});
    } catch (error) {
      if (errnoOf(error) !== "EADDRINUSE" || performance.now() >= deadlineMs) return undefined;
    }
    await sleep(RETRY_MS);
  }
}
