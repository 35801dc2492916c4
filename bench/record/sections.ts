/** The measurements that are recorded. They are those that a user needs in order to choose or size Sundial. */

export interface Section {
  readonly name: string;
  /** The arguments of `npm run bench`. */
  readonly args: string;
  /** How often the command runs, for a benchmark that does not repeat its whole measurement itself. Default: 1. */
  readonly runs?: number;
  /** Selects the rows by their names. Without it, the section has the command's own output. */
  readonly rows?: RegExp;
  /** Whether Sundial's own figures are omitted, because another section has them. */
  readonly omitsOwnFigures?: boolean;
  /** A paragraph below the table. */
  readonly note?: string;
}

export interface Page {
  readonly path: string;
  readonly title: string;
  readonly sections: readonly Section[];
}

/** The name of a row that gives a detail of the row above it is indented. */
const MAIN_ROWS = /^\S/;

/** The bursts and `crowded-watch` are sized for values of 1 kB. With larger ones, that watch never catches up. */
const QUOTA_PHASES =
  "restart,idle,ranges,backup,join,listings,history,log,watch,old-watch,gets,large-gets,transactions,compaction";

const REGULAR_STORE: readonly Section[] = [
  { name: "work", args: "work --only=mixed,put-64", rows: MAIN_ROWS },
  { name: "spread", args: "work --without=gateway --only=spread-1000,cold-throughput", rows: /at a time$/ },
  {
    name: "latency",
    args: "work --without=gateway --only=latency,cold-latency",
    rows: /a second: p|gets: p50$|bare sync|without files$/,
  },
  { name: "jobs", args: "jobs", rows: /update|caches show/ },
  { name: "failover", args: "failover", rows: /median|a second: p(50|99)$/ },
  { name: "lost-server", args: "lost-server outages --rounds=5" },
  { name: "watches", args: "fairness watches watches watches" },
];

const LONG_STORE: readonly Section[] = [
  {
    name: "aged",
    args: "aged --only=overwrites --limit=180",
    runs: 3,
    rows: /: (puts|slowest put|.* p50|.* p99|.* p99\.9|repeats .*|data directory)$/,
  },
  { name: "rivals", args: "rivals --without=etcd", rows: MAIN_ROWS, omitsOwnFigures: true },
  { name: "scale", args: "scale --rounds=1", runs: 3, rows: MAIN_ROWS },
  { name: "growth", args: "scale --only=growth", rows: MAIN_ROWS },
  {
    name: "large",
    args: "large --only=restart,ranges,gets,large-gets,transactions",
    runs: 3,
    rows: MAIN_ROWS,
  },
  {
    name: "quota",
    args: `large . --keys=250000 --value-bytes=32000 --limit=900 --only=${QUOTA_PHASES}`,
    rows: /^(empty|start|restart|ranges|backup|join|gets|large-gets|transactions|compaction|memory|elections)/,
  },
  { name: "leases", args: "leases --without=etcd", rows: MAIN_ROWS },
  { name: "memory-limit", args: "memory-limit 160" },
  { name: "links", args: "links" },
  { name: "entries", args: "entries" },
];

const TOOLKIT: readonly Section[] = [
  { name: "codec", args: "codec", rows: /^(put|listing|record|array) of/ },
  { name: "rpc", args: "rpc --rounds=3", rows: /^echo/ },
  { name: "servers", args: "servers", rows: /echo/ },
  { name: "call-costs", args: "call-costs" },
  { name: "nfs", args: "nfs", rows: MAIN_ROWS },
];

const INTERFACES: Section = {
  name: "interfaces",
  args: "interfaces",
  rows: MAIN_ROWS,
  note:
    "The Go client, `aetcd`, the JSON gateway and `etcdctl` call etcd. A short command cannot catch `etcdctl`, because Node.js alone takes\n" +
    "longer to start than `etcdctl` takes to finish. The *bare script* shows that cost: it only opens a connection.",
};

/** What `npm run record` measures without arguments. */
export const REGULAR_SECTIONS: readonly Section[] = [...REGULAR_STORE, INTERFACES];

export const PAGES: readonly Page[] = [
  { path: "bench/store-figures.md", title: "Store figures", sections: [...REGULAR_STORE, ...LONG_STORE] },
  { path: "bench/toolkit-figures.md", title: "Toolkit figures", sections: TOOLKIT },
  { path: "bench/interface-figures.md", title: "Interface figures", sections: [INTERFACES] },
];
