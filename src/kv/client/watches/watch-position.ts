import { ArgumentError } from "../arguments/argument-error.ts";

/** The point from which a watch resumes. Applications store it as text. */
export interface WatchPosition {
  readonly cluster: number;
  readonly revision: number;
  /** True if the position lies within the initial state (`withState`), and not within the revision's changes. */
  readonly isInState: boolean;
  /** How many of the revision's pairs or changes have been delivered, or undefined if all have. */
  readonly count: number | undefined;
}

const TEXT = /^([0-9a-f]{1,14}):(\d{1,16})(?::([sc])(\d{1,15}))?$/;

/** Caches the cluster id in hex. Formatting it costs more than the rest of a watch's work for a change. */
let last = { cluster: 0, text: "0" };

export function positionText({ cluster, revision, isInState, count }: WatchPosition): string {
  const part = count === undefined ? "" : `:${isInState ? "s" : "c"}${count}`;
  return positionAfter(cluster, revision) + part;
}

/** Returns the text of the position after all changes of a revision. */
export function positionAfter(cluster: number, revision: number): string {
  if (cluster !== last.cluster) last = { cluster, text: cluster.toString(16) };
  return `${last.text}:${revision}`;
}

/** Parses the output of `positionText`. Throws a `RangeError` if the text is malformed. */
export function parsePosition(text: string): WatchPosition {
  const [, cluster, revision, part, count] = TEXT.exec(String(text).trim()) ?? [];
  const position = {
    cluster: Number.parseInt(cluster!, 16),
    revision: Number(revision),
    isInState: part === "s",
    count: count === undefined ? undefined : Number(count),
  };
  if (Number.isSafeInteger(position.cluster) && Number.isSafeInteger(position.revision + 1)) return position;
  throw new ArgumentError(`after must be a position returned by a watch; got ${JSON.stringify(text)}`);
}
