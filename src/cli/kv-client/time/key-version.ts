import { KvError } from "../../../kv/client/errors.ts";
import { isNamedBy, oldestVersion } from "../../../kv/client/keys/oldest-version.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { type ReadingAt, resolveRevision } from "./resolve.ts";
import type { GivenTime, RevisionOrTime } from "./time-text.ts";

/**
 * Reads one key at a revision or time. `history` also lists a version whose own revision is compacted, so the revision or
 * time of that version is replaced with a later revision at which the key still had it.
 */
export async function readVersion<Result>(
  context: CommandContext,
  key: Uint8Array,
  { revision: given, serializable }: ReadingAt,
  read: (revision: number | undefined) => Promise<Result>,
): Promise<Result> {
  if (given === undefined) return read(undefined);
  try {
    const revision = await resolveRevision(context, given, { serializable });
    if (typeof given === "object") await warnOfSharedTime(context, key, given, serializable);
    return await read(revision);
  } catch (error) {
    if (!isCompacted(error)) throw error;
    const oldest = await oldestVersion(context.connect(), key, serializable);
    if (oldest === undefined) throw error;
    if (isNamedBy(oldest, given)) return read(oldest.readableAt);
    const advice = `the oldest version of this key that can be read has revision ${oldest.modRevision}`;
    throw new CommandFailure(ExitCode.REFUSED, `${error.message}; ${advice}`, "COMPACTED");
  }
}

/** Returns a revision at which one key can be read as it was at a revision or time. See `readVersion`. */
export async function resolveVersion(
  context: CommandContext,
  key: Uint8Array,
  given: RevisionOrTime,
): Promise<number> {
  // Revision 0 is the empty store, which has no versions.
  if (given === 0) return given;
  return readVersion(context, key, { revision: given }, async (revision) => {
    await context.connect().get(key, { revision });
    return revision!;
  });
}

/**
 * Resolves `--if-revision`. A time stands for the key's revision at that time, so the write succeeds only if the key has
 * not changed since.
 */
export async function resolveCondition(
  context: CommandContext,
  key: Uint8Array,
  given: RevisionOrTime | undefined,
): Promise<number | undefined> {
  if (typeof given !== "object") return given;
  const kv = context.connect();
  const pair = await readVersion(context, key, { revision: given }, (revision) => kv.get(key, { revision }));
  return pair?.modRevision ?? 0;
}

/** Warns if a typed millisecond is the time of several versions, because the user may have copied it from an earlier one. */
async function warnOfSharedTime(
  context: CommandContext,
  key: Uint8Array,
  { startMs, endMs, form }: GivenTime,
  serializable: boolean | undefined,
): Promise<void> {
  if (form === "age" || startMs !== endMs) return;
  const revisions: number[] = [];
  for await (const { entries } of context.connect().log({ key, since: startMs, until: endMs, serializable }))
    revisions.push(...entries.map(({ revision }) => revision));
  if (revisions.length < 2) return;
  await context.note(
    `warning: several versions of this key have that time, from revision ${revisions.at(-1)} to revision ${revisions[0]}; the time selects the last, so give a revision to select another`,
  );
}

function isCompacted(error: unknown): error is Error {
  if (error instanceof CommandFailure) return error.status === "COMPACTED";
  return error instanceof KvError && error.code === "COMPACTED";
}
