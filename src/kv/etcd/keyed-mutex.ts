import { toLatin1 } from "../protocol/model/latin1.ts";

/**
 * Serializes writes that depend on the same keys. If they ran concurrently, all but one would fail their comparisons on
 * each attempt.
 */
export class KeyedMutex {
  private readonly lasts = new Map<string, Promise<unknown>>();

  async take<T>(keys: readonly Uint8Array[], work: () => Promise<T>): Promise<T> {
    const names = keys.map(toLatin1);
    const earlier = names.map((name) => this.lasts.get(name));
    const turn = earlier.some(Boolean) ? Promise.allSettled(earlier).then(work) : work();
    for (const name of names) this.lasts.set(name, turn);
    try {
      return await turn;
    } finally {
      for (const name of names) if (this.lasts.get(name) === turn) this.lasts.delete(name);
    }
  }
}
