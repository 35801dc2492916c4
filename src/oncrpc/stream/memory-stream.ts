import { checkOptions, type OptionNames } from "../../base/options.ts";
import { warn } from "../contain.ts";
import { isPromise } from "../late-result.ts";
import type { ByteStream, ByteStreamReceiver, ClientTransport } from "./byte-stream.ts";

export interface MemoryStreamOptions {
  /** The name of each end in messages. Default: `memory`. */
  readonly peer?: string | undefined;
  /** The maximum size of a chunk. Larger writes arrive in several chunks. Default: no limit. */
  readonly chunkBytes?: number | undefined;
  /** The number of unread bytes at which a stream stops accepting writes. Default: 64 KiB. */
  readonly windowBytes?: number | undefined;
}

const MEMORY_STREAM_NAMES: OptionNames<MemoryStreamOptions> = {
  peer: "value",
  chunkBytes: "value",
  windowBytes: "value",
};

const DEFAULT_WINDOW_BYTES = 64 * 1024;

/**
 * Creates the two ends of an in-memory connection. Data written at one end arrives at the other in order, in a
 * later turn of the event loop. Delivery is deterministic.
 */
export function memoryStreamPair(options: MemoryStreamOptions = {}): [ByteStream, ByteStream] {
  checkOptions(options, MEMORY_STREAM_NAMES);
  const one = new MemoryStream(options);
  const two = new MemoryStream(options);
  one.connect(two);
  two.connect(one);
  return [one, two];
}

/** Connects to a server in the same process. `accept` receives the server's end of each connection. */
export function memoryTransport(
  accept: (stream: ByteStream) => void,
  options: MemoryStreamOptions = {},
): ClientTransport {
  checkOptions(options, MEMORY_STREAM_NAMES);
  return {
    target: options.peer ?? "memory",
    connect: async (signal) => {
      signal.throwIfAborted();
      const [near, far] = memoryStreamPair(options);
      const returned: unknown = accept(far);
      if (isPromise(returned))
        returned.then(undefined, (error) => {
          warn(error, far.peer);
          far.destroy();
        });
      return near;
    },
  };
}

/**
 * One end of an in-memory connection. After `end`, the other end receives the remaining data and then `onEnd`. Once the
 * stream is closed, `onClose` is called asynchronously.
 */
class MemoryStream implements ByteStream {
  readonly kind = "stream";
  readonly peer: string;
  private readonly chunkBytes: number;
  private readonly windowBytes: number;
  private other!: MemoryStream;
  private receiver: ByteStreamReceiver | undefined;
  private inbox: Uint8Array[] = [];
  private inboxBytes = 0;
  private paused = false;
  private writerWaits = false;
  private endSent = false;
  private endReceived = false;
  private endDelivered = false;
  private closed = false;
  private deliveryScheduled = false;

  constructor(options: MemoryStreamOptions) {
    this.peer = options.peer ?? "memory";
    this.chunkBytes = options.chunkBytes ?? Number.POSITIVE_INFINITY;
    this.windowBytes = options.windowBytes ?? DEFAULT_WINDOW_BYTES;
  }

  connect(other: MemoryStream): void {
    this.other = other;
  }

  start(receiver: ByteStreamReceiver): void {
    this.receiver = receiver;
    this.scheduleDelivery();
  }

  write(bytes: Uint8Array): boolean {
    if (this.closed || this.endSent) return true;
    this.other.take(bytes);
    this.writerWaits = this.other.inboxBytes > this.windowBytes;
    return !this.writerWaits;
  }

  pause(): void {
    this.paused = true;
  }

  resume(): void {
    this.paused = false;
    this.scheduleDelivery();
  }

  end(): void {
    if (this.closed || this.endSent) return;
    this.endSent = true;
    this.other.endReceived = true;
    this.other.scheduleDelivery();
    this.scheduleDelivery();
  }

  destroy(): void {
    this.close(undefined);
    this.other.close(Object.assign(new Error("read ECONNRESET"), { code: "ECONNRESET" }));
  }

  private take(bytes: Uint8Array): void {
    for (let at = 0; at < bytes.length; at += this.chunkBytes) {
      const chunk = new Uint8Array(bytes.subarray(at, at + this.chunkBytes));
      this.inbox.push(chunk);
      this.inboxBytes += chunk.length;
    }
    this.scheduleDelivery();
  }

  private scheduleDelivery(): void {
    if (this.deliveryScheduled || this.receiver === undefined) return;
    this.deliveryScheduled = true;
    setImmediate(() => {
      this.deliveryScheduled = false;
      this.deliver();
    });
  }

  private deliver(): void {
    while (!this.closed && !this.paused && this.inbox.length > 0) {
      const chunk = this.inbox.shift()!;
      this.inboxBytes -= chunk.length;
      this.receiver!.onData(chunk);
    }
    if (this.closed) return;
    if (!this.paused && this.inbox.length === 0) this.deliverEnd();
    this.other.drain(this.inboxBytes);
  }

  private deliverEnd(): void {
    if (this.endReceived && !this.endDelivered) {
      this.endDelivered = true;
      this.receiver!.onEnd();
    }
    if (this.endDelivered && this.endSent && !this.closed) this.close(undefined);
  }

  private drain(waitingBytes: number): void {
    if (!this.writerWaits || this.closed || waitingBytes > this.windowBytes) return;
    this.writerWaits = false;
    this.receiver?.onDrain();
  }

  private close(error: Error | undefined): void {
    if (this.closed) return;
    this.closed = true;
    this.inbox = [];
    setImmediate(() => this.receiver?.onClose(error));
  }
}
