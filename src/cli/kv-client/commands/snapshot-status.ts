import { type Compatibility, compatibilityText, oldestReleaseFor } from "../../../kv/protocol/releases.ts";
import type { SnapshotFileReader } from "../../../kv/snapshot-file/reader.ts";
import { backupAt, verified } from "../backup/backup-file.ts";
import type { CommandContext, OutputFormat } from "../command-context.ts";
import { render } from "../output/output-format.ts";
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
  const backup = backupAt(context.io, file);
  const reader = await verified(backup);
  const { featureLevel } = reader.tally;
  const compatibility: Compatibility = { featureLevel, oldestRelease: oldestReleaseFor(featureLevel) };
  const text = logPosition
    ? positionText(output, reader)
    : summaryText(output, "good:", backup.path, { ...summaryOf(reader), ...compatibility });
  await context.io.stdout.write(await text);
  // Scripts read the released line, so this one goes to standard error.
  if (output !== "json") await context.note(`the ${compatibilityText(compatibility)}`);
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
