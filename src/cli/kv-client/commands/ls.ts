import type { KvKeyEntry } from "../../../kv/client/results.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { formatData, jsonData, parseData } from "../data-text.ts";
import { type Page, pageJson } from "../page-json.ts";

export interface LsOptions {
  readonly separator?: string;
  readonly recursive?: boolean;
  readonly reverse?: boolean;
  readonly limit?: number;
  readonly revision?: number;
  readonly serializable?: boolean;
}

export async function ls(
  context: CommandContext,
  prefix: string | undefined,
  options: LsOptions,
): Promise<void> {
  const { stdout } = context.io;
  const { hex, output } = context.options;
  const text = ({ key }: KvKeyEntry): string => formatData(key, hex);
  const pages = keyPages(context, prefix, options);
  if (output === "json") {
    const json = ({ key, isLevel }: KvKeyEntry): Record<string, string> =>
      jsonData(isLevel ? "level" : "key", key, hex);
    for await (const piece of pageJson("keys", pages, json)) await stdout.write(piece);
  } else if (output === "table") {
    const rows: string[][] = [];
    for await (const { items } of pages) for (const item of items) rows.push([text(item)]);
    const { renderTable } = await import("../table.ts");
    await stdout.write(renderTable({ titles: ["KEY"], rows }));
  } else {
    for await (const { items } of pages) await stdout.write(items.map((item) => `${text(item)}\n`).join(""));
  }
}

/**
 * The keys as they arrive, all from one revision. If that revision is compacted meanwhile, a note says so.
 */
async function* keyPages(
  context: CommandContext,
  prefix: string | undefined,
  { separator = "/", recursive = false, ...reading }: LsOptions,
): AsyncGenerator<Page<KvKeyEntry>> {
  const { hex } = context.options;
  const byte = separator === "/" ? Buffer.from("/") : parseData(separator, hex);
  if (byte.length !== 1) throw new CommandFailure(ExitCode.USAGE, "--separator: must be one byte, such as :");
  const pages = context.connect().list({
    ...reading,
    ...(prefix !== undefined && { prefix: parseData(prefix, hex) }),
    ...(!recursive && { separator: byte }),
    acrossCompaction: reading.revision === undefined,
  });
  let before: number | undefined;
  for await (const { entries, more, revision } of pages) {
    if (before !== undefined && revision !== before) {
      const gone = `revision ${before} was compacted meanwhile`;
      await context.note(`${gone}: the keys that follow are as of revision ${revision}`);
    }
    before = revision;
    yield { items: entries, more, revision };
  }
}
