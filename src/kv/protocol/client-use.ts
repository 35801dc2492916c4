import type { KvClientUse } from "../gen/kv.ts";

/** Identifies a client. An address contains no space, so two clients never have the same key. */
export function clientKey({ user, address, tls }: Pick<KvClientUse, "user" | "address" | "tls">): string {
  return `${address} ${tls} ${user}`;
}

/** Adds up the entries of each client, and sorts the sums with the busiest client first. */
export function sumByClient(uses: readonly KvClientUse[]): KvClientUse[] {
  const sums = new Map<string, KvClientUse>();
  for (const use of uses) {
    const key = clientKey(use);
    const known = sums.get(key);
    sums.set(key, known === undefined ? use : sum(known, use));
  }
  return [...sums.values()].sort(
    (a, b) =>
      b.callsPerSecond - a.callsPerSecond || connectionsOf(b) - connectionsOf(a) || a.absentMs - b.absentMs,
  );
}

function connectionsOf({ rpcConnections, httpConnections }: KvClientUse): number {
  return rpcConnections + httpConnections;
}

function sum(a: KvClientUse, b: KvClientUse): KvClientUse {
  return {
    user: a.user,
    address: a.address,
    tls: a.tls,
    rpcConnections: a.rpcConnections + b.rpcConnections,
    httpConnections: a.httpConnections + b.httpConnections,
    watches: a.watches + b.watches,
    lockWaiters: a.lockWaiters + b.lockWaiters,
    callsPerSecond: a.callsPerSecond + b.callsPerSecond,
    bytesPerSecond: a.bytesPerSecond + b.bytesPerSecond,
    refusals: a.refusals + b.refusals,
    absentMs: Math.min(a.absentMs, b.absentMs),
    certificateEndMs: certificateEndOf(a, b),
  };
}

/** Prefers the certificate that was in use last, so that a replaced certificate is not shown. */
function certificateEndOf(a: KvClientUse, b: KvClientUse): number | null {
  if (a.absentMs !== b.absentMs) return (a.absentMs < b.absentMs ? a : b).certificateEndMs;
  if (a.certificateEndMs === null || b.certificateEndMs === null) return null;
  return Math.min(a.certificateEndMs, b.certificateEndMs);
}
