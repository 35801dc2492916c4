/** The size of the prefix of a gRPC message: one byte that marks compression, and the length in four bytes. */
export const PREFIX_BYTES = 5;

/** A gRPC call that has failed. Its message is the server's status message, or describes the failure. */
export class GrpcFailure {
  readonly message: string;
  /** False if the server has certainly not processed the request. */
  readonly wasSent: boolean;
  /** Set if one of the gateway's own limits has ended the call. */
  readonly limit: "time" | "size" | undefined;

  constructor(message: string, wasSent: boolean, limit?: GrpcFailure["limit"]) {
    this.limit = limit;
    this.message = message;
    this.wasSent = wasSent;
  }
}

export function tooLarge(bytes: number): GrpcFailure {
  return new GrpcFailure(`the response has ${bytes} bytes, which is above the limit`, true, "size");
}

export function deadlineExceeded(wasSent: boolean): GrpcFailure {
  return new GrpcFailure("deadline exceeded", wasSent, "time");
}

/**
 * Returns the length that the prefix at `at` announces.
 * @throws GrpcFailure if the message is compressed
 */
export function messageLength(bytes: Buffer, at: number): number {
  if (bytes[at] !== 0) throw new GrpcFailure("the response is compressed, or is not gRPC", true);
  return bytes.readUInt32BE(at + 1);
}

export interface Splitter {
  /** Returns the messages that `chunk` completes, without their prefixes. Throws `GrpcFailure`. */
  push(chunk: Buffer): Buffer[];
}

/** Splits the body of a gRPC response into its messages. */
export class MessageSplitter implements Splitter {
  private readonly limitBytes: number;
  private readonly accepts: ((bytes: number) => boolean) | undefined;
  private chunks: Buffer[] = [];
  private bufferedBytes = 0;
  /** The number of bytes without which nothing more can be parsed. */
  private neededBytes = PREFIX_BYTES;
  /** Whether the message that is arriving has been accepted. */
  private isAccepted = false;

  /** @param accepts  called once with the size of each message within the limit, before the message is buffered */
  constructor(limitBytes: number, accepts?: (bytes: number) => boolean) {
    this.accepts = accepts;
    this.limitBytes = limitBytes;
  }

  /**
   * Returns the messages that `chunk` completes, without their prefixes.
   * @throws GrpcFailure as soon as a prefix announces a message that is above the limit or not accepted
   */
  push(chunk: Buffer): Buffer[] {
    this.chunks.push(chunk);
    this.bufferedBytes += chunk.length;
    const messages: Buffer[] = [];
    if (this.bufferedBytes < this.neededBytes) return messages;
    const bytes = this.chunks.length === 1 ? chunk : Buffer.concat(this.chunks, this.bufferedBytes);
    let at = 0;
    for (;;) {
      this.neededBytes = PREFIX_BYTES;
      if (bytes.length - at < PREFIX_BYTES) break;
      const length = messageLength(bytes, at);
      this.isAccepted ||= length <= this.limitBytes && this.accepts?.(length) !== false;
      if (!this.isAccepted) throw tooLarge(length);
      this.neededBytes += length;
      if (bytes.length - at < this.neededBytes) break;
      messages.push(bytes.subarray(at + PREFIX_BYTES, at + this.neededBytes));
      at += this.neededBytes;
      this.isAccepted = false;
    }
    this.chunks = at === bytes.length ? [] : [bytes.subarray(at)];
    this.bufferedBytes = bytes.length - at;
    return messages;
  }
}
