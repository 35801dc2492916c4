import type { IncomingMessage, ServerResponse } from "node:http";
import { BULK_TLS_AFTER_BYTES, TLS_PART_BYTES } from "../../../oncrpc/policy.ts";
import { OutputBuffers } from "../../../oncrpc/server/output-buffers.ts";
import { PART_BYTES } from "../../../oncrpc/stream/corked-output.ts";
import type { TlsSession } from "../../../oncrpc/tls-session.ts";

/** The room for a response's headers, which share a write with the first part of its body. */
const HEADER_BYTES = 2 << 10;

/** What the writer needs from an `HttpConnection`. */
interface Connection {
  readonly socket: IncomingMessage["socket"];
  readonly tls: TlsSession | undefined;
  partsBytes: number;
}

/** What the writer needs from an `HttpRequest`. */
interface Request {
  readonly connection: Connection;
  readonly response: ServerResponse;
}

/**
 * Writes large bodies in parts, and waits for each part. Node.js keeps a TLS buffer as large as a connection's largest
 * write until the connection closes. The parts also show whether a client is still reading.
 */
export class PartWriter {
  private readonly buffers = new OutputBuffers();
  private readonly bulk = new Set<Connection>();
  private readonly onSending: ((bytes: number) => void) | undefined;

  /** @param onSending  see `TurnBudget.noteSending` */
  constructor(onSending?: (bytes: number) => void) {
    this.onSending = onSending;
  }

  /** The number of TLS connections that may write large parts. */
  get bulkConnections(): number {
    return this.bulk.size;
  }

  /** Returns the size of the largest body that needs no parts. */
  firstPartBytes(connection: Connection): number {
    return this.partBytes(connection) - HEADER_BYTES;
  }

  /** Resolves when the operating system has accepted the whole body, or the connection has closed. */
  async write(request: Request, body: Uint8Array, onProgress?: () => void): Promise<void> {
    const { connection, response } = request;
    for (let at = 0; at < body.length && !connection.socket.destroyed;) {
      const part = body.subarray(
        at,
        at === 0 ? this.firstPartBytes(connection) : at + this.partBytes(connection),
      );
      await written(request, (done) => response.write(part, done));
      at += part.length;
      onProgress?.();
      // Only over TLS does every part take a turn of the event loop.
      if (connection.tls === undefined || at === body.length) continue;
      this.onSending?.(body.length - at);
      this.countPart(connection, part.length);
    }
  }

  private partBytes(connection: Connection): number {
    return connection.tls === undefined || this.bulk.has(connection) ? PART_BYTES : TLS_PART_BYTES;
  }

  private countPart(connection: Connection, bytes: number): void {
    connection.partsBytes += bytes;
    if (connection.partsBytes < BULK_TLS_AFTER_BYTES || this.bulk.has(connection)) return;
    if (connection.socket.destroyed || !this.buffers.tryBulk()) return;
    this.bulk.add(connection);
    this.endBulkOnClose(connection);
  }

  private endBulkOnClose(connection: Connection): void {
    connection.socket.once("close", () => {
      this.bulk.delete(connection);
      this.buffers.endBulk();
    });
  }
}

/** Waits for a write's callback, or for the connection to break, in which case Node.js drops the callback. */
export function written({ connection }: Request, write: (done: () => void) => void): Promise<void> {
  const { socket } = connection;
  return new Promise((resolve) => {
    const done = (): void => {
      socket.off("close", done);
      resolve();
    };
    socket.on("close", done);
    if (socket.destroyed) done();
    else write(done);
  });
}
