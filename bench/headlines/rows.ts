/** The results that the README's chart and the first table of docs/reference/figures.md show. */
import {
  comparison,
  detail,
  type Figure,
  outage,
  quietLatency,
  type Reader,
  rowsOfSection,
} from "./recorded.ts";

export interface Group<Row> {
  readonly title: string;
  readonly unit: string;
  readonly isHigherBetter: boolean;
  readonly rows: readonly Row[];
}

export interface Headline extends Figure {
  readonly label: string;
  readonly isInChart: boolean;
}

type Source = readonly [label: string, section: string, read: Reader, shown?: "chart"];

const GROUPS: readonly Group<Source>[] = [
  {
    title: "Throughput with a full history",
    unit: "per second",
    isHigherBetter: true,
    rows: [["Puts of 1 kB, 64 at a time", "aged", comparison("overwrites, full history: puts"), "chart"]],
  },
  {
    title: "Latency with a full history",
    unit: "in ms",
    isHigherBetter: false,
    rows: [
      ["Median at 1,000 calls/s", "aged", comparison("overwrites, full history: 1,000 calls a second: p50")],
      ["p99 at 1,000 calls/s", "aged", comparison("overwrites, full history: 1,000 calls a second: p99")],
      ["Slowest put under full load", "aged", comparison("overwrites, full history: slowest put")],
    ],
  },
  {
    title: "Throughput of a new store",
    unit: "per second",
    isHigherBetter: true,
    rows: [
      ["Puts, one at a time", "work", comparison("put, 1 at a time")],
      ["Single puts in the first 3 s", "spread", comparison("first seconds: put, 1 at a time")],
      ["Puts, 1,000 at a time", "work", comparison("put, 1000 at a time")],
      ["The same, to all servers", "spread", comparison("put to all servers, 1000 at a time")],
      ["Puts of 64 KiB, 8 at a time", "work", comparison("put of 64 KiB, 8 at a time")],
      ["Gets, 64 at a time", "work", comparison("get, 64 at a time"), "chart"],
      ["Transactions, 64 at a time", "work", comparison("check and three puts, 64 at a time")],
      ["Range reads of 1,000 keys", "work", comparison("range of 1,000 pairs, 4 at a time")],
      ["Updates, one at a time", "jobs", comparison("update, 1 contender")],
    ],
  },
  {
    title: "Gets through other interfaces",
    unit: "per second",
    isHigherBetter: true,
    rows: [
      ["Go, 64 at a time", "interfaces", comparison("Go: get, 64 at a time"), "chart"],
      ["Python, 64 at a time", "interfaces", comparison("asyncio: get, 64 at a time"), "chart"],
      ["HTTP, 64 at a time", "interfaces", comparison("HTTP: get, 64 at a time"), "chart"],
      ["The command line", "interfaces", comparison("command: get"), "chart"],
    ],
  },
  {
    title: "Latency of a new store",
    unit: "in ms",
    isHigherBetter: false,
    rows: [
      ["Median at 1,000 calls/s", "latency", comparison("1,000 calls a second: p50")],
      ["p99 at 1,000 calls/s", "latency", comparison("1,000 calls a second: p99"), "chart"],
      ["p99 in the first 3 s", "latency", comparison("first seconds: 1,000 calls a second: p99"), "chart"],
      ["p99 after a failover", "failover", comparison("after a failover: 1,000 calls a second: p99")],
      [
        "Median get on a slow disk",
        "latency",
        detail("syncs of 50 ms: 1,000 calls a second: p50", "gets: p50"),
      ],
      ["p99 beside 64,000 watches", "watches", quietLatency("watches"), "chart"],
      ["A write reaches 100 caches", "jobs", comparison("write until 100 caches show it")],
      ["Slowest update of 8 clients", "jobs", comparison("slowest update, 8 contenders, a client each")],
    ],
  },
  {
    title: "Time without writes",
    unit: "in ms",
    isHigherBetter: false,
    rows: [
      [
        "The leader crashes",
        "failover",
        comparison("no writes after kill -9 of the leader: median of 20"),
        "chart",
      ],
      [
        "The leader shuts down",
        "failover",
        comparison("no writes after SIGTERM to the leader: median of 20"),
      ],
      ["The leader's network is lost", "lost-server", outage("leader, packets dropped, loaded")],
    ],
  },
  {
    title: "Memory of a server",
    unit: "in MiB",
    isHigherBetter: false,
    rows: [
      [
        "After 1,000 calls/s",
        "latency",
        detail("1,000 calls a second: p50", "memory of a server, without files"),
        "chart",
      ],
      ["Peak under full load", "work", comparison("peak memory of a server")],
      ["With 2 million keys", "scale", comparison("2,000,000 keys: memory after a restart")],
    ],
  },
  {
    title: "Time with 2 million keys",
    unit: "in s",
    isHigherBetter: false,
    rows: [
      ["A server restarts", "scale", comparison("2,000,000 keys: restart time")],
      ["A backup", "scale", comparison("2,000,000 keys: backup time"), "chart"],
    ],
  },
  {
    title: "Throughput from disk",
    unit: "per second",
    isHigherBetter: true,
    rows: [
      ["Gets, 16 at a time", "large", comparison("gets")],
      ["Transactions, 4 at a time", "large", comparison("transactions")],
    ],
  },
  {
    title: "Latency from disk",
    unit: "in ms",
    isHigherBetter: false,
    rows: [
      ["A range of 1,000 keys", "large", comparison("ranges")],
      ["A value of 1 MiB", "large", comparison("large-gets")],
    ],
  },
];

/** @param page  the text of the store figures and the interface figures */
export function headlinesOf(page: string): Group<Headline>[] {
  return GROUPS.map((group) => ({
    ...group,
    rows: group.rows.map(([label, section, read, shown]) => ({
      label,
      isInChart: shown === "chart",
      ...read(rowsOfSection(page, section)),
    })),
  }));
}

/** Returns the rows that the chart shows, in their groups. */
export function charted(groups: readonly Group<Headline>[]): Group<Headline>[] {
  return groups
    .map((group) => ({ ...group, rows: group.rows.filter(({ isInChart }) => isInChart) }))
    .filter(({ rows }) => rows.length > 0);
}
