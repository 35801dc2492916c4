import { isIPv4 } from "node:net";
import { networkInterfaces } from "node:os";

/** The longest prefix of an IPv4 network that has a broadcast address (RFC 3021). */
const PREFIX_BITS_MAX = 30;

/** The broadcast address of each IPv4 network that this machine is on. */
export function broadcastAddresses(
  interfaces: ReturnType<typeof networkInterfaces> = networkInterfaces(),
): string[] {
  const networks = Object.values(interfaces).flatMap((addresses) => addresses ?? []);
  const found = networks
    .filter(({ internal, address, netmask }) => !internal && isIPv4(address) && isIPv4(netmask))
    .map(({ address, netmask }) => ({ bits: toBits(address), mask: toBits(netmask) }))
    .filter(({ mask }) => Math.clz32(~mask) <= PREFIX_BITS_MAX)
    .map(({ bits, mask }) => toAddress(bits | ~mask));
  return [...new Set(found)];
}

function toBits(address: string): number {
  return address.split(".").reduce((bits, byte) => (bits << 8) | Number(byte), 0);
}

function toAddress(bits: number): string {
  return [bits >>> 24, bits >>> 16, bits >>> 8, bits].map((byte) => byte & 0xff).join(".");
}
