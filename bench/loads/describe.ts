/** Describes a situation in one line. */
import type { Crowd, RpcSituation, Situation, StoreSituation } from "./situation.ts";

/** A part of the description, or a falsy value if the situation lacks that part. */
type Part = string | false | undefined;

export function describeSituation(situation: Situation): string {
  const { memory, hasTls, idleClients, crowds } = situation;
  const parts: Part[] = [
    ...(situation.area === "rpc" ? rpcParts(situation) : storeParts(situation)),
    memory && `in ${memory.isOnParent ? "a parent's " : ""}${memory.mib} MiB`,
    hasTls && "TLS",
    idleClients > 0 && `${idleClients} idle clients`,
  ];
  return `${parts.filter(Boolean).join(", ")}: ${crowds.map(describeCrowd).join(" + ")}`;
}

function rpcParts({ language, isConcurrent, heapMib, hasStockClients }: RpcSituation): Part[] {
  return [
    `${isConcurrent ? "concurrent " : ""}${language} RPC server`,
    heapMib > 0 && `${heapMib} MiB of its own data`,
    hasStockClients ? "C clients" : "typescript clients",
  ];
}

function storeParts(situation: StoreSituation): Part[] {
  const { keysMib, history, diskBytesPerSecond, before, trouble } = situation;
  return [
    `${situation.layout}${situation.hasBalancer ? " behind a balancer" : ""}`,
    `${situation.language} clients`,
    keysMib > 0 && `${keysMib} MiB of keys`,
    history && `${history.writtenMib} of ${history.limitMib} MiB of history`,
    diskBytesPerSecond !== undefined && `a disk of ${size(diskBytesPerSecond)}/s`,
    before.length > 0 && `after ${before.join(" and ")}`,
    trouble && `the ${situation.layout === "three servers" ? trouble.role : "server"} ${trouble.kind}`,
  ];
}

function describeCrowd({ clients, calls, operation, bytes, bytesPerSecond, roundTripMs }: Crowd): string {
  if (operation === "bulk")
    return `bulk commands on ${calls} directories of ${size(bytes)}, ${roundTripMs} ms away`;
  const speed = bytesPerSecond === undefined ? "" : ` at ${size(bytesPerSecond)}/s`;
  const distance = roundTripMs === undefined ? "" : ` with a round trip of ${roundTripMs} ms`;
  return `${clients} × ${calls} ${operation}s of ${size(bytes)}${speed}${distance}`;
}

function size(bytes: number): string {
  if (bytes < 1_000) return `${bytes} B`;
  return bytes < 1e6 ? `${Math.round(bytes / 1e3)} kB` : `${Number((bytes / 1e6).toFixed(1))} MB`;
}
