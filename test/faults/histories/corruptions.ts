/** Ways to break a history whose values are all different, such that nothing in it can explain the result. */
import {
  type GetEvent,
  type HistoryEvent,
  isWrite,
  type PutEvent,
  returnOf,
  type SeenPair,
  type WriteEvent,
} from "../../support/histories/event.ts";
import { pairsOf } from "../../support/histories/revisions/event-claims.ts";

type Random = () => number;
type Events = readonly HistoryEvent[];

export interface Corruption {
  readonly name: string;
  /** Whether one key alone shows it, to a search for an order. */
  readonly isOfOneKey: boolean;
  /** The broken history; undefined: there is nothing in this one that could be broken so. */
  readonly corrupt: (events: Events, random: Random) => HistoryEvent[] | undefined;
}

type Acknowledged<Event extends WriteEvent> = Event & { readonly outcome: { readonly kind: "ok" } };
type Told = Acknowledged<WriteEvent> & {
  readonly outcome: { readonly revision: number; readonly prevRevision: number; readonly keyVersion: number };
};
type GotPair = GetEvent & {
  readonly outcome: { readonly kind: "ok"; readonly revision?: number; readonly pair: SeenPair };
};

export const CORRUPTIONS: readonly Corruption[] = [
  {
    name: "a read shows what an acknowledged write had replaced before it was called",
    isOfOneKey: true,
    corrupt: (events, random) => {
      const choices = plainGets(events).flatMap((read) =>
        told(events)
          .filter((write) => write.key === read.key && returnOf(write) < read.call)
          .flatMap((write) => {
            const before = pairOf(events, write.outcome.prevRevision);
            return before === undefined ? [] : [{ read, before, revision: write.outcome.revision - 1 }];
          }),
      );
      return change(choices, random, ({ read, before, revision }) => {
        const header = read.outcome.revision === undefined ? {} : { revision };
        return replaced(events, read, { ...read, outcome: { kind: "ok", ...header, pair: before } });
      });
    },
  },
  {
    name: "a read shows a value that nobody has put",
    isOfOneKey: true,
    corrupt: (events, random) =>
      change(plainGets(events), random, (read) =>
        withPair(events, read, { ...read.outcome.pair, value: "never" }),
      ),
  },
  {
    name: "a key is gone that was never deleted",
    isOfOneKey: true,
    corrupt: (events, random) => {
      const choices = plainGets(events).filter(
        (read) =>
          !mayBeDeleted(events, read.key) &&
          told(events).some((write) => write.key === read.key && returnOf(write) < read.call),
      );
      return change(choices, random, (read) => withPair(events, read, null));
    },
  },
  {
    name: "a version is skipped",
    isOfOneKey: true,
    corrupt: (events, random) => {
      const revisions = new Set(told(events).map(({ outcome }) => outcome.revision));
      const choices = told(events).filter(({ op, outcome: { prevRevision } }) => {
        return op === "put" && (prevRevision === 0 || revisions.has(prevRevision));
      });
      return change(choices, random, (write) => {
        const keyVersion = write.outcome.keyVersion + 1;
        return replaced(events, write, { ...write, outcome: { ...write.outcome, keyVersion } });
      });
    },
  },
  {
    name: "a write replaced nothing and yet continued",
    isOfOneKey: true,
    corrupt: (events, random) => {
      const choices = told(events).filter(({ op, outcome }) => op === "put" && outcome.prevRevision > 0);
      return change(choices, random, (write) =>
        replaced(events, write, { ...write, outcome: { ...write.outcome, prevRevision: 0 } }),
      );
    },
  },
  {
    name: "a condition is refused that held",
    isOfOneKey: true,
    corrupt: (events, random) => {
      const choices = alone(events).filter(({ ifRevision }) => ifRevision !== undefined);
      return change(choices, random, (write) => {
        const modRevision = write.ifRevision!;
        return replaced(events, write, { ...write, outcome: { kind: "conflict", modRevision } });
      });
    },
  },
  {
    name: "a refused write is seen",
    isOfOneKey: true,
    corrupt: (events, random) => {
      const choices = alone(events).filter((write) => plainGets(events).some((read) => shows(read, write)));
      return change(choices, random, (write) =>
        replaced(events, write, { ...write, outcome: { kind: "refused" } }),
      );
    },
  },
  {
    name: "a write is seen before it was called",
    isOfOneKey: true,
    corrupt: (events, random) => {
      const choices = events.filter(isPut).flatMap((write) => {
        const isRetried = events.some(
          (other) => isWrite(other) && other !== write && isSameWrite(other, write),
        );
        const read = isRetried ? undefined : plainGets(events).find((one) => shows(one, write));
        return read === undefined ? [] : [{ write, read }];
      });
      return change(choices, random, ({ write, read }) => {
        const span = { process: NOBODY_ELSE, call: write.call - 0.6, return: write.call - 0.3 };
        return [...events, { ...read, ...span, outcome: { kind: "ok", pair: read.outcome.pair } }];
      });
    },
  },
  {
    name: "a write is carried out again when it is sent again",
    isOfOneKey: true,
    corrupt: (events, random) => {
      const choices = told(events).filter(({ session }) => session !== undefined);
      return change(choices, random, (write) => {
        const end = lastTime(events);
        const outcome = { ...write.outcome, revision: write.outcome.revision + 1 };
        return [...events, { ...write, process: NOBODY_ELSE, call: end + 1, return: end + 2, outcome }];
      });
    },
  },
  {
    name: "two writes have one revision",
    isOfOneKey: false,
    corrupt: (events, random) =>
      change(pairsOfWrites(events), random, ([one, other]) => {
        const { revision } = one.outcome;
        return replaced(events, other, { ...other, outcome: { ...other.outcome, revision } });
      }),
  },
  {
    name: "two writes have each other's revision",
    isOfOneKey: false,
    corrupt: (events, random) => {
      const choices = pairsOfWrites(events).filter(([one, other]) => returnOf(one) < other.call);
      return change(choices, random, ([one, other]) => {
        const first = { ...one, outcome: { ...one.outcome, revision: other.outcome.revision } };
        const second = { ...other, outcome: { ...other.outcome, revision: one.outcome.revision } };
        return replaced(replaced(events, one, first), other, second);
      });
    },
  },
  {
    name: "a read of some revision, past or stale, shows what was replaced there",
    isOfOneKey: false,
    corrupt: (events, random) => {
      const choices = gets(events).flatMap((read) => {
        const writer = told(events).find(({ outcome }) => outcome.revision === read.outcome.pair.modRevision);
        const before = writer === undefined ? undefined : pairOf(events, writer.outcome.prevRevision);
        const isPlaced = read.at !== undefined || read.outcome.revision !== undefined;
        return before === undefined || !isPlaced ? [] : [{ read, before }];
      });
      return change(choices, random, ({ read, before }) => withPair(events, read, before));
    },
  },
  {
    name: "a read sees a store of a revision that cannot be",
    isOfOneKey: false,
    corrupt: (events, random) => {
      const choices = gets(events).filter(({ outcome }) => outcome.revision !== undefined);
      return change(choices, random, (read) => {
        const revision = read.outcome.revision! + events.length;
        return replaced(events, read, { ...read, outcome: { ...read.outcome, revision } });
      });
    },
  },
  {
    name: "a range leaves out a key that was never deleted",
    isOfOneKey: false,
    corrupt: (events, random) => {
      const choices = events.flatMap((range) => {
        if (range.op !== "range" || range.outcome.kind !== "ok") return [];
        const { outcome } = range;
        const shown = outcome.more ? outcome.pairs.slice(0, -1) : outcome.pairs;
        return shown
          .filter(({ key }) => !mayBeDeleted(events, key))
          .map((left) => ({ range, outcome, left }));
      });
      return change(choices, random, ({ range, outcome, left }) => {
        const pairs = outcome.pairs.filter((pair) => pair !== left);
        return replaced(events, range, { ...range, outcome: { ...outcome, pairs } });
      });
    },
  },
];

/** A process that is not in the history. */
const NOBODY_ELSE = 1_000_000;

function change<Choice>(
  choices: readonly Choice[],
  random: Random,
  corrupt: (choice: Choice) => HistoryEvent[],
): HistoryEvent[] | undefined {
  const choice = choices[Math.floor(random() * choices.length)];
  return choice === undefined ? undefined : corrupt(choice);
}

function replaced(events: Events, old: HistoryEvent, event: HistoryEvent): HistoryEvent[] {
  return events.map((one) => (one === old ? event : one));
}

function withPair(events: Events, read: GotPair, pair: SeenPair | null): HistoryEvent[] {
  return replaced(events, read, { ...read, outcome: { ...read.outcome, pair } });
}

/** Writes that were acknowledged. */
function told(events: Events): Told[] {
  return events.filter((event): event is Told => isWrite(event) && event.outcome.kind === "ok");
}

/** Of those the ones that were sent once only. */
function alone(events: Events): Told[] {
  return told(events).filter(
    (write) => !events.some((other) => isWrite(other) && other !== write && isSameWrite(other, write)),
  );
}

function isSameWrite(one: WriteEvent, other: WriteEvent): boolean {
  return one.session !== undefined && one.session === other.session && one.sequence === other.sequence;
}

function pairsOfWrites(events: Events): [Told, Told][] {
  const writes = told(events);
  return writes.flatMap((one) =>
    writes
      .filter((other) => other.outcome.revision !== one.outcome.revision)
      .map((other): [Told, Told] => [one, other]),
  );
}

function gets(events: Events): GotPair[] {
  return events.filter(
    (event): event is GotPair =>
      event.op === "get" && event.outcome.kind === "ok" && event.outcome.pair !== null,
  );
}

/** Linearizable gets of the present. */
function plainGets(events: Events): GotPair[] {
  return gets(events).filter(({ consistency, at }) => consistency === "linearizable" && at === undefined);
}

function isPut(event: HistoryEvent): event is PutEvent {
  return event.op === "put";
}

function shows(read: GotPair, write: WriteEvent): boolean {
  return write.op === "put" && read.key === write.key && read.outcome.pair.value === write.value;
}

/** The pair that a revision made, if some read has shown it. */
function pairOf(events: Events, revision: number): SeenPair | undefined {
  return events.flatMap(pairsOf).find(({ modRevision }) => modRevision === revision);
}

function mayBeDeleted(events: Events, key: string): boolean {
  return events.some(
    (event) => event.op === "delete" && event.key === key && event.outcome.kind !== "refused",
  );
}

function lastTime(events: Events): number {
  return Math.max(...events.map((event) => event.return ?? event.call));
}
