import type { KvHeader, KvLine, KvMetric, KvV1Handlers } from "../gen/kv.ts";

/** What a server tells of itself, whether it takes part in a cluster or not. */
export interface Reports {
  metrics(): Promise<readonly KvMetric[]>;
  readonly lines: readonly KvLine[];
}

export const NO_REPORTS: Reports = { metrics: async () => [], lines: [] };

export function reportAnswers(
  header: () => KvHeader,
  reports: Reports,
): Pick<KvV1Handlers, "metrics" | "journal"> {
  return {
    metrics: async () => ({ header: header(), metrics: [...(await reports.metrics())] }),
    journal: () => ({ header: header(), lines: [...reports.lines] }),
  };
}
