/** Finds the servers and certificates of a client that was given no servers (rule 1.6). */
import { parseAddress } from "../../oncrpc/address.ts";
import { ArgumentError } from "./arguments/argument-error.ts";
import type { KvClientOptions } from "./client-options.ts";
import type { TransportFactory } from "./client-world.ts";

/** The servers to use if none are configured. These are the addresses on which `npm start` listens. */
export const DEFAULT_SERVERS: readonly string[] = ["localhost:9001", "localhost:9002", "localhost:9003"];

/** Matches the start of `unix:FILE`, a relay's socket. It does not match `unix:9001`, which is a host and a port. */
export const UNIX_ADDRESS: RegExp = /^unix:(?!\d+(?:,|$))/;

interface Target extends Pick<KvClientOptions, "certs" | "transport"> {
  readonly servers: readonly string[];
}

/** @throws RangeError if the environment is needed, and is invalid */
export function targetOf({ servers, certs, transport }: KvClientOptions): Target {
  if (servers !== undefined) return { servers, certs, transport };
  const { SUNDIAL_SERVERS: list, SUNDIAL_CERTS, SUNDIAL_CONTEXT } = process.env;
  const hasOwnTransport = certs !== undefined || transport !== undefined;
  if (list && UNIX_ADDRESS.test(list)) {
    if (hasOwnTransport)
      throw new ArgumentError(
        `SUNDIAL_SERVERS=${list} names a relay, so remove the options certs and transport`,
      );
    return { servers: ["relay:1"], transport: relayTransport(list.replace(UNIX_ADDRESS, "")) };
  }
  if (!list && SUNDIAL_CONTEXT)
    throw new ArgumentError(
      `SUNDIAL_CONTEXT=${SUNDIAL_CONTEXT} applies only to kv_client; set SUNDIAL_SERVERS, or pass the option servers`,
    );
  return {
    servers: list ? serversIn(list) : DEFAULT_SERVERS,
    certs: hasOwnTransport ? certs : SUNDIAL_CERTS || undefined,
    transport,
  };
}

function serversIn(list: string): string[] {
  const servers = list
    .split(",")
    .map((address) => address.trim())
    .filter((address) => address !== "");
  if (servers.length === 0 || !servers.every(isAddress))
    throw new ArgumentError(
      `SUNDIAL_SERVERS must be a list such as db1:9001,db2:9001; got ${JSON.stringify(list)}`,
    );
  return servers;
}

function isAddress(text: string): boolean {
  try {
    return !/\s/.test(text) && parseAddress(text).port !== 0;
  } catch {
    return false;
  }
}

/** Loads its code for the first connection, so that other clients start quickly. */
function relayTransport(path: string): TransportFactory {
  return () => ({
    target: path,
    async connect(...parameters) {
      const { unixTransport } = await import("../../oncrpc/stream/unix-stream.ts");
      return unixTransport(path).connect(...parameters);
    },
  });
}
