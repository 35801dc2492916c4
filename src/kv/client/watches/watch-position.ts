import { ArgumentError } from "../arguments/argument-error.ts";

/** How far a watcher has come. Programs keep it as text. */
export interface WatchPosition {
  readonly cluster: number;
  readonly revision: number;
  /** It is within the pairs that existed at the revision, not within its changes. */
  readonly isInState: boolean;
  /** How many of these it has had; undefined: all. */
  readonly count: number | undefined;
}

const TEXT = /^([0-9a-f]{1,14}):(\d{1,16})(?::([sc])(\d{1,15}))?$/;

/** Writing 53 bits in hex takes longer than all else that a watch does for a change. */
let last = { cluster: 0, text: "0" };

export function positionText({ cluster, revision, isInState, count }: WatchPosition): string {
  const part = count === undefined ? "" : `:${isInState ? "s" : "c"}${count}`;
  if (cluster !== last.cluster) last = { cluster, text: cluster.toString(16) };
  return `${last.text}:${revision}${part}`;
}

/** @throws RangeError */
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
