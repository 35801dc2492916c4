import { EntryKind, type LogIndex } from "../../../raft/index.ts";
import { XdrError } from "../../../xdr/index.ts";
import { PROCEDURES } from "../../protocol/procedures.ts";
import type { Log } from "../log/log.ts";
import { type Command, CommandDecoder } from "../state/command.ts";

const PIECE_BYTES = 1 << 20;

/**
 * Describes the log entries from `firstIndex` to the end, which a salvage leaves out. It counts their requests by
 * procedure and user, in the order of their first occurrence. It shows no keys or values.
 */
export async function describeLostEntries(log: Log, firstIndex: LogIndex): Promise<string> {
  const decoder = new CommandDecoder();
  const counts = new Map<string, number>();
  let index = firstIndex;
  while (index <= log.lastIndex)
    for (const run of await log.entriesFrom(index, log.lastIndex, PIECE_BYTES))
      for (; index <= run.lastIndex; index++) {
        const isCommand = run.kindAt(index) === EntryKind.COMMAND;
        const label = isCommand ? labelOf(() => decoder.decode(run, index)) : "internal";
        counts.set(label, (counts.get(label) ?? 0) + 1);
      }
  const range =
    firstIndex === log.lastIndex ? `entry ${firstIndex}` : `entries ${firstIndex} to ${log.lastIndex}`;
  return `${range} (${Array.from(counts, ([label, count]) => `${count} ${label}`).join(", ")})`;
}

function labelOf(decode: () => Command): string {
  try {
    const { name, user } = decode();
    const procedure = PROCEDURES[name].call.name;
    return user === "" ? procedure : `${procedure} by ${JSON.stringify(user)}`;
  } catch (error) {
    if (error instanceof XdrError) return "unreadable";
    throw error;
  }
}
