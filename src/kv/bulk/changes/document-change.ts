/** Changes a document as a whole: in one transaction, which fails if any of its keys has changed since it was read. */
import type { KvTransaction } from "../../client/keys/transaction.ts";
import type { ConfigPair } from "../../formats/config/flatten.ts";
import type { KeySpan } from "../../protocol/arguments.ts";
import { applyPlan, type Change } from "../change.ts";
import { memorySource, sourcePairOf } from "../files/import-source.ts";
import { Exclusions } from "../reading/exclusions.ts";
import type { PinnedReader } from "../reading/store-reader.ts";
import type { Plan } from "../writing/plan.ts";
import { Import } from "./import.ts";
import { Rollback, type RollbackRequest } from "./rollback.ts";

/** The same target and the same input always give the same transactions, so a session can recognize a retry. */
export interface DocumentTarget {
  readonly reader: PinnedReader;
  /** It must end with a separator. */
  readonly prefix: Buffer;
  /** The parts of the prefix that the change determines. */
  readonly ranges: readonly KeySpan[];
  readonly txn: () => KvTransaction;
}

const NO_PREFIX = Buffer.alloc(0);
/** etcd needs a comparison for each key of a range, and allows 128 by default. */
const GATEWAY_GUARDED_KEYS_MAX = 100;

/** Makes the keys of a document those of a file. A key that has a lease stays if it keeps its value. */
export function replacement(target: DocumentTarget, pairs: readonly ConfigPair[]): Change {
  const { reader, prefix, ranges } = target;
  const source = memorySource(pairs.map((pair) => ({ ...sourcePairOf(pair), expiry: "unrecorded" })));
  const change = new Import(reader, Promise.resolve(reader.pinned), source, {
    rename: { from: NO_PREFIX, to: prefix },
    prefix: NO_PREFIX,
    ranges,
    exclusions: new Exclusions(),
    policy: { writesUnknown: true },
    trimsNewline: false,
    deletesOthers: true,
    allowsWholeStore: false,
    assumesComplete: false,
    writesHidden: false,
    isConfigFile: true,
    hasRawPrefix: true,
  });
  // JSON and YAML cannot show that a name came from a `.env` file.
  return { ...asWhole(change, target), markRules: { ...change.markRules, keepsVariables: true } };
}

/** Returns the keys of a document to an earlier revision. */
export function restoration(
  target: DocumentTarget,
  revision: number,
  onSkipped: NonNullable<RollbackRequest["onSkipped"]>,
): Change {
  const { reader, prefix, ranges } = target;
  const request = {
    revision,
    isUndo: false,
    span: { prefix },
    prefix,
    ranges,
    exclusions: new Exclusions(),
    policy: {},
    allowsBatches: false,
    onSkipped,
  };
  return asWhole(new Rollback(reader, request, reader.pinned), target);
}

/**
 * Applies the plan of a replacement or a restoration, and returns the revision. For a large document on a gateway, the
 * transaction checks only the keys that it writes.
 * @param storedKeys  the number of keys that the document has
 */
export async function applyWhole(change: Change, plan: Plan, storedKeys: number): Promise<number> {
  const isUnguarded =
    storedKeys + plan.writes > GATEWAY_GUARDED_KEYS_MAX && (await change.reader.isGateway());
  return (await applyPlan(isUnguarded ? { ...change, unchanged: [] } : change, plan)).revision;
}

function asWhole(change: Import | Rollback, { reader, ranges, txn }: DocumentTarget): Change {
  return {
    reader,
    allowsBatches: false,
    isRetried: false,
    unchanged: ranges,
    markRules: change.markRules,
    txn,
    start: () => change.start(),
    describe: (plan) => change.describe(plan),
    review: (plan) => change.review(plan),
  };
}
