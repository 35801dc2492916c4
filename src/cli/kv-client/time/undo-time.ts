import type { Command } from "commander";
import type { KvLogEntry } from "../../../kv/client/keys/revision-log.ts";
import { findRevision, type KeySelection, MISMATCHES } from "../../../kv/client/keys/revision-search.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import { typedWords } from "../arguments/dashes.ts";
import type { CommandContext } from "../command-context.ts";
import { explainRefusal } from "./resolve.ts";
import { stampCells } from "./stamp-views.ts";
import { type GivenTime, timeText } from "./time-text.ts";

/**
 * Returns the only revision of the selected keys in the period that `--undo` names.
 * @throws CommandFailure if there is no such revision, after listing the candidates on standard error
 */
export async function revisionToUndo(
  context: CommandContext,
  command: Command,
  selection: KeySelection,
  given: GivenTime,
): Promise<number> {
  const found = await findRevision(context.connect(), selection, given).catch(explainRefusal(given));
  if (found.mismatch === undefined) {
    await context.note(`that time names ${describeEntry(found.entry)}`);
    return found.entry.revision;
  }
  for (const entry of found.candidates)
    await context.note(`${describeEntry(entry)}: ${commandToUndo(context, command, given, entry.revision)}`);
  const { startMs, endMs } = given;
  const period =
    startMs === endMs ? `at ${timeText(startMs)}` : `from ${timeText(startMs)} to ${timeText(endMs)}`;
  const advice =
    found.candidates.length > 0 ? "; choose one of the revisions above, or see kv_client log" : "";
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

/** Returns the user's own command line with a revision in place of the time, so that it selects the same cluster and keys. */
function commandToUndo(
  { session }: CommandContext,
  command: Command,
  { text }: GivenTime,
  revision: number,
): string {
  const words = typedWords(command).map((word, at, all) => {
    if (word === `--undo=${text}`) return `--undo=${revision}`;
    return word === text && all[at - 1] === "--undo" ? String(revision) : word;
  });
  const line = words.map(shellWord).join(" ");
  // A line of `kv_client shell` does not name the cluster, so it must be entered there again.
  return session === undefined ? `kv_client ${line}` : line;
}

function shellWord(word: string): string {
  return /^[\w@%+=:,./-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`;
}
