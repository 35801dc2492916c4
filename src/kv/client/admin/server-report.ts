import { RpcTimeoutError, RpcTransportError } from "../../../oncrpc/errors.ts";
import {
  KV_METRICS,
  KV_RESOURCES,
  KV_ROUND_TRIPS,
  KV_SETTINGS,
  KV_STATUS,
  KV_STORAGE,
  KvConsistency,
  type KvMetric,
  type KvResource,
  type KvRoundTrip,
  KvStatus,
  type KvStorage,
} from "../../gen/kv.ts";
import { Deadline } from "../../platform/deadline.ts";
import { distantTimeout } from "../../platform/liveness/timeouts.ts";
import type { StoreSizes } from "../../protocol/disk-advice.ts";
import type { KvCallOptions } from "../arguments/call-options.ts";
import { checkedTimeout, signalOf } from "../arguments/read-arguments.ts";
import { areCallsObserved, CallReport } from "../calls/call-report.ts";
import type { Endpoint } from "../calls/endpoint.ts";
import type { ServerList } from "../calls/server-list.ts";
import { failureOfError, LOOKUP_PENDING } from "../calls/try-failure.ts";
import type { ClientCore } from "../client-core.ts";
import { KvCancelledError, KvUnavailableError } from "../errors.ts";
import type { KvServerReport } from "../keys/results.ts";
import { historyReachOf, storeSizesOf } from "./settings.ts";

/** The report of a server that responds. */
export type UpReport = Extract<KvServerReport, { up: true }> & {
  /** The state of the server's data directory, or undefined if it is not known. */
  readonly storage?: KvStorage | undefined;
  readonly roundTrips?: readonly KvRoundTrip[] | undefined;
  /** How far back in time the server's store can be read, or undefined if that is not known. */
  readonly historyMs?: number | undefined;
  readonly storeSizes?: StoreSizes | undefined;
  /** How much longer a gateway grants no locks after a restore of etcd, or undefined if that is not known. */
  readonly lockPauseMs?: number | undefined;
  /** Undefined if the use of resources is not known. */
  readonly resources?: readonly KvResource[] | undefined;
  /** The metrics, which show the feature level, what writes wait for, and what sets the limits of `resources`. */
  readonly metrics?: readonly KvMetric[] | undefined;
};

export type ServerReport = UpReport | Extract<KvServerReport, { up: false }>;

/**
 * Whether the server is a gateway, whose members are etcd's and do not speak ONC RPC. A server that waits for an id
 * (`--id=auto`) also has the id 0, but lists itself as a member.
 */
export function isGateway({ header, status }: UpReport): boolean {
  return header.server === 0 && status.members.every(({ server }) => server !== 0);
}

const CLOSE_CHECK_MS = 100;

/**
 * The servers whose status has been requested before. Only the first report on a server gets extra time for DNS, so
 * that a stalled name does not delay every refresh.
 */
const reported = new WeakSet<Endpoint>();

/** Implements `KvClient.status`. */
export async function reportsOf(core: ClientCore, options: KvCallOptions): Promise<KvServerReport[]> {
  const signal = signalOf(options);
  const limitMs = checkedTimeout(options.timeoutMs ?? Math.min(core.tryTimeoutMs, core.timeoutMs));
  const servers = core.connections.data;
  return Promise.all(
    servers.endpoints.map((endpoint) => {
      const totalMs = core.timeoutOf(options);
      const call = areCallsObserved() ? new CallReport(core.world, KV_STATUS.name, false) : undefined;
      call?.noteAttempt(endpoint.address);
      const report = reportOf(servers, endpoint, limitMs, signal, totalMs);
      return call?.follow(report, ({ up }) => (up ? KvStatus.KV_OK : KvStatus.KV_UNAVAILABLE)) ?? report;
    }),
  );
}

/** Implements `KvClient.statusWithStorage`. */
export function reportsWithStorage(core: ClientCore): Promise<ServerReport[]> {
  const { tryTimeoutMs, timeoutMs } = core;
  const servers = core.connections.data;
  // A fixed timeout does not grow with the server's distance, so the one attempt gets all of it.
  const limitMs = servers.policy.deadline === undefined ? timeoutMs : Math.min(tryTimeoutMs, timeoutMs);
  return Promise.all(
    servers.endpoints.map((endpoint) => reportWithStorage(servers, endpoint, limitMs, timeoutMs)),
  );
}

/**
 * Requests one server's status. The request is sent at most once. Rejects with `KvCancelledError` if the call is
 * cancelled.
 * @param totalMs  the time limit including a slow DNS lookup
 */
async function reportOf(
  servers: Pick<ServerList, "isClosed" | "world" | "policy">,
  endpoint: Endpoint,
  timeoutMs: number,
  signal: AbortSignal | undefined,
  totalMs: number = timeoutMs,
): Promise<KvServerReport> {
  const { address } = endpoint;
  const extension = servers.policy.deadline;
  const lookupMs = extension === undefined || reported.has(endpoint) ? 0 : extension.lookupLimitMs;
  reported.add(endpoint);
  const deadline = new Deadline(servers.world, totalMs + lookupMs, signal);
  if (servers.isClosed) throw new KvCancelledError("CLOSED", false);
  try {
    const res = await callConnectingTwice(servers.world, endpoint, timeoutMs, (localMs) => {
      const timeout =
        extension !== undefined ? distantTimeout(endpoint.rpc, localMs) : { timeoutMs: localMs };
      return endpoint.rpc.call(KV_STATUS, undefined, { ...timeout, signal });
    });
    return { up: true, address, ...res };
  } catch (error) {
    if (await awaitLookup(servers, endpoint, deadline)) {
      const leftMs = Math.max(1, deadline.leftMs);
      return reportOf(servers, endpoint, Math.min(timeoutMs, leftMs), signal, 0);
    }
    if (servers.isClosed) throw new KvCancelledError("CLOSED", false);
    if (signal?.aborted === true) throw new KvCancelledError("ABORTED", false, signal.reason);
    const failure = failureOfError(error);
    const reason = endpoint.pendingLookup === undefined ? failure.reason : LOOKUP_PENDING;
    const failures = [{ server: address, reason }];
    return {
      up: false,
      address,
      reason,
      error: new KvUnavailableError(`${address}: ${reason}`, failures, undefined, failure.error),
    };
  }
}

/**
 * Makes a call, and connects once more in the time that is left if the connection times out. On a long path, one lost
 * packet or a short pause can use up the timeout of a connection step.
 */
async function callConnectingTwice<Result>(
  world: ServerList["world"],
  endpoint: Endpoint,
  timeoutMs: number,
  call: (timeoutMs: number) => Promise<Result>,
): Promise<Result> {
  const deadline = new Deadline(world, timeoutMs);
  try {
    return await call(timeoutMs);
  } catch (error) {
    const isConnectTimeout = error instanceof RpcTransportError && error.code === "CONNECT_TIMEOUT";
    if (!isConnectTimeout || endpoint.pendingLookup !== undefined) throw error;
    const leftMs = Math.max(1, deadline.leftMs);
    return call(leftMs).catch((later: unknown) => {
      // If the second connection runs out of time too, the first error gives the more exact reason.
      throw later instanceof RpcTimeoutError && !later.sent ? error : later;
    });
  }
}

/** Returns true if a DNS lookup was delaying the connection, and has finished before the deadline. */
async function awaitLookup(
  servers: Pick<ServerList, "isClosed" | "world" | "policy">,
  { pendingLookup }: Endpoint,
  deadline: Deadline,
): Promise<boolean> {
  if (pendingLookup === undefined) return false;
  const { world } = servers;
  const { signal } = deadline;
  const hasFinished = Promise.allSettled([pendingLookup]).then(() => true);
  while (!servers.isClosed && signal?.aborted !== true && !deadline.hasPassed) {
    const waitMs = Math.min(CLOSE_CHECK_MS, deadline.leftMs);
    if (await new Deadline(world, waitMs, signal).race(hasFinished)) return true;
  }
  return false;
}

/** Like `reportOf`, and adds the details of `UpReport` that the server can report. */
async function reportWithStorage(
  servers: Pick<ServerList, "isClosed" | "world" | "policy">,
  endpoint: Endpoint,
  timeoutMs: number,
  totalMs: number,
): Promise<ServerReport> {
  const report = await reportOf(servers, endpoint, timeoutMs, undefined, totalMs);
  if (!report.up) return report;
  const [detailed, use, metrics] = await Promise.all([
    isGateway(report) ? report : withStorage(report, endpoint, timeoutMs),
    endpoint.rpc.call(KV_RESOURCES, { withHolders: true }, { timeoutMs }).catch(() => undefined),
    metricsOf(report, endpoint, timeoutMs),
  ]);
  const pause = metrics.find(({ name }) => name === "sundial_lock_pause_seconds");
  return { ...detailed, resources: use?.resources, metrics, lockPauseMs: pause && pause.value * 1_000 };
}

async function withStorage(report: UpReport, endpoint: Endpoint, timeoutMs: number): Promise<UpReport> {
  const consistency = KvConsistency.KV_SERIALIZABLE;
  const [directory, network, settings] = await Promise.all([
    endpoint.rpc.call(KV_STORAGE, undefined, { timeoutMs }).catch(() => undefined),
    endpoint.rpc.call(KV_ROUND_TRIPS, undefined, { timeoutMs }).catch(() => undefined),
    endpoint.rpc.call(KV_SETTINGS, { consistency }, { timeoutMs }).catch(() => undefined),
  ]);
  return {
    ...report,
    storage: directory?.storage,
    roundTrips: network?.roundTrips,
    historyMs: settings && historyReachOf(settings),
    storeSizes: settings && storeSizesOf(settings),
  };
}

/** Returns a server's metrics, or none if they are not available. */
async function metricsOf(
  report: UpReport,
  endpoint: Endpoint,
  timeoutMs: number,
): Promise<readonly KvMetric[]> {
  // Without a leader of etcd, a gateway cannot know about a restore, and its metrics can be slow to arrive.
  if (isGateway(report) && report.status.leader === 0) return [];
  const response = await endpoint.rpc.call(KV_METRICS, undefined, { timeoutMs }).catch(() => undefined);
  return response?.metrics ?? [];
}
