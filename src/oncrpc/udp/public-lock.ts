import { once } from "node:events";
import { createServer } from "node:net";
import { setTimeout as sleep } from "node:timers/promises";
import { errnoOf } from "../../base/system-error.ts";

const LOCK_RETRY_MS = 5;

/**
 * Takes a lock between the processes of this machine, which the kernel releases when its holder dies. It is an abstract
 * Unix-domain socket, which any user can take, so the caller must be able to go on without it.
 * @param patienceMs  how long to wait for the present holder
 * @param signal  ends the wait early
 * @returns a function that releases the lock. It does nothing if the lock could not be taken, as outside Linux.
 */
export async function takePublicLock(
  name: string,
  patienceMs: number,
  signal?: AbortSignal,
): Promise<() => void> {
  const deadlineMs = performance.now() + patienceMs;
  while (process.platform === "linux" && signal?.aborted !== true) {
    const server = createServer((socket) => socket.destroy()).unref();
    try {
      await once(server.listen({ path: `\0sundial-${name}`, exclusive: true }), "listening");
      server.on("error", () => {});
      return () => void server.close();
    } catch (error) {
      if (errnoOf(error) !== "EADDRINUSE" || performance.now() >= deadlineMs) break;
    }
    await sleep(LOCK_RETRY_MS);
  }
  return () => {};
}
