import type { Snapshot } from "./update-commit.ts";

/** An update's position in a queue. */
export interface Turn {
  /** Resolves when all earlier updates have left, with the keys as the last of them knew them. */
  readonly ready: Promise<Snapshot | undefined>;
  leave(snapshot: Snapshot | undefined): void;
}

/** Lets the updates of one client take turns on a contended key, because only one of their commits could succeed. */
export class UpdateQueues {
  private readonly tails = new Map<string, Turn["ready"]>();

  has(name: string): boolean {
    return this.tails.has(name);
  }

  join(name: string): Turn {
    const ready = this.tails.get(name) ?? Promise.resolve(undefined);
    let leave!: Turn["leave"];
    const left = new Promise<Snapshot | undefined>((resolve) => {
      leave = resolve;
    });
    const tail = Promise.all([ready, left]).then(([earlier, own]) => {
      if (this.tails.get(name) === tail) this.tails.delete(name);
      return own ?? earlier;
    });
    this.tails.set(name, tail);
    return { ready, leave };
  }
}
