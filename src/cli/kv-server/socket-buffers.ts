/**
 * Keeps the kernel's socket buffers from getting a server killed. In cgroup v2, they count towards its memory limit.
 * Each socket accepts megabytes for a slow reader, and Node.js can neither limit nor see that.
 */
import { subscribe } from "node:diagnostics_channel";
import { fstatSync, readFileSync } from "node:fs";
import type { Socket } from "node:net";
import type { MemoryAccount } from "../../kv/platform/memory-account.ts";
import { FREED_SHARE } from "../../oncrpc/server/give-up.ts";

/** Finds the send queue, the receive queue, the timer and the inode in a line of /proc/net/tcp. */
const SOCKET_LINE = /^ *\d+: \S+ \S+ \S+ (\w+):(\w+) (\w+):\S+ \S+ +\d+ +\d+ (\d+)/gm;
/** This timer runs while the peer has no room for more data. */
const ZERO_WINDOW_TIMER = "04";

export const SLOW_PEERS_RESET =
  "closing the connections of slow clients, because their socket buffers fill the server's memory; give the server more memory, or lower the maximum in the sysctl net.ipv4.tcp_wmem";

interface Queue {
  readonly bytes: number;
  readonly isStalled: boolean;
}

/**
 * Resets the accepted connections with the fullest buffers, if those take the process beyond the memory at which all
 * other work is held back. Peers that have stopped reading go first. Merely closing a socket would keep its data.
 * @param onReset  called after connections have been reset
 */
export function limitSocketBuffers(
  account: Pick<MemoryAccount, "plan" | "chargedBytes" | "measuredBytes" | "onCheck">,
  onReset: () => void,
): void {
  const sockets = acceptedSockets();
  /** The size of the buffers after the last search, or the least since then. A search takes milliseconds. */
  let searchedBytes = 0;
  account.onCheck(() => {
    const { plan, chargedBytes, measuredBytes } = account;
    const usedBytes = chargedBytes - measuredBytes;
    const leastBytes = plan.pageCacheBytes / 2;
    const limitBytes = Math.max(leastBytes, plan.shortBytes - measuredBytes);
    searchedBytes = Math.min(searchedBytes, usedBytes);
    if (usedBytes <= Math.max(limitBytes, searchedBytes + FREED_SHARE * leastBytes)) return;
    const freedBytes = resetFullest(sockets, usedBytes - (1 - FREED_SHARE) * limitBytes, leastBytes / 2);
    searchedBytes = usedBytes - freedBytes;
    if (freedBytes > 0) onReset();
  });
}

/** Returns a set that holds the open connections of all listeners. */
function acceptedSockets(): ReadonlySet<Socket> {
  const sockets = new Set<Socket>();
  subscribe("net.server.socket", (message) => {
    const { socket } = message as { socket: Socket };
    sockets.add(socket);
    socket.once("close", () => sockets.delete(socket));
  });
  return sockets;
}

/**
 * Resets connections until they have freed `wantedBytes`, and returns what they have freed.
 * @param keptBytes  the data that clients may always have on its way, because the other buffers may not be theirs
 */
function resetFullest(sockets: Iterable<Socket>, wantedBytes: number, keptBytes: number): number {
  const queues = queuesByInode();
  const holders = [...sockets].flatMap((socket) => {
    const queue = queues.get(inodeOf(socket));
    return queue === undefined ? [] : [{ ...queue, socket }];
  });
  holders.sort((a, b) => Number(b.isStalled) - Number(a.isStalled) || b.bytes - a.bytes);
  const heldBytes = holders.reduce((sum, { bytes }) => sum + bytes, 0);
  let freedBytes = 0;
  for (const { socket, bytes } of holders) {
    if (freedBytes >= Math.min(wantedBytes, heldBytes - keptBytes)) break;
    // A socket cannot be reset while its shutdown is pending.
    if (socket.writableEnded && !socket.writableFinished) continue;
    socket.on("error", () => {}).resetAndDestroy();
    freedBytes += bytes;
  }
  return freedBytes;
}

/** Returns the TCP sockets of this network namespace that have data queued. */
function queuesByInode(): Map<number, Queue> {
  const queues = new Map<number, Queue>();
  for (const path of ["/proc/self/net/tcp", "/proc/self/net/tcp6"])
    for (const [, unsent, unread, timer, inode] of textOrNothing(path).matchAll(SOCKET_LINE)) {
      const bytes = Number.parseInt(unsent!, 16) + Number.parseInt(unread!, 16);
      if (bytes > 0) queues.set(Number(inode), { bytes, isStalled: timer === ZERO_WINDOW_TIMER });
    }
  return queues;
}

/** The file is missing without IPv6, and cannot be opened without a free descriptor. */
function textOrNothing(path: string): string {
  try {
    return readFileSync(path, "latin1");
  } catch {
    return "";
  }
}

/** Returns -1 for a socket that has been closed. Node.js has no public access to the descriptor. */
function inodeOf(socket: Socket): number {
  const descriptor = (socket as { _handle?: { fd?: number } | null })._handle?.fd ?? -1;
  return descriptor < 0 ? -1 : fstatSync(descriptor).ino;
}
