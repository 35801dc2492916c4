import { BOUNDS_MS, type Histogram } from "./histogram.ts";

export type Labels = Readonly<Record<string, string>>;

export interface Sample {
  /** Appended to the name of the family: `_bucket`, `_sum` or `_count` of a histogram. */
  readonly suffix?: string;
  readonly labels: Labels;
  readonly value: number;
}

/** A Prometheus metric family: one value, or one for each combination of labels. */
export interface MetricFamily {
  readonly name: string;
  readonly type: "counter" | "gauge" | "histogram";
  readonly help: string;
  readonly samples: readonly Sample[];
}

type Values = number | readonly (readonly [labels: Labels, value: number])[];

export function gauge(name: string, help: string, values: Values): MetricFamily {
  return { name: `sundial_${name}`, type: "gauge", help, samples: samplesOf(values) };
}

/** @param name  ends with `_total` */
export function counter(name: string, help: string, values: Values): MetricFamily {
  return { name: `sundial_${name}`, type: "counter", help, samples: samplesOf(values) };
}

/** Builds a histogram family, and converts its durations from milliseconds to seconds. */
export function histogram(
  name: string,
  help: string,
  values: readonly (readonly [labels: Labels, times: Histogram])[],
): MetricFamily {
  const samples = values.flatMap(([labels, times]) => histogramSamples(labels, times));
  return { name: `sundial_${name}`, type: "histogram", help, samples };
}

function samplesOf(values: Values): readonly Sample[] {
  if (typeof values === "number") return [{ labels: {}, value: values }];
  return values.map(([labels, value]) => ({ labels, value }));
}

const BUCKETS: readonly Labels[] = [...BOUNDS_MS.map((ms) => String(ms / 1_000)), "+Inf"].map((le) => ({
  le,
}));

function histogramSamples(labels: Labels, { counts, sumMs }: Histogram): readonly Sample[] {
  let sum = 0;
  const buckets = Array.from(counts, (count, i) => {
    sum += count;
    return { suffix: "_bucket", labels: Object.assign({}, labels, BUCKETS[i]), value: sum };
  });
  return [
    ...buckets,
    { suffix: "_sum", labels, value: sumMs / 1_000 },
    { suffix: "_count", labels, value: sum },
  ];
}
