import { Histogram } from "../front/monitor/histogram.ts";
import { counter, histogram, type MetricFamily } from "../front/monitor/metric-family.ts";
import type { EtcdErrorCode } from "./errors.ts";

interface MethodFigures {
  readonly times: Histogram;
  readonly results: Map<string, number>;
}

/** Counts and times the requests to etcd, for the gateway's metrics. Every attempt counts. */
export class RequestMeter {
  private readonly methods = new Map<string, MethodFigures>();

  /** @param ms undefined for a stream that stays open for as long as it is needed */
  record(method: string, result: EtcdErrorCode | "OK", ms: number | undefined): void {
    let figures = this.methods.get(method);
    if (figures === undefined) {
      figures = { times: new Histogram(), results: new Map() };
      this.methods.set(method, figures);
    }
    figures.results.set(result, (figures.results.get(result) ?? 0) + 1);
    if (ms !== undefined) figures.times.observe(ms);
  }

  get families(): MetricFamily[] {
    const methods = [...this.methods];
    return [
      counter(
        "etcd_requests_total",
        "Number of finished requests to etcd.",
        methods.flatMap(([method, { results }]) =>
          [...results].map(([result, count]) => [{ method, result }, count] as const),
        ),
      ),
      histogram(
        "etcd_request_duration_seconds",
        "Latency of requests to etcd, except watches.",
        methods.filter(([, { times }]) => !times.isEmpty).map(([method, { times }]) => [{ method }, times]),
      ),
    ];
  }
}
