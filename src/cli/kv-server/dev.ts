/** `kv_server --dev -- COMMAND`: a temporary server that lasts as long as a command. */
import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { once } from "node:events";
import { mkdirSync, rmSync } from "node:fs";
import { constants, tmpdir } from "node:os";
import { resolve } from "node:path";
import { isatty } from "node:tty";
import type { Command } from "commander";
import { hasControllingTerminal, isUnderNohup } from "../../base/nohup.ts";
import { isInForeground, JobProcesses } from "../../base/os/job-processes.ts";
import { describeSystemError } from "../../base/system-error.ts";
import { Deadline } from "../../kv/platform/deadline.ts";
import { processClock } from "../../kv/platform/process-clock.ts";
import { KvServerError } from "../../kv/platform/server-error.ts";
import { sleep } from "../../kv/platform/sleep.ts";
import { typedWords } from "../kv-client/arguments/dashes.ts";
import { Guardian } from "../kv-client/job/guardian-process.ts";
import { LOOPBACK, reserveLoopbackPort } from "../reserved-port.ts";
import { onStop } from "../signals.ts";
import { requireFlagsOf } from "./etcd-options.ts";
import { type ServerRun, serve } from "./serve.ts";
import { type ServerFlags, serverOptions } from "./server-options.ts";

/** The flags that do not apply to a private, temporary server without TLS. */
const OTHER_FLAGS: readonly string[] = [
  "--id",
  "--port",
  "--host",
  "--advertise",
  "--peers",
  "--join",
  "--data-dir",
  "--engine",
  "--certs",
  "--admin",
  "--insecure",
  "--inspect",
  "--salvage",
  "--accept-loss",
  "--rpcbind",
];

/** The variables that would send the command's clients elsewhere, or make them use TLS. */
const OTHER_CLUSTER: NodeJS.ProcessEnv = {
  SUNDIAL_CERTS: undefined,
  SUNDIAL_CONTEXT: undefined,
  SUNDIAL_JOB_CLUSTER: undefined,
};

/** How long the processes that the command leaves behind have between SIGTERM and SIGKILL. */
const LEFTOVER_GRACE_MS = 2_000;
const LEFTOVER_POLL_MS = 20;

/**
 * Runs the server in this process and the command in a child, and exits with the command's exit code. If this process
 * ends in any other way, even by SIGKILL, a guardian kills the command and deletes the data.
 */
export async function serveCommand(
  program: Command,
  command: readonly string[],
  runOf: (flags: ServerFlags) => ServerRun,
): Promise<never> {
  requireDevUsage(program, command);
  onStop((signal) => process.exit(exitCodeOf(signal)));
  const mark = randomBytes(8).toString("hex");
  const job = JobProcesses.marked(mark);
  const directory = resolve(tmpdir(), `sundial-dev-${mark}`);
  const guardian = new Guardian();
  const guard = (): void => guardian.guard({ job: job.identity, directory });
  guard();
  createDirectory(directory);
  const { port } = await reserveLoopbackPort();
  // Leave out the certificates, which can only be the client's, from SUNDIAL_CERTS.
  const { certs: _certs, ...given } = program.opts<ServerFlags>();
  const flags: ServerFlags = { ...given, id: 1, host: LOOPBACK, port, dataDir: directory };
  const options = { ...serverOptions(flags), checksForFormerCluster: false, acceptNetworkDisk: true };
  const server = await serve(options, { ...runOf(flags), isDev: true });
  const code = await runCommand(command, `${LOOPBACK}:${port}`, job, guard);
  await endLeftovers(job);
  await server.close();
  process.exit(code);
}

function requireDevUsage(program: Command, command: readonly string[]): void {
  if (!command[0] || typedWords(program).at(-command.length - 1) !== "--")
    throw new KvServerError("USAGE", "--dev needs a command after --, as in kv_server --dev -- npm test");
  const other = program.options.find(
    (option) =>
      OTHER_FLAGS.includes(option.long!) && program.getOptionValueSource(option.attributeName()) === "cli",
  );
  if (other !== undefined)
    throw new KvServerError(
      "USAGE",
      `${other.long} cannot be used with --dev, which runs one server without TLS, on a free local port and with temporary data`,
    );
  requireFlagsOf("sundial", program);
}

/** Creates a private directory, which is deleted when this process exits. */
function createDirectory(directory: string): void {
  try {
    mkdirSync(directory, { mode: 0o700 });
  } catch (error) {
    const problem = `cannot create a directory in ${tmpdir()}: ${describeSystemError(error)}; set TMPDIR`;
    throw new KvServerError("DISK_FAILED", problem, error);
  }
  process.on("exit", () => rmSync(directory, { recursive: true, force: true, maxRetries: 3 }));
}

/** Runs the command, passes signals on to it, and returns its exit code. */
async function runCommand(
  [file, ...args]: readonly string[],
  address: string,
  job: JobProcesses,
  onStarted: () => void,
): Promise<number> {
  // As in kv_client, the command stays in this session only if it may need the terminal.
  const leadsSession = isUnderNohup() || !hasControllingTerminal();
  const child = spawn(file!, args, {
    env: { ...process.env, ...OTHER_CLUSTER, SUNDIAL_SERVERS: address, ...job.variables },
    stdio: "inherit",
    detached: leadsSession,
  });
  if (child.pid !== undefined) job.addCommand(child.pid, leadsSession);
  onStarted();
  const pass = (signal: NodeJS.Signals): void => {
    // The terminal sends these signals to the command too, and many programs skip their cleanup at a second one.
    const isFromKeyboard = (signal === "SIGINT" || signal === "SIGQUIT") && [0, 1, 2].some(isatty);
    if (!leadsSession && isFromKeyboard && isInForeground()) return;
    if (child.exitCode === null && child.signalCode === null) job.signalCommand(signal);
  };
  onStop(pass);
  process.on("SIGUSR1", pass).on("SIGUSR2", pass);
  await once(child, "exit").catch((error: unknown) => {
    throw new KvServerError("USAGE", `cannot run ${file}: ${describeSystemError(error)}`, error);
  });
  return child.exitCode ?? exitCodeOf(child.signalCode!);
}

/** Returns the exit code by which a shell reports that a signal has ended a command. */
function exitCodeOf(signal: NodeJS.Signals): number {
  return 128 + constants.signals[signal];
}

async function endLeftovers(job: JobProcesses): Promise<void> {
  job.terminate();
  const grace = new Deadline(processClock, LEFTOVER_GRACE_MS);
  while (job.list().length > 0) {
    if (grace.hasPassed) return job.kill();
    await sleep(processClock, LEFTOVER_POLL_MS);
  }
}
