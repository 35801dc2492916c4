import { isUtf8 } from "node:buffer";
import type { Command } from "commander";
import { KvRefusedError } from "../../../kv/client/errors.ts";
import { changeJson } from "../../../kv/client/keys/json-views.ts";
import type { KvBatch, KvChange, KvWatchOptions } from "../../../kv/client/watches/watch.ts";
import { parsePosition } from "../../../kv/client/watches/watch-position.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import { atDashes, typedWords } from "../arguments/dashes.ts";
import type { CommandContext, GlobalOptions } from "../command-context.ts";
import { formatData, parseData, quoteData } from "../data-text.ts";
import { debounced } from "../job/debounce.ts";
import { type JobOptions, JobRunner } from "../job/job-runner.ts";
import { resolveFirstRevision } from "../time/resolve.ts";
import type { RevisionOrTime } from "../time/time-text.ts";

/** The largest value passed in an environment variable. Linux allows 128 KiB with the name; base64 adds a third. */
const VARIABLE_MAX_BYTES = 1 << 16;

export interface WatchOptions {
  readonly prefix?: string;
  readonly withLocks?: boolean;
  readonly withoutLocks?: boolean;
  readonly from?: RevisionOrTime;
  readonly withState?: boolean;
  readonly after?: string;
  readonly marks?: boolean;
  readonly batch?: boolean;
  /** The quiet period that ends a burst of changes, in milliseconds. */
  readonly debounce?: number;
}

/** One run of the command. */
interface Run extends JobOptions {
  /** Describes the change that triggered the run, for error messages. */
  readonly what: string;
  readonly position: string;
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
    prefix,
    from,
    marks,
    debounce,
    batch: isBatched = debounce !== undefined,
    ...begin
  } = checked(wanted, command);
  const source = context.connect().watchBatches({
    ...parseKeys(keys, prefix, options.hex),
    ...(from !== undefined && { from: await resolveFirstRevision(context, from) }),
    ...begin,
    ...options.limit,
  });
  const batches = debounce === undefined ? source : debounced(source, debounce);
  const runner = command.length === 0 ? undefined : new JobRunner(context, command);
  const runsOf = isBatched ? runsOfBatches(wanted, options) : runsOfChanges;
  let position: string | undefined;
  try {
    while (!io.stdout.isClosed) {
      const { value: batch } = (await io.orInterrupted(batches.next())) ?? {};
      if (batch === undefined) break;
      // The batch is printed with one write, so that a signal cannot end the output in the middle of a revision.
      if (runner === undefined)
        await io.stdout.write(linesOf(batch, options) + (marks ? markOf(batch, options) : ""));
      for (const run of runner === undefined ? [] : runsOf(batch)) {
        const { code, how, wasInterrupted } = await runner!.run({
          ...run,
          env: { ...run.env, SUNDIAL_POSITION: run.position },
        });
        if (wasInterrupted) return;
        if (code !== 0)
          throw new CommandFailure(
            ExitCode.NO,
            `the command for ${run.what} ended with ${how}`,
            "COMMAND_FAILED",
          );
        position = run.position;
      }
      if (batch.kind !== "state" || !isBatched) position = batch.position;
    }
  } catch (error) {
    if (position !== undefined && !(error instanceof KvRefusedError || error instanceof CommandFailure))
      await context.note(`--after ${position} resumes where this watch ended`);
    throw error;
  } finally {
    runner?.close();
    await source.return();
  }
}

function checked(wanted: WatchOptions, command: readonly string[]): WatchOptions {
  const { from, after, withState, batch, debounce, marks } = wanted;
  const refuse = (problem: string): never => {
    throw new CommandFailure(ExitCode.USAGE, problem);
  };
  if (from !== undefined && withState === true) refuse("give either --from or --with-state, not both");
  if (from !== undefined && after !== undefined) refuse("give either --from or --after, not both");
  if (batch === true && command.length === 0) refuse("--batch needs a command after --");
  if (debounce !== undefined && command.length === 0) refuse("--debounce needs a command after --");
  if (marks === true && command.length > 0)
    refuse("--marks cannot be used with a command; read the position from SUNDIAL_POSITION instead");
  try {
    if (after !== undefined) parsePosition(after);
  } catch (error) {
    refuse(`--${(error as Error).message}`);
  }
  return wanted;
}

function runsOfChanges({ changes }: KvBatch): Run[] {
  return changes.map((change) => ({
    env: variablesOf(change),
    input: change.value,
    what: `${quoteData(change.key, false)} at revision ${change.modRevision}`,
    position: change.position,
  }));
}

/**
 * Returns a function that maps a watch batch to at most one run of the command, for `--batch`. The pages of the initial
 * state are buffered, and passed to a single run.
 */
function runsOfBatches(
  { withState, after }: WatchOptions,
  options: GlobalOptions,
): (batch: KvBatch) => Run[] {
  const hasState = after === undefined ? withState === true : parsePosition(after).isInState;
  const state: Buffer[] = [];
  return (batch) => {
    const { kind, revision, position } = batch;
    if (kind === "state") state.push(Buffer.from(linesOf(batch, options)));
    const isState = kind === "ready" && hasState;
    if (!isState && kind !== "changes") return [];
    const env = { SUNDIAL_KIND: isState ? "state" : kind, SUNDIAL_REVISION: String(revision) };
    const input = isState ? Buffer.concat(state.splice(0)) : linesOf(batch, options);
    return [{ env, input, what: `revision ${revision}`, position }];
  };
}

function linesOf({ changes }: KvBatch, options: GlobalOptions): string {
  return changes.map((change) => lineOf(change, options)).join("");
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

/**
 * Formats a change as one line. A watch has no end at which a table could be drawn, so `--output table` prints lines,
 * too.
 */
function lineOf(change: KvChange, { hex, output }: GlobalOptions): string {
  const { kind, key, value, modRevision } = change;
  if (output === "json") return `${JSON.stringify(changeJson(change, { hex }))}\n`;
  const cells = [
    kind,
    modRevision,
    formatData(key, hex),
    ...(kind === "delete" ? [] : [formatData(value, hex)]),
  ];
  return `${cells.join("\t")}\n`;
}

/** Returns the environment variables that describe a change to the command that `watch` runs. */
function variablesOf({ kind, key, value, modRevision }: KvChange): Record<string, string | undefined> {
  return {
    SUNDIAL_KIND: kind,
    SUNDIAL_REVISION: String(modRevision),
    SUNDIAL_KEY: textOf(key),
    SUNDIAL_KEY_BASE64: key.toString("base64"),
    SUNDIAL_VALUE: kind === "delete" ? undefined : textOf(value),
    SUNDIAL_VALUE_BASE64:
      kind === "delete" || value.length > VARIABLE_MAX_BYTES ? undefined : value.toString("base64"),
  };
}

/** Returns the bytes as text, or undefined if an environment variable cannot hold them unchanged. */
function textOf(bytes: Buffer): string | undefined {
  return bytes.length <= VARIABLE_MAX_BYTES && isUtf8(bytes) && !bytes.includes(0)
    ? bytes.toString()
    : undefined;
}
