import { spawn } from "node:child_process";
import { constants } from "node:os";
import { describeSystemError } from "../../../base/system-error.ts";
import type { KvLock } from "../../../kv/client/locks.ts";
import { CommandEnd, CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { formatData, parseData } from "../data-text.ts";

export interface LockCommandOptions {
  readonly ttl: number;
  /** Default: for as long as it takes. */
  readonly wait?: number;
}

/**
 * Runs a command while holding a lock, and exits with the command's exit code.
 * @param names  must hold exactly one lock name
 */
export async function lock(
  context: CommandContext,
  names: readonly string[],
  toRun: readonly string[],
  { ttl: ttlMs, wait: waitMs }: LockCommandOptions,
): Promise<void> {
  const { io, options, connect } = context;
  const [name, ...more] = names;
  if (name === undefined || more.length > 0 || toRun.length === 0)
    throw new CommandFailure(
      ExitCode.USAGE,
      "write the command after --, as in: kv_client lock jobs -- ./work.sh",
    );
  const given = new AbortController();
  const wait = waitMs === undefined ? {} : { waitMs };
  const taking = connect().lock(parseData(name, options.hex), { ttlMs, ...wait, signal: given.signal });
  const held = await io.orInterrupted(taking);
  if (held === undefined) {
    given.abort();
    await taking.then((late) => late.release()).catch(() => {});
    throw new CommandEnd(INTERRUPTED);
  }
  try {
    const code = await runHeld(context, toRun, held);
    if (code !== 0) throw new CommandEnd(code);
  } finally {
    await held.release();
  }
}

/** The shell convention: 128 plus the signal number. */
const INTERRUPTED = 128 + constants.signals.SIGINT;

/** @returns the exit code of the command */
async function runHeld(
  { io, options: { hex } }: CommandContext,
  [file, ...args]: readonly string[],
  held: KvLock,
): Promise<number> {
  const { ticket, place } = held;
  const env = { ...process.env, SUNDIAL_TICKET: String(ticket), SUNDIAL_PLACE: formatData(place, hex) };
  // A process group lets us stop the command's children too, but would cut the command off from a terminal.
  const isGroup = !process.stdin.isTTY;
  const child = spawn(file!, args, { env, stdio: "inherit", detached: isGroup });
  const ended = new Promise<number>((resolve, reject) => {
    child.on("error", (error) => {
      reject(new CommandFailure(ExitCode.USAGE, `cannot run ${file}: ${describeSystemError(error)}`));
    });
    child.on("exit", (code, signal) => resolve(code ?? 128 + constants.signals[signal!]));
  });
  const end = (signal: "SIGTERM" | "SIGKILL"): void => {
    if (isGroup && child.pid !== undefined) killGroup(child.pid, signal);
    else child.kill(signal);
  };
  held.warning.addEventListener("abort", () => end("SIGTERM"));
  held.signal.addEventListener("abort", () => end("SIGKILL"));
  const code = await io.orInterrupted(ended);
  if (code === undefined) end("SIGTERM");
  const last = code ?? (await ended);
  if (!held.warning.aborted) return last;
  const why = held.signal.aborted
    ? (held.signal.reason as Error).message
    : "the lock could not be renewed in time";
  throw new CommandFailure(ExitCode.LOCK_LOST, `${why}; ${file} was ended`);
}

/** It may have ended meanwhile. */
function killGroup(pid: number, signal: NodeJS.Signals): void {
  try {
    process.kill(-pid, signal);
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code !== "ESRCH") throw error;
  }
}
