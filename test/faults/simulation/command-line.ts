import { availableParallelism } from "node:os";
import { parseArgs } from "node:util";
import { FAULT_NAMES, type FaultName } from "./faults/names.ts";
import type { Limits } from "./scenario.ts";

export const USAGE = `npm run faults -- simulate [options]
  --seed S               this seed alone
  --seeds N              how many (100)
  --from S               the first (1)
  --jobs J               processes at a time (as many as there are cores)
  --first                stop at the first seed that fails
  --shrink               look for a smaller run that fails, too
  --check-determinism P  run so many percent of the seeds twice (1)
  --trace                say everything that happens
  --extreme              extreme clients in each seed
  --cold                 reads wait for the disk in each seed
  --squeeze              a cluster reaches the end of its memory in each seed
  --faults A,B           no others than these; "none"
  --strikes N            so many faults at most
  --clients N            so many clients
  --operations N         of each client at most`;

export interface CommandLine {
  readonly from: number;
  readonly count: number;
  readonly jobs: number;
  readonly stopsAtFirst: boolean;
  readonly shrinks: boolean;
  readonly traces: boolean;
  readonly twiceEvery: number;
  readonly limits: Limits;
}

const NUMBERS = [
  "seed",
  "seeds",
  "from",
  "jobs",
  "strikes",
  "clients",
  "operations",
  "check-determinism",
] as const;
const SWITCHES = ["first", "shrink", "trace", "extreme", "cold", "squeeze"] as const;

/** @throws Error that says what is wrong */
export function parseCommandLine(args: readonly string[]): CommandLine {
  const { values } = parseArgs({
    args: [...args],
    options: {
      ...Object.fromEntries([...NUMBERS, "faults"].map((name) => [name, { type: "string" }] as const)),
      ...Object.fromEntries(SWITCHES.map((name) => [name, { type: "boolean" }] as const)),
    },
  });
  const given = (name: (typeof NUMBERS)[number]): number | undefined => {
    const text = values[name];
    if (text === undefined) return undefined;
    const value = Number(text);
    if (text === "" || !(value >= 0)) throw new Error(`--${name} ${text}: not a number`);
    return value;
  };
  const seed = given("seed");
  const percent = given("check-determinism") ?? 1;
  const faults = values["faults"] as string | undefined;
  return {
    from: seed ?? given("from") ?? 1,
    count: seed === undefined ? (given("seeds") ?? 100) : 1,
    jobs: Math.max(1, given("jobs") ?? availableParallelism()),
    stopsAtFirst: values["first"] === true,
    shrinks: values["shrink"] === true,
    traces: values["trace"] === true,
    twiceEvery: percent === 0 ? 0 : Math.max(1, Math.round(100 / percent)),
    limits: {
      isExtreme: values["extreme"] === true || undefined,
      isCold: values["cold"] === true || undefined,
      hasSqueeze: values["squeeze"] === true || undefined,
      clients: given("clients"),
      operations: given("operations"),
      strikes: given("strikes"),
      faults: faults === undefined ? undefined : faultsOf(faults),
    },
  };
}

/** The command that does the same run again. */
export function replayCommand(
  seed: number,
  { isExtreme, isCold, hasSqueeze, clients, operations, strikes, faults }: Limits,
): string {
  const flags = [
    `--seed ${seed}`,
    isCold ? "--cold" : "",
    hasSqueeze ? "--squeeze" : "",
    clients === undefined ? "" : `--clients ${clients}`,
    operations === undefined ? "" : `--operations ${operations}`,
    strikes === undefined || strikes === Number.POSITIVE_INFINITY ? "" : `--strikes ${strikes}`,
    faults === undefined ? "" : `--faults ${faults.join(",") || "none"}`,
  ];
  return `npm run faults -- ${isExtreme ? "extremes" : "simulate"} ${flags.filter((flag) => flag !== "").join(" ")}`;
}

function faultsOf(text: string): FaultName[] {
  if (text === "none") return [];
  return text.split(",").map((name) => {
    const fault = FAULT_NAMES.find((known) => known === name);
    if (fault === undefined) throw new Error(`--faults ${name}: there are only ${FAULT_NAMES.join(", ")}`);
    return fault;
  });
}
