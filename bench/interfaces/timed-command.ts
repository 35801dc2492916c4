/** Times runs of a command, and checks what they print. */
import { spawn } from "node:child_process";
import { once } from "node:events";
import { closeSync, openSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { cpuSeconds } from "../harness/machine.ts";
import type { Workspace } from "../harness/workspace.ts";
import type { Command } from "./tools.ts";

const RUN_TIMEOUT_MS = 120_000;
/** With this variable, each start of Node.js first reads the certificates, which would hide the command's own time. */
const ENVIRONMENT = { ...process.env, NODE_EXTRA_CA_CERTS: undefined };

export interface Invocation {
  readonly command: Command;
  readonly input?: string;
  /** For a command that does not end by itself: it is ended when it has printed this many lines. */
  readonly lines?: number;
  /** Receives the standard output. Its time is not measured. */
  readonly isRight: (output: string) => boolean | Promise<boolean>;
}

/** The averages of one run. */
export interface Timing {
  readonly seconds: number;
  /** The kernel reports the sum of all runs in steps of 10 ms, so a short command needs many runs. */
  readonly cpuMs: number;
}

/** @throws Error if a run fails, or if its output is wrong */
export async function timeRuns(workspace: Workspace, runs: number, invocation: Invocation): Promise<Timing> {
  let seconds = 0;
  let cpuMs = 0;
  for (let run = 0; run < runs; run++) {
    const cpuBefore = cpuSeconds("self").children;
    const result = await runOnce(workspace, invocation);
    cpuMs += 1000 * (cpuSeconds("self").children - cpuBefore);
    seconds += result.seconds;
    if (!(await invocation.isRight(result.output)))
      throw new Error(`${invocation.command.join(" ")}: wrong result\n${result.output.slice(0, 500)}`);
  }
  return { seconds: seconds / runs, cpuMs: cpuMs / runs };
}

/** The output goes to a file if possible, so that the harness does not compete with the command for a core. */
async function runOnce(
  workspace: Workspace,
  { command: [program, ...args], input, lines }: Invocation,
): Promise<{ seconds: number; output: string }> {
  const path = join(workspace.directory, "command-output");
  const file = openSync(path, "w");
  const beganMs = performance.now();
  const child = workspace.adopt(
    spawn(program, args, {
      stdio: [input === undefined ? "ignore" : "pipe", lines === undefined ? file : "pipe", "pipe"],
      env: ENVIRONMENT,
      timeout: RUN_TIMEOUT_MS,
    }),
  );
  closeSync(file);
  // A command that has failed is reported by its exit code.
  child.stdin?.on("error", () => {}).end(input);
  let piped = "";
  let printedLines = 0;
  child.stdout?.setEncoding("utf8").on("data", (chunk: string) => {
    piped += chunk;
    printedLines += chunk.split("\n").length - 1;
    if (printedLines === lines) child.kill("SIGKILL");
  });
  const [[code, signal], problem] = await Promise.all([once(child, "close"), text(child.stderr!)]);
  const seconds = (performance.now() - beganMs) / 1000;
  if (code !== 0 && printedLines !== lines)
    throw new Error(`${program} ${args.join(" ")}: ${signal ?? `exit code ${code}`}\n${problem}`);
  return { seconds, output: lines === undefined ? readFileSync(path, "utf8") : piped };
}
