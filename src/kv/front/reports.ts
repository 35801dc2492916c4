import type {
  KvClientsOk,
  KvHeader,
  KvLine,
  KvMetric,
  KvResource,
  KvRoundTrip,
  KvStorage,
} from "../gen/kv.ts";
import type { KvHandlers } from "../protocol/handlers.ts";
import { NO_STORAGE } from "./monitor/monitor.ts";

/** The monitoring data that a server provides even before it has joined a cluster. */
export interface Reports {
  metrics(): Promise<readonly KvMetric[]>;
  resources(withHolders: boolean): readonly KvResource[];
  /** Not part of `reportAnswers`, because only a server that knows the permissions may return the clients. */
  clients(): KvClientsOk;
  readonly lines: readonly KvLine[];
  readonly storage: KvStorage;
}

export const NO_REPORTS: Reports = {
  metrics: async () => [],
  resources: () => [],
  clients: () => ({ clients: [], omitted: 0 }),
  lines: [],
  storage: NO_STORAGE,
};

export function reportAnswers(
  header: () => KvHeader,
  reports: Reports,
  roundTrips: () => KvRoundTrip[] = () => [],
): Pick<KvHandlers, "metrics" | "journal" | "storage" | "roundTrips" | "resources"> {
  return {
    metrics: async () => ({ header: header(), metrics: [...(await reports.metrics())] }),
    journal: () => ({ header: header(), lines: [...reports.lines] }),
    roundTrips: () => ({ header: header(), roundTrips: roundTrips() }),
    resources: ({ withHolders }) => ({ header: header(), resources: reports.resources(withHolders) }),
    storage: () => ({ header: header(), storage: reports.storage }),
  };
}
