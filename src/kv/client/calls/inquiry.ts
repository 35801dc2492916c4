import { KV_STATUS, type KvServerStatus } from "../../gen/kv.ts";
import type { Silence } from "../../platform/liveness/watched-link.ts";
import { sleep } from "../../platform/sleep.ts";
import type { ClientWorld } from "../client-world.ts";
import { INQUIRY_DELAY_MS, INQUIRY_INTERVAL_MS, INQUIRY_TIMEOUT_MS } from "../policy.ts";
import type { Endpoint } from "./endpoint.ts";

interface InquiredServers {
  readonly endpoints: readonly Endpoint[];
  readonly world: ClientWorld;
  readonly cluster: number;
  leave(endpoint: Endpoint): void;
}

/**
 * Polls the other servers while a server does not respond to a ping, and leaves that server if the cluster continues
 * without it (rule 2.5 of test/system/clients/specification.md).
 */
export async function inquire(servers: InquiredServers, silent: Endpoint, silence: Silence): Promise<void> {
  const { world, endpoints } = servers;
  const { serverId = 0 } = silent;
  if (serverId === 0 || endpoints.length === 1) return;
  const poll = async (other: Endpoint): Promise<void> => {
    while (silence.lasts()) {
      const { header, status } = await other.rpc.call(KV_STATUS, undefined, {
        timeoutMs: INQUIRY_TIMEOUT_MS,
      });
      if (header.cluster !== servers.cluster || !silence.lasts()) return;
      if (continuesWithout(status, serverId)) {
        servers.leave(silent);
        silence.abandon();
        return;
      }
      await pause(world, INQUIRY_INTERVAL_MS);
    }
  };
  await pause(world, INQUIRY_DELAY_MS + 2 * silent.roundTripMs);
  // Poll all other servers concurrently. An error ends the polling of that server only.
  await Promise.allSettled(endpoints.filter((other) => other !== silent).map(poll));
}

function continuesWithout({ leader, members }: KvServerStatus, serverId: number): boolean {
  const isUnreachable = members.some(({ server, reachable }) => server === serverId && !reachable);
  return isUnreachable && leader !== 0 && leader !== serverId;
}

/** Waits without keeping the process alive. */
function pause(world: ClientWorld, durationMs: number): Promise<void> {
  // `sleep` stops the periodic timer when it first fires.
  return sleep({ after: (delayMs, wake) => world.every(delayMs, wake) }, durationMs);
}
