import type { MemoryAccount, MemoryShare } from "../../platform/memory-account.ts";
import {
  ACTIVE_CONNECTIONS_SHARE,
  HTTP_BULK_BYTES,
  HTTP_CALLER_BYTES,
  HTTP_CONNECTION_BYTES,
  HTTP_CONNECTIONS_MIN,
  HTTP_FREE_BYTES,
  HTTP_READ_AHEAD_BYTES,
  HTTP_WAIT_BYTES,
  HTTPS_CONNECTION_BYTES,
  LONG_POLL_SHARE,
  TLS_INPUT_BYTES,
} from "../policy.ts";
import type { HttpConnection, Socket } from "./connection.ts";
import type { NewestConnections } from "./newest-connections.ts";
import type { PartWriter } from "./part-writer.ts";
import type { HttpRequest } from "./request.ts";

/** What the API keeps for its connections, beyond their sockets. */
export interface ApiLoad {
  /** The number of long polls, event streams and lock waiters. */
  readonly waitCount: number;
  /** The number of in-process clients. */
  readonly callerCount: number;
  /** The number of uploads that wait for room. */
  readonly queuedUploadCount: number;
  /** Adapts the limits on waits to a connection limit. */
  fitWaitsInto(connections: number): void;
}

export interface ConnectionMemoryParts {
  readonly account: MemoryAccount;
  readonly connections: NewestConnections;
  readonly writer: Pick<PartWriter, "bulkConnections">;
  readonly api: ApiLoad | undefined;
  readonly hasTls: boolean;
}

/** Charges the HTTP connections to the server's account, and adapts their limits after each check. */
export class ConnectionMemory {
  private readonly parts: ConnectionMemoryParts;
  private readonly share: MemoryShare;
  private readonly connectionBytes: number;
  /** The sum of the amounts by which single connections cost more or less than `connectionBytes`. */
  private deviationBytes = 0;

  constructor(parts: ConnectionMemoryParts) {
    this.parts = parts;
    this.connectionBytes = parts.hasTls ? HTTPS_CONNECTION_BYTES : HTTP_CONNECTION_BYTES;
    this.share = parts.account.open("httpConnections", () => this.usedBytes);
    parts.account.onCheck(() => this.adapt());
  }

  /** Notes a connection's first request. A connection without TLS is cheaper than those that an HTTPS port expects. */
  noteConnection({ socket, tls }: HttpConnection): void {
    if (tls === undefined && this.parts.hasTls)
      this.adjust(socket, HTTP_CONNECTION_BYTES - HTTPS_CONNECTION_BYTES);
  }

  noteRequest({ connection, headers }: HttpRequest): void {
    if (connection.tls === undefined || connection.hasUploaded) return;
    connection.hasUploaded =
      "transfer-encoding" in headers || Number(headers["content-length"]) > HTTP_FREE_BYTES;
    if (connection.hasUploaded) this.adjust(connection.socket, TLS_INPUT_BYTES);
  }

  private adjust(socket: Socket, bytes: number): void {
    if (socket.destroyed) return;
    this.deviationBytes += bytes;
    socket.once("close", () => {
      this.deviationBytes -= bytes;
    });
  }

  private get socketsBytes(): number {
    return Math.max(0, this.parts.connections.size * this.connectionBytes + this.deviationBytes);
  }

  private get usedBytes(): number {
    const { writer, api } = this.parts;
    const bytes = this.socketsBytes + writer.bulkConnections * HTTP_BULK_BYTES;
    if (api === undefined) return bytes;
    return (
      bytes +
      api.waitCount * HTTP_WAIT_BYTES +
      api.callerCount * HTTP_CALLER_BYTES +
      api.queuedUploadCount * HTTP_READ_AHEAD_BYTES
    );
  }

  private adapt(): void {
    const { connections, api } = this.parts;
    const { size } = connections;
    const { usedBytes } = this;
    const { limitBytes } = this.share;
    // Closing a connection also frees what the API keeps for it, so an excess is divided by the average cost.
    const fitting =
      usedBytes > limitBytes
        ? (size * limitBytes) / usedBytes
        : size + (limitBytes - usedBytes) / this.connectionBytes;
    const limit = Math.max(HTTP_CONNECTIONS_MIN, Math.floor(fitting));
    if (api !== undefined) this.adaptWaits(api, limitBytes);
    connections.setLimit(limit);
  }

  /** Waits cannot be evicted, so they must leave memory for the connections of probes and other requests. */
  private adaptWaits(api: ApiLoad, limitBytes: number): void {
    const { connections } = this.parts;
    const { size } = connections;
    const socketBytes = size === 0 ? this.connectionBytes : this.socketsBytes / size;
    const callerBytes = HTTP_CALLER_BYTES * Math.min(1, api.callerCount / Math.max(1, size));
    const fitting = Math.max(
      HTTP_CONNECTIONS_MIN,
      limitBytes / (socketBytes + callerBytes + HTTP_WAIT_BYTES),
    );
    api.fitWaitsInto(Math.floor(fitting));
    if (api.waitCount > ACTIVE_CONNECTIONS_SHARE * fitting)
      connections.closeKept(Math.floor(LONG_POLL_SHARE * fitting));
  }
}
