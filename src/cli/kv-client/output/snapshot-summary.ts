import type { OutputFormat } from "../command-context.ts";
import { render } from "./output-format.ts";

/** What is in a snapshot file. */
export interface SnapshotSummary {
  /**
   * The revision of the store. The next write to a cluster that starts from the file gets the following
   * revision.
   */
  readonly revision: number;
  readonly keys: number;
  readonly bytes: number;
  /** SHA-256, the last 32 bytes of the file, in hex: the same only for the same file. */
  readonly hash: string;
}

/**
 * Formats the summary of a snapshot file.
 * @param verb  the first word of the plain-text output, such as "saved"
 */
export function summaryText(
  format: OutputFormat,
  verb: string,
  file: string,
  summary: SnapshotSummary,
): Promise<string> {
  const { revision, keys, bytes, hash } = summary;
  return render(format, {
    simple: () =>
      `${verb} ${file}: revision ${revision}, ${keys} ${keys === 1 ? "key" : "keys"}, ${bytes} bytes, hash ${hash}\n`,
    json: () => ({ file, ...summary }),
    table: () => ({
      titles: ["FILE", ">REVISION", ">KEYS", ">BYTES", "HASH"],
      rows: [[file, String(revision), String(keys), String(bytes), hash]],
    }),
  });
}
