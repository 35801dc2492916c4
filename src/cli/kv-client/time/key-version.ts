import { KvError } from "../../../kv/client/errors.ts";
import { isNamedBy, oldestVersion } from "../../../kv/client/keys/oldest-version.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { type ReadingAt, resolveRevision } from "./resolve.ts";
import type { RevisionOrTime } from "./time-text.ts";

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
    return await read(await resolveRevision(context, given, { serializable }));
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

function isCompacted(error: unknown): error is Error {
  if (error instanceof CommandFailure) return error.status === "COMPACTED";
  return error instanceof KvError && error.code === "COMPACTED";
}
