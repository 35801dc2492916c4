import { KvRefusedError } from "../../../kv/client/errors.ts";
import type { KvLogOptions } from "../../../kv/client/keys/revision-log.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { quoteData } from "../data-text.ts";
import { type GivenTime, type RevisionOrTime, timeText } from "./time-text.ts";

/** The options of a command that reads the store as it was at a revision or a time. */
export interface ReadingAt {
  readonly revision?: RevisionOrTime | undefined;
  readonly serializable?: boolean | undefined;
}

/** Options whose `revision` is no longer a time. */
export type Resolved<Options extends ReadingAt> = Omit<Options, "revision"> & { readonly revision?: number };

/** Replaces a time in the option `revision` with its revision. See `resolveRevision`. */
export async function resolveOptions<Options extends ReadingAt>(
  context: CommandContext,
  { revision, ...others }: Options,
): Promise<Resolved<Options>> {
  if (revision === undefined) return others;
  return { ...others, revision: await resolveRevision(context, revision, others as ReadingAt) };
}

/** Returns the revision that was current at the start of a period, and prints both on standard error. A revision is returned as it is. */
export async function resolveRevision(
  context: CommandContext,
  given: RevisionOrTime,
  reading: ReadingAt = {},
): Promise<number> {
  if (typeof given === "number") return given;
  const revision = await revisionAt(context, given, reading);
  await context.note(`${describeTime(given)}, when the store was at revision ${revision}`);
  return revision;
}

/** Returns the first revision at or after a time, and prints both. That revision may not exist yet. */
export async function resolveFirstRevision(context: CommandContext, given: RevisionOrTime): Promise<number> {
  if (typeof given === "number") return given;
  // Loaded on demand, because `get` imports this file.
  const { firstRevisionSince } = await import("../../../kv/client/keys/revision-search.ts");
  const revision = await firstRevisionSince(context.connect(), given.startMs, {
    acceptsOldestTime: true,
  }).catch(explainRefusal(given));
  await context.note(`${describeTime(given)}; the changes since then start at revision ${revision}`);
  return revision;
}

/**
 * Returns the option that ends a log with a period, and prints the revision that was current then. A time outside the
 * history is no error, because the log reports whether it is cut off.
 */
export async function resolveLogEnd(
  context: CommandContext,
  given: RevisionOrTime,
  reading: ReadingAt,
): Promise<Pick<KvLogOptions, "revision" | "until">> {
  if (typeof given === "number") return { revision: given };
  const end = `${nameOf(given)} ends at ${timeText(given.endMs)}`;
  try {
    const revision = await context.connect().revisionAt(given.endMs, { serializable: reading.serializable });
    await context.note(`${end}, when the store was at revision ${revision}`);
    return { revision };
  } catch (error) {
    if (!(error instanceof KvRefusedError)) throw error;
    if (error.code === "COMPACTED") {
      await context.note(`${end}, which is outside the recorded history`);
      return { until: given.endMs };
    }
    if (error.code !== "FUTURE_REVISION") throw refusalOf(end, error);
    await context.note(`${end}, so it includes the present`);
    return {};
  }
}

/** Returns the start of a sentence that gives the absolute form of a time. */
export function describeTime(given: GivenTime): string {
  return `${nameOf(given)} is ${timeText(given.startMs)}`;
}

function nameOf({ text, startMs }: GivenTime): string {
  return text === timeText(startMs) ? "the time" : quoteData(Buffer.from(text), false);
}

/** Returns an error handler that adds the absolute form of a time to the server's refusal of that time. */
export function explainRefusal(given: GivenTime): (error: unknown) => never {
  return (error) => {
    throw error instanceof KvRefusedError ? refusalOf(describeTime(given), error) : error;
  };
}

function refusalOf(subject: string, { message, code }: KvRefusedError): CommandFailure {
  return new CommandFailure(ExitCode.REFUSED, `${subject}: ${message}`, code);
}

/** @throws CommandFailure REFUSED if the time is in the future or before the history, or if no times are recorded */
function revisionAt(context: CommandContext, given: GivenTime, { serializable }: ReadingAt): Promise<number> {
  return context.connect().revisionAt(given.startMs, { serializable }).catch(explainRefusal(given));
}
