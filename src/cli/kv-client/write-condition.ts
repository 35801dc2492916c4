import type { KvWriteOptions } from "../../kv/client/arguments/call-options.ts";
import { KvConflictError } from "../../kv/client/errors.ts";
import { CommandFailure, ExitCode } from "../exit-codes.ts";
import { quoteData } from "./data-text.ts";

/**
 * Runs a write, as a compare-and-swap if `ifRevision` is set. A conflict becomes a `CommandFailure` that explains it.
 */
export async function withCondition<Result>(
  key: Uint8Array,
  isHex: boolean,
  ifRevision: number | undefined,
  write: (condition: KvWriteOptions) => Promise<Result>,
): Promise<Result> {
  try {
    return await write(ifRevision === undefined ? {} : { ifRevision });
  } catch (error) {
    if (!(error instanceof KvConflictError)) throw error;
    throw conflictFailure(quoteData(key, isHex), error.modRevision, ifRevision, error.code);
  }
}

export function conflictFailure(
  key: string,
  modRevision: number,
  ifRevision: number | undefined,
  code: KvConflictError["code"] = "CONFLICT",
): CommandFailure {
  return new CommandFailure(ExitCode.NO, conflictText(key, modRevision, ifRevision), code);
}

function conflictText(key: string, modRevision: number, ifRevision: number | undefined): string {
  if (modRevision === 0) return `nothing written: there is no key ${key}`;
  if (ifRevision === 0) return `nothing written: the key ${key} exists, at revision ${modRevision}`;
  return `nothing written: the key ${key} has revision ${modRevision}, not ${ifRevision}`;
}
