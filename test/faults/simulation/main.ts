/**
 * `npm run faults -- simulate --seed S | --seeds N --from S`: runs clusters in simulated worlds
 * (docs/internals/reliability.md).
 *
 * Exit code 0 when all seeds kept every promise; 1 with a line for each that did not, and the command that runs it
 * again; 2 for a mistake on the command line.
 */
import { type CommandLine, parseCommandLine, replayCommand, USAGE } from "./command-line.ts";
import { runSeed, type SeedReport } from "./run-seed.ts";
import { runSeeds, type Totals } from "./run-seeds.ts";
import { shrink } from "./shrink.ts";

function tellFailure({ seed, violation }: SeedReport, { limits }: CommandLine): void {
  console.log(`seed ${seed}: ${violation}`);
  console.log(`  ${replayCommand(seed, limits)}`);
}

function tellTotals(totals: Totals): void {
  const { seeds, failed, steps, operations, answered, cpuMs, unseen } = totals;
  const rate = Math.round((1000 * steps) / cpuMs);
  console.log(`${seeds} seeds, ${failed} failed; ${answered} of ${operations} operations came to an answer`);
  console.log(`${steps} steps in ${(cpuMs / 1000).toFixed(1)} s of processor time: ${rate} a second`);
  if (seeds > 1 && unseen.length > 0) console.log(`never seen:\n  ${unseen.join("\n  ")}`);
}

async function tellSmallCase(seed: number, { limits }: CommandLine): Promise<void> {
  const small = await shrink(seed, limits);
  if (small === undefined) return;
  console.log(`the smallest run of seed ${seed} that fails: ${small.report.violation}`);
  console.log(`  ${replayCommand(seed, small.limits)}`);
}

async function main(args: readonly string[]): Promise<number> {
  let line: CommandLine;
  try {
    line = parseCommandLine(args);
  } catch (error) {
    console.error(`${(error as Error).message}\n\n${USAGE}`);
    return 2;
  }
  if (line.traces) {
    const report = await runSeed(line.from, line.limits, (text) => console.log(text));
    if (report.violation !== undefined) tellFailure(report, line);
    return report.violation === undefined ? 0 : 1;
  }
  const failed: number[] = [];
  const onFailure = (report: SeedReport): void => {
    failed.push(report.seed);
    tellFailure(report, line);
  };
  const totals = await runSeeds({ ...line, onFailure });
  if (line.shrinks) for (const seed of failed) await tellSmallCase(seed, line);
  tellTotals(totals);
  return failed.length > 0 ? 1 : 0;
}

process.exitCode = await main(process.argv.slice(2));
