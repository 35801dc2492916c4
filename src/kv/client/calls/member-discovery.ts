import { parseAddress } from "../../../oncrpc/address.ts";
import { onAbort } from "../../../oncrpc/client/abort-watch.ts";
import { KV_MEMBERS, KvConsistency, KvStatus } from "../../gen/kv.ts";
import { DEFAULT_TIMEOUT_MS, DEFAULT_TRY_TIMEOUT_MS, DISCOVERY_INTERVAL_MS } from "../policy.ts";
import { Delivery } from "./delivery.ts";
import { IN_BACKGROUND } from "./delivery-limits.ts";
import { Endpoint } from "./endpoint.ts";
import type { ServerList } from "./server-list.ts";

const LIMITS = {
  timeoutMs: DEFAULT_TIMEOUT_MS,
  tryTimeoutMs: DEFAULT_TRY_TIMEOUT_MS,
  isWrite: false,
  options: IN_BACKGROUND,
};

/** Keeps a client's servers equal to the configured addresses plus the cluster's members, until `signal` is aborted. */
export function discoverMembers(servers: ServerList, signal: AbortSignal): void {
  const { world, endpoints: configured } = servers;
  let isRunning = false;
  let isGateway = false;
  const refresh = async (): Promise<void> => {
    if (isRunning || isGateway || servers.cluster === 0 || signal.aborted) return;
    isRunning = true;
    try {
      // Read the member list linearizably, because an outdated list would make the client drop new members.
      const args = { consistency: KvConsistency.KV_LINEARIZABLE };
      const { header, result } = await new Delivery(servers, { ...LIMITS, signal }).carryOut(
        KV_MEMBERS,
        args,
      );
      if (result.status !== KvStatus.KV_OK) return;
      // Stop discovering members if the server is a gateway (id 0). It lists etcd's members, which
      // this client cannot call.
      isGateway = header.server === 0;
      if (isGateway) return;
      const members = result.ok.members.map(({ address }) => new Endpoint(parseAddress(address), world));
      servers.replaceServers([...configured, ...members]);
    } catch {
      // Ignore a failure to fetch the member list. The next refresh retries, and the application's
      // own calls report outages.
    } finally {
      isRunning = false;
    }
  };
  servers.shared.onContact = refresh;
  onAbort(signal, world.every(DISCOVERY_INTERVAL_MS, refresh));
}
