import { formatAddress } from "../../../oncrpc/address.ts";
import { CallQueue } from "../../client/calls/call-queue.ts";
import { realWorld, WITHOUT_CHECKS } from "../../client/client-world.ts";
import { FrontEndClient } from "../../client/front-end-client.ts";
import { TIMEOUT_MAX_MS } from "../../client/policy.ts";
import { KvStatus } from "../../gen/kv.ts";
import { statusText } from "../../protocol/refusal.ts";
import type { ClientPort } from "../client-port.ts";
import { clientName } from "../monitor/client-name.ts";
import { REFUSAL_GRACE_MS } from "../policy.ts";
import { type HttpConnection, requireTrusted } from "./connection.ts";
import { Problem } from "./problem.ts";
import type { Store } from "./store.ts";

/**
 * A class of requests with similar costs. Behind a proxy, everyone has the same address, so each class gets its own
 * connection and budgets. One user's listings then do not hold up another user's reads or renewals.
 */
export type Lane = "keys" | "renewals" | "watches" | "transactions" | "listings";

/** The concurrency limits for the request classes with large results, which wait in memory until they are encoded. */
const CONCURRENCY: Partial<Record<Lane, number>> = { transactions: 256, listings: 32 };

/**
 * The requests that have the same class (`Lane`), address and certificate. They share one client, including its
 * sessions and batches.
 */
export interface Caller {
  readonly kv: Store;
  /** The value of `ClientPort.etcdCluster` when the client was created. */
  readonly etcdCluster: number | undefined;
  /** Returns the user in the client certificate, or an empty string if there is none. Rejects with `Problem`. */
  user(): Promise<string>;
  /** The abort controllers of this caller's long polls and streams. */
  readonly waits: Set<AbortController>;
  /** Limits concurrent requests, if the lane has a limit. */
  readonly queue: CallQueue | undefined;
  /** Limits the memory of watch results that have been read but not yet encoded. */
  readonly watchPages: CallQueue;
  /** Runs synchronous work within this caller's share of CPU time. */
  compute<Result>(work: () => Result): Promise<Result>;
  /** Keeps the client open until the returned function is called, which must happen exactly once. */
  retain(): () => void;
}

export class Callers {
  readonly timeoutMs: number;
  readonly port: ClientPort;
  private readonly known = new Map<string, Caller>();
  private readonly byConnection = new WeakMap<HttpConnection, Map<Lane, Caller>>();

  constructor(port: ClientPort) {
    this.port = port;
    this.timeoutMs = Math.min(TIMEOUT_MAX_MS, port.options.requestTimeoutMs + REFUSAL_GRACE_MS);
  }

  get size(): number {
    return this.known.size;
  }

  /** Returns the caller for an open connection. It stays open for the connection's later requests. */
  of(connection: HttpConnection, lane: Lane): Caller {
    // Reuse the cached client only if etcd's cluster id is unchanged. A client is bound to that id, and a restore can
    // change it.
    const { etcdCluster } = this.port;
    const lanes = this.byConnection.get(connection) ?? new Map<Lane, Caller>();
    const previous = lanes.get(lane);
    if (previous !== undefined && previous.etcdCluster === etcdCluster) return previous;
    const name = `${etcdCluster} ${lane} ${connection.caller}`;
    const caller = this.known.get(name) ?? this.open(name, connection, lane);
    this.byConnection.set(connection, lanes.set(lane, caller));
    connection.socket.once("close", caller.retain());
    return caller;
  }

  /** Counts a refusal in the metrics, and names the caller in the log. */
  reportRefusal(connection: HttpConnection): void {
    this.port.fairness.report(clientName(connection, this.port), "refused");
  }

  /** Ends all requests that wait. */
  endWaits(problem: Problem): void {
    for (const { waits } of this.known.values()) for (const wait of waits) wait.abort(problem);
  }

  private open(name: string, connection: HttpConnection, lane: Lane): Caller {
    const { port, timeoutMs } = this;
    const { address, tls } = connection;
    const waits = new Set<AbortController>();
    const endWaits = (problem: unknown): void => {
      for (const wait of waits) wait.abort(problem);
    };
    const inProcess = port.transportFor({ peer: formatAddress(address, 0), ...(tls && { tls }) });
    // Check the certificate on each reconnect. The port closes a connection whose certificate has expired or was
    // revoked, but an in-process connection has no handshake that would reject it.
    const connect: typeof inProcess.connect = async (signal) => {
      try {
        requireTrusted(tls, port.monitor);
      } catch (error) {
        endWaits(error);
        throw error;
      }
      return inProcess.connect(signal);
    };
    // Periodic health checks are disabled, because a server in this process cannot hang while its client runs.
    const world = realWorld(() => ({ ...inProcess, connect }), WITHOUT_CHECKS);
    const kv = new FrontEndClient({
      servers: [port.options.advertise],
      timeoutMs,
      tryTimeoutMs: timeoutMs,
      world,
      callPolicy: { isInProcess: true },
      // End the long polls during an outage, so that their clients can try another server.
      onOutage: (error) => error && endWaits(new Problem("UNAVAILABLE", error.message)),
    });
    let uses = 0;
    const release = (): void => {
      if (--uses > 0) return;
      this.known.delete(name);
      kv.close();
    };
    const client = { peer: connection.peer, tls };
    const share = port.fairness.turns.newShare(() => port.fairness.report(clientName(client, port), "cpu"));
    const concurrency = CONCURRENCY[lane];
    const caller = {
      kv,
      etcdCluster: port.etcdCluster,
      user: () => userAt(port, tls),
      queue: concurrency === undefined ? undefined : new CallQueue(world, concurrency),
      watchPages: new CallQueue(world, Number.POSITIVE_INFINITY),
      compute: <Result>(work: () => Result): Promise<Result> => share.run(work),
      waits,
      retain: (): (() => void) => {
        uses += 1;
        return release;
      },
    };
    this.known.set(name, caller);
    return caller;
  }
}

async function userAt(port: ClientPort, tls: HttpConnection["tls"]): Promise<string> {
  const user = tls?.peerCertificate === undefined ? "" : await port.agreedUserOf(tls.peerCertificate);
  if (user === undefined) throw new Problem("UNAVAILABLE", statusText(KvStatus.KV_UNAVAILABLE));
  return user;
}
