/** Turns differences into the changes that a user sees, which depend on who writes and who reads the data. */
import type { Span } from "../source.ts";
import {
  type Both,
  type Difference,
  type Effect,
  isSafe,
  pathTo,
  placeKey,
  type Side,
} from "./difference.ts";

const PARTIES = ["old-client", "new-client", "old-reader", "new-reader"] as const;

/**
 * A program that meets the other version: an old client of a new server, a new client of an old server, or a reader of
 * data that is outside any call.
 */
export type Party = (typeof PARTIES)[number];

export interface Place {
  readonly file: string;
  readonly line: number;
}

/** A change. Its place is in the new file, unless something was removed. */
export interface Change extends Place {
  readonly kind: "break" | "meaning" | "addition" | "rename";
  readonly message: string;
  /** The place in the old file, or null if something was added. */
  readonly old: Place | null;
  /** The shortest path to the change from each argument and result that contains it, or from a type. */
  readonly paths: readonly string[];
  /** The parties that break, or that an addition breaks once it is used. */
  readonly affects: readonly Party[];
  /** Present if `--ignore` has accepted this break or changed meaning. */
  readonly ignored?: true;
}

/** Maps the side that writes some data to the party that suffers if the other side cannot read it. */
export type Flow = Both<Party>;

export const IN_CALLS: Flow = { old: "old-client", new: "new-client" };
export const IN_REPLIES: Flow = { old: "new-client", new: "old-client" };
export const IN_DATA: Flow = { old: "new-reader", new: "old-reader" };

/** The kind of change for each effect, most serious first, and the sides whose data the other side may not understand. */
const EFFECTS: Readonly<
  Record<Effect, { readonly kind: Change["kind"]; readonly writers: readonly Side[] }>
> = {
  incompatible: { kind: "break", writers: ["old", "new"] },
  narrowed: { kind: "break", writers: ["old"] },
  reinterpreted: { kind: "meaning", writers: ["old", "new"] },
  widened: { kind: "addition", writers: ["new"] },
  renamed: { kind: "rename", writers: [] },
};

const KINDS = Object.values(EFFECTS).map(({ kind }) => kind);

/** A difference, with all paths that lead to it. */
interface Use {
  readonly difference: Difference;
  readonly isIgnored: boolean;
  readonly paths: Set<string>;
  readonly parties: Set<Party>;
}

/** Collects differences. Each becomes one change, however many paths lead to it and however many files include it. */
export class Changes {
  /** The ignored names that no difference has matched so far. */
  readonly unmatched: Set<string>;
  private readonly ignored: ReadonlySet<string>;
  private readonly uses = new Map<string, Use>();

  constructor(ignored: readonly string[]) {
    this.ignored = new Set(ignored);
    this.unmatched = new Set(ignored);
  }

  /** @param owners  the names of the definitions whose text has the differences */
  add(differences: readonly Difference[], path: string, flow: Flow, owners: readonly string[]): void {
    for (const difference of differences) {
      const { effect, message, step = "", items = [], spans } = difference;
      for (const name of [...owners, ...items]) this.unmatched.delete(name);
      const isIgnored = this.ignores(difference, owners);
      const places = [spans.old, spans.new].map((span) => span && placeKey(span));
      const key = JSON.stringify([effect, message, step, places, isIgnored]);
      const use = this.uses.get(key) ?? { difference, isIgnored, paths: new Set(), parties: new Set() };
      this.uses.set(key, use);
      use.paths.add(pathTo(path, step));
      for (const writer of EFFECTS[effect].writers) use.parties.add(flow[writer]);
    }
  }

  ignores(difference: Difference, owners: readonly string[]): boolean {
    const { items = [] } = difference;
    return !isSafe(difference) && [...owners, ...items].some((name) => this.ignored.has(name));
  }

  /** Returns the most serious kind first, and each kind in the order of the lines. Ignored changes come last. */
  list(): Change[] {
    const changes = [...this.uses.values()].map(
      ({ difference: { effect, message, spans }, isIgnored, paths, parties }): Change => ({
        kind: EFFECTS[effect].kind,
        message,
        ...placeOf((spans.new ?? spans.old)!),
        old: spans.old === undefined ? null : placeOf(spans.old),
        paths: [...paths],
        affects: PARTIES.filter((party) => parties.has(party)),
        ...(isIgnored && { ignored: true }),
      }),
    );
    return changes.sort(
      (one, other) =>
        Number(one.ignored ?? false) - Number(other.ignored ?? false) ||
        KINDS.indexOf(one.kind) - KINDS.indexOf(other.kind) ||
        one.file.localeCompare(other.file, "en") ||
        one.line - other.line,
    );
  }
}

function placeOf({ source, start }: Span): Place {
  const { file, line } = source.position(start);
  return { file, line };
}
