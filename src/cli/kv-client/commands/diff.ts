import { structuredPatch } from "diff";
import { keyAfter } from "../../../kv/client/arguments/key-value-bytes.ts";
import type { KvPair } from "../../../kv/client/keys/results.ts";
import type { KvSpanOptions } from "../../../kv/client/keys/transaction.ts";
import type { KvClient } from "../../../kv/client/kv-client.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { formatData, isPrintable, jsonData, keyNotFound, parseData } from "../data-text.ts";
import { paint, type Style } from "../output/paint.ts";

interface Difference {
  readonly key: Buffer;
  readonly before: KvPair | undefined;
  readonly after: KvPair | undefined;
}

type Line = readonly [style: Style | undefined, text: string];

/**
 * The most differing lines for which a minimal diff is computed, at quadratic cost. Beyond it, both values are shown in
 * full.
 */
const EDITS_MAX = 2_000;
const STYLES: Readonly<Record<string, Style>> = { "-": "red", "+": "green" };

export async function diff(
  { io: { stdout }, options: { hex, output }, connect }: CommandContext,
  keyText: string,
  given: number | undefined,
  to: number | undefined,
  { prefix = false }: { readonly prefix?: boolean },
): Promise<void> {
  if (prefix && given === undefined)
    throw new CommandFailure(
      ExitCode.USAGE,
      "diff --prefix needs the revision to compare with, as in: diff --prefix cfg/ 120",
    );
  const start = parseData(keyText, hex);
  const kv = connect();
  const from = given ?? (await beforeLastChange(kv, start, hex));
  const span = prefix ? { prefix: start } : { start, end: keyAfter(start) };
  for await (const difference of differences(kv, span, from, to)) {
    const lines: Line[] =
      output === "json" ? [[undefined, JSON.stringify(jsonOf(difference, hex))]] : unified(difference, hex);
    await stdout.write(lines.map(([style, text]) => `${paint(stdout, style, text)}\n`).join(""));
    if (stdout.isClosed) return;
  }
}

async function beforeLastChange(kv: KvClient, key: Uint8Array, isHex: boolean): Promise<number> {
  for await (const { changes } of kv.history(key, { limit: 1 }))
    if (changes[0] !== undefined) return changes[0].modRevision - 1;
  throw keyNotFound([key], isHex);
}

/** Yields each key in `span` whose value differs between the revisions `from` and `to`. */
async function* differences(
  kv: KvClient,
  span: KvSpanOptions,
  from: number,
  to: number | undefined,
): AsyncGenerator<Difference> {
  const olds = from === 0 ? undefined : kv.scan({ ...span, revision: from });
  const news = kv.scan({ ...span, revision: to ?? 0 });
  const next = async (pairs: typeof olds): Promise<KvPair | undefined> =>
    (await pairs?.next())?.value ?? undefined;
  let old = await next(olds);
  let now = await next(news);
  while (old !== undefined || now !== undefined) {
    const order = old === undefined ? 1 : now === undefined ? -1 : Buffer.compare(old.key, now.key);
    const before = order <= 0 ? old : undefined;
    const after = order >= 0 ? now : undefined;
    if (order !== 0 || !old!.value.equals(now!.value)) yield { key: (before ?? after)!.key, before, after };
    if (order <= 0) old = await next(olds);
    if (order >= 0) now = await next(news);
  }
}

function jsonOf({ key, before, after }: Difference, isHex: boolean): object {
  const side = (pair: KvPair | undefined): object | null =>
    pair === undefined ? null : { ...jsonData("value", pair.value, isHex), modRevision: pair.modRevision };
  return { ...jsonData("key", key, isHex), before: side(before), after: side(after) };
}

function unified({ key, before, after }: Difference, isHex: boolean): Line[] {
  const name = (pair: KvPair | undefined): string =>
    `${formatData(key, isHex)}\t${pair === undefined ? "(no such key)" : `(revision ${pair.modRevision})`}`;
  const old = linesOf(before, isHex);
  const now = linesOf(after, isHex);
  const text = (lines: readonly string[]): string => lines.map((line) => `${line}\n`).join("");
  const whole = { oldStart: 1, oldLines: old.length, newStart: 1, newLines: now.length };
  const hunks = structuredPatch("", "", text(old), text(now), "", "", {
    context: 3,
    maxEditLength: EDITS_MAX,
  })?.hunks ?? [{ ...whole, lines: [...old.map((line) => `-${line}`), ...now.map((line) => `+${line}`)] }];
  const span = (start: number, count: number): string => `${count === 0 ? start - 1 : start},${count}`;
  return [
    ["bold", `--- ${name(before)}`],
    ["bold", `+++ ${name(after)}`],
    ...hunks.flatMap(({ oldStart, oldLines, newStart, newLines, lines }): Line[] => [
      ["cyan", `@@ -${span(oldStart, oldLines)} +${span(newStart, newLines)} @@`],
      ...lines.map((line): Line => [STYLES[line[0]!], line]),
    ]),
  ];
}

/** Splits a value into lines, and escapes it if it is not plain text. A final newline gives an empty last line. */
function linesOf(pair: KvPair | undefined, isHex: boolean): string[] {
  if (pair === undefined) return [];
  if (isHex) return [formatData(pair.value, true)];
  if (isPrintable(pair.value)) return pair.value.toString().split("\n");
  const lines = pair.value.toString("latin1").split("\n");
  return lines.map((line) => formatData(Buffer.from(line, "latin1"), false));
}
