import type { Clock } from "../platform/ports.ts";
import { LISTING_ITEMS_MAX, LISTING_KEPT_MS } from "./policy.ts";

interface Kept<List> {
  readonly list: List;
  readonly cancelExpiry: () => void;
}

/** Sorted lists that etcd can only return whole. Each is kept for a few seconds, for the following pages of a listing. */
export class KeptListings<List extends { readonly length: number }> {
  private readonly clock: Clock;
  /** The lists by name, least recently used first. */
  private readonly kept = new Map<string, Kept<List>>();
  private items = 0;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  get(name: string): List | undefined {
    return this.kept.get(name)?.list;
  }

  /** Keeps a list that has further pages, in place of any other list with this name. */
  keep(name: string, list: List): void {
    this.drop(name);
    for (const oldest of this.kept.keys()) {
      if (this.items + list.length <= LISTING_ITEMS_MAX) break;
      this.drop(oldest);
    }
    this.kept.set(name, { list, cancelExpiry: this.clock.after(LISTING_KEPT_MS, () => this.drop(name)) });
    this.items += list.length;
  }

  clear(): void {
    for (const name of this.kept.keys()) this.drop(name);
  }

  /** Forgets a list after its last page, so that a later listing does not continue with it. */
  drop(name: string): void {
    const kept = this.kept.get(name);
    if (kept === undefined) return;
    kept.cancelExpiry();
    this.items -= kept.list.length;
    this.kept.delete(name);
  }
}
