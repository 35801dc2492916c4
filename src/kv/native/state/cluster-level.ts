import { type Item, lastingItem, type Section } from "./section.ts";

const ID = "level";

/**
 * What the log may hold, see `feature-level.ts`. Its item has no content, which a session of level 1 must have: so a
 * server that does not know levels refuses it.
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
    return id === ID;
  }

  takeChanged(): string[] {
    const { isChanged } = this;
    this.isChanged = false;
    return isChanged ? [ID] : [];
  }

  save(): Item {
    return lastingItem(this.level, new Uint8Array(0));
  }

  restore(_id: string, { number }: Item): void {
    this.level = number;
  }
}
