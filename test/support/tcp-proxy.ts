import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";

/** Bytes that went through a proxy in one piece. */
export interface PassedBytes {
  readonly from: "client" | "server";
  readonly bytes: Uint8Array;
}

const PING_REPLY_BYTES = 28;

export interface TcpProxyOptions {
  /** Where it listens. Default: a free port of the loopback address. */
  readonly host?: string;
  readonly port?: number;
  /** So long each byte is on its way, in each direction. Default: 0. */
  readonly delayMs?: number;
}

/** Stands between clients and a server, sees what they say, and can lose it or be slow. */
export class TcpProxy {
  /** All that went through, in its order. */
  readonly passed: PassedBytes[] = [];
  /** The clients' bytes that were discarded while `isHung` was set. */
  readonly discarded: Uint8Array[] = [];
  readonly host: string;
  /** How many it has accepted. */
  connections = 0;
  /** The delay in each direction. Lowering it while bytes are in transit would reorder them. */
  delayMs: number;
  /** An extra delay for all replies except those to pings, as slow disks cause. */
  resultDelayMs = 0;
  /** The bandwidth of each connection, in each direction. */
  bytesPerSecond: number = Number.POSITIVE_INFINITY;
  /** If true, connections are accepted, but all bytes are discarded. */
  isHung = false;
  /** How long a new connection waits until its bytes are read, as at a busy server. */
  acceptDelayMs = 0;
  /** The first connections, up to this number, stay silent for ever. */
  silentConnections = 0;
  /** The port that new connections go to. */
  targetPort: number | undefined;
  /** Can change the server's bytes in place before they are passed on. */
  editReply: ((bytes: Buffer) => void) | undefined;
  private readonly dropped = new WeakSet<Socket>();
  private heldReplies: (() => void)[] | undefined;
  private readonly server: Server;
  private readonly sockets = new Set<Socket>();
  private losesReply = false;

  private constructor(server: Server, targetPort: number, options: TcpProxyOptions) {
    const { host = "127.0.0.1", delayMs = 0 } = options;
    this.targetPort = targetPort;
    this.host = host;
    this.delayMs = delayMs;
    this.server = server;
    this.server.on("connection", () => this.connections++);
    server.on("connection", (client) => {
      if (this.targetPort === undefined) client.destroy();
      else this.join(client, connect({ host: "127.0.0.1", port: this.targetPort }));
    });
  }

  static async listen(targetPort: number, options: TcpProxyOptions = {}): Promise<TcpProxy> {
    const server = createServer();
    const proxy = new TcpProxy(server, targetPort, options);
    server.listen(options.port ?? 0, proxy.host);
    await once(server, "listening");
    return proxy;
  }

  get port(): number {
    return (this.server.address() as AddressInfo).port;
  }

  get hasOpenConnections(): boolean {
    return this.sockets.size > 0;
  }

  get openConnections(): number {
    return this.sockets.size / 2;
  }

  /** The next bytes of the server do not arrive; instead, all connections end. New ones can be made. */
  loseNextReply(): void {
    this.losesReply = true;
  }

  /** Discards all further bytes of the open connections without closing them, as a firewall does. */
  dropSilently(): void {
    for (const socket of this.sockets) this.dropped.add(socket);
  }

  /** Holds back the server's bytes until `work` has finished. */
  async holdReplies(work: () => Promise<unknown>): Promise<void> {
    const held: (() => void)[] = [];
    this.heldReplies = held;
    await work();
    this.heldReplies = undefined;
    for (const deliver of held) deliver();
  }

  /** All connections end; new ones go to another port, or without one end at once. */
  redirect(targetPort: number | undefined): void {
    this.targetPort = targetPort;
    this.cut();
  }

  async close(): Promise<void> {
    this.cut();
    this.server.close();
    await once(this.server, "close");
  }

  private cut(): void {
    for (const socket of this.sockets) socket.destroy();
  }

  private join(client: Socket, server: Socket): void {
    if (this.connections <= this.silentConnections) this.dropped.add(client);
    if (this.acceptDelayMs > 0) {
      client.pause();
      setTimeout(() => client.resume(), this.acceptDelayMs).unref();
    }
    this.pass("client", client, server);
    this.pass("server", server, client);
  }

  private pass(from: PassedBytes["from"], source: Socket, sink: Socket): void {
    this.sockets.add(source);
    source.on("error", () => sink.destroy());
    source.on("data", (bytes: Buffer) => {
      if (this.isHung && from === "client") this.discarded.push(bytes);
      if (this.isHung || this.dropped.has(source)) return;
      if (from === "server" && this.losesReply) {
        this.losesReply = false;
        this.cut();
        return;
      }
      if (from === "server") this.editReply?.(bytes);
      this.passed.push({ from, bytes });
      const deliver = (): void => this.later(() => sink.write(bytes));
      if (from === "server" && this.heldReplies !== undefined) this.heldReplies.push(deliver);
      else if (from === "server" && this.resultDelayMs > 0 && bytes.length > PING_REPLY_BYTES)
        setTimeout(deliver, this.resultDelayMs);
      else deliver();
      if (Number.isFinite(this.bytesPerSecond)) {
        source.pause();
        setTimeout(() => source.resume(), (1_000 * bytes.length) / this.bytesPerSecond);
      }
    });
    source.on("end", () => this.later(() => sink.end()));
    source.on("close", () => {
      this.sockets.delete(source);
      this.later(() => sink.destroy());
    });
  }

  /** Timers of the same length end in the order in which they were started. */
  private later(happen: () => void): void {
    if (this.delayMs === 0) happen();
    else setTimeout(happen, this.delayMs);
  }
}
