import { withSourceLines } from "./source-lines.ts";
import type { TestFile } from "./test-file.ts";

/** How the process of a test file ended. */
export interface Ending {
  readonly output: string;
  /** In words; "exit 0" when all went well. */
  readonly exit: string;
  readonly seconds: number;
  /** Of the processor, for the file and all that it started and waited for; undefined: it had to be killed. */
  readonly cpuSeconds: number | undefined;
}

export interface Outcome extends Ending {
  readonly file: TestFile;
  readonly passed: number;
  readonly failed: number;
  readonly skipped: number;
  /** Why the file as a whole failed; undefined when it did not. */
  readonly problem: string | undefined;
}

/** The line that `preload.mjs` writes. */
const RUNTIME_WARNING = /^runtime warning: .*/m;

function count(output: string, label: string): number | undefined {
  const found = new RegExp(`^\\s*${label}:\\s+(\\d+)\\s*$`, "m").exec(output);
  return found === null ? undefined : Number(found[1]);
}

/** Reads the summary that uvu has printed. */
export function judge(file: TestFile, ending: Ending): Outcome {
  const { output, exit } = ending;
  const total = count(output, "Total");
  const passed = count(output, "Passed") ?? 0;
  const skipped = count(output, "Skipped") ?? 0;
  // uvu does not count skipped tests among the total.
  const failed = (total ?? 0) - passed;
  let problem: string | undefined;
  if (total === undefined) problem = `no summary (${exit}): does the file call test.run()?`;
  else if (total + skipped === 0) problem = "ran no test";
  else if (exit !== "exit 0" && failed === 0) problem = exit;
  else problem = RUNTIME_WARNING.exec(output)?.[0];
  return { ...ending, file, passed, failed: problem === undefined ? failed : failed + 1, skipped, problem };
}

/** The lines for one file: its whole output if something failed or was skipped, and otherwise only its warnings. */
export function describe(outcome: Outcome): string {
  const { file, passed, failed, skipped, problem, output, seconds, cpuSeconds } = outcome;
  const told = skipped > 0 ? `${passed} passed, ${skipped} skipped` : `${passed} passed`;
  const took = `${seconds.toFixed(1)} s (processor ${cpuSeconds?.toFixed(1) ?? "unknown"})`;
  const lines = [`${failed === 0 ? "ok  " : "FAIL"}  ${file.path}  ${told}  ${took}`];
  if (problem !== undefined) lines.push(`      ${problem}`);
  if (failed > 0 || skipped > 0) lines.push(withSourceLines(output).replace(/^/gm, "      ").trimEnd());
  else lines.push(...(output.match(/^warning: .*/gm) ?? []).map((warning) => `      ${warning}`));
  return lines.join("\n");
}

const SLOWEST_TOLD = 10;

/** Where the time went, and which files took more of the processor than they may. */
export function describeTimes(outcomes: readonly Outcome[]): string {
  const cpu = ({ cpuSeconds }: Outcome): string =>
    cpuSeconds === undefined ? "killed" : `${cpuSeconds.toFixed(1)} s of processor time`;
  const slowest = [...outcomes].sort((a, b) => b.seconds - a.seconds).slice(0, SLOWEST_TOLD);
  const lines = [
    "slowest:",
    ...slowest.map((one) => `  ${one.seconds.toFixed(1)} s  ${one.file.path}, ${cpu(one)}`),
  ];
  const tooMuch = outcomes.filter(({ file, cpuSeconds }) => (cpuSeconds ?? 0) > file.budgetSeconds);
  if (tooMuch.length > 0)
    lines.push("over budget (make it quicker, or say `// test-budget-s: N` in the file):");
  for (const one of tooMuch)
    lines.push(`  ${one.file.path}: ${cpu(one)}, and may take ${one.file.budgetSeconds} s`);
  return lines.join("\n");
}
