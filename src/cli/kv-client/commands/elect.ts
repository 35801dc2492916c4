import type { Command } from "commander";
import type { KvHolder } from "../../../kv/client/locks/holders.ts";
import { CommandEnd, CommandFailure, EXIT_INTERRUPTED, ExitCode } from "../../exit-codes.ts";
import { commandAfterDashes } from "../arguments/dashes.ts";
import type { CommandContext, GlobalOptions } from "../command-context.ts";
import { formatData, jsonData, parseData } from "../data-text.ts";
import { requireOneCluster } from "../job/job-cluster.ts";
import { requireStoppableJobs } from "../job/job-runner.ts";
import { acquireLock, type LockCommandOptions, removeLingeringEntry, runHeld } from "./lock.ts";

/** Campaigns in an election, and stays the leader until the user interrupts or the command after `--` exits. */
export async function elect(
  context: CommandContext,
  name: string,
  valueText: string,
  words: readonly string[],
  { ttl: ttlMs }: Pick<LockCommandOptions, "ttl">,
  command: Command,
): Promise<void> {
  const toRun = commandAfterDashes(command, words);
  const { io, options } = context;
  const value = parseData(valueText, options.hex);
  if (toRun.length > 0) {
    requireStoppableJobs();
    requireOneCluster(options);
  }
  const leadership = await acquireLock(context, name, { ttlMs, value });
  if (leadership === undefined && toRun.length > 0) throw new CommandEnd(EXIT_INTERRUPTED);
  if (leadership === undefined) return;
  if (toRun.length > 0) return runHeld(context, toRun, leadership);
  const holder = { ticket: leadership.ticket, value: Buffer.from(value) };
  const lost = new Promise<"lost">((resolve) => {
    leadership.signal.addEventListener("abort", () => resolve("lost"));
  });
  // A closed pipe must be an error, because the caller learns only from the output that it is the leader.
  io.stdout.requireReader();
  try {
    await io.stdout.write(options.output === "json" ? lineOf(holder, options) : `${leadership.ticket}\n`);
    if ((await io.orInterrupted(lost)) === "lost")
      throw new CommandFailure(ExitCode.LOCK_LOST, (leadership.signal.reason as Error).message);
  } finally {
    if (leadership.signal.aborted) await removeLingeringEntry(context, leadership);
    else await leadership.release();
  }
}

export async function observe(
  { io, options, connect }: CommandContext,
  name: string,
  { once: isOnce = false }: { readonly once?: boolean },
): Promise<void> {
  const holders = connect().holders(parseData(name, options.hex), options.limit);
  for (;;) {
    const next = await io.orInterrupted(holders.next());
    if (next === undefined && isOnce) throw new CommandEnd(EXIT_INTERRUPTED);
    if (next === undefined || next.done === true) break;
    const { value: holder } = next;
    if (isOnce && holder === undefined)
      throw new CommandFailure(ExitCode.NO, `the election ${name} has no leader`);
    await io.stdout.write(lineOf(holder, options));
    if (isOnce || io.stdout.isClosed) break;
  }
  await holders.return();
}

function lineOf(holder: KvHolder | undefined, { hex, output }: GlobalOptions): string {
  if (output !== "json") return `${holder === undefined ? "" : formatData(holder.value, hex)}\n`;
  const about =
    holder === undefined
      ? { ticket: null }
      : { ticket: holder.ticket, ...jsonData("value", holder.value, hex) };
  return `${JSON.stringify(about)}\n`;
}
