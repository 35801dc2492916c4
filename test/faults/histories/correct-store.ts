import type { SeenPair, WriteOutcome } from "../../support/histories/event.ts";

export interface StoreWrite {
  readonly key: string;
  /** null: a delete. */
  readonly value: string | null;
  readonly ifRevision?: number | undefined;
  readonly session?: string | undefined;
  readonly sequence?: number | undefined;
}

interface StoreChange {
  readonly key: string;
  /** null: it was deleted. */
  readonly pair: SeenPair | null;
}

/** The least store that does what `idl/kv.x` says, to make histories from: all its past in one list. */
export class CorrectStore {
  private readonly changes: StoreChange[] = [];
  private readonly byKey = new Map<string, { readonly revision: number; readonly pair: SeenPair | null }[]>();
  private readonly sessions = new Map<
    string,
    { readonly sequence: number; readonly outcome: WriteOutcome }
  >();

  get revision(): number {
    return this.changes.length;
  }

  /** Ascending. */
  get keys(): string[] {
    return [...this.byKey.keys()].sort();
  }

  get(key: string, revision: number = this.revision): SeenPair | null {
    const past = this.byKey.get(key) ?? [];
    for (let i = past.length - 1; i >= 0; i--) if (past[i]!.revision <= revision) return past[i]!.pair;
    return null;
  }

  range(start: string, end: string, revision: number = this.revision): SeenPair[] {
    return this.keys
      .filter((key) => key >= start && (end === "" || key < end))
      .map((key) => this.get(key, revision))
      .filter((pair) => pair !== null);
  }

  /** Carries out a write, once for each session and sequence. */
  write(write: StoreWrite): WriteOutcome {
    const { session, sequence } = write;
    if (session === undefined || sequence === undefined) return this.change(write);
    const last = this.sessions.get(session);
    if (last === undefined && sequence !== 1) return { kind: "refused" };
    if (last !== undefined && sequence < last.sequence) return { kind: "refused" };
    if (last?.sequence === sequence) return last.outcome;
    const outcome = this.change(write);
    this.sessions.set(session, { sequence, outcome });
    return outcome;
  }

  private change({ key, value, ifRevision }: StoreWrite): WriteOutcome {
    const before = this.get(key);
    const prevRevision = before?.modRevision ?? 0;
    if (ifRevision !== undefined && ifRevision !== prevRevision)
      return { kind: "conflict", modRevision: prevRevision };
    if (value === null && before === null) return { kind: "notFound" };
    const revision = this.revision + 1;
    const keyVersion = value === null ? 0 : (before?.keyVersion ?? 0) + 1;
    const createRevision = before?.createRevision ?? revision;
    const pair = value === null ? null : { key, value, createRevision, modRevision: revision, keyVersion };
    this.changes.push({ key, pair });
    const past = this.byKey.get(key);
    if (past === undefined) this.byKey.set(key, [{ revision, pair }]);
    else past.push({ revision, pair });
    return { kind: "ok", revision, prevRevision, keyVersion };
  }
}
