/**
 * This folder keeps the types of a document's values (ADR 67). No other folder edits a key of marks. Start reading at
 * `MarkPlan`, the last stage of every plan. `MarkWriter` adds its edits to the transactions of their values.
 * Tested in `test/system/behaviour/typed-model.test.ts`.
 */
import { isUtf8 } from "node:buffer";
import type { KvEntry } from "../../client/keys/entries.ts";
import { MARKS_NAME, type Marks, nameOfEntry } from "../../document/marks.ts";
import { haveSameEffect } from "../../formats/config/config-marks.ts";
import { KV_MAY_READ, KV_MAY_WRITE } from "../../gen/kv.ts";
import { InvariantError } from "../../platform/invariant.ts";
import type { KeySpan } from "../../protocol/arguments.ts";
import { endOfPrefix } from "../../protocol/key-prefix.ts";
import { expiryOf } from "../../protocol/model/expiry.ts";
import { isInRanges, type PrefixChange } from "../base/key-prefix.ts";
import { KeySet } from "../base/key-set.ts";
import { BATCH_STEPS } from "../base/policy.ts";
import { type Step, writesOf } from "../base/steps.ts";
import type { Exclusions } from "../reading/exclusions.ts";
import type { StoreReader } from "../reading/store-reader.ts";
import { directoriesOf, levelOf, mayUseMarks, StoredMarks } from "./stored-marks.ts";

/** How a change treats marks. */
export interface MarkRules {
  /** Whether the source would have a mark for this key in this directory, so that its absence means "no mark". */
  describes(directory: string, key: Buffer): boolean;
  /** The revision whose marks the keys get back. Without it, the change passes the marks to `want` or `carry`. */
  readonly restores?: number | undefined;
  /** A type that has changed after this revision is a conflict. */
  readonly unchangedSince?: number | undefined;
  /** Whether to read the latest marks instead of those at the plan's revision, and to replace invalid marks. */
  readonly isImport?: boolean;
  /** Whether a target keeps the mark `variable`, which belongs to its name. */
  readonly keepsVariables?: boolean;
  readonly exclusions?: Exclusions;
}

export interface MarkEdit {
  readonly directory: string;
  readonly name: string;
  readonly before: string | undefined;
  readonly after: string | undefined;
}

/** What a plan does with a key. It determines all keys except those that it leaves, such as an excluded key. */
type Fate = "written" | "kept" | "left" | "deleted";

const FATES: readonly Fate[] = ["written", "kept", "left", "deleted"];
const SLASH = 0x2f;
/** The name in an edit that only replaces invalid marks. No value has this name. */
const REPAIR = `${MARKS_NAME}.1`;

/** A key that the change determines gets the mark of its source, and every other key keeps its own. */
export class MarkPlan {
  readonly stored: StoredMarks;
  /** The edits that belong to the write of a key. A map's edits are under its prefix, and belong to every put below it. */
  readonly ofKeys: Map<string, MarkEdit[]> = new Map();
  readonly ofMaps: Map<string, MarkEdit[]> = new Map();
  /** The edits that change no present type. They need no write of a value, and count as no difference. */
  readonly loose: MarkEdit[] = [];
  /** The existing keys that steps without a condition replace. */
  readonly replaced: KeySet = new KeySet();
  /** The key ranges whose keys have all been recorded. A mark without a key in them is removed. */
  listed: readonly KeySpan[] = [];
  private readonly reader: StoreReader;
  private readonly revision: number;
  private readonly rules: MarkRules;
  private readonly past: StoredMarks | undefined;
  private readonly reviewed: StoredMarks | undefined;
  private readonly wanted = new Map<string, Marks>();
  private readonly keys = byFate(() => new KeySet());
  /** The directories above these keys. */
  private readonly levels = byFate(() => new KeySet());
  private readonly lastLevel = byFate((): Buffer | undefined => undefined);
  private readonly detached = new Map<string, MarkEdit[]>();
  private readonly visited = new KeySet();
  private readonly unread: string[] = [];
  private reading: Promise<unknown> = Promise.resolve();

  constructor(reader: StoreReader, revision: number, rules: MarkRules) {
    const marksAt = (at: number | undefined) => (at === undefined ? undefined : new StoredMarks(reader, at));
    this.reader = reader;
    this.revision = revision;
    this.rules = rules;
    this.stored = new StoredMarks(reader, rules.isImport ? undefined : revision);
    this.past = marksAt(rules.restores);
    this.reviewed = marksAt(rules.unchangedSince);
  }

  record(key: Buffer, fate: Fate): void {
    if (!this.keys[fate].add(key) && (fate === "written" || fate === "deleted"))
      throw new InvariantError("a plan writes each key once", { keyBytes: key.length });
    const level = key.subarray(0, key.lastIndexOf(SLASH) + 1);
    if (this.lastLevel[fate]?.equals(level) || !isUtf8(level)) return;
    this.lastLevel[fate] = level;
    for (const directory of directoriesOf(level.toString()).reverse()) {
      if (!this.levels[fate].add(Buffer.from(directory))) return;
      if (fate !== "left") this.visit(directory);
    }
  }

  deletes(key: Buffer): boolean {
    return this.keys.deleted.has(key);
  }

  /** Includes a directory that may have no recorded key, or that does not end with a slash, such as the prefix `app:`. */
  visit(directory: string): void {
    if (this.visited.add(Buffer.from(directory))) this.unread.push(directory);
  }

  want(directory: string, name: string, mark: string): void {
    this.visit(directory);
    this.wanted.getOrInsertComputed(directory, () => new Map()).set(name, mark);
  }

  /** Takes over the marks of a source directory, for keys whose prefix is replaced. */
  carry(directory: string, marks: Marks, change: PrefixChange): void {
    const from = change.from.toString();
    const to = change.to.toString();
    const isInside = directory.startsWith(from);
    // A key that is renamed within its level stays in its map, even if its name contains a slash.
    const isSibling = !isInside && levelOf(from) === levelOf(to);
    // So does a name such as `example.com/team` whose target starts with `example.com/` too.
    const nameStart = levelOf(from).slice(directory.length);
    const keepsStart = (isSibling || !from.endsWith("/")) && `/${levelOf(to)}`.endsWith(`/${nameStart}`);
    const level = levelOf(to).slice(0, levelOf(to).length - (keepsStart ? nameStart.length : 0));
    const home = isInside ? to + directory.slice(from.length) : level;
    for (const [name, mark] of marks) {
      if (!(directory + nameOfEntry(name)).startsWith(from)) continue;
      const key = to + (directory + name).slice(from.length);
      // If `pg/` becomes `pg_`, the keys form a document of their own, and are also names of the level above.
      for (const target of new Set([home, directory.endsWith("/") ? levelOf(home) : home])) {
        const newName = key.slice(target.length);
        const isOfOldName = mark === "name" || (mark === "variable" && !isSibling && newName !== name);
        if (!isOfOldName || newName.includes("/")) this.want(target, newName, isOfOldName ? "name" : mark);
      }
    }
  }

  /** Reads the marks of the directories so far while the change goes on, if there are at least `minimum`. */
  async readAhead(minimum: number = BATCH_STEPS): Promise<void> {
    while (this.unread.length >= minimum) {
      await this.reading;
      const directories = this.unread.splice(0, 4 * BATCH_STEPS);
      this.reading = Promise.all([this.stored, this.past, this.reviewed].map((at) => at?.read(directories)));
      this.reading.catch(() => {});
    }
  }

  /**
   * Works out the edits. It yields the keys that keep their value but change their type, which the plan must write again, so
   * that watches, conditions and the log see the change. It also yields the keys whose type another client has changed.
   */
  async *finish(hasWrites: boolean): AsyncGenerator<{ entry: KvEntry; isConflict: boolean }, void> {
    await this.readAhead(1);
    await this.reading;
    const stale: MarkEdit[] = [];
    const doubtful = new Map<string, MarkEdit[]>();
    const tables = [this.stored.parts, this.past?.parts, this.reviewed?.parts, this.wanted];
    for (const directory of new Set(tables.flatMap((table) => [...(table?.keys() ?? [])])))
      for (const edit of this.editsIn(directory)) {
        const key = directory + nameOfEntry(edit.name);
        const fate = this.fateOf(key);
        const isEdited = edit.before !== edit.after;
        if (fate === "written" || fate === "deleted") this.ofKeys.getOrInsert(key, []).push(edit);
        if ((fate === "kept" && isEdited) || this.hasChanged(edit)) doubtful.getOrInsert(key, []).push(edit);
        if (this.isOfMap(edit, "written", "kept")) {
          this.ofMaps.getOrInsert(`${key}/`, []).push(edit);
          if (isEdited && this.isOfMap(edit, "kept"))
            for await (const below of this.keptBelow(edit)) doubtful.getOrInsert(below, []).push(edit);
        } else if (edit.name === REPAIR) await this.addLoose(edit);
        else if (fate === undefined) stale.push(edit);
      }
    for await (const entry of this.entriesOf([...doubtful.keys()])) {
      const key = entry.key.toString();
      const edits = doubtful.get(key)!;
      const differs = ({ directory, name, before }: MarkEdit, other: string | undefined): boolean =>
        (directory + nameOfEntry(name) !== key && name === nameOfEntry(name)) ||
        !haveSameEffect(name, before, other, entry.value.toString());
      const isConflict = edits.some(
        (edit) => this.hasChanged(edit) && differs(edit, this.reviewed!.markOf(edit.directory, edit.name)),
      );
      if (isConflict) yield { entry, isConflict };
      else if (this.fateOf(key) !== "kept") continue;
      else if (expiryOf(entry) === "permanent" && edits.some((edit) => differs(edit, edit.after))) {
        hasWrites = true;
        this.ofKeys.set(key, edits);
        yield { entry, isConflict };
      } else for (const edit of edits) await this.addLoose(edit);
    }
    if (hasWrites) for (const edit of stale) await this.addLoose(edit);
  }

  /**
   * Takes the edits that change no present type out of a step's transaction, so that they do not cost a change its atomicity.
   * They follow it, unless the step replaces a value: an undo would then give that value the later mark.
   */
  async detachIdleEdits(step: Step): Promise<void> {
    for (const { key, value } of writesOf(step)) {
      const edits = this.ofKeys.get(key.toString()) ?? [];
      const isIdle = ({ name, before, after }: MarkEdit): boolean =>
        value === undefined
          ? !this.keys.written.has(key)
          : haveSameEffect(name, before, after, value.toString());
      if (!edits.every(isIdle) || edits.every(({ before, after }) => before === after)) continue;
      this.ofKeys.delete(key.toString());
      this.detached.set(key.toString(), edits);
      const replacesValue = value !== undefined && (Boolean(step.modRevision) || this.replaced.has(key));
      if (!replacesValue) for (const edit of edits) await this.addLoose(edit);
    }
  }

  /** Reverses `detachIdleEdits`, for a change that needs batches all the same. */
  attachIdleEdits(): void {
    const edits = new Set([...this.detached.values()].flat());
    const others = this.loose.splice(0).filter((edit) => !edits.has(edit));
    for (const edit of others) this.loose.push(edit);
    for (const [key, ofKey] of this.detached) this.ofKeys.set(key, ofKey);
    this.detached.clear();
  }

  /** Returns the marks of the value of a key that the plan writes or deletes. */
  marksOfValue(key: Buffer): Pick<MarkEdit, "before" | "after"> {
    const edits = this.ofKeys.get(key.toString())?.filter(({ name }) => name === nameOfEntry(name)) ?? [];
    return {
      before: edits.find(({ before }) => before !== undefined)?.before,
      after: edits.find(({ after }) => after !== undefined)?.after,
    };
  }

  /** Returns the marks that a directory has after the change. */
  resultIn(directory: string): Marks {
    const marks = this.stored.marksOf(directory);
    for (const { name, after } of this.editsIn(directory))
      if (after === undefined) marks.delete(name);
      else marks.set(name, after);
    return marks;
  }

  async mayEdit(directory: string): Promise<boolean> {
    const { reader } = this;
    return (
      (await mayUseMarks(reader, directory, KV_MAY_READ)) && mayUseMarks(reader, directory, KV_MAY_WRITE)
    );
  }

  /** Yields an edit, which may change nothing, for each mark that the change determines. */
  private *editsIn(directory: string): Generator<MarkEdit, void> {
    const { rules } = this;
    const marksKey = Buffer.from(directory + MARKS_NAME);
    const fate = this.fateOf(directory + MARKS_NAME);
    // The plan has treated the key as data if the user named it, or if its value is invalid.
    if ((fate !== undefined && fate !== "left") || rules.exclusions?.has(marksKey)) return;
    const parts = this.stored.parts.get(directory) ?? [];
    const stored = this.stored.marksOf(directory);
    const wanted = this.past?.marksOf(directory) ?? this.wanted.get(directory) ?? new Map<string, string>();
    if (rules.isImport && parts.some(({ marks }) => !marks) && rules.describes(directory, marksKey))
      yield { directory, name: REPAIR, before: "invalid", after: undefined };
    // A mark that is newer than the listing can belong to a key that is newer too.
    const mayTidy = parts.every(({ modRevision }) => modRevision <= this.revision);
    for (const name of new Set([...stored.keys(), ...wanted.keys()])) {
      const edit = { directory, name, before: stored.get(name), after: wanted.get(name) };
      const key = directory + nameOfEntry(name);
      const fate = this.fateOf(key);
      if (fate === "written" || fate === "kept") yield { ...edit, after: this.markOfValue(edit, key) };
      else if (this.isOfMap(edit, "written", "kept")) {
        const isKnown = edit.after !== undefined || rules.describes(directory, Buffer.from(key));
        if (isKnown) yield { ...edit, after: edit.after && (edit.before ?? edit.after) };
      } else if (edit.before === undefined || this.isOfMap(edit, "left")) continue;
      else if (fate === "deleted" || (fate === undefined && mayTidy && this.wasListed(edit, key)))
        yield { ...edit, after: undefined };
    }
  }

  private markOfValue({ directory, name, before, after }: MarkEdit, key: string): string | undefined {
    const { rules, past, reviewed } = this;
    if (rules.keepsVariables && before === "variable") return before;
    // An undo keeps a mark that a later revision has added.
    if (past && reviewed && reviewed.markOf(directory, name) === after) return before ?? after;
    if (after !== undefined || rules.describes(directory, Buffer.from(key))) return after;
    const level = levelOf(key);
    // A document above the target has the key under a name with a slash, and needs the new type too.
    if (!name.includes("/") || name !== nameOfEntry(name) || !rules.describes(level, Buffer.from(key)))
      return before;
    return this.wanted.get(level)?.get(key.slice(level.length)) ?? "name";
  }

  private fateOf(key: string): Fate | undefined {
    const bytes = Buffer.from(key);
    return FATES.find((fate) => this.keys[fate].has(bytes));
  }

  /** Whether a mark describes the name of a map that has keys with one of these fates. */
  private isOfMap({ directory, name }: MarkEdit, ...fates: Fate[]): boolean {
    const level = concernsMaps(name) && Buffer.from(`${directory}${nameOfEntry(name)}/`);
    return level && fates.some((fate) => this.levels[fate].has(level));
  }

  private wasListed({ name }: MarkEdit, key: string): boolean {
    const level = Buffer.from(`${key}/`);
    if (!concernsMaps(name)) return isInRanges(this.listed, Buffer.from(key));
    return isInRanges(this.listed, Buffer.from(key), endOfPrefix(level));
  }

  private hasChanged({ directory, name, before, after }: MarkEdit): boolean {
    return (
      this.reviewed !== undefined && before !== after && before !== this.reviewed.markOf(directory, name)
    );
  }

  private async addLoose(edit: MarkEdit): Promise<void> {
    if (await this.mayEdit(edit.directory)) this.loose.push(edit);
  }

  /** Yields the kept keys of a map whose name is split in another way after an edit. */
  private async *keptBelow(edit: MarkEdit): AsyncGenerator<string, void> {
    if (edit.name !== nameOfEntry(edit.name)) return await this.addLoose(edit);
    for await (const { entries } of this.reader.pages({ prefix: `${edit.directory}${edit.name}/` }))
      for (const { key } of entries) if (this.keys.kept.has(key)) yield key.toString();
  }

  private async *entriesOf(keys: readonly string[]): AsyncGenerator<KvEntry, void> {
    const sorted = keys.map((key) => Buffer.from(key)).sort(Buffer.compare);
    const options = { values: true, revision: this.rules.isImport ? 0 : this.revision };
    while (sorted.length > 0)
      for (const entry of await this.reader.lookUp(sorted.splice(0, BATCH_STEPS), options))
        if (entry !== undefined) yield entry;
  }
}

function byFate<Value>(create: () => Value): Record<Fate, Value> {
  return { written: create(), kept: create(), left: create(), deleted: create() };
}

/** Whether an entry of the marks can belong to a map, which has no key of its own. */
function concernsMaps(name: string): boolean {
  return name.includes("/") || name !== nameOfEntry(name);
}
