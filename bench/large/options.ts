/** The command line of the `large` part. */
import { resolve } from "node:path";
import { parseArgs } from "node:util";
import type { StoreSize } from "../size/subjects.ts";
import { PHASES, type Timing } from "./phases.ts";
import { OVERWRITES, RANGE_KEYS } from "./plan.ts";

/** The old versions of larger values would exceed the default limit on history, and be compacted during the load. */
const VALUE_BYTES_MAX = 100_000;
const PHASE_NAMES = [...PHASES.map(({ name }) => name), "transcript"];

export interface Options {
  readonly subjects: readonly string[];
  readonly phases: readonly string[];
  readonly size: StoreSize;
  readonly timing: Timing;
  readonly memoryMib: number;
  readonly etcdMemoryMib: number;
  readonly firstPort: number;
  /** The directory in which the loaded data is kept. */
  readonly keep: string | undefined;
  /** The file for the main figures of the first subject, beside those of the second. */
  readonly json: string | undefined;
}

export function parseOptions(): Options {
  const { values, positionals } = parseArgs({
    allowPositionals: true,
    options: {
      // The last phase runs the README's put, get and failover, and kills the leader for it.
      only: { type: "string", default: PHASE_NAMES.join() },
      // The bursts and `crowded-watch` are sized for the default store.
      keys: { type: "string", default: "1500000" },
      "value-bytes": { type: "string", default: "1000" },
      // After this time, a phase starts no more calls.
      seconds: { type: "string", default: "8" },
      // After this many seconds, a phase abandons its unfinished work.
      limit: { type: "string", default: "30" },
      // The seconds for which `idle` waits for the end of the background check, which takes about 50 minutes in a cold store.
      settle: { type: "string", default: "3" },
      "memory-mib": { type: "string", default: "512" },
      "etcd-memory-mib": { type: "string", default: "1024" },
      port: { type: "string", default: "21100" },
      // Keeps the loaded data and the logs. Each run works on a copy, and all builds share the data that the first has loaded.
      keep: { type: "string" },
      json: { type: "string" },
    },
  });
  const integer = (name: keyof typeof values, least = 1): number => {
    const number = Number(values[name]);
    if (Number.isInteger(number) && number >= least) return number;
    throw new Error(`--${name} must be a whole number of at least ${least}; got ${values[name]}`);
  };
  const phases = values.only.split(",");
  const unknown = phases.find((name) => !PHASE_NAMES.includes(name));
  if (unknown !== undefined)
    throw new Error(`unknown phase "${unknown}"; choose from ${PHASE_NAMES.join(", ")}`);
  const keys = integer("keys", OVERWRITES);
  if (keys % RANGE_KEYS !== 0) throw new Error(`--keys must be a multiple of ${RANGE_KEYS}; got ${keys}`);
  const valueBytes = integer("value-bytes");
  if (valueBytes > VALUE_BYTES_MAX)
    throw new Error(`--value-bytes must be at most ${VALUE_BYTES_MAX}; got ${valueBytes}`);
  return {
    subjects: positionals.length > 0 ? positionals : [".", "etcd"],
    phases,
    size: { keys, valueBytes },
    timing: {
      durationMs: 1_000 * integer("seconds"),
      limitMs: 1_000 * integer("limit", integer("seconds") + 1),
      settleMs: 1_000 * integer("settle"),
    },
    memoryMib: integer("memory-mib"),
    etcdMemoryMib: integer("etcd-memory-mib"),
    firstPort: integer("port"),
    json: values.json,
    keep: values.keep === undefined ? undefined : resolve(values.keep),
  };
}
