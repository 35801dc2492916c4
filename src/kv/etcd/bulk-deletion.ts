import { KV_ITEM_MAX, KV_OPS_MAX, type KvBranch, KvOpKind, type KvTxnResult } from "../gen/kv.ts";
import type { Clock } from "../platform/ports.ts";
import type { KeySpan } from "../protocol/arguments.ts";
import { keyAfter } from "../protocol/key-prefix.ts";
import { sparesLocks } from "../protocol/transaction.ts";
import { okWith } from "./answer.ts";
import { noneCreatedSince } from "./compares.ts";
import { rangesOf, spanName } from "./keys.ts";
import { dataPage } from "./lock-entries.ts";
import type { EtcdPair } from "./pair.ts";
import { DELETED_RANGES_MAX } from "./policy.ts";
import type { EtcdReader } from "./reader.ts";
import type { WritePlan } from "./write-plan.ts";

/** How long after a batch the next request for the same span counts as its continuation. */
const CONTINUATION_MS = 5_000;
const POSITIONS_MAX = 100;

export interface SpanToEmpty extends KeySpan {
  readonly sparesLocks: boolean;
}

/** Returns the span if the transaction only deletes as many of its keys as possible, as a client's `deleteRange` does. */
export function spanToEmpty(branches: readonly KvBranch[]): SpanToEmpty | undefined {
  const { checks, ops } = branches[0]!;
  if (checks.length > 0 || ops.length !== 1) return undefined;
  const { kind, key, end, number } = ops[0]!;
  return kind === KvOpKind.KV_OP_DELETE_SPAN && number >= KV_OPS_MAX
    ? { start: key, end, sparesLocks: sparesLocks(ops[0]!) }
    : undefined;
}

/**
 * Plans the batches that empty a span. etcd visits deleted keys until they are compacted, so a batch continues where
 * the previous batch ended. The last batch covers the whole span again.
 */
export class BulkDeletions {
  private readonly clock: Clock;
  private readonly positions = new Map<string, { readonly key: Uint8Array; readonly expiresMs: number }>();

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /**
   * Plans the deletion of the next batch of keys.
   * @param isFirst false after a conflict. The batch is then unconditional, so that other writers cannot starve it. It
   * is also half as large, to leave room for the keys that they create in the meantime.
   */
  async plan(reader: EtcdReader, span: SpanToEmpty, isFirst: boolean): Promise<WritePlan<KvTxnResult>> {
    const name = spanName(span);
    const position = this.positions.get(name);
    const isContinued = position !== undefined && this.clock.nowMs() < position.expiresMs;
    const start = isContinued ? position.key : span.start;
    const limit = isFirst ? KV_OPS_MAX : KV_OPS_MAX / 2;
    const rest = { start, end: span.end };
    const data = span.sparesLocks ? await dataPage(reader, rest, { limit, keysOnly: true }) : undefined;
    const page = data ?? (await reader.page(rest, { limit, keysOnly: true }));
    if (isContinued && !page.more) {
      this.positions.delete(name);
      return this.plan(reader, span, isFirst);
    }
    if (page.pairs.length === 0) {
      const { revision } = reader;
      return {
        compares: [],
        ops: [],
        notes: { readRevision: revision },
        result: () => done(revision, 0, false),
      };
    }
    let bytes = 0;
    const pairs = page.pairs.filter(({ key }, at) => {
      bytes += key.length;
      return at === 0 || bytes <= KV_ITEM_MAX;
    });
    // Group the keys into ranges that contain no lock entries. A retry is unconditional, so a lock entry could appear
    // between any two keys, and each key gets its own range.
    const runs =
      data && runsOf(pairs, (pair) => !isFirst || data.afterLocks.has(pair)).slice(0, DELETED_RANGES_MAX);
    const reached = runs?.at(-1)?.end ?? keyAfter(pairs.at(-1)!.key);
    const more = page.more || Buffer.compare(reached, page.pairs.at(-1)!.key) <= 0;
    const batch = { start, end: more ? reached : span.end };
    return {
      compares: isFirst ? noneCreatedSince(batch, reader.revision) : [],
      ops: (runs ?? [batch]).flatMap(rangesOf).map((deleteRange) => ({ deleteRange })),
      result: (revision, responses) => {
        if (this.positions.size >= POSITIONS_MAX) this.positions.clear();
        if (more)
          this.positions.set(name, { key: batch.end, expiresMs: this.clock.nowMs() + CONTINUATION_MS });
        const deleted = responses.reduce(
          (sum, { deleteRange }) => sum + Number(deleteRange?.deleted ?? 0),
          0,
        );
        return done(revision, deleted, more);
      },
    };
  }
}

/** Groups sorted pairs into key ranges. A new range begins at each pair that `startsRun` selects. */
function runsOf(pairs: readonly EtcdPair[], startsRun: (pair: EtcdPair) => boolean): KeySpan[] {
  const runs: KeySpan[] = [];
  for (const pair of pairs) {
    const start = runs.length === 0 || startsRun(pair) ? pair.key : runs.pop()!.start;
    runs.push({ start, end: keyAfter(pair.key) });
  }
  return runs;
}

function done(revision: number, number: number, more: boolean): KvTxnResult {
  return okWith({ branch: 0, revision, results: [{ pairs: [], more, number }] });
}
