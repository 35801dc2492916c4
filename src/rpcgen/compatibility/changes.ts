/** Turns differences into the changes that a user sees, which depend on who writes and who reads the data. */
import type { Span } from "../source.ts";
import { type Both, type Difference, type Effect, pathTo, type Side } from "./difference.ts";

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

/** Collects differences. Each becomes one change, however many paths lead to it. */
export class Changes {
  private readonly uses = new Map<
    Difference,
    { readonly paths: Set<string>; readonly parties: Set<Party> }
  >();

  add(differences: readonly Difference[], path: string, flow: Flow): void {
    for (const difference of differences) {
      const use = this.uses.get(difference) ?? { paths: new Set(), parties: new Set() };
      this.uses.set(difference, use);
      use.paths.add(pathTo(path, difference.step ?? ""));
      for (const writer of EFFECTS[difference.effect].writers) use.parties.add(flow[writer]);
    }
  }

  /** Returns the most serious kind first, and each kind in the order of the lines. */
  list(): Change[] {
    const changes = [...this.uses].map(([{ effect, message, spans }, { paths, parties }]) => ({
      kind: EFFECTS[effect].kind,
      message,
      ...placeOf((spans.new ?? spans.old)!),
      old: spans.old === undefined ? null : placeOf(spans.old),
      paths: [...paths],
      affects: PARTIES.filter((party) => parties.has(party)),
    }));
    return changes.sort(
      (one, other) =>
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
