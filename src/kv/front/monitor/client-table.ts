import { KV_CLIENTS_MAX, type KvClientsOk, type KvClientUse } from "../../gen/kv.ts";
import { BY_COMMON_NAME, type Naming } from "../../platform/certs/identity.ts";
import { endMs } from "../../platform/certs/validity.ts";
import type { Clock } from "../../platform/ports.ts";
import { clientKey, sumByClient } from "../../protocol/client-use.ts";
import type { ResourceUse } from "../../protocol/resources.ts";
import { CLIENT_KEPT_MS, CLIENT_PERIOD_MS, CLIENTS_KEPT } from "../policy.ts";
import { type ClientActivity, HttpActivity } from "./client-activity.ts";
import { type ClientIdentity, clientHost, clientUser } from "./client-name.ts";

export interface ListedConnection extends ClientIdentity {
  /** Whether the connection belongs to another server, which is not a client. */
  readonly isKept?: boolean;
}

/** The past calls of one user from one address, either with or without TLS. */
interface Row {
  readonly user: string;
  readonly address: string;
  readonly tls: boolean;
  /** The counts in the current period. */
  calls: number;
  bytes: number;
  /** The counts in the previous period. */
  earlierCalls: number;
  earlierBytes: number;
  refusals: number;
  seenMs: number;
  certificateEndMs: number | null;
}

const NO_CALLS = {
  calls: 0,
  bytes: 0,
  earlierCalls: 0,
  earlierBytes: 0,
  refusals: 0,
  seenMs: 0,
  certificateEndMs: null,
};

/** Records who uses a server, for KV_CLIENTS. */
export class ClientTable {
  /** How the cluster names its users. The client port sets it, because the table exists before the port. */
  naming: Naming = BY_COMMON_NAME;
  private readonly clock: Pick<Clock, "nowMs">;
  private readonly open = new Map<ListedConnection, ClientActivity>();
  /** The clients that have made a call, least recently seen first. */
  private readonly rows = new Map<string, Row>();
  private periodStartMs: number;
  private earlierStartMs: number;

  constructor(clock: Pick<Clock, "nowMs">) {
    this.clock = clock;
    this.periodStartMs = clock.nowMs();
    this.earlierStartMs = this.periodStartMs;
  }

  get use(): ResourceUse {
    return { used: this.rows.size, limit: CLIENTS_KEPT };
  }

  add(connection: ListedConnection, activity: ClientActivity): void {
    this.open.set(connection, activity);
  }

  /** Stops counting a connection. Its calls so far stay in its client's row. */
  remove(connection: ListedConnection): void {
    const activity = this.open.get(connection);
    this.open.delete(connection);
    if (activity !== undefined) this.collect(connection, activity, this.clock.nowMs());
  }

  /** Starts a new period when that is due. Call it several times in each period. */
  check(): void {
    const nowMs = this.clock.nowMs();
    if (nowMs - this.periodStartMs < CLIENT_PERIOD_MS) return;
    this.collectAll(nowMs);
    this.earlierStartMs = this.periodStartMs;
    this.periodStartMs = nowMs;
    for (const [key, row] of this.rows) {
      row.earlierCalls = row.calls;
      row.earlierBytes = row.bytes;
      row.calls = 0;
      row.bytes = 0;
      if (nowMs - row.seenMs > CLIENT_KEPT_MS) this.rows.delete(key);
    }
  }

  list(): KvClientsOk {
    const nowMs = this.clock.nowMs();
    this.collectAll(nowMs);
    const seconds = Math.max(1, (nowMs - this.earlierStartMs) / 1_000);
    const connected = [...this.open].filter(([connection]) => !connection.isKept);
    const all = sumByClient([
      ...[...this.rows.values()].map((row) => pastUse(row, seconds, nowMs)),
      ...connected.map(([connection, activity]) => presentUse(connection, activity, this.naming)),
    ]);
    return { clients: all.slice(0, KV_CLIENTS_MAX), omitted: Math.max(0, all.length - KV_CLIENTS_MAX) };
  }

  private collectAll(nowMs: number): void {
    for (const [connection, activity] of this.open) this.collect(connection, activity, nowMs);
  }

  private collect(connection: ListedConnection, activity: ClientActivity, nowMs: number): void {
    if (connection.isKept) return;
    const { calls, served, bytes, refusals } = activity.take();
    const client = clientOf(connection, this.naming);
    const key = clientKey(client);
    // A connection that makes no call, such as a load balancer's probe, is not remembered.
    if (!this.rows.has(key) && calls === 0) return;
    const row: Row = this.rows.get(key) ?? { ...NO_CALLS, ...client };
    row.calls += served + refusals;
    row.bytes += bytes;
    row.refusals += refusals;
    row.seenMs = nowMs;
    row.certificateEndMs = certificateEndOf(connection);
    this.rows.delete(key);
    this.rows.set(key, row);
    if (this.rows.size > CLIENTS_KEPT) this.rows.delete(this.rows.keys().next().value!);
  }
}

function clientOf(connection: ClientIdentity, naming: Naming): Pick<Row, "user" | "address" | "tls"> {
  return {
    user: clientUser(connection, naming),
    address: clientHost(connection),
    tls: connection.tls !== undefined,
  };
}

function pastUse(row: Row, seconds: number, nowMs: number): KvClientUse {
  return {
    user: row.user,
    address: row.address,
    tls: row.tls,
    rpcConnections: 0,
    httpConnections: 0,
    watches: 0,
    lockWaiters: 0,
    callsPerSecond: (row.earlierCalls + row.calls) / seconds,
    bytesPerSecond: (row.earlierBytes + row.bytes) / seconds,
    refusals: row.refusals,
    absentMs: Math.max(1, Math.round(nowMs - row.seenMs)),
    certificateEndMs: row.certificateEndMs,
  };
}

function presentUse(connection: ListedConnection, activity: ClientActivity, naming: Naming): KvClientUse {
  const isHttp = activity instanceof HttpActivity;
  return {
    ...clientOf(connection, naming),
    rpcConnections: isHttp ? 0 : 1,
    httpConnections: isHttp ? 1 : 0,
    watches: activity.watches,
    lockWaiters: activity.lockWaiters,
    callsPerSecond: 0,
    bytesPerSecond: 0,
    refusals: 0,
    absentMs: 0,
    certificateEndMs: certificateEndOf(connection),
  };
}

function certificateEndOf({ tls }: ClientIdentity): number | null {
  return tls?.peerCertificate === undefined ? null : endMs(tls.peerCertificate);
}
