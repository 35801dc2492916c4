import type { Command } from "commander";
import type { KvHolder } from "../../../kv/client/locks/holders.ts";
import { CommandEnd, CommandFailure, EXIT_INTERRUPTED, ExitCode } from "../../exit-codes.ts";
import { requireStoppableJobs } from "../../job/job-runner.ts";
import { atDashes, commandAfterDashes, typedWords } from "../arguments/dashes.ts";
import type { CommandContext, GlobalOptions } from "../command-context.ts";
import { formatData, jsonData, parseData } from "../data-text.ts";
import { requireOneCluster } from "../job/job-cluster.ts";
import { acquireLock, entryValue, type LockCommandOptions, removeLingeringEntry, runHeld } from "./lock.ts";

/** Campaigns in an election, and stays the leader until the user interrupts or the command after `--` exits. */
export async function elect(
  context: CommandContext,
  name: string,
  second: string | undefined,
  words: readonly string[],
  { ttl: ttlMs, value: option }: Pick<LockCommandOptions, "ttl" | "value">,
  command: Command,
): Promise<void> {
  const { valueText, toRun } = valueAndCommand(
    command,
    [name, ...(second === undefined ? [] : [second]), ...words],
    option,
  );
  const { io, options } = context;
  const value = entryValue(context, name, valueText);
  if (toRun.length > 0) {
    requireStoppableJobs();
    await requireOneCluster(context);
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

/**
 * Finds the optional value and the command among the arguments, which begin with the election's name.
 * @param option  the value of `--value`
 */
function valueAndCommand(
  command: Command,
  words: readonly string[],
  option: string | undefined,
): { readonly valueText: string | undefined; readonly toRun: readonly string[] } {
  const { keys, toRun } = atDashes(words, typedWords(command), false);
  // `--` also introduces a value that begins with a dash. A command then follows a second `--`.
  const isValueNext = option === undefined && (toRun[0]?.startsWith("-") || toRun[1] === "--");
  if (keys.length === 1 && !isValueNext) return { valueText: option, toRun };
  if (option !== undefined)
    throw new CommandFailure(
      ExitCode.USAGE,
      "give the value either as an argument or with --value, not both",
    );
  return { valueText: words[1], toRun: commandAfterDashes(command, words.slice(2)) };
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
