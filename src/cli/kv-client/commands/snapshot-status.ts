import { describeSystemError, errnoOf } from "../../../base/system-error.ts";
import { snapshotFileAt } from "../../../kv/server/file-on-disk.ts";
import { SnapshotFileError } from "../../../kv/snapshot-file/errors.ts";
import { SnapshotFileReader } from "../../../kv/snapshot-file/reader.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { type SnapshotSummary, summaryText } from "../output/snapshot-summary.ts";

export async function snapshotStatus({ io, options }: CommandContext, file: string): Promise<void> {
  await io.stdout.write(await summaryText(options.output, "good:", file, await summaryOf(file)));
}

/** Reads all of the file, and so checks it. */
async function summaryOf(path: string): Promise<SnapshotSummary> {
  try {
    const reader = await SnapshotFileReader.open(snapshotFileAt(path));
    for await (const _ of reader.pieces());
    const { about, tally, sizeBytes, hash } = reader;
    const { revision } = about;
    return { revision, keys: tally.keys, bytes: sizeBytes, hash: Buffer.from(hash).toString("hex") };
  } catch (error) {
    if (error instanceof SnapshotFileError)
      throw new CommandFailure(ExitCode.NO, error.message, "SNAPSHOT_DAMAGED");
    if (errnoOf(error) === undefined) throw error;
    throw new CommandFailure(ExitCode.USAGE, `${path} cannot be read: ${describeSystemError(error)}`);
  }
}
