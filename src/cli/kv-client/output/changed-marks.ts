import { markedDirectoryOf, marksIn } from "../../../kv/bulk/marks/stored-marks.ts";
import type { Marks } from "../../../kv/document/marks.ts";
import { type Difference, withTypes } from "./unified-diff.ts";

/** Turns the differences of keys of marks into the types of the values that they describe. */
export class ChangedMarks {
  /** The marks on each side, by the key of their value. */
  private readonly before: Marks = new Map();
  private readonly after: Marks = new Map();

  /** The keys whose marks differ, and that `describe` has not been given. */
  get undescribed(): Buffer[] {
    const keys = [...new Set([...this.before.keys(), ...this.after.keys()])];
    return keys.filter((key) => this.before.get(key) !== this.after.get(key)).map((key) => Buffer.from(key));
  }

  /** Takes over a difference if it is one of valid marks, and returns whether it is. */
  take({ key, before, after }: Difference): boolean {
    const directory = markedDirectoryOf(key);
    if (directory === undefined) return false;
    const old = marksIn(before?.value ?? "{}");
    const now = marksIn(after?.value ?? "{}");
    if (old === undefined || now === undefined) return false;
    for (const [name, mark] of old) this.before.set(directory + name, mark);
    for (const [name, mark] of now) this.after.set(directory + name, mark);
    return true;
  }

  describe(difference: Difference): Difference {
    const key = difference.key.toString();
    const typed = withTypes(difference, this.before.get(key), this.after.get(key));
    this.before.delete(key);
    this.after.delete(key);
    return typed;
  }
}
