import { once, setMaxListeners } from "node:events";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { connect, createSecureContext, type SecureContext, type TLSSocket } from "node:tls";
import { KvV1Client } from "../../../src/kv/gen/kv.ts";
import { KvClient, type TransportFactory } from "../../../src/kv/index.ts";
import { type ByteStream, RpcClient } from "../../../src/oncrpc/index.ts";
import { tenantCerts } from "../../support/tenants.ts";
import type { LimitedServer } from "./limited-server.ts";

const TIMEOUT_MS = 60_000;

let httpsContext: SecureContext | undefined;

/** A group of clients that are closed together. Each client has a connection of its own. */
export class Clients {
  private readonly closers: (() => void)[] = [];
  private readonly closing = new AbortController();

  constructor() {
    setMaxListeners(0, this.closing.signal);
  }

  get isClosed(): boolean {
    return this.closing.signal.aborted;
  }

  /** Returns an ordinary client that uses only these servers. */
  kv(servers: readonly LimitedServer[], timeoutMs: number = TIMEOUT_MS): KvClient {
    const addresses = servers.map(({ address }) => address);
    // Clients share each server's transport, because a new TLS context costs more than a handshake.
    const transport: TransportFactory = ({ host, port }) =>
      servers[addresses.indexOf(`${host}:${port}`)]!.transport;
    const kv = new KvClient({ servers: addresses, timeoutMs, transport, discoverMembers: false });
    this.own(() => kv.close());
    return kv;
  }

  /** Returns a client that does not retry refused calls, and waits for a slow handshake. */
  stub(server: LimitedServer, timeoutMs: number = TIMEOUT_MS): KvV1Client {
    const rpc = new RpcClient(server.transport, { timeoutMs, connectTimeoutMs: timeoutMs });
    this.own(() => rpc.close());
    return new KvV1Client(rpc);
  }

  /** Opens a connection to the RPC port that never reads. */
  async unreadStream(server: LimitedServer): Promise<ByteStream> {
    const stream = await server.transport.connect(this.closing.signal, TIMEOUT_MS);
    this.own(() => stream.destroy());
    stream.start({ onData() {}, onDrain() {}, onEnd() {}, onClose() {} });
    stream.pause();
    return stream;
  }

  /** Opens a connection to the HTTPS port. */
  async httpsSocket(server: LimitedServer): Promise<TLSSocket> {
    const directory = await tenantCerts("root");
    const file = (name: string): Buffer => readFileSync(join(directory, name));
    httpsContext ??= createSecureContext({
      ca: file("ca.crt"),
      cert: file("client.crt"),
      key: file("client.key"),
    });
    const socket = connect({ host: "127.0.0.1", port: server.httpPort, secureContext: httpsContext });
    // A server may close the connection of a heavy client.
    socket.on("error", () => {});
    this.own(() => socket.destroy());
    await once(socket, "secureConnect", { signal: this.closing.signal });
    return socket;
  }

  close(): void {
    this.closing.abort();
    for (const close of this.closers.splice(0)) close();
  }

  private own(close: () => void): void {
    if (this.isClosed) close();
    else this.closers.push(close);
  }
}
