import { isIPv4, isIPv6 } from "node:net";
import { endianness } from "node:os";
import { parseUniversalAddress, RpcAddressError, toUniversalAddress } from "../oncrpc/index.ts";
import { transportOf } from "../oncrpc/rpcbind/netid.ts";
import { bytesOf } from "./socket-table.ts";

/*
 * Converts between universal addresses and Linux's struct sockaddr_in, sockaddr_in6 and sockaddr_un (ip(7), ipv6(7),
 * unix(7)). The family field is in host byte order, and the other fields are in network byte order.
 */

const FAMILY_UNIX = 1;
const FAMILY_IPV4 = 2;
const FAMILY_IPV6 = 10;
const IPV4_BYTES = 16;
const IPV6_BYTES = 28;
const PATH_START = 2;
/** The longest path in a sockaddr_un. The struct may end right after the path, as it does in libtirpc. */
const PATH_BYTES_MAX = 107;

/** Converts a universal address to a sockaddr. Returns no bytes if the address is invalid for the transport. */
export function systemAddress(text: string, netid: string): Uint8Array {
  const service = parsed(text);
  const family = transportOf(netid)?.family;
  if (service === undefined) return new Uint8Array(0);
  if ("path" in service) {
    const path = Buffer.from(service.path);
    if (family !== "loopback" || path.length > PATH_BYTES_MAX) return new Uint8Array(0);
    return withFamily(FAMILY_UNIX, PATH_START + path.length, (view) => path.copy(view, PATH_START));
  }
  const { host, port } = service;
  if (family === "inet" && isIPv4(host)) {
    return withFamily(FAMILY_IPV4, IPV4_BYTES, (view) => {
      view.writeUInt16BE(port, 2);
      view.set(bytesOf(host), 4);
    });
  }
  if (family === "inet6" && isIPv6(host)) {
    return withFamily(FAMILY_IPV6, IPV6_BYTES, (view) => {
      view.writeUInt16BE(port, 2);
      view.set(bytesOf(host), 8);
    });
  }
  return new Uint8Array(0);
}

/** Converts a sockaddr to a universal address. Returns an empty string if it is invalid for the transport. */
export function universalAddress(bytes: Uint8Array, netid: string): string {
  const view = Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length);
  const family = transportOf(netid)?.family;
  const number = view.length < PATH_START ? 0 : readFamily(view);
  if (family === "loopback" && number === FAMILY_UNIX) {
    const path = view.subarray(PATH_START).toString().split("\0")[0]!;
    return path.startsWith("/") ? path : "";
  }
  if (family === "inet" && number === FAMILY_IPV4 && view.length >= IPV4_BYTES) {
    return toUniversalAddress({ host: view.subarray(4, 8).join("."), port: view.readUInt16BE(2) });
  }
  if (family === "inet6" && number === FAMILY_IPV6 && view.length >= IPV6_BYTES) {
    return toUniversalAddress({ host: ipv6Text(view.subarray(8, 24)), port: view.readUInt16BE(2) });
  }
  return "";
}

function parsed(text: string): ReturnType<typeof parseUniversalAddress> | undefined {
  try {
    return parseUniversalAddress(text);
  } catch (error) {
    if (error instanceof RpcAddressError) return undefined;
    throw error;
  }
}

function withFamily(family: number, bytes: number, fill: (view: Buffer) => void): Uint8Array {
  const view = Buffer.alloc(bytes);
  if (endianness() === "LE") view.writeUInt16LE(family);
  else view.writeUInt16BE(family);
  fill(view);
  return view;
}

function readFamily(view: Buffer): number {
  return endianness() === "LE" ? view.readUInt16LE() : view.readUInt16BE();
}

/** Formats an IPv6 address as in RFC 5952, omitting the longest run of zeros. */
function ipv6Text(bytes: Buffer): string {
  const groups = Array.from({ length: 8 }, (_, i) => bytes.readUInt16BE(i * 2).toString(16));
  return new URL(`http://[${groups.join(":")}]/`).hostname.slice(1, -1);
}
