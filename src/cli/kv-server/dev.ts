/** `kv_server --dev -- COMMAND`: a temporary server that lasts as long as a command. */
import { randomBytes } from "node:crypto";
import { mkdirSync, rmSync } from "node:fs";
import { constants, tmpdir } from "node:os";
import { resolve } from "node:path";
import type { Command } from "commander";
import { describeSystemError } from "../../base/system-error.ts";
import { KvServerError } from "../../kv/platform/server-error.ts";
import { CommandFailure } from "../exit-codes.ts";
import { JobRunner } from "../job/job-runner.ts";
import { typedWords } from "../kv-client/arguments/dashes.ts";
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
  onStop((signal) => process.exit(128 + constants.signals[signal]));
  const directory = resolve(tmpdir(), `sundial-dev-${randomBytes(8).toString("hex")}`);
  const note = async (message: string): Promise<void> => console.error(`kv_server: ${message}`);
  const runner = new JobRunner(
    { variables: OTHER_CLUSTER, directory, note, orInterrupted: (wait) => wait },
    command,
  );
  createDirectory(directory);
  const { port } = await reserveLoopbackPort();
  // Leave out the certificates, which can only be the client's, from SUNDIAL_CERTS.
  const { certs: _certs, ...given } = program.opts<ServerFlags>();
  const flags: ServerFlags = { ...given, id: 1, host: LOOPBACK, port, dataDir: directory };
  const options = { ...serverOptions(flags), checksForFormerCluster: false, acceptNetworkDisk: true };
  const server = await serve(options, { ...runOf(flags), isDev: true });
  // From now on, the command decides what a signal does.
  onStop(() => {});
  const env = { SUNDIAL_SERVERS: `${LOOPBACK}:${port}` };
  const { code } = await runner
    .run({ env, passesSignals: true, leftoverGraceMs: LEFTOVER_GRACE_MS })
    .catch((error: unknown) => {
      throw error instanceof CommandFailure ? new KvServerError("USAGE", error.message, error) : error;
    });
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
