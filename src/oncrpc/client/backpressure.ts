import { timerDelay } from "../../base/timer-delay.ts";
import { RpcTransportError } from "../errors.ts";
import type { CorkedOutput } from "../stream/corked-output.ts";

/** One-way calls are buffered up to this size, so that many of them share one write. */
const HIGH_WATER_BYTES = 64 * 1024;

/** Slows the sender of one-way calls down to the rate at which the peer reads. */
export class Backpressure {
  private readonly output: CorkedOutput;
  private readonly limitBytes: number;
  private readonly timeoutMs: number;
  private waitingSends = 0;
  /** The value of `output.sentBytes` when a send last timed out. The peer is stalled until that value changes. */
  private stalledAtBytes: number | undefined;

  constructor(output: CorkedOutput, limitBytes: number, timeoutMs: number) {
    this.output = output;
    this.limitBytes = limitBytes;
    this.timeoutMs = timeoutMs;
  }

  /** Whether the buffer is over its limit even after an attempt to write it. */
  private isFull(): boolean {
    if (this.output.unsentBytes <= this.limitBytes) return false;
    this.output.flush();
    return this.output.unsentBytes > this.limitBytes;
  }

  /**
   * Returns the error for a call that cannot be buffered, or undefined if it can. A sender that awaits each one-way
   * call gets an error only after nothing could be written for `timeoutMs`.
   */
  refusal(name: string, target: string, isOneWay: boolean): RpcTransportError | undefined {
    if (isOneWay && this.stalledAtBytes === this.output.sentBytes)
      return bufferFullError(
        name,
        `nothing could be written to ${target} for ${this.timeoutMs} ms (writeTimeoutMs)`,
      );
    if ((isOneWay && this.waitingSends === 0) || !this.isFull()) return undefined;
    return bufferFullError(
      name,
      `${target} does not read calls as fast as they are made (unsentLimitBytes is ${this.limitBytes})`,
    );
  }

  /** Whether the sender of the call that was just buffered has to {@link wait}. */
  get mustWait(): boolean {
    return this.output.unsentBytes >= Math.min(HIGH_WATER_BYTES, this.limitBytes);
  }

  /**
   * Waits until the buffered bytes have been written, or nothing could be written for `timeoutMs`.
   * @returns false if the connection ended first
   */
  async wait(): Promise<boolean> {
    const { output } = this;
    let timer: NodeJS.Timeout | undefined;
    this.waitingSends += 1;
    const isOpen = await new Promise<boolean>((resolve) => {
      const watchProgress = (sentBytes: number): void => {
        timer = setTimeout(() => {
          if (output.sentBytes > sentBytes) return watchProgress(output.sentBytes);
          this.stalledAtBytes = sentBytes;
          resolve(true);
        }, timerDelay(this.timeoutMs));
      };
      output.flush();
      // Resolve through setImmediate, so that a loop of sends lets the event loop run even if each write succeeds at
      // once.
      output.whenSent((isSent) => setImmediate(resolve, isSent));
      if (output.isBlocked) watchProgress(output.sentBytes);
    });
    clearTimeout(timer);
    this.waitingSends -= 1;
    return isOpen;
  }
}

function bufferFullError(name: string, problem: string): RpcTransportError {
  return new RpcTransportError("SEND_BUFFER_FULL", `${name}: ${problem}`, false);
}
