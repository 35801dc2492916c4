import { shortageOf } from "../../../../base/shortage.ts";
import { KvServerError } from "../../../platform/server-error.ts";
import { CHECKPOINT_SPARE_BYTES } from "../../policy.ts";
import { CheckpointError } from "../format/errors.ts";
import { exceedsQuota } from "./store-directory.ts";

/** A failed write is blamed on the disk quota if less than this remains. The log may have freed a segment meanwhile. */
const QUOTA_MARGIN_BYTES = 64 << 20;

/** @throws CheckpointError `ENOSPC` if growing the file by `bytes` would leave the disk nearly full */
export function requireFreeSpace(
  path: string,
  bytes: number,
  freeBytes: number,
  spareBytes: number = CHECKPOINT_SPARE_BYTES,
): void {
  const needed = bytes + spareBytes;
  if (freeBytes >= needed) return;
  throw new CheckpointError(
    "ENOSPC",
    `${path}: a checkpoint needs ${needed} bytes, but only ${freeBytes} are free`,
  );
}

/**
 * Converts an LMDB write failure to a CheckpointError. LMDB reports a partial write to a full disk as an I/O error, so
 * the remaining free space decides between `ENOSPC` and `EIO`.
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
    (await freeBytes()) < CHECKPOINT_SPARE_BYTES ||
    (await exceedsQuota(path, QUOTA_MARGIN_BYTES));
  return new CheckpointError(isFull ? "ENOSPC" : "EIO", problem, cause);
}
