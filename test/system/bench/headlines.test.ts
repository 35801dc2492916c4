import { test } from "uvu";
import * as assert from "uvu/assert";
import { chartOf } from "../../../bench/headlines/chart.ts";
import {
  comparison,
  detail,
  outage,
  quietLatency,
  type Reader,
  rowsOfSection,
} from "../../../bench/headlines/recorded.ts";
import { rivalsTable } from "../../../bench/headlines/rivals.ts";

const PAGE = `# Figures

## work

| benchmark | unit | Sundial | peer | ratio | range |
| --- | --- | --: | --: | --: | --: |
| put | 1/s | 38,777 | etcd 3.7 8,423 | 5.52x | 0.900–6.00 |
|   memory | MiB | 50 | etcd 3.7 25 | 2.00x | 1.90–2.10 |
| range | 1/s | 2,000 | etcd 3.7 500 | 4.00x | 3.00–5.00 |
|   memory | MiB | 90 | etcd 3.7 30 | 3.00x | 2.90–3.10 |

## rivals

| benchmark | unit | Sundial | peer | ratio |
| --- | --- | --: | --: | --: |
| put | 1/s | 1,000 | etcd 3.7 500 | 2.00x |
| put | 1/s | 1,000 | NATS 2.15 2,000 | 0.500x |
|   p99 latency | ms | 3.00 | NATS 2.15 1.00 | 3.00x |
| put | 1/s | 1,000 | bare Node 4,000 | 0.250x |

## fairness

| load | store | p99 (ms) |
| --- | --- | --- |
| watches | Sundial | 90.0 |
| watches | etcd 3.7 | 15.0 |
| watches | Sundial | 5.0 |
| watches | etcd 3.7 | 30.0 |
| watches | Sundial | 10.0 |
| watches | etcd 3.7 | 20.0 |

## lost-server

| ms | TypeScript | Go | etcd |
| --- | --: | --: | --: |
| leader | 400 / 478 | 1 / 2 | 1600 / 1717 |
`;

test("results are read from each kind of table", () => {
  const read = (section: string, reader: Reader) => reader(rowsOfSection(PAGE, section));
  assert.equal(read("work", comparison("put")), {
    sundial: "38,777",
    etcd: "8,423",
    ratio: 5.52,
    roundRatios: [0.9, 6],
  });
  assert.equal(read("fairness", quietLatency("watches")), {
    sundial: "10.0",
    etcd: "20.0",
    ratio: 0.5,
    roundRatios: [6, 5 / 30, 0.5],
  });
  assert.equal(read("lost-server", outage("leader")), {
    sundial: "400",
    etcd: "1,600",
    ratio: 0.25,
    roundRatios: [],
  });
  assert.throws(() => read("work", comparison("get")), /no row "get"/);
  assert.throws(() => read("jobs", comparison("put")), /no section "jobs"/);
});

test("a detail is read below the row that it belongs to", () => {
  const rows = rowsOfSection(PAGE, "work");
  assert.is(detail("put", "memory")(rows).sundial, "50");
  assert.is(detail("range", "memory")(rows).sundial, "90");
});

test("the table of rivals has a column for each peer", () => {
  assert.equal(rivalsTable(PAGE).split("\n"), [
    "| Sundial's throughput, relative to | NATS 2.15 | bare Node |",
    "|---|--:|--:|",
    "| put | 0.500x | 0.250x |",
    "",
  ]);
});

test("a bar points to the winner, and equal factors have equal lengths", () => {
  const barOf = (ratio: number, isHigherBetter: boolean) => {
    const rows = [{ label: "a", sundial: "", etcd: "", ratio, roundRatios: [], isInChart: true }];
    const chart = chartOf([{ title: "t", unit: "u", isHigherBetter, rows }]);
    const [, left, width] = /<rect x="(\d+)" y="\d+" width="(\d+)"/.exec(chart)!.map(Number);
    const axis = Number(/<path d="M(\d+)/.exec(chart)![1]);
    assert.match(chart, ">4.0×<");
    return [left! - axis, left! + width! - axis];
  };
  assert.equal(barOf(4, true), [0, 64]);
  assert.equal(barOf(0.25, false), [0, 64]);
  assert.equal(barOf(0.25, true), [-64, 0]);
  assert.equal(barOf(4, false), [-64, 0]);
});

test("all bars shrink alike if one would leave the chart", () => {
  const rows = [4, 512].map((ratio) => ({
    label: "a",
    sundial: "",
    etcd: "",
    ratio,
    roundRatios: [],
    isInChart: true,
  }));
  const chart = chartOf([{ title: "t", unit: "u", isHigherBetter: true, rows }]);
  const widths = [...chart.matchAll(/<rect x="\d+" y="\d+" width="(\d+)"/g)].map(([, width]) =>
    Number(width),
  );
  assert.equal(widths, [40, 180]);
});

test.run();
