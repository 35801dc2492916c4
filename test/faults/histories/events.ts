/** Histories by hand: an event a line. Spans are [call, return] in milliseconds. */
import type {
  DeleteEvent,
  GetEvent,
  GetOutcome,
  GetRequest,
  PutEvent,
  PutRequest,
  RangeEvent,
  RangeOutcome,
  RangeRequest,
  SeenPair,
  WriteOutcome,
} from "../../support/histories/event.ts";

type SpanText = readonly [call: number, end: number | null];
type WriteOptions = Pick<PutRequest, "ifRevision" | "session" | "sequence">;

export function put(
  process: number,
  [call, end]: SpanText,
  key: string,
  value: string,
  outcome: WriteOutcome,
  options: WriteOptions = {},
): PutEvent {
  return { process, call, return: end, op: "put", key, value, ...options, outcome };
}

export function del(
  process: number,
  [call, end]: SpanText,
  key: string,
  outcome: WriteOutcome,
  options: WriteOptions = {},
): DeleteEvent {
  return { process, call, return: end, op: "delete", key, ...options, outcome };
}

export function get(
  process: number,
  [call, end]: SpanText,
  key: string,
  outcome: Sighting,
  options: Partial<Pick<GetRequest, "consistency" | "at">> = {},
): GetEvent {
  const request = { op: "get", key, consistency: "linearizable" } as const;
  return { process, call, return: end, ...request, ...options, outcome: withKey(key, outcome) };
}

export function range(
  process: number,
  [call, end]: SpanText,
  bounds: readonly [start: string, end: string],
  outcome: RangeOutcome,
  options: Partial<Pick<RangeRequest, "consistency" | "at" | "limit">> = {},
): RangeEvent {
  const request = { op: "range", start: bounds[0], end: bounds[1], consistency: "linearizable" } as const;
  return { process, call, return: end, ...request, ...options, outcome };
}

/** The outcome of a get, whose pair has the key that was asked for unless it says otherwise. */
type Sighting =
  | Exclude<GetOutcome, { readonly kind: "ok" }>
  | {
      readonly kind: "ok";
      readonly revision?: number;
      readonly pair: (Omit<SeenPair, "key"> & { readonly key?: string }) | null;
    };

function withKey(key: string, outcome: Sighting): GetOutcome {
  if (outcome.kind !== "ok") return outcome;
  return { ...outcome, pair: outcome.pair === null ? null : { key, ...outcome.pair } };
}

export function ok(revision: number, prevRevision: number = 0, keyVersion: number = 1): WriteOutcome {
  return { kind: "ok", revision, prevRevision, keyVersion };
}

/** A delete that was carried out. */
export function gone(revision: number, prevRevision: number): WriteOutcome {
  return { kind: "ok", revision, prevRevision, keyVersion: 0 };
}

export function conflict(modRevision: number): WriteOutcome {
  return { kind: "conflict", modRevision };
}

export const NOT_FOUND: WriteOutcome = { kind: "notFound" };
export const REFUSED: WriteOutcome = { kind: "refused" };
export const UNKNOWN: WriteOutcome = { kind: "unknown" };
export const FUTURE: { readonly kind: "future" } = { kind: "future" };
export const SERIALIZABLE: { readonly consistency: "serializable" } = { consistency: "serializable" };

interface SawOptions {
  /** The store's revision, if the client tells. */
  readonly in?: number;
  readonly version?: number;
  readonly create?: number;
  readonly key?: string;
}

export function saw(value: string, modRevision: number, options: SawOptions = {}): Sighting {
  const { version: keyVersion = 1, create: createRevision = modRevision, key } = options;
  const name = key === undefined ? {} : { key };
  const pair = { ...name, value, createRevision, modRevision, keyVersion };
  return { kind: "ok", ...(options.in === undefined ? {} : { revision: options.in }), pair };
}

/** The key was not there. */
export function nothing(revision?: number): Sighting {
  return { kind: "ok", ...(revision === undefined ? {} : { revision }), pair: null };
}

export function pairs(revision: number, ...shown: readonly SeenPair[]): RangeOutcome {
  return { kind: "ok", revision, pairs: shown, more: false };
}

export function pair(
  key: string,
  value: string,
  modRevision: number,
  { version: keyVersion = 1, create: createRevision = modRevision }: SawOptions = {},
): SeenPair {
  return { key, value, createRevision, modRevision, keyVersion };
}
