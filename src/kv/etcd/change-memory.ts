import { type MemoryAccount, type MemoryShare, UNLIMITED_SHARE } from "../platform/memory-account.ts";
import { FEED_KEPT_BYTES, WATCH_MESSAGE_LEAST_BYTES } from "./policy.ts";

/** A watch message is in memory three times: as chunks, as the joined message, and as its events. */
const MESSAGE_COPIES = 3;

/** Divides the share `etcdCache` between the change feeds, the catch-up watches and the watch messages that arrive. */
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

  /** Whether a watch message should be received whole. It takes at most half of the room, which other shares see too. */
  hasRoomFor(messageBytes: number): boolean {
    if (messageBytes <= WATCH_MESSAGE_LEAST_BYTES) return true;
    return MESSAGE_COPIES * messageBytes <= (this.share.limitBytes - this.usedBytes) / 2;
  }

  /** Counts a message that has begun to arrive. A negative size removes it again. */
  addArriving(messageBytes: number): void {
    this.arrivingBytes += MESSAGE_COPIES * messageBytes;
  }

  private get usedBytes(): number {
    return this.keptBytes() + this.arrivingBytes;
  }
}
