import type { KvChange, KvWatchOptions } from "../../../kv/client/watch.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import { runForChange } from "../change-command.ts";
import type { CommandContext, GlobalOptions } from "../command-context.ts";
import { formatData, jsonData, parseData } from "../data-text.ts";
import { pairJson } from "../pair-views.ts";

export interface WatchOptions {
  readonly prefix?: string;
  readonly from?: number;
  readonly withState?: boolean;
}

/**
 * @param keys  one, or where to begin and where to stop
 * @param command  what to run for each change, with its arguments; empty: changes are printed
 */
export async function watch(
  context: CommandContext,
  keys: readonly string[],
  command: readonly string[],
  { prefix, from, withState }: WatchOptions,
): Promise<void> {
  const { io, options } = context;
  if (from !== undefined && withState === true)
    throw new CommandFailure(ExitCode.USAGE, "give either --from or --with-state, not both");
  const begin = { ...(from !== undefined && { from }), ...(withState !== undefined && { withState }) };
  const changes = context.connect().watch({ ...parseKeys(keys, prefix, options.hex), ...begin });
  let last: KvChange | undefined;
  try {
    for (;;) {
      const next = await io.orInterrupted(changes.next());
      if (next === undefined || next.done === true) break;
      last = next.value;
      if (command.length === 0) await io.stdout.write(lineOf(last, options));
      else if (!(await runForChange(io, command, last))) break;
    }
  } catch (error) {
    if (last !== undefined && last.kind !== "state" && !(error instanceof CommandFailure))
      await context.note(`--from ${last.modRevision + 1} resumes where this watch ended`);
    throw error;
  }
  await changes.return();
}

function parseKeys(
  keys: readonly string[],
  prefix: string | undefined,
  hex: boolean,
): Pick<KvWatchOptions, "key" | "start" | "end" | "prefix"> {
  const [first, second] = keys;
  if (keys.length > 2 || (prefix !== undefined && first !== undefined))
    throw new CommandFailure(ExitCode.USAGE, "give either KEY, START and END, or --prefix");
  if (prefix !== undefined) return { prefix: parseData(prefix, hex) };
  if (first === undefined) return {};
  if (second === undefined) return { key: parseData(first, hex) };
  const span = { start: parseData(first, hex), end: parseData(second, hex) };
  if (Buffer.compare(span.start, span.end) < 0) return span;
  throw new CommandFailure(ExitCode.USAGE, "END has to come after START");
}

/** A watch has no end at which a table could be drawn, so `--output table` prints lines, too. */
function lineOf(change: KvChange, { hex, output }: GlobalOptions): string {
  const { kind, key, value, modRevision } = change;
  if (output === "json") {
    const about = kind === "delete" ? { ...jsonData("key", key, hex), modRevision } : pairJson(change, hex);
    return `${JSON.stringify({ kind, ...about })}\n`;
  }
  const cells = [
    kind,
    modRevision,
    formatData(key, hex),
    ...(kind === "delete" ? [] : [formatData(value, hex)]),
  ];
  return `${cells.join("\t")}\n`;
}
