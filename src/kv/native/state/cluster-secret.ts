import { crc32 } from "node:zlib";
import { type Item, lastingItem, type Section } from "./section.ts";

const ID = "secret";

export interface StoredSecret {
  readonly bytes: Uint8Array;
  /** The log time at which the secret was stored. */
  readonly createdMs: number;
}

/** The cluster's secret (KV_CREATE_SECRET). It never changes, and reaches clients only as part of a snapshot. */
export class ClusterSecret implements Section {
  private stored: StoredSecret | undefined;
  private checksum = 0;
  private isChanged = false;

  get value(): StoredSecret | undefined {
    return this.stored;
  }

  /** A checksum for comparison with other servers, or 0 if there is no secret. */
  get hash(): number {
    return this.checksum;
  }

  /** Stores a copy of the secret, unless there already is one. */
  create(bytes: Uint8Array, logTimeMs: number): void {
    if (this.stored !== undefined) return;
    this.set(Uint8Array.from(bytes), logTimeMs);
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

  save(): Item | undefined {
    return this.stored && lastingItem(this.stored.createdMs, this.stored.bytes);
  }

  restore(_id: string, { number, content }: Item): void {
    this.set(content, number);
  }

  private set(bytes: Uint8Array, createdMs: number): void {
    this.stored = { bytes, createdMs };
    this.checksum = crc32(bytes);
  }
}
