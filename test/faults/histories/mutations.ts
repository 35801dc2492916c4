/** Histories changed at random: what comes out may be broken or may be not. */
import {
  type HistoryEvent,
  isWrite,
  type SeenPair,
  type WriteOutcome,
} from "../../support/histories/event.ts";

type Random = () => number;

/** The same history, with one thing about one event changed. */
export function mutated(events: readonly HistoryEvent[], random: Random): HistoryEvent[] {
  const at = Math.floor(random() * events.length);
  return events.map((event, i) => (i === at ? mutatedEvent(event, events, random) : event));
}

function mutatedEvent(event: HistoryEvent, events: readonly HistoryEvent[], random: Random): HistoryEvent {
  if (event.return === null) return event;
  if (random() < 0.15) return { ...event, return: event.call + random() * 3 };
  if (isWrite(event)) return { ...event, outcome: mutatedWrite(event.outcome, events, random) };
  if (event.outcome.kind !== "ok") return event;
  if (event.op === "get") {
    const { pair, revision } = event.outcome;
    const changed = pair === null ? anyPair(events, event.key, random) : mutatedPair(pair, events, random);
    if (revision === undefined || random() < 0.7)
      return { ...event, outcome: { ...event.outcome, pair: changed } };
    return { ...event, outcome: { ...event.outcome, revision: near(revision, random) } };
  }
  const { pairs, revision } = event.outcome;
  const at = Math.floor(random() * pairs.length);
  const changed = pairs.flatMap((pair, i) => (i === at ? (mutatedPair(pair, events, random) ?? []) : pair));
  if (pairs.length > 0) return { ...event, outcome: { ...event.outcome, pairs: changed } };
  return { ...event, outcome: { ...event.outcome, revision: near(revision, random) } };
}

function mutatedWrite(outcome: WriteOutcome, events: readonly HistoryEvent[], random: Random): WriteOutcome {
  if (random() < 0.2)
    return pick<WriteOutcome>([{ kind: "refused" }, { kind: "unknown" }, { kind: "notFound" }], random);
  switch (outcome.kind) {
    case "ok": {
      const { revision, prevRevision, keyVersion } = outcome;
      const dice = random();
      if (dice < 0.4) return { ...outcome, revision: near(revision, random) };
      if (dice < 0.7) return { ...outcome, prevRevision: near(prevRevision, random) };
      return { ...outcome, keyVersion: near(keyVersion, random) };
    }
    case "conflict":
      return { ...outcome, modRevision: near(outcome.modRevision, random) };
    default: {
      const others = events.filter(isWrite).map((other) => other.outcome);
      return pick(others, random);
    }
  }
}

function mutatedPair(pair: SeenPair, events: readonly HistoryEvent[], random: Random): SeenPair | null {
  const dice = random();
  if (dice < 0.2) return null;
  if (dice < 0.5) return anyPair(events, pair.key, random) ?? pair;
  if (dice < 0.7) return { ...pair, modRevision: near(pair.modRevision, random) };
  if (dice < 0.9) return { ...pair, keyVersion: near(pair.keyVersion, random) };
  return { ...pair, createRevision: near(pair.createRevision, random) };
}

/** Some pair that some read has shown. */
function anyPair(events: readonly HistoryEvent[], key: string, random: Random): SeenPair | null {
  const shown = events.flatMap((event) =>
    event.op === "get" && event.outcome.kind === "ok" && event.outcome.pair !== null
      ? [event.outcome.pair]
      : [],
  );
  return shown.length === 0 ? null : { ...pick(shown, random), key };
}

function near(number: number, random: Random): number {
  return Math.max(0, number + pick([-2, -1, 1, 2], random));
}

function pick<T>(items: readonly T[], random: Random): T {
  return items[Math.floor(random() * items.length)]!;
}
