/**
 * `npm run faults -- torture --minutes M --seed S`: real servers, and what can happen to them. See
 * docs/internals/reliability.md.
 */
import { parseArgs } from "node:util";
import { outagesMs } from "../../../bench/failover.ts";
import { diskSyncMs } from "../../../bench/harness/disk-sync.ts";
import { describeMachine } from "../../../bench/harness/machine.ts";
import { median } from "../../../bench/harness/median.ts";
import { Workspace } from "../../../bench/harness/workspace.ts";
import { prepareSundial } from "../../../bench/sundial/sundial.ts";
import { enterNamespaces } from "../../support/namespaces.ts";
import { type LinkShape, parseLinkShape } from "../../support/network/link-shape.ts";
import { isolateEnvironment } from "../../support/user-settings.ts";
import type { FaultKind } from "./faults/fault.ts";
import { FAULT_KINDS } from "./faults/kinds.ts";
import { reportText } from "./report-text.ts";
import type { FaultsAtOnce } from "./schedule.ts";
import { torture } from "./torture.ts";

isolateEnvironment();

const USAGE = `npm run faults -- torture [options]
  --minutes M       how long; the last round is ended (10)
  --seed S          which faults (at random)
  --only KIND,...   these kinds of faults alone
  --at-once N-M     how many faults a round has (2-4)
  --servers N       3 or 5 (3)
  --link LINK       all links, as RTT_MS/MBIT or RTT_MS/MBIT/LOSS_PERCENT (no delay and no limit)
  --failover N      nothing of this: ends the leader N times with kill -9, and says how long nothing could be written

kinds: ${FAULT_KINDS.map(({ name }) => name).join(", ")}

exit codes: 0 no promise was broken; 1 one was, or nothing could be tried; 2 usage; 130 interrupted`;

const EXIT_INTERRUPTED = 130;

class UsageError extends Error {}

interface Flags {
  readonly minutes: number;
  readonly seed: number;
  readonly kinds: readonly FaultKind[];
  readonly atOnce: FaultsAtOnce;
  readonly size: number;
  readonly link: LinkShape | undefined;
  /** 0: faults are wanted. */
  readonly failovers: number;
}

function flagsOf(args: readonly string[]): Flags {
  const names = ["minutes", "seed", "only", "at-once", "servers", "link", "failover"];
  const options = Object.fromEntries(names.map((name) => [name, { type: "string" }] as const));
  const { values } = parseArgs({ args: [...args], options });
  const number = (name: string, otherwise: number): number => {
    const value = Number(values[name] ?? otherwise);
    if (Number.isFinite(value) && value >= 0) return value;
    throw new UsageError(`--${name} ${values[name]}: not a number`);
  };
  const size = number("servers", 3);
  if (size !== 3 && size !== 5) throw new UsageError(`--servers ${size}: 3 or 5`);
  return {
    minutes: number("minutes", 10),
    seed: number("seed", Math.floor(Math.random() * 1e9)),
    kinds: kindsOf(values["only"]),
    atOnce: atOnceOf(values["at-once"] ?? "2-4"),
    size,
    link: linkOf(values["link"]),
    failovers: number("failover", 0),
  };
}

function kindsOf(only: string | undefined): readonly FaultKind[] {
  if (only === undefined) return FAULT_KINDS;
  return only.split(",").map((name) => {
    const kind = FAULT_KINDS.find((one) => one.name === name.trim());
    if (kind === undefined) throw new UsageError(`--only ${name}: no such kind`);
    return kind;
  });
}

function linkOf(text: string | undefined): LinkShape | undefined {
  try {
    return text === undefined ? undefined : parseLinkShape(text);
  } catch (error) {
    throw new UsageError(`--link: ${(error as Error).message}`);
  }
}

function atOnceOf(text: string): FaultsAtOnce {
  const [, least, most = least] = /^(\d+)(?:-(\d+))?$/.exec(text) ?? [];
  const range = { least: Number(least), most: Number(most) };
  if (range.least >= 1 && range.most >= range.least) return range;
  throw new UsageError(`--at-once ${text}: one number, or two with a dash between them`);
}

async function measureFailovers(count: number): Promise<void> {
  const workspace = new Workspace();
  process.on("exit", () => workspace.close());
  const sundial = await prepareSundial(workspace);
  const timesMs = (await outagesMs(sundial, "SIGKILL", count)).sort((a, b) => a - b);
  const most = timesMs[Math.ceil(count * 0.9) - 1];
  console.log(`no writes after kill -9 of the leader, ms: ${timesMs.join(" ")}`);
  console.log(`median ${median(timesMs)}, nine of ten ${most}, worst ${timesMs.at(-1)}, of ${count}`);
  const sync = `fdatasync of 4 KiB: ${diskSyncMs(workspace).toFixed(2)} ms`;
  console.log([...describeMachine(), sync].join("\n"));
  process.exit();
}

async function main(flags: Flags, isInNamespaces: boolean): Promise<void> {
  const { minutes, seed, kinds, atOnce, size, link } = flags;
  const endMs = performance.now() + minutes * 60_000;
  console.log(`seed ${seed}`);
  const report = await torture({
    seed,
    kinds,
    atOnce,
    size,
    link,
    isInNamespaces,
    goesOn: () => performance.now() < endMs,
    hasPrograms: (clusters) => (clusters + seed) % 2 === 1,
    onProgress: (text) => console.log(text),
    onReport: (begun) => {
      process.once("exit", (code) => {
        if (code === EXIT_INTERRUPTED) console.log(`\n${reportText(kinds, begun)}, until it was interrupted`);
      });
    },
  });
  console.log(`\n${reportText(kinds, report)}`);
  process.exit(report.failure === undefined && report.rounds > 0 ? 0 : 1);
}

try {
  const flags = flagsOf(process.argv.slice(2));
  const hasNamespaces = flags.failovers === 0 && enterNamespaces() === undefined;
  // What was started ends with this process, see child-programs.ts and enterNamespaces.
  for (const signal of ["SIGINT", "SIGTERM"] as const)
    process.on(signal, () => process.exit(EXIT_INTERRUPTED));
  if (flags.failovers > 0) await measureFailovers(flags.failovers);
  else await main(flags, hasNamespaces);
} catch (error) {
  const isUsage = error instanceof UsageError || (error as { code?: string }).code?.startsWith("ERR_PARSE");
  console.error(isUsage ? `${(error as Error).message}\n\n${USAGE}` : (error as Error).message);
  process.exitCode = isUsage ? 2 : 1;
}
