import type { Command } from "commander";
import { shellCommand } from "../../../base/shell-command.ts";
import type { KvLogEntry } from "../../../kv/client/keys/revision-log.ts";
import { findRevision, MISMATCHES } from "../../../kv/client/keys/revision-search.ts";
import type { KeySelection } from "../../../kv/client/keys/selected-log.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import { typedGlobalWords, typedWords } from "../arguments/dashes.ts";
import type { CommandContext } from "../command-context.ts";
import { quoteData } from "../data-text.ts";
import { explainRefusal } from "./resolve.ts";
import { stampCells } from "./stamp-views.ts";
import { type GivenTime, timeText } from "./time-text.ts";

/** The selected keys, and the key or prefix that the user typed for them. */
interface TypedSelection extends KeySelection {
  readonly keyText: string | undefined;
  readonly prefix: string | undefined;
}

/**
 * Returns the only revision of the selected keys in the period that `--undo` names.
 * @throws CommandFailure if there is no such revision, after listing the candidates on standard error
 */
export async function revisionToUndo(
  context: CommandContext,
  command: Command,
  selection: TypedSelection,
  given: GivenTime,
): Promise<number> {
  const found = await findRevision(context.connect(), selection, given).catch(explainRefusal(given));
  if (found.mismatch === undefined) {
    await context.note(`that time names ${describeEntry(found.entry)}`);
    return found.entry.revision;
  }
  for (const entry of found.candidates) {
    const undo = commandLine(context, wordsToUndo(command, given, entry.revision));
    await context.note(`${describeChanges(entry, context.options.hex)} in ${describeEntry(entry)}: ${undo}`);
  }
  if (found.hasMore)
    await context.note(`only the ${found.candidates.length} newest revisions of that period are listed`);
  const { startMs, endMs } = given;
  const period =
    startMs === endMs ? `at ${timeText(startMs)}` : `from ${timeText(startMs)} to ${timeText(endMs)}`;
  const log = wordsToList(command, selection, found.mismatch === "CONFLICT" ? given : undefined);
  const advice =
    found.candidates.length > 0
      ? `; choose one of the revisions above, or list them all with: ${commandLine(context, log)}`
      : "";
  throw new CommandFailure(
    found.mismatch === "COMPACTED" ? ExitCode.REFUSED : ExitCode.NO,
    `nothing written: ${MISMATCHES[found.mismatch]} ${period}${advice}`,
    found.mismatch,
  );
}

function describeEntry(entry: KvLogEntry): string {
  const [time, author] = stampCells(entry);
  return `revision ${entry.revision}, at ${time} by ${author}`;
}

function describeChanges({ changes }: KvLogEntry, isHex: boolean): string {
  const { kind, key } = changes[0]!;
  const others = changes.length > 1 ? ` and ${changes.length - 1} more` : "";
  return `${kind} ${quoteData(key, isHex)}${others}`;
}

/** Returns the user's own command line with a revision in place of the time, so that it selects the same cluster and keys. */
function wordsToUndo(command: Command, { text }: GivenTime, revision: number): string[] {
  return typedWords(command).map((word, at, all) => {
    if (word === `--undo=${text}`) return `--undo=${revision}`;
    return word === text && all[at - 1] === "--undo" ? String(revision) : word;
  });
}

/** Returns the `log` command for the same cluster and the same key or prefix. */
function wordsToList(
  command: Command,
  { keyText, prefix }: TypedSelection,
  period: GivenTime | undefined,
): string[] {
  const words = [...typedGlobalWords(command), "log"];
  if (prefix !== undefined) words.push(`--prefix=${prefix}`);
  if (period !== undefined)
    words.push(`--since=${timeText(period.startMs)}`, `--until=${timeText(period.endMs)}`);
  if (keyText?.startsWith("-")) words.push("--");
  if (keyText !== undefined) words.push(keyText);
  return words;
}

function commandLine({ session }: CommandContext, words: readonly string[]): string {
  const line = shellCommand(words);
  // A line of `kv_client shell` does not name the cluster, so it must be entered there again.
  return session === undefined ? `kv_client ${line}` : line;
}
