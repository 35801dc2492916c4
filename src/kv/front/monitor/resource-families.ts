import { LIMIT_SOURCE_METRIC } from "../../protocol/limit-sources.ts";
import { usageRatio } from "../../protocol/resources.ts";
import { counter, gauge, type Labels, type MetricFamily } from "./metric-family.ts";
import type { ResourceReading } from "./resource-watch.ts";

/** Builds the metrics of a server's resources. */
export function resourceFamilies(readings: readonly ResourceReading[]): MetricFamily[] {
  const series = (pick: (reading: ResourceReading) => number | undefined): (readonly [Labels, number])[] =>
    readings.flatMap((reading) => {
      const value = pick(reading);
      return value === undefined ? [] : [[{ resource: reading.name }, value] as const];
    });
  const leases = readings.find(({ name }) => name === "leases");
  return [
    gauge(
      "resource_used",
      "Use of the resource, as a count or in bytes.",
      series(({ used }) => used),
    ),
    gauge(
      "resource_limit",
      "Limit on the resource; absent if it has none.",
      series(({ limit }) => limit ?? undefined),
    ),
    gauge(
      LIMIT_SOURCE_METRIC,
      "1 for the bound that sets the limit now, if the limit has several.",
      readings.flatMap(({ name, limitSource }) =>
        limitSource === undefined ? [] : [[{ resource: name, source: limitSource }, 1] as const],
      ),
    ),
    gauge(
      "resource_usage_ratio",
      "Used share of the limit; absent for resources that ordinary work fills.",
      series(usageRatio),
    ),
    counter(
      "resource_refusals_total",
      "How often work was refused at the limit.",
      series(({ refusals }) => refusals),
    ),
    gauge(
      "resource_refusing",
      "1 while the server keeps refusing work at the limit.",
      series(({ refusals, refusing }) => (refusals === undefined ? undefined : Number(refusing))),
    ),
    gauge("leases", "Number of leases, including those of locks and of keys with a TTL.", leases?.used ?? []),
  ];
}
