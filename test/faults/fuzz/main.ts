/**
 * `npm run faults -- fuzz --calls N --seed S [--only N] [--over tcp|unix|udp|tls] [--rate R]`: mutated calls to a server of
 * gauntlet.x, and an honest client beside them.
 */
import { parseArgs } from "node:util";
import { residentBytes } from "../../support/process-memory.ts";
import { fuzzCase } from "./fuzz-case.ts";
import {
  type FuzzOptions,
  type FuzzReport,
  type HonestReport,
  runFuzz,
  TRANSPORTS,
  type Transport,
} from "./fuzz-run.ts";
import type { ServerMeasure } from "./fuzz-server.ts";
import type { Tally } from "./tally.ts";

const USAGE = `npm run faults -- fuzz [options]
  --calls N      how many cases (100000)
  --seed S       which cases (1)
  --first N      the number of the first (0)
  --only N       this one alone, and say what it is
  --over WAY     ${TRANSPORTS.join(", ")} (tcp)
  --rate R       cases a second; without it, as many as can be
  --lanes N      connections at a time (16)
  --within MS    so long an answer may take (1000)
  --in-flight N  calls of the honest client that wait at a time (1); 0: there is none
  --alone MS     so long it is measured alone, after each round (5000)
  --rounds N     the memory and the honest client are measured after each (10)`;

const MIB = 1024 * 1024;

function number(text: string | undefined, name: string, otherwise: number): number {
  if (text === undefined) return otherwise;
  const value = Number(text);
  if (!Number.isInteger(value) || value < 0) throw new Error(`--${name} ${text}: not a number\n\n${USAGE}`);
  return value;
}

function optionsOf(args: readonly string[]): FuzzOptions & { readonly isOnly: boolean } {
  const names = [
    "calls",
    "seed",
    "first",
    "only",
    "over",
    "rate",
    "lanes",
    "within",
    "in-flight",
    "alone",
    "rounds",
  ];
  const { values } = parseArgs({
    args: [...args],
    options: Object.fromEntries(names.map((name) => [name, { type: "string" }] as const)),
  });
  const given = (name: string, otherwise: number): number => number(values[name], name, otherwise);
  const over = TRANSPORTS.find((one) => one === (values["over"] ?? "tcp"));
  if (over === undefined) throw new Error(`--over ${values["over"]}: no such way\n\n${USAGE}`);
  const isOnly = values["only"] !== undefined;
  return {
    isOnly,
    seed: given("seed", 1),
    first: isOnly ? given("only", 0) : given("first", 0),
    count: isOnly ? 1 : given("calls", 100_000),
    rounds: isOnly ? 1 : Math.max(given("rounds", 10), 1),
    over,
    ...(values["rate"] === undefined ? {} : { ratePerSecond: given("rate", 0) }),
    lanes: isOnly ? 1 : given("lanes", 16),
    patienceMs: given("within", 1000),
    yields: true,
    honest:
      isOnly || given("in-flight", 1) === 0
        ? undefined
        : { inFlight: given("in-flight", 1), aloneMs: given("alone", 5000) },
    onProgress: tellProgress(),
  };
}

function tellProgress(): (tally: Tally, serverPid: number) => void {
  let lastCases = 0;
  let lastMs = performance.now();
  return ({ cases, problems }, serverPid) => {
    const nowMs = performance.now();
    const rate = ((cases - lastCases) * 1000) / (nowMs - lastMs);
    [lastCases, lastMs] = [cases, nowMs];
    const memory = (residentBytes(serverPid) / MIB).toFixed(0);
    console.error(`${cases} cases, ${rate.toFixed(0)}/s, server ${memory} MiB, ${problems.length} problems`);
  };
}

function tellReport(over: Transport, { tally, seconds, measures, honest, problems }: FuzzReport): void {
  for (const problem of problems) console.log(problem);
  const answers = [...tally.answers].sort(([, a], [, b]) => b - a).map(([kind, count]) => `${count} ${kind}`);
  const { cases, messages, closed, aborted, slowestMs, slowestNumber } = tally;
  console.log(`${cases} cases over ${over}, ${messages} messages: ${answers.join(", ")};`);
  const slowest = `slowest answer ${slowestMs.toFixed(0)} ms, to case ${slowestNumber}`;
  console.log(`${closed} closed for what they sent, ${aborted} aborted; ${slowest}`);
  const mib = (pick: (measure: ServerMeasure) => number): string =>
    measures.map((measure) => (pick(measure) / MIB).toFixed(1)).join(" ");
  console.log(`server, after each round: live MiB ${mib((measure) => measure.liveBytes)}`);
  console.log(`  resident MiB ${mib((measure) => measure.residentBytes)}`);
  console.log(`  open files ${measures.map((measure) => measure.openFiles).join(" ")}`);
  if (honest !== undefined) tellHonest(honest);
  console.log(`${seconds.toFixed(1)} s after the warm-up; ${problems.length} problems`);
}

function tellHonest({ calls, failures, beside, alone }: HonestReport): void {
  const answered = failures.length === 0 ? "all answered right" : "some failed";
  const pace = beside.calls / beside.seconds;
  const alonePace = alone.calls / alone.seconds;
  const ratio =
    alone.calls === 0 ? "" : `, ${alonePace.toFixed(0)}/s alone: ${((100 * pace) / alonePace).toFixed(1)} %`;
  console.log(`honest client: ${calls} calls, ${answered}; ${pace.toFixed(0)}/s beside the fuzzer${ratio}`);
}

async function main(): Promise<void> {
  const options = optionsOf(process.argv.slice(2));
  const report = await runFuzz(options);
  if (options.isOnly) {
    const { story, stream, ending } = fuzzCase(options.seed, options.first);
    for (const line of story) console.log(`- ${line}`);
    console.log(`${stream.toString("hex")} (${ending})`);
  }
  tellReport(options.over, report);
  process.exitCode = report.problems.length > 0 ? 1 : 0;
}

await main().catch((error: Error) => {
  console.error(error.message);
  process.exitCode = 2;
});
