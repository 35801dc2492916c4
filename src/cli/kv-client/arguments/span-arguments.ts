import type { KvRangeOptions } from "../../../kv/client/arguments/call-options.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { parseData } from "../data-text.ts";

/**
 * Parses START and END, or `--prefix`, into a key range, and prints a note if END does not sort after START. Rejects
 * with a `CommandFailure` (USAGE) if the arguments are invalid.
 */
export async function parseSpan(
  { note, options: { hex: isHex } }: CommandContext,
  start: string | undefined,
  end: string | undefined,
  prefix: string | undefined,
): Promise<Pick<KvRangeOptions, "start" | "end" | "prefix">> {
  if (prefix !== undefined && start !== undefined) {
    throw new CommandFailure(ExitCode.USAGE, "give either START and END or --prefix, not both");
  }
  if (prefix !== undefined) return { prefix: parseData(prefix, isHex) };
  if (start === undefined) return {};
  const first = parseData(start, isHex);
  if (end === undefined) return { start: first };
  const last = parseData(end, isHex);
  if (last.length > 0 && Buffer.compare(first, last) >= 0)
    await note("the range is empty: END must sort after START");
  return { start: first, end: last };
}
