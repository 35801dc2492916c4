import { randomBytes } from "node:crypto";
import type { GssContext } from "../gss-context.ts";
import { SequenceWindow } from "./sequence-window.ts";

/** A context that clients can use, or that is being established. */
export interface ServedContext {
  readonly handle: Uint8Array;
  readonly context: GssContext;
  readonly window: SequenceWindow;
  isEstablished: boolean;
  /** The number of calls that still need this context to sign their replies. */
  callsUnderWay: number;
  /** Whether the context was destroyed or evicted. It is then closed as soon as no call uses it. */
  isEnded: boolean;
}

/** The size of the sequence window, which limits a client's concurrent calls in one context. */
const WINDOW_SIZE = 1024;
/** The maximum number of partly established contexts. Any unauthenticated client can create them. */
const UNFINISHED_LIMIT = 64;
const HANDLE_BYTES = 16;

/** A server's contexts, by handle. When there are too many, the least recently used are evicted. */
export class GssContexts {
  private readonly limit: number;
  /** The established contexts, least recently used first. */
  private readonly established = new Map<string, ServedContext>();
  private readonly unfinished = new Map<string, ServedContext>();

  constructor(limit: number) {
    this.limit = limit;
  }

  begin(context: GssContext): ServedContext {
    // Use a random context handle, so that other clients cannot guess it.
    const handle = new Uint8Array(randomBytes(HANDLE_BYTES));
    const window = new SequenceWindow(WINDOW_SIZE);
    return { handle, context, window, isEstablished: false, callsUnderWay: 0, isEnded: false };
  }

  /** Stores a context for later calls. */
  keep(served: ServedContext): void {
    const [all, limit] = served.isEstablished
      ? [this.established, this.limit]
      : [this.unfinished, UNFINISHED_LIMIT];
    all.set(keyOf(served.handle), served);
    const [oldest] = all.values();
    if (all.size > limit && oldest !== undefined) this.end(oldest);
  }

  /** Finds an established, unexpired context, and marks it as used. */
  use(handle: Uint8Array): ServedContext | undefined {
    const key = keyOf(handle);
    const served = this.established.get(key);
    const { expiresAtMs = Number.POSITIVE_INFINITY } = served?.context ?? {};
    // An expired context is not closed here, because replies to earlier calls may still need it.
    if (served === undefined || expiresAtMs <= Date.now()) return undefined;
    this.established.delete(key);
    this.established.set(key, served);
    return served;
  }

  /** Removes and returns a partly established context, so that its next step can run. */
  resume(handle: Uint8Array): ServedContext | undefined {
    const key = keyOf(handle);
    const served = this.unfinished.get(key);
    this.unfinished.delete(key);
    return served;
  }

  end(served: ServedContext): void {
    const key = keyOf(served.handle);
    this.established.delete(key);
    this.unfinished.delete(key);
    served.isEnded = true;
    if (served.callsUnderWay === 0) served.context.close();
  }

  /** Records the end of a call. Closes a destroyed or evicted context after its last call. */
  release(served: ServedContext): void {
    served.callsUnderWay -= 1;
    if (served.isEnded && served.callsUnderWay === 0) served.context.close();
  }
}

function keyOf(handle: Uint8Array): string {
  return Buffer.from(handle).toString("latin1");
}
