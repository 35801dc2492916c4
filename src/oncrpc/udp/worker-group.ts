import { setMaxListeners } from "node:events";
import { Server } from "node:tls";
import { logFor } from "../../base/debug-log.ts";
import { describeSystemError } from "../../base/system-error.ts";

const log = logFor("oncrpc:server");

/**
 * The address of `KeyServer`. It is an unusual loopback address, because `node:cluster` shares listeners by address,
 * and it must not collide with one of the application's.
 */
const KEY_SERVER_HOST = "127.83.85.78";

/** The workers of one `node:cluster` primary. */
export interface WorkerGroup {
  /** Random bytes that only these workers and their primary know. */
  readonly secret: Uint8Array;
  /** Aborted when this worker begins to disconnect, which is when Node closes the worker's shared listeners. */
  readonly disconnecting: AbortSignal;
}

let joined: Promise<WorkerGroup | undefined> | undefined;

/** Returns the group of this process, or undefined if it is not a connected worker on Linux. */
export async function workerGroup(): Promise<WorkerGroup | undefined> {
  const { worker } = process.getBuiltinModule("node:cluster");
  // Sharing a UDP port requires Linux, because the workers' lock is an abstract Unix-domain socket.
  if (process.platform !== "linux" || !worker?.isConnected() || worker.exitedAfterDisconnect)
    return undefined;
  joined ??= join();
  return joined;
}

/** Makes the primary emit `listening` for a UDP port, as it does for the sockets that it binds itself. */
export function reportListening(address: string, port: number): void {
  const addressType = address.includes(":") ? "udp6" : "udp4";
  // Send the internal message of `node:cluster`, as there is no public API. Ignore the error if the primary has exited.
  process.send?.({ cmd: "NODE_CLUSTER", act: "listening", addressType, address, port, fd: -1 }, () => {});
}

/**
 * Obtains a secret that all workers share. The primary may not load this library, so it cannot hand out a secret. But
 * Node gives the same random ticket keys to all workers that share a TLS listener. This listener exists only for those
 * keys, and closes every connection.
 */
class KeyServer extends Server {
  constructor() {
    super();
    this.removeAllListeners("connection");
    this.on("connection", (socket) => socket.destroy());
  }

  /**
   * Emits `listening` as `keys`, so that the cluster primary does not report this internal server to the application.
   */
  override emit(event: string, ...args: unknown[]): boolean {
    return super.emit(event === "listening" ? "keys" : event, ...args);
  }
}

function join(): Promise<WorkerGroup | undefined> {
  return new Promise((resolve) => {
    const server = new KeyServer();
    const controller = new AbortController();
    // Lift the limit on listeners, because each UDP port of this worker adds one to the signal.
    setMaxListeners(0, controller.signal);
    server.on("keys", () => resolve({ secret: server.getTicketKeys(), disconnecting: controller.signal }));
    server.on("close", () => controller.abort());
    server.on("error", (error) => {
      log("cannot share UDP ports with other workers: %s", describeSystemError(error));
      resolve(undefined);
    });
    server.listen({ host: KEY_SERVER_HOST, port: 0 }).unref();
  });
}
