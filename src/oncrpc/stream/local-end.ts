import { errnoOf } from "../../base/system-error.ts";

/** Where a client calls from. */
export interface LocalEnd {
  /**
   * Call from a port below 1024, as NFS servers demand by default (`secure` in exports). Each new connection finds a
   * free one. It takes root, or CAP_NET_BIND_SERVICE. Default: false.
   */
  readonly reservedPort?: boolean | undefined;
  /** An IP address of this machine. Default: the system chooses. */
  readonly localAddress?: string | undefined;
}

/** As Linux's NFS client: those below belong to well-known services. */
const FIRST_PORT = 665;
const PORTS = 1024 - FIRST_PORT;

/**
 * Opens a socket from the port that `local` asks for.
 * @param open  port 0: any
 * @throws Error of the system, with its errno in `code`
 */
export async function fromLocalPort<T>(local: LocalEnd, open: (port: number) => Promise<T>): Promise<T> {
  if (local.reservedPort !== true) return open(0);
  const first = Math.floor(Math.random() * PORTS);
  for (let tried = 1; ; tried++) {
    try {
      return await open(FIRST_PORT + ((first + tried) % PORTS));
    } catch (error) {
      const code = errnoOf(error);
      if (code === "EACCES") throw new Error("a reserved port takes root, or CAP_NET_BIND_SERVICE");
      // `connect` says so of a port that has a connection to the same server, or had one a moment ago.
      const isConnected = code === "EADDRNOTAVAIL" && (error as NodeJS.ErrnoException).syscall !== "bind";
      if (code !== "EADDRINUSE" && !isConnected) throw error;
      if (tried === PORTS) throw new Error("all reserved ports are in use", { cause: error });
    }
  }
}
