interface Entry {
  readonly value: Uint8Array;
}

/** The value that a registration puts: the newest value whose change has succeeded or is under way (rule 14.4). */
export class LatestValue {
  /** The newest accepted value, followed by the values of later changes that are under way. */
  private entries: Entry[];

  constructor(value: Uint8Array) {
    this.entries = [{ value }];
  }

  get current(): Uint8Array {
    return this.entries.at(-1)!.value;
  }

  /** Makes `value` the current value, and withdraws it if `write` fails. */
  async change(value: Uint8Array, write: () => Promise<void>): Promise<void> {
    const entry = { value };
    this.entries.push(entry);
    try {
      await write();
    } catch (error) {
      this.entries = this.entries.filter((other) => other !== entry);
      throw error;
    }
    // The entry is gone if a later change has already succeeded.
    if (this.entries.includes(entry)) this.entries.splice(0, this.entries.indexOf(entry));
  }
}
