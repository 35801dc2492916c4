/** Chooses the port of a server that Linux will mount, and builds the command that mounts it. */
import { createHash } from "node:crypto";
import { isIP } from "node:net";
import { errnoOf } from "../base/system-error.ts";
import type { HostPort } from "../oncrpc/index.ts";
import type { NfsServer } from "./server.ts";

export const LOOPBACK = "127.0.0.1";
/** Ports below 1024 that no common service uses. */
const RESERVED_PORTS = { first: 665, count: 80 };

/**
 * Starts a server on the given port. By default, the port is derived from `path`, with any free port as the fallback. A
 * stable port lets an earlier mount work again after a restart, and can be listed in fstab.
 */
export function serveOnUsualPort(
  path: string,
  given: number | undefined,
  serve: (port: number) => Promise<NfsServer>,
): Promise<NfsServer> {
  return serve(given ?? usualPortOf(path)).catch((error) => {
    if (given !== undefined || errnoOf(error) !== "LISTEN_FAILED") throw error;
    return serve(0);
  });
}

export function usualPortOf(path: string): number {
  return 20_000 + (hashOf(path) % 10_000);
}

/**
 * Starts a server on a port that only root can bind, so that no other user can take the place of the server after it has
 * ended. Returns undefined if none of these ports can be bound.
 */
export async function serveOnReservedPort(
  path: string,
  serve: (port: number) => Promise<NfsServer>,
): Promise<NfsServer | undefined> {
  const { first, count } = RESERVED_PORTS;
  for (let attempt = 0; attempt < count; attempt++) {
    try {
      return await serve(first + ((hashOf(path) + attempt) % count));
    } catch (error) {
      if (errnoOf(error) !== "LISTEN_FAILED") throw error;
      if (errnoOf((error as Error).cause) === "EACCES") break;
    }
  }
  return undefined;
}

function hashOf(path: string): number {
  return createHash("sha256").update(path).digest().readUInt32BE();
}

/** Builds the command for Linux. With an IP address, it works without mount.nfs(8), which resolves host names. */
export function mountCommand(
  { host, port }: HostPort,
  directory: string,
  { cacheLookups, readOnly }: { readonly cacheLookups: boolean; readonly readOnly: boolean },
): string[] {
  const isIpv6 = host.includes(":");
  const address = isIP(host) === 0 ? "" : `,addr=${host}`;
  const flags = [
    `vers=3,${isIpv6 ? "proto=tcp6" : "tcp"}${address},port=${port},mountport=${port},nolock`,
    `lookupcache=${cacheLookups ? "positive" : "none"},actimeo=1,nosuid,nodev`,
    ...(readOnly ? ["ro"] : []),
  ];
  return ["mount", "-t", "nfs", "-o", flags.join(), isIpv6 ? `[${host}]:/` : `${host}:/`, directory];
}
