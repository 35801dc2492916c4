import { setMaxListeners } from "node:events";
import { Server } from "node:tls";
import { logFor } from "../../base/debug-log.ts";
import { loadBuiltin } from "../../base/load-builtin.ts";
import { describeSystemError } from "../../base/system-error.ts";

const log = logFor("oncrpc:server");

/** An unusual loopback address. Workers share listeners by address, so the program must not use the same one. */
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
  const { worker } = loadBuiltin("node:cluster");
  // A `WorkerLock` is an abstract socket, which only Linux has.
  if (process.platform !== "linux" || !worker?.isConnected() || worker.exitedAfterDisconnect)
    return undefined;
  joined ??= join();
  return joined;
}

/** Makes the primary emit `listening` for a UDP port, as it does for the sockets that it binds itself. */
export function reportListening(address: string, port: number): void {
  const addressType = address.includes(":") ? "udp6" : "udp4";
  // Node has no public call for this. The callback ignores the error if the primary has gone.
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

  /** Renames `listening`, because the primary would report it to the program as one of the program's own listeners. */
  override emit(event: string, ...args: unknown[]): boolean {
    return super.emit(event === "listening" ? "keys" : event, ...args);
  }
}

function join(): Promise<WorkerGroup | undefined> {
  return new Promise((resolve) => {
    const server = new KeyServer();
    const controller = new AbortController();
    // Each UDP port of the worker adds a listener.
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
