/** The metric of a backup job, for the textfile collector of Prometheus's node exporter. */
import { readFile, stat } from "node:fs/promises";
import { resolve } from "node:path";
import { replaceFile } from "../../replace-file.ts";

const METRIC = "sundial_backup_timestamp_seconds";
const LABELLED_SERIES = new RegExp(`^${METRIC}\\{.*\\}`, "m");
/** The node exporter reads the metrics file as another user. */
const METRICS_MODE = 0o644;

/**
 * Writes the time of a backup. The label `directory` identifies the job, and does not change at a restore.
 * @returns a warning for the user, if the file had the metric of another job
 */
export async function writeMetric(path: string, directory: string, time: Date): Promise<string | undefined> {
  const series = `${METRIC}{directory="${escapeLabel(resolve(directory))}"}`;
  const text = `# HELP ${METRIC} Time of the last verified backup, in seconds since 1970.
# TYPE ${METRIC} gauge
${series} ${Math.floor(time.getTime() / 1_000)}
`;
  const replaced = await seriesIn(path);
  await replaceFile(path, (write) => write(Buffer.from(text)), METRICS_MODE);
  if (replaced === undefined || replaced === series) return undefined;
  return `warning: ${path} had the metric of another job, ${replaced}; give each job its own --metrics-file`;
}

async function seriesIn(path: string): Promise<string | undefined> {
  try {
    // Reading a pipe or a terminal could block.
    if (!(await stat(path)).isFile()) return undefined;
    return LABELLED_SERIES.exec(await readFile(path, "utf8"))?.[0];
  } catch {
    return undefined;
  }
}

/** Escapes a label's value for Prometheus's text format. */
function escapeLabel(value: string): string {
  return value.replace(/["\\]/g, "\\$&").replaceAll("\n", "\\n");
}
