import { spawn } from "node:child_process";
import { existsSync } from "node:fs";
import type { Socket } from "node:net";
import { TaskChain } from "../base/task-chain.ts";

/*
 * The kernel knows the user at the other end of a Unix-domain socket (SO_PEERCRED, unix(7)), but Node.js has no API for
 * that. The socket is therefore passed briefly to Perl or Python, which nearly every Linux system has.
 */

/** A program and its arguments. */
export type Helper = readonly [path: string, args: readonly string[]];

const PERL = 'open(S, "+<&=3") or exit 1; print unpack("x4L", getsockopt(S, SOL_SOCKET, SO_PEERCRED))';
const PYTHON = `import socket, struct
credentials = socket.socket(fileno=3).getsockopt(socket.SOL_SOCKET, socket.SO_PEERCRED, 12)
print(struct.unpack("3i", credentials)[1], end="")`;

/** Programs that print the peer's user id for the socket on descriptor 3. SO_PEERCRED returns pid, uid and gid. */
export const HELPERS: readonly Helper[] = [
  ["/usr/bin/perl", ["-MSocket=SOL_SOCKET,SO_PEERCRED", "-e", PERL]],
  ["/usr/bin/python3", ["-Ic", PYTHON]],
];
const TIMEOUT_MS = 5_000;

/** Looks up the users at the other end of Unix-domain sockets, one socket at a time. */
export class PeerCredentials {
  private readonly helper: Helper | undefined;
  private readonly known = new WeakMap<Socket, Promise<number | undefined>>();
  private readonly lookups = new TaskChain();

  constructor(helpers: readonly Helper[] = HELPERS) {
    this.helper = process.platform === "linux" ? helpers.find(([path]) => existsSync(path)) : undefined;
  }

  /** Whether this machine has a helper program that can read peer credentials. */
  get isAvailable(): boolean {
    return this.helper !== undefined;
  }

  /** Returns the peer's user id for an accepted socket, or undefined if it cannot be determined. */
  uidOf(socket: Socket): Promise<number | undefined> {
    const known = this.known.get(socket);
    if (known !== undefined) return known;
    const asked = this.lookups.run(() => this.ask(socket));
    this.known.set(socket, asked);
    return asked;
  }

  private ask(socket: Socket): Promise<number | undefined> {
    const fd = fileOf(socket);
    if (this.helper === undefined || fd === undefined) return Promise.resolve(undefined);
    const [path, args] = this.helper;
    // Pass the socket as descriptor 3. Descriptors 0 to 2 are made blocking, which would affect this process too.
    const child = spawn(path, args, {
      stdio: ["ignore", "pipe", "ignore", fd],
      env: {},
      timeout: TIMEOUT_MS,
    });
    let printed = "";
    child.stdout?.on("data", (chunk: Buffer) => {
      printed += chunk.toString();
    });
    return new Promise((resolve) => {
      child.on("error", () => resolve(undefined));
      child.on("close", (code) => resolve(code === 0 && /^\d+$/.test(printed) ? Number(printed) : undefined));
    });
  }
}

/** Returns a socket's file descriptor from Node.js internals, or undefined if the socket is closed. */
function fileOf(socket: Socket): number | undefined {
  const fd = (socket as { readonly _handle?: { readonly fd?: unknown } | null })._handle?.fd;
  return typeof fd === "number" && fd > 2 ? fd : undefined;
}
