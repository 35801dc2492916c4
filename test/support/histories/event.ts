/**
 * What clients did to a cluster and were told: the input of both checkers.
 *
 * A process is whoever waits for one operation to end before it begins the next. Times are milliseconds on one
 * monotonic clock that all processes share. Keys and values are text, in keys a character a byte.
 */
export type HistoryEvent = PutEvent | DeleteEvent | GetEvent | RangeEvent;
export type WriteEvent = PutEvent | DeleteEvent;
export type ReadEvent = GetEvent | RangeEvent;

interface Span {
  readonly process: number;
  /** When it was called. */
  readonly call: number;
  /** When it returned, or was given up; null: it never was. */
  readonly return: number | null;
}

export interface PutRequest {
  readonly op: "put";
  readonly key: string;
  readonly value: string;
  /** The condition: only if this is the key's mod_revision; 0: only if there is no such key. */
  readonly ifRevision?: number | undefined;
  /** What makes the write happen once, when the client tells. Two events may have the same: the second is a retry. */
  readonly session?: string;
  readonly sequence?: number;
}

export interface DeleteRequest {
  readonly op: "delete";
  readonly key: string;
  readonly ifRevision?: number | undefined;
  readonly session?: string;
  readonly sequence?: number;
}

export type Consistency = "linearizable" | "serializable";

export interface GetRequest {
  readonly op: "get";
  readonly key: string;
  readonly consistency: Consistency;
  /** The revision to read at. Default: as of now. */
  readonly at?: number;
}

export interface RangeRequest {
  readonly op: "range";
  readonly start: string;
  /** Empty: to the end of the store. */
  readonly end: string;
  readonly consistency: Consistency;
  readonly at?: number;
  /** Pairs at most. Default: as many as fit. */
  readonly limit?: number;
}

/** A pair as a result shows it. */
export interface SeenPair {
  readonly key: string;
  readonly value: string;
  readonly createRevision: number;
  readonly modRevision: number;
  readonly keyVersion: number;
}

/** What became of a write. */
export type WriteOutcome =
  | {
      readonly kind: "ok";
      readonly revision: number;
      /** mod_revision of the pair that was there; 0: there was none. */
      readonly prevRevision: number;
      /** Of a put; 0 for a delete. */
      readonly keyVersion: number;
    }
  /** The condition did not hold; `modRevision` is what stood against it. */
  | { readonly kind: "conflict"; readonly modRevision: number }
  /** A delete of what was not there. */
  | { readonly kind: "notFound" }
  /** Certainly not applied, neither before nor later. */
  | { readonly kind: "refused" }
  /** It may have been applied, may be at any time from now on, or never. */
  | { readonly kind: "unknown" };

/** A read that was told nothing; it says nothing either. */
export interface FailedRead {
  readonly kind: "failed";
}

/** A read at a revision that the store had not reached. */
export interface FutureRead {
  readonly kind: "future";
}

export type GetOutcome =
  | {
      readonly kind: "ok";
      /** The store's revision when it was read (`kv_header`). Absent: the client does not tell. */
      readonly revision?: number;
      readonly pair: SeenPair | null;
    }
  | FutureRead
  | FailedRead;

export type RangeOutcome =
  | {
      readonly kind: "ok";
      /** The one that was read. */
      readonly revision: number;
      readonly pairs: readonly SeenPair[];
      readonly more: boolean;
    }
  | FutureRead
  | FailedRead;

export type PutEvent = Span & PutRequest & { readonly outcome: WriteOutcome };
export type DeleteEvent = Span & DeleteRequest & { readonly outcome: WriteOutcome };
export type GetEvent = Span & GetRequest & { readonly outcome: GetOutcome };
export type RangeEvent = Span & RangeRequest & { readonly outcome: RangeOutcome };

export function isWrite(event: HistoryEvent): event is WriteEvent {
  return event.op === "put" || event.op === "delete";
}

/** When an event has ended for those who come after it. */
export function returnOf(event: HistoryEvent): number {
  return event.return ?? Number.POSITIVE_INFINITY;
}

/** Whether a range read with this answer would have shown `key`, were it there. */
export function covers(range: RangeEvent, key: string): boolean {
  if (range.outcome.kind !== "ok") return false;
  if (key < range.start || (range.end !== "" && key >= range.end)) return false;
  const { pairs, more } = range.outcome;
  const last = pairs.at(-1);
  return !more || (last !== undefined && key <= last.key);
}
