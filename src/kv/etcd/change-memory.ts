import { type MemoryAccount, type MemoryShare, UNLIMITED_SHARE } from "../platform/memory-account.ts";
import { FEED_KEPT_BYTES } from "./policy.ts";

/** Divides the share `etcdCache` between the change feeds, the catch-up watches and the changes that arrive. */
export class ChangeMemory {
  private readonly share: MemoryShare;
  private readonly keptBytes: () => number;
  private arrivingBytes = 0;

  /** @param keptBytes  returns the memory of the feeds and catch-up watches */
  constructor(account: MemoryAccount | undefined, keptBytes: () => number) {
    this.keptBytes = keptBytes;
    this.share = account?.open("etcdCache", () => this.usedBytes) ?? UNLIMITED_SHARE;
  }

  /** The limit for each of the two feeds, which together take at most half of the share. */
  get feedLimitBytes(): number {
    return Math.min(FEED_KEPT_BYTES, Math.floor(this.share.limitBytes / 4));
  }

  get isOverdrawn(): boolean {
    return this.usedBytes > this.share.limitBytes;
  }

  /** Counts changes that a watch has received, and has not passed on. A negative size removes them again. */
  addArriving(bytes: number): void {
    this.arrivingBytes += bytes;
  }

  private get usedBytes(): number {
    return this.keptBytes() + this.arrivingBytes;
  }
}
