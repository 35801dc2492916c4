import type { ResourceUse } from "../../protocol/resources.ts";

/**
 * A number of slots that callers share. One caller may take all regular slots, because it may be a proxy for many users.
 * Beyond them lies a reserve, which serves only callers that hold fewer slots than the reserve has left.
 */
export class SharedSlots {
  private readonly regular: number;
  private readonly reserve: number;
  private readonly held = new Map<string, number>();
  private used = 0;
  private refusals = 0;

  constructor(regular: number, reserve: number) {
    this.regular = regular;
    this.reserve = Math.floor(reserve);
  }

  get use(): ResourceUse {
    return { used: this.used, limit: this.regular, refusals: this.refusals, holders: () => this.held };
  }

  /** Returns a function that frees the slot and may be called repeatedly, or undefined if the caller gets no slot. */
  take(caller: string): (() => void) | undefined {
    const free = this.regular + this.reserve - this.used;
    if (this.used >= this.regular && (this.held.get(caller) ?? 0) >= free) {
      this.refusals += 1;
      return undefined;
    }
    this.add(caller, 1);
    let isHeld = true;
    return () => {
      if (isHeld) this.add(caller, -1);
      isHeld = false;
    };
  }

  private add(caller: string, slots: number): void {
    const held = (this.held.get(caller) ?? 0) + slots;
    this.used += slots;
    if (held === 0) this.held.delete(caller);
    else this.held.set(caller, held);
  }
}
