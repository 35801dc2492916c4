/** An amount of memory that several users share. */
export class ByteBudget {
  /** @internal */
  limitBytes: number;
  private takenBytes = 0;

  constructor(limitBytes: number) {
    this.limitBytes = limitBytes;
  }

  /** @internal */
  get usedBytes(): number {
    return this.takenBytes;
  }

  /** Takes `bytes` out of the budget. Returns false, and takes nothing, if less is left. */
  take(bytes: number): boolean {
    if (this.takenBytes + bytes > this.limitBytes) return false;
    this.takenBytes += bytes;
    return true;
  }

  give(bytes: number): void {
    this.takenBytes -= bytes;
  }
}
