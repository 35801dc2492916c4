import type { ResourceUse } from "../../protocol/resources.ts";

/**
 * A number of slots that callers share. One caller may take all regular slots, because it may be a proxy for many users.
 * Beyond them lies a reserve, which serves only callers that hold fewer slots than the reserve has left. If a user can
 * consist of several callers, a second reserve applies the same rule to users.
 */
export class SharedSlots {
  private regular = 0;
  private reserve = 0;
  private usersReserve = 0;
  private readonly heldByCaller = new Map<string, number>();
  private readonly heldByUser = new Map<string, number>();
  private used = 0;
  private refusals = 0;

  constructor(regular: number, reserve: number, usersReserve: number = 0) {
    this.resize(regular, reserve, usersReserve);
  }

  /** Changes the number of slots. Slots that are taken stay taken. */
  resize(regular: number, reserve: number, usersReserve: number = 0): void {
    this.regular = regular;
    this.reserve = Math.floor(reserve);
    this.usersReserve = Math.floor(usersReserve);
  }

  get use(): ResourceUse {
    return { used: this.used, limit: this.regular, refusals: this.refusals, holders: () => this.heldByUser };
  }

  /** Returns a function that frees the slot and may be called repeatedly, or undefined if the caller gets no slot. */
  take(caller: string, user: string = caller): (() => void) | undefined {
    if (!this.hasRoomFor(caller, user)) {
      this.refusals += 1;
      return undefined;
    }
    this.add(caller, user, 1);
    let isHeld = true;
    return () => {
      if (isHeld) this.add(caller, user, -1);
      isHeld = false;
    };
  }

  private hasRoomFor(caller: string, user: string): boolean {
    if (this.used < this.regular) return true;
    const free = this.regular + this.reserve - this.used;
    if ((this.heldByCaller.get(caller) ?? 0) < free) return true;
    return (this.heldByUser.get(user) ?? 0) < free + this.usersReserve;
  }

  private add(caller: string, user: string, slots: number): void {
    this.used += slots;
    addTo(this.heldByCaller, caller, slots);
    addTo(this.heldByUser, user, slots);
  }
}

function addTo(held: Map<string, number>, name: string, slots: number): void {
  const total = (held.get(name) ?? 0) + slots;
  if (total === 0) held.delete(name);
  else held.set(name, total);
}
