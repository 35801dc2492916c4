import type { Command } from "commander";
import { KvRefusedError } from "../../../kv/client/errors.ts";
import type { KvBatch, KvWatchOptions } from "../../../kv/client/watches/watch.ts";
import { parsePosition } from "../../../kv/client/watches/watch-position.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import { atDashes, typedWords } from "../arguments/dashes.ts";
import type { CommandContext, GlobalOptions } from "../command-context.ts";
import { parseData } from "../data-text.ts";
import { debounced } from "../job/debounce.ts";
import { parseDocumentPrefix } from "../job/followed-document.ts";
import { requireOneCluster } from "../job/job-cluster.ts";
import { WatchRuns } from "../job/watch-runs.ts";
import { changeLines } from "../output/change-lines.ts";
import { resolveFirstRevision } from "../time/resolve.ts";
import type { RevisionOrTime } from "../time/time-text.ts";
import { watchDocument } from "./watch-document.ts";

export interface WatchOptions {
  /** Only `format` takes more than one. */
  readonly prefix?: readonly string[];
  readonly fallbackFile?: string;
  readonly withLocks?: boolean;
  readonly withoutLocks?: boolean;
  readonly from?: RevisionOrTime;
  readonly withState?: boolean;
  readonly after?: string;
  readonly marks?: boolean;
  readonly batch?: boolean;
  /** The quiet period that ends a burst of changes, in milliseconds. */
  readonly debounce?: number;
  readonly format?: "json";
}

/**
 * Prints changes, or runs a command for each.
 * @param words  a key or the bounds of a key range, optionally followed by the command and its arguments
 */
export async function watch(
  context: CommandContext,
  words: readonly string[],
  wanted: WatchOptions,
  typed: Command,
): Promise<void> {
  const { keys, toRun: command } = atDashes(words, typedWords(typed), wanted.prefix !== undefined);
  const { io, options } = context;
  const {
    prefix = [],
    fallbackFile,
    from,
    marks,
    debounce,
    format,
    batch: isBatched = debounce !== undefined,
    ...begin
  } = checked(wanted, command);
  const selected = parseKeys(keys, prefix[0], options.hex);
  if (command.length > 0) await requireOneCluster(context);
  if (format !== undefined) {
    const prefixes = prefix.map((text) => parseDocumentPrefix(text, options.hex));
    return watchDocument(context, command, { prefixes, fallbackFile, debounceMs: debounce });
  }
  const source = context.connect().watchBatches({
    ...selected,
    ...(from !== undefined && { from: await resolveFirstRevision(context, from) }),
    ...begin,
    ...options.limit,
  });
  const batches = debounce === undefined ? source : debounced(source, debounce);
  const runs =
    command.length === 0
      ? undefined
      : new WatchRuns(context, command, {
          isBatched,
          hasState:
            begin.after === undefined ? begin.withState === true : parsePosition(begin.after).isInState,
          followsState: begin.withState === true || debounce !== undefined,
        });
  let printed: string | undefined;
  try {
    if (runs !== undefined) return await runs.follow(batches);
    while (!io.stdout.isClosed) {
      const { value: batch } = (await io.orInterrupted(batches.next())) ?? {};
      if (batch === undefined) break;
      // The batch is printed with one write, so that a signal cannot end the output in the middle of a revision.
      await io.stdout.write(changeLines(batch.changes, options) + (marks ? markOf(batch, options) : ""));
      printed = batch.position;
    }
  } catch (error) {
    const position = runs?.position ?? printed;
    if (position !== undefined && !(error instanceof KvRefusedError || error instanceof CommandFailure))
      await context.note(`--after ${position} resumes where this watch ended`);
    throw error;
  } finally {
    runs?.close();
    await source.return();
  }
}

function checked(wanted: WatchOptions, command: readonly string[]): WatchOptions {
  const { from, after, withState, batch, debounce, marks, format, prefix, fallbackFile } = wanted;
  const refuse = (problem: string): never => {
    throw new CommandFailure(ExitCode.USAGE, problem);
  };
  if (from !== undefined && withState === true) refuse("give either --from or --with-state, not both");
  if (from !== undefined && after !== undefined) refuse("give either --from or --after, not both");
  if (batch === true && command.length === 0) refuse("--batch needs a command after --");
  if (debounce !== undefined && command.length === 0) refuse("--debounce needs a command after --");
  if (format !== undefined && (prefix === undefined || command.length === 0))
    refuse("--format needs --prefix, and a command after --; to print changes as JSON, use --output json");
  if (format === undefined && prefix !== undefined && prefix.length > 1)
    refuse("--prefix can be given more than once only with --format");
  if (format === undefined && fallbackFile !== undefined) refuse("--fallback-file needs --format");
  if (marks === true && command.length > 0)
    refuse("--marks cannot be used with a command; read the position from SUNDIAL_POSITION instead");
  try {
    if (after !== undefined) parsePosition(after);
  } catch (error) {
    refuse(`--${(error as Error).message}`);
  }
  return wanted;
}

function markOf({ kind, revision, position }: KvBatch, { output }: GlobalOptions): string {
  if (kind === "state") return "";
  const name = kind === "ready" ? kind : "end";
  return `${output === "json" ? JSON.stringify({ kind: name, revision, position }) : [name, revision, position].join("\t")}\n`;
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
  throw new CommandFailure(ExitCode.USAGE, "END must sort after START");
}
