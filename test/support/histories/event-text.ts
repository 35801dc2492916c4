import type { GetOutcome, HistoryEvent, RangeOutcome, SeenPair, WriteOutcome } from "./event.ts";

const PAIRS_SHOWN = 8;

/** An event in one line for people. `index`: its place in the history, by which violations name it. */
export function eventText(event: HistoryEvent, index: number): string {
  const { process, call, return: end } = event;
  const span = `${timeText(call)} to ${end === null ? "never" : timeText(end)} ms`;
  return `#${index} process ${process}, ${span}: ${requestText(event)} → ${outcomeText(event)}`;
}

export function pairText({ key, value, createRevision, modRevision, keyVersion }: SeenPair): string {
  return `${key}="${value}" (mod ${modRevision}, create ${createRevision}, version ${keyVersion})`;
}

/** `a="1"`, or for what was removed `a deleted`. */
export function changeText(key: string, value: string | null): string {
  return value === null ? `${key} deleted` : `${key}="${value}"`;
}

function requestText(event: HistoryEvent): string {
  switch (event.op) {
    case "put":
      return `put ${event.key}="${event.value}"${conditionText(event)}${sessionText(event)}`;
    case "delete":
      return `delete ${event.key}${conditionText(event)}${sessionText(event)}`;
    case "get":
      return `${readText(event)} get ${event.key}${atText(event)}`;
    case "range":
      return `${readText(event)} range ["${event.start}", "${event.end}")${atText(event)}`;
  }
}

function conditionText({ ifRevision }: { readonly ifRevision?: number | undefined }): string {
  return ifRevision === undefined ? "" : ` if its revision is ${ifRevision}`;
}

function sessionText({
  session,
  sequence,
}: {
  readonly session?: string;
  readonly sequence?: number;
}): string {
  return session === undefined ? "" : ` (session ${session}, sequence ${sequence})`;
}

function atText({ at }: { readonly at?: number }): string {
  return at === undefined ? "" : ` at revision ${at}`;
}

function readText({ consistency }: { readonly consistency: string }): string {
  return consistency;
}

function outcomeText({ op, outcome }: HistoryEvent): string {
  if (op === "get") return getText(outcome);
  if (op === "range") return rangeText(outcome);
  return writeText(outcome);
}

function writeText(outcome: WriteOutcome): string {
  switch (outcome.kind) {
    case "ok": {
      const { revision, prevRevision, keyVersion } = outcome;
      return `revision ${revision}, before it ${prevRevision}, version ${keyVersion}`;
    }
    case "conflict":
      return `conflict, its revision is ${outcome.modRevision}`;
    case "notFound":
      return "not found";
    default:
      return outcome.kind;
  }
}

function getText(outcome: GetOutcome): string {
  if (outcome.kind !== "ok") return outcome.kind;
  const { revision, pair } = outcome;
  const what = pair === null ? "not found" : pairText(pair);
  return revision === undefined ? what : `${what} in revision ${revision}`;
}

function rangeText(outcome: RangeOutcome): string {
  if (outcome.kind !== "ok") return outcome.kind;
  const { revision, pairs, more } = outcome;
  const shown = pairs.slice(0, PAIRS_SHOWN).map(pairText).join(", ");
  const rest = pairs.length > PAIRS_SHOWN ? `, … (${pairs.length} pairs)` : "";
  return `[${shown}${rest}]${more ? " and more" : ""} in revision ${revision}`;
}

function timeText(ms: number): string {
  return String(Math.round(ms * 1000) / 1000);
}
