import { Findings } from "../../../kv/bulk/base/findings.ts";
import { isInRanges } from "../../../kv/bulk/base/key-prefix.ts";
import { Exclusions } from "../../../kv/bulk/reading/exclusions.ts";
import type { KvRangeOptions } from "../../../kv/client/arguments/call-options.ts";
import { keyAfter } from "../../../kv/client/arguments/key-value-bytes.ts";
import type { KvPair } from "../../../kv/client/keys/results.ts";
import type { KvClient } from "../../../kv/client/kv-client.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import { printFindings } from "../bulk/findings-text.ts";
import type { ExcludeOptions } from "../bulk/summary.ts";
import type { CommandContext } from "../command-context.ts";
import { keyNotFound, parseData, quoteData } from "../data-text.ts";
import { ChangedMarks } from "../output/changed-marks.ts";
import { type Difference, differenceJson, unifiedDiff } from "../output/unified-diff.ts";
import { resolveVersion } from "../time/key-version.ts";
import { resolveRevision } from "../time/resolve.ts";
import type { RevisionOrTime } from "../time/time-text.ts";

export interface DiffOptions extends ExcludeOptions {
  readonly prefix?: boolean;
  readonly at?: RevisionOrTime;
  readonly withLocks?: boolean;
  readonly withoutLocks?: boolean;
}

export async function diff(
  context: CommandContext,
  keyText: string,
  older: RevisionOrTime | undefined,
  newer: RevisionOrTime | undefined,
  {
    prefix = false,
    at,
    exclude,
    excludeOptional,
    withoutLocks,
    withLocks = !prefix && !withoutLocks,
  }: DiffOptions,
): Promise<void> {
  const { stdout } = context.io;
  const { hex, output } = context.options;
  if (at !== undefined && older !== undefined)
    throw new CommandFailure(ExitCode.USAGE, "give either --at or FROM and TO, not both");
  const given = at ?? older;
  if (prefix && given === undefined)
    throw new CommandFailure(
      ExitCode.USAGE,
      "diff --prefix needs the revision or time to compare with, as in: diff --prefix cfg/ --at 1h",
    );
  const start = parseData(keyText, hex);
  const kv = context.connect();
  const resolve = (point: RevisionOrTime): Promise<number> =>
    prefix ? resolveRevision(context, point) : resolveVersion(context, start, point);
  const from = given === undefined ? await beforeLastChange(kv, start, hex) : await resolve(given);
  const to = newer === undefined ? undefined : await resolve(newer);
  const span = prefix ? { prefix: start } : { start, end: keyAfter(start) };
  const exclusions = new Exclusions(exclude, excludeOptional);
  const ranges = (await exclusions.rangesToRead(kv, span)).map((range) => ({ ...range, withLocks }));
  let hasKeys = false;
  const marks = new ChangedMarks();
  const print = async (plain: Difference): Promise<void> => {
    const difference = marks.describe(plain);
    if (exclusions.has(difference.key) || isUnchanged(difference)) return;
    await stdout.write(
      output === "json"
        ? `${JSON.stringify(differenceJson(difference, hex))}\n`
        : unifiedDiff(stdout, difference, hex),
    );
  };
  for await (const difference of versions(kv, ranges, from, to)) {
    hasKeys = true;
    if (!prefix || exclusions.has(difference.key) || !marks.take(difference)) await print(difference);
    if (stdout.isClosed) return;
  }
  // A key that precedes its marks may have changed only its type.
  const keys = from === 0 ? [] : marks.undescribed.filter((key) => isInRanges(ranges, key));
  const [olds, news] = await Promise.all([from, to].map((revision) => kv.getMany(keys, { revision })));
  for (const [at, key] of keys.entries()) {
    const difference = { key, before: olds![at], after: news![at] };
    if (isUnchanged(difference)) await print(difference);
  }
  const findings = new Findings();
  exclusions.reportUnmatched(findings);
  await printFindings(context, findings.all);
  if (!hasKeys && !prefix)
    await context.note(
      `the key ${quoteData(start, hex)} exists at neither revision; to compare the keys that start with it, add --prefix`,
    );
}

function isUnchanged({ before, after }: Difference): boolean {
  return (
    before !== undefined &&
    after !== undefined &&
    before.value.equals(after.value) &&
    before.type === after.type
  );
}

/** Returns a revision at which a key was as before its last change. For a new key it is 0, which is never compacted. */
async function beforeLastChange(kv: KvClient, key: Uint8Array, isHex: boolean): Promise<number> {
  for await (const { changes } of kv.history(key, { limit: 1 })) {
    const [last] = changes;
    if (last !== undefined) return last.keyVersion === 1 ? 0 : last.modRevision - 1;
  }
  throw keyNotFound([key], isHex);
}

/** Yields each key in `ranges` with its values at the revisions `from` and `to`. */
async function* versions(
  kv: KvClient,
  ranges: readonly KvRangeOptions[],
  from: number,
  to: number | undefined,
): AsyncGenerator<Difference> {
  const olds = from === 0 ? undefined : pairsIn(kv, ranges, from);
  const news = pairsIn(kv, ranges, to ?? 0);
  const next = async (pairs: typeof olds): Promise<KvPair | undefined> =>
    (await pairs?.next())?.value ?? undefined;
  let old = await next(olds);
  let now = await next(news);
  while (old !== undefined || now !== undefined) {
    const order = old === undefined ? 1 : now === undefined ? -1 : Buffer.compare(old.key, now.key);
    const before = order <= 0 ? old : undefined;
    const after = order >= 0 ? now : undefined;
    yield { key: (before ?? after)!.key, before, after };
    if (order <= 0) old = await next(olds);
    if (order >= 0) now = await next(news);
  }
}

/** Yields the pairs of sorted key ranges, all at one revision. Revision 0 means the latest revision. */
async function* pairsIn(
  kv: KvClient,
  ranges: readonly KvRangeOptions[],
  wanted: number,
): AsyncGenerator<KvPair, void> {
  let revision = wanted;
  for (const range of ranges)
    for await (const page of kv.pages({ ...range, revision })) {
      revision ||= page.revision;
      yield* page.pairs;
    }
}
