import { shortageOf } from "../../../../base/shortage.ts";
import { KvServerError } from "../../../platform/server-error.ts";
import { CheckpointError } from "../format/errors.ts";
import { exceedsQuota } from "./store-directory.ts";

/** What a checkpoint needs besides its data: copied pages, the free list, and some for others on the disk. */
export const SPARE_BYTES: number = 8 << 20;
/** A quota this close explains a failed write, because the log may have freed a segment since then. */
const QUOTA_MARGIN_BYTES = 64 << 20;

/** @throws CheckpointError `ENOSPC` if growing the file by `bytes` would leave the disk nearly full */
export function requireFreeSpace(path: string, bytes: number, freeBytes: number): void {
  const needed = bytes + SPARE_BYTES;
  if (freeBytes >= needed) return;
  throw new CheckpointError(
    "ENOSPC",
    `${path}: a checkpoint needs ${needed} bytes, but only ${freeBytes} are free`,
  );
}

/**
 * LMDB reports a full disk as an I/O error when the system wrote a part; the room that is left tells them
 * apart.
 */
export async function explainWriteFailure(
  error: unknown,
  path: string,
  freeBytes: () => Promise<number>,
): Promise<CheckpointError | KvServerError> {
  if (error instanceof KvServerError || error instanceof CheckpointError) return error;
  const cause: unknown = await Promise.resolve((error as { commitError?: unknown }).commitError).then(
    () => error,
    (reason: unknown) => reason,
  );
  const problem = `${path}: the checkpoint could not be written: ${(cause as Error).message}`;
  const isFull =
    shortageOf(cause) !== undefined ||
    (await freeBytes()) < SPARE_BYTES ||
    (await exceedsQuota(path, QUOTA_MARGIN_BYTES));
  return new CheckpointError(isFull ? "ENOSPC" : "EIO", problem, cause);
}
