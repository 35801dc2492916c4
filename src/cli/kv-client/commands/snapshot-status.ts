import { describeSystemError, errnoOf } from "../../../base/system-error.ts";
import { snapshotFileAt } from "../../../kv/native/process/file-on-disk.ts";
import { SnapshotFileError } from "../../../kv/native/snapshot-file/errors.ts";
import { SnapshotFileReader } from "../../../kv/native/snapshot-file/reader.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { type OutputFormat, render } from "../output/output-format.ts";
import { type SnapshotSummary, summaryText } from "../output/snapshot-summary.ts";

export interface SnapshotStatusOptions {
  readonly logPosition?: boolean;
}

export async function snapshotStatus(
  context: CommandContext,
  file: string,
  { logPosition }: SnapshotStatusOptions,
): Promise<void> {
  const { output } = context.options;
  const reader = await verified(file);
  const text = logPosition
    ? positionText(output, reader)
    : summaryText(output, "good:", file, summaryOf(reader));
  await context.io.stdout.write(await text);
}

function summaryOf({ about, tally, sizeBytes, hash }: SnapshotFileReader): SnapshotSummary {
  return {
    revision: about.revision,
    keys: tally.keys,
    bytes: sizeBytes,
    hash: Buffer.from(hash).toString("hex"),
  };
}

function positionText(format: OutputFormat, { about }: SnapshotFileReader): Promise<string> {
  const { cluster, appliedTerm: term, appliedIndex: index } = about;
  return render(format, {
    simple: () => `backup of cluster ${cluster}\nlast log entry: term ${term}, index ${index}\n`,
    json: () => ({ cluster, term, index }),
    table: () => ({ titles: ["CLUSTER", ">TERM", ">INDEX"], rows: [[cluster, term, index].map(String)] }),
  });
}

/** Opens a snapshot file, and verifies it by reading it to the end. */
async function verified(path: string): Promise<SnapshotFileReader> {
  try {
    const reader = await SnapshotFileReader.open(snapshotFileAt(path));
    for await (const _ of reader.pieces());
    return reader;
  } catch (error) {
    if (error instanceof SnapshotFileError)
      throw new CommandFailure(ExitCode.NO, error.message, "SNAPSHOT_DAMAGED");
    if (errnoOf(error) === undefined) throw error;
    throw new CommandFailure(ExitCode.USAGE, `${path} cannot be read: ${describeSystemError(error)}`);
  }
}
