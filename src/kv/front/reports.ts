import type { KvHeader, KvLine, KvMetric } from "../gen/kv.ts";
import type { KvHandlers } from "../handlers.ts";

/** What a server tells of itself, whether it takes part in a cluster or not. */
export interface Reports {
  metrics(): Promise<readonly KvMetric[]>;
  readonly lines: readonly KvLine[];
}

export const NO_REPORTS: Reports = { metrics: async () => [], lines: [] };

export function reportAnswers(
  header: () => KvHeader,
  reports: Reports,
): Pick<KvHandlers, "metrics" | "journal"> {
  return {
    metrics: async () => ({ header: header(), metrics: [...(await reports.metrics())] }),
    journal: () => ({ header: header(), lines: [...reports.lines] }),
  };
}
