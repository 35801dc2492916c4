import { KV_ROUND_TRIPS, KV_STATUS, KV_STORAGE } from "../gen/kv.ts";
import { distantTimeout } from "../liveness/distant-timeout.ts";
import { isGateway, type ServerReport } from "./cluster-view.ts";
import type { Endpoint } from "./endpoint.ts";
import { KvCancelledError, KvUnavailableError } from "./errors.ts";
import type { KvServerReport } from "./results.ts";
import type { ServerList } from "./server-list.ts";
import { failureOfError } from "./try-failure.ts";

/**
 * Asks one server for its own state, once.
 * @throws KvCancelledError (the promise) when the call is taken back
 */
export async function reportOf(
  servers: Pick<ServerList, "isClosed" | "world">,
  endpoint: Endpoint,
  timeoutMs: number,
  signal: AbortSignal | undefined,
): Promise<KvServerReport> {
  const { address } = endpoint;
  if (servers.isClosed) throw new KvCancelledError("CLOSED", false);
  try {
    const timeout =
      servers.world.extendsTimeouts === true ? distantTimeout(endpoint.rpc, timeoutMs) : { timeoutMs };
    const limits = signal === undefined ? timeout : { ...timeout, signal };
    const res = await endpoint.rpc.call(KV_STATUS, undefined, limits);
    return { up: true, address, ...res };
  } catch (error) {
    if (servers.isClosed) throw new KvCancelledError("CLOSED", false);
    if (signal?.aborted === true) throw new KvCancelledError("ABORTED", false, signal.reason);
    const { reason, error: cause } = failureOfError(error);
    const failures = [{ server: address, reason }];
    return {
      up: false,
      address,
      reason,
      error: new KvUnavailableError(`${address}: ${reason}`, failures, undefined, cause),
    };
  }
}

/** Like `reportOf`, and adds the data directory and the round-trip times if the server can report them. */
export async function reportWithStorage(
  servers: Pick<ServerList, "isClosed" | "world">,
  endpoint: Endpoint,
  timeoutMs: number,
): Promise<ServerReport> {
  const report = await reportOf(servers, endpoint, timeoutMs, undefined);
  if (!report.up || isGateway(report)) return report;
  const [directory, network] = await Promise.all([
    endpoint.rpc.call(KV_STORAGE, undefined, { timeoutMs }).catch(() => undefined),
    endpoint.rpc.call(KV_ROUND_TRIPS, undefined, { timeoutMs }).catch(() => undefined),
  ]);
  return { ...report, storage: directory?.storage, roundTrips: network?.roundTrips };
}
