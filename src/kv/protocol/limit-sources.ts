/**
 * What sets a limit that has several bounds. The owner of the limit reports the lowest bound in its gauge. KV_RESOURCES
 * has no field for it, so it reaches other processes as a metric.
 */
import type { KvMetric } from "../gen/kv.ts";

export type LimitSource = "max_connections" | "key_memory_mib" | "open_files" | "memory" | "no_http_data";

/** A limit, and the bound that sets it. */
export interface SourcedLimit {
  readonly limit: number;
  readonly limitSource: LimitSource;
}

/** The sources of a server's limits, by the name of the resource. */
type LimitSources = ReadonlyMap<string, LimitSource>;

/** For each source, the clause that ends the advice on a resource. */
export const SOURCE_ADVICE: Readonly<Record<LimitSource, string>> = {
  max_connections: "or raise --max-connections",
  key_memory_mib: "or raise --key-memory-mib",
  open_files: "or raise the limit on open files (ulimit -n)",
  memory: "or give the server more memory",
  no_http_data: "because this limit is fixed on a server without --http-data",
};

/** The name of the metric, without the prefix `sundial_`. */
export const LIMIT_SOURCE_METRIC = "resource_limit_source";

/** Lowers a limit to the amount that fits the memory, if that is less. */
export function withinMemory(ceiling: SourcedLimit, fitting: number): SourcedLimit {
  return fitting < ceiling.limit ? { limit: fitting, limitSource: "memory" } : ceiling;
}

/** Reads the sources from the response to KV_METRICS. A source that a later release has added is left out. */
export function limitSourcesIn(metrics: readonly KvMetric[]): LimitSources {
  const sources = new Map<string, LimitSource>();
  for (const { name, labels } of metrics) {
    if (name !== `sundial_${LIMIT_SOURCE_METRIC}`) continue;
    const [, resource = "", source = ""] = /^resource="(\w+)",source="(\w+)"/.exec(labels) ?? [];
    if (Object.hasOwn(SOURCE_ADVICE, source)) sources.set(resource, source as LimitSource);
  }
  return sources;
}
