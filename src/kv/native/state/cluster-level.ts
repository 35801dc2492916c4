import { LEVEL_ITEM_ID } from "../../record-format/level-item.ts";
import { type Item, lastingItem, type Section } from "./section.ts";

/**
 * The cluster's feature level, which limits the entries that the log may contain (see `feature-level.ts`).
 * Its checkpoint item has no content. A server that predates feature levels takes every item for a session, which must
 * have content, and so rejects the checkpoint.
 */
export class ClusterLevel implements Section {
  private level = 1;
  private isChanged = false;

  get value(): number {
    return this.level;
  }

  raise(level: number): void {
    this.level = Math.max(this.level, level);
    this.isChanged = true;
  }

  owns(id: string): boolean {
    return id === LEVEL_ITEM_ID;
  }

  takeChanged(): string[] {
    const { isChanged } = this;
    this.isChanged = false;
    return isChanged ? [LEVEL_ITEM_ID] : [];
  }

  save(): Item {
    return lastingItem(this.level, new Uint8Array(0));
  }

  restore(_id: string, { number }: Item): void {
    this.level = number;
  }
}
