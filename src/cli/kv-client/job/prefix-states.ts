/** Follows the keys under a prefix, for the commands that pass them to a job as one document. */
import { hasCode } from "../../../kv/client/calls/try-failure.ts";
import type { KvCacheChanges } from "../../../kv/client/recipes/cache.ts";
import type { DocumentPair } from "../../../kv/document/document.ts";
import { CommandFailure, ExitCode } from "../../exit-codes.ts";
import type { CommandContext } from "../command-context.ts";
import { parseData, quoteData } from "../data-text.ts";
import { debounced } from "./debounce.ts";

/** All keys under the prefix at one revision, so never half of a transaction. */
export interface PrefixState {
  readonly revision: number;
  readonly pairs: readonly DocumentPair[];
}

export interface FollowOptions {
  /** The quiet period that ends a burst of changes. */
  readonly debounceMs: number | undefined;
  /** Ends the states. */
  readonly signal: AbortSignal;
}

interface PrefixBatch extends KvCacheChanges {
  /** `state` replaces all keys. */
  readonly kind: "state" | "changes";
}

/** Even without `--debounce`, the changes that have arrived during a run of the job lead to only one new state. */
const DEFAULT_DEBOUNCE_MS = 20;

/** @throws CommandFailure USAGE if the prefix would also reach a sibling, as `shop` reaches `shop-dev/` */
export function parseDocumentPrefix(text: string, isHex: boolean): Buffer {
  const prefix = Buffer.from(parseData(text, isHex));
  if (!/[\p{L}\p{N}]$/u.test(prefix.toString())) return prefix;
  const example = quoteData(Buffer.concat([prefix, Buffer.from("/")]), isHex);
  throw new CommandFailure(
    ExitCode.USAGE,
    `the prefix of a document must end with a separator, as in ${example}`,
  );
}

/** Yields the current state, and then the state after each burst of changes. It outlasts outages and restores. */
export async function* prefixStates(
  context: CommandContext,
  prefix: Buffer,
  { debounceMs = DEFAULT_DEBOUNCE_MS, signal }: FollowOptions,
): AsyncGenerator<PrefixState, void> {
  const pairs = new Map<string, DocumentPair>();
  for await (const { kind, revision, changes } of debounced(batchesOf(context, prefix, signal), debounceMs)) {
    if (kind === "state") pairs.clear();
    for (const change of changes) {
      const name = change.key.toString("latin1");
      if (change.kind === "delete") pairs.delete(name);
      else pairs.set(name, change);
    }
    // Sort the keys, so that the same state always gives the same text.
    yield { revision, pairs: [...pairs.keys()].sort().map((name) => pairs.get(name)!) };
  }
}

async function* batchesOf(
  context: CommandContext,
  prefix: Buffer,
  signal: AbortSignal,
): AsyncGenerator<PrefixBatch, void> {
  for (let isReload = false; !signal.aborted; isReload = true) {
    const kv = context.connect();
    // The error that ends the cache is thrown by `changes`, so it needs no report of its own.
    const cache = await kv.cache({ prefix, signal, waitForCluster: isReload, onError: () => {} });
    // The clients of a shell are shared with its other commands.
    const close = (): void => (context.session === undefined ? kv : cache).close();
    signal.addEventListener("abort", close);
    try {
      let kind: PrefixBatch["kind"] = "state";
      for await (const batch of cache.changes({ signal })) {
        yield { ...batch, kind };
        kind = "changes";
      }
      return;
    } catch (error) {
      if (!hasCode(error, "OTHER_CLUSTER", "FUTURE_REVISION")) throw error;
      await context.note("the cluster was restored or replaced, so the document is read again");
    } finally {
      signal.removeEventListener("abort", close);
      close();
    }
  }
}
