import { isIPv6 } from "node:net";
import { endianness } from "node:os";
import type { HostPort } from "../oncrpc/index.ts";

/*
 * Linux lists all TCP sockets with their owners in /proc/net/tcp and /proc/net/tcp6 (proc(5)). The user of a local
 * connection can therefore be looked up instead of being taken on trust.
 */

export const SOCKET_TABLES: readonly string[] = ["/proc/net/tcp", "/proc/net/tcp6"];

const ESTABLISHED = "01";

/**
 * Returns the id of the user who owns the local connection from `client` to `serverPort`. Closed connections are
 * ignored, because Linux lists them as the superuser's.
 * @param tables  the contents of {@link SOCKET_TABLES}
 * @returns undefined if there is no such connection, or if different users have matching connections to the same port
 *   on different addresses
 */
export function userOfConnection(
  tables: readonly string[],
  client: HostPort,
  serverPort: number,
): number | undefined {
  const locals = [addressIn(client), addressIn(mapped(client))];
  const remotePort = `:${portIn(serverPort)}`;
  const users = new Set<number>();
  for (const line of tables.flatMap((table) => table.split("\n"))) {
    // Columns: sl local_address rem_address st tx_queue:rx_queue tr:tm->when retrnsmt uid timeout inode …
    const [, local, remote, state, , , , uid, , inode] = line.trim().split(/\s+/);
    if (local === undefined || !locals.includes(local) || remote?.endsWith(remotePort) !== true) continue;
    if (state === ESTABLISHED && inode !== "0") users.add(Number(uid));
  }
  return users.size === 1 ? [...users][0] : undefined;
}

/** Returns the IPv4-mapped IPv6 form of an address, because an IPv4 client may use an IPv6 socket. */
function mapped({ host, port }: HostPort): HostPort {
  return isIPv6(host) ? { host, port } : { host: `::ffff:${host}`, port };
}

/** Formats an address as /proc/net/tcp does, in hexadecimal 32-bit words in host byte order. */
function addressIn({ host, port }: HostPort): string {
  const bytes = bytesOf(host);
  const words: string[] = [];
  for (let at = 0; at < bytes.length; at += 4) {
    const word = bytes.slice(at, at + 4);
    if (endianness() === "LE") word.reverse();
    words.push(...word.map((byte) => byte.toString(16).padStart(2, "0")));
  }
  return `${words.join("").toUpperCase()}:${portIn(port)}`;
}

function portIn(port: number): string {
  return port.toString(16).padStart(4, "0").toUpperCase();
}

/** The bytes of an IPv4 or IPv6 address, in network order. */
export function bytesOf(host: string): number[] {
  if (!isIPv6(host)) return host.split(".").map(Number);
  const [head = "", tail] = host.split("%")[0]!.split("::");
  const front = groupsOf(head);
  const back = tail === undefined ? [] : groupsOf(tail);
  return [...front, ...new Array<number>(16 - front.length - back.length).fill(0), ...back];
}

function groupsOf(text: string): number[] {
  if (text === "") return [];
  return text.split(":").flatMap((group) => {
    if (group.includes(".")) return group.split(".").map(Number);
    const value = Number.parseInt(group, 16);
    return [value >> 8, value & 0xff];
  });
}
