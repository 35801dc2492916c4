import { Deadline } from "../../platform/deadline.ts";
import { networkMs } from "../../platform/liveness/timeouts.ts";
import type { ClientCore } from "../client-core.ts";
import { renewalTryMs } from "./keep-alive.ts";

/** The limits of one of the two calls of a renewal. */
export interface RenewalCall {
  readonly timeoutMs: number;
  readonly tryTimeoutMs: number;
  readonly isBackup: boolean;
}

/**
 * Renews a lease or lock, and sends a backup call to the next server if the response is late (rule 6.1 of
 * test/system/clients/specification.md). The first call continues meanwhile. If the cluster's disks are slow, no
 * other server responds sooner, and a renewal that started again each time would never finish.
 */
export async function renewWithBackup<Result>(
  core: ClientCore,
  { ttlMs, timeoutMs }: { readonly ttlMs: number; readonly timeoutMs: number },
  send: (call: RenewalCall) => Promise<Result>,
): Promise<Result> {
  const { control } = core.connections;
  const server = control.preferred;
  const tryTimeoutMs = Math.min(core.tryTimeoutMs, renewalTryMs(ttlMs));
  const lateMs = Math.max(tryTimeoutMs, networkMs(server.rpc, 0));
  const first = send({ timeoutMs, tryTimeoutMs: timeoutMs, isBackup: false });
  if (lateMs >= timeoutMs) return first;
  const isPrompt = await new Deadline(core.world, lateMs).race(first.then(() => true));
  if (isPrompt === true) return first;
  control.leave(server);
  return Promise.race([first, send({ timeoutMs: timeoutMs - lateMs, tryTimeoutMs, isBackup: true })]);
}
