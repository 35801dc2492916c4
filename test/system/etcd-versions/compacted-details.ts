import { KvClient } from "../../../src/kv/index.ts";
import { type HistoryEvent, isWrite, returnOf } from "../../support/histories/event.ts";

export interface Compaction {
  readonly revision: number;
  /** When it was requested, on the clock of the history. */
  readonly call: number;
}

/** A client that records the compactions that it requests. */
export class CompactingClient extends KvClient {
  readonly compactions: Compaction[] = [];

  override compact(revision: number): Promise<number> {
    this.compactions.push({ revision, call: performance.now() });
    return super.compact(revision);
  }
}

/**
 * If etcd was compacted before a write was retried, the response lacks the key's version and previous revision
 * (docs/reference/etcd-gateway.md). This derives them from the key's previous write, so that the write is still checked in
 * full. Details that are missing without such a compaction remain a violation.
 */
export function withCompactedDetails(
  events: readonly HistoryEvent[],
  compactions: readonly Compaction[],
): HistoryEvent[] {
  const writes = events
    .flatMap((event, at) =>
      isWrite(event) && event.outcome.kind === "ok" ? [{ at, event, outcome: event.outcome }] : [],
    )
    .sort((a, b) => a.outcome.revision - b.outcome.revision);
  const completed = [...events];
  const lastPuts = new Map<string, { revision: number; keyVersion: number }>();
  for (const { at, event, outcome } of writes) {
    const { revision } = outcome;
    let { keyVersion } = outcome;
    const lacksDetails = event.op === "put" ? keyVersion === 0 : outcome.prevRevision === 0;
    if (lacksDetails && compactions.some((one) => one.revision >= revision && one.call < returnOf(event))) {
      const previous = lastPuts.get(event.key) ?? { revision: 0, keyVersion: 0 };
      if (event.op === "put") keyVersion = previous.keyVersion + 1;
      const prevRevision = outcome.prevRevision || previous.revision;
      completed[at] = { ...event, outcome: { ...outcome, prevRevision, keyVersion } };
    }
    if (event.op === "put") lastPuts.set(event.key, { revision, keyVersion });
    else lastPuts.delete(event.key);
  }
  return completed;
}
