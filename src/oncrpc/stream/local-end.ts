import { readFileSync } from "node:fs";
import type { OptionNames } from "../../base/options.ts";
import { errnoOf } from "../../base/system-error.ts";

/** Options for the source address and port of a client. */
export interface LocalEnd {
  /**
   * Use a source port below 1024, as NFS servers require by default (`secure` in exports). Each connection picks a
   * free port that is not in `/etc/bindresvport.blacklist`. This requires root or CAP_NET_BIND_SERVICE. Default:
   * false.
   */
  readonly reservedPort?: boolean | undefined;
  /** The source IP address. By default, the operating system chooses it. */
  readonly localAddress?: string | undefined;
}

export const LOCAL_END_NAMES: OptionNames<LocalEnd> = { reservedPort: "flag", localAddress: "value" };

/** The lowest reserved source port to use, as in Linux's NFS client. Lower ports belong to well-known services. */
const FIRST_PORT = 665;
const PORTS = 1024 - FIRST_PORT;
const BLACKLIST_FILE = "/etc/bindresvport.blacklist";
/** These ports are skipped even if the blacklist file omits them: kadmin, spamd, rsync, FTPS, IMAPS and POP3S. */
const SERVICE_PORTS = [749, 783, 873, 989, 990, 993, 995];

/**
 * Lists the reserved ports that a client may use.
 * @param blacklist  the ports of other services, one per line; `#` starts a comment
 */
export function reservedPorts(blacklist: string): number[] {
  const excluded = new Set(blacklist.split("\n").map((line) => Number.parseInt(line, 10)));
  return Array.from({ length: PORTS }, (_, index) => FIRST_PORT + index).filter(
    (port) => !excluded.has(port) && !SERVICE_PORTS.includes(port),
  );
}

function readBlacklist(): string {
  try {
    return readFileSync(BLACKLIST_FILE, "utf8");
  } catch {
    return "";
  }
}

/**
 * Opens a socket. With `local.reservedPort`, it tries reserved source ports until one is free.
 * @param open  opens the socket from a source port, where 0 lets the system choose
 * @throws Error from the operating system, with the errno in `code`
 */
export async function fromLocalPort<T>(local: LocalEnd, open: (port: number) => Promise<T>): Promise<T> {
  if (local.reservedPort !== true) return open(0);
  const ports = reservedPorts(readBlacklist());
  if (ports.length === 0) throw new Error(`${BLACKLIST_FILE} excludes all reserved ports`);
  const first = Math.floor(Math.random() * ports.length);
  for (let tried = 1; ; tried++) {
    try {
      return await open(ports[(first + tried) % ports.length]!);
    } catch (error) {
      const code = errnoOf(error);
      if (code === "EACCES") throw new Error("a reserved port requires root or CAP_NET_BIND_SERVICE");
      // Also try the next port if `connect` fails with EADDRNOTAVAIL, which means that this port has, or recently had,
      // a connection to the same server.
      const isConnected = code === "EADDRNOTAVAIL" && (error as NodeJS.ErrnoException).syscall !== "bind";
      if (code !== "EADDRINUSE" && !isConnected) throw error;
      if (tried === ports.length) throw new Error("all reserved ports are in use", { cause: error });
    }
  }
}
