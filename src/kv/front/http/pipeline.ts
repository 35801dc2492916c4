/**
 * Orders the requests of one connection. Pipelined requests may run concurrently only if all of them have safe
 * methods (RFC 9112 §9.3.2).
 */
export class Pipeline {
  private readonly waiting: { readonly isSafe: boolean; readonly start: () => void }[] = [];
  private running = 0;
  private areRunningSafe = true;

  /**
   * Returns a promise that resolves when a pipelined request may start, or undefined if it may start at once. Each
   * request must call `leave` when it has taken effect.
   */
  enter(isSafe: boolean): Promise<void> | undefined {
    if (this.waiting.length === 0 && this.tryStart(isSafe)) return undefined;
    return new Promise((start) => this.waiting.push({ isSafe, start }));
  }

  leave(): void {
    this.running -= 1;
    while (this.waiting.length > 0 && this.tryStart(this.waiting[0]!.isSafe)) this.waiting.shift()!.start();
  }

  private tryStart(isSafe: boolean): boolean {
    if (this.running > 0 && !(isSafe && this.areRunningSafe)) return false;
    this.running += 1;
    this.areRunningSafe = isSafe;
    return true;
  }
}
