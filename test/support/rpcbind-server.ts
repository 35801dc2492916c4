import { join } from "node:path";
import {
  type ByteStream,
  memoryStreamPair,
  type RpcbindAddress,
  RpcClient,
  type RpcClientOptions,
  streamTransport,
  type TransportKind,
  tcpTransport,
  unixTransport,
} from "../../src/oncrpc/index.ts";
import { RpcbindServer, type RpcbindServerOptions } from "../../src/rpcbind/index.ts";
import { freePorts } from "./free-ports.ts";
import { scratchDirectory } from "./scratch-directory.ts";

/** An rpcbind of this process, on a port of its own. */
export interface TestRpcbind {
  readonly server: RpcbindServer;
  readonly port: number;
  readonly socketPath: string;
  /** Clients that are closed with it. */
  overUnix(): RpcClient;
  overTcp(host?: string): RpcClient;
  /** A caller whose address is `peer`, though it is none of this machine. */
  from(kind: TransportKind, peer: string, options?: RpcClientOptions): RpcClient;
}

export function addressOf({ port, socketPath }: TestRpcbind): RpcbindAddress {
  return { port, socketPath };
}

export async function withRpcbind(
  options: Partial<RpcbindServerOptions>,
  run: (rpcbind: TestRpcbind) => Promise<void>,
): Promise<void> {
  const [port] = await freePorts(1);
  const socketPath = join(scratchDirectory(), "rpcbind.sock");
  const server = await RpcbindServer.start({ port: port!, socketPath, ...options });
  const clients: RpcClient[] = [];
  const keep = (client: RpcClient): RpcClient => {
    clients.push(client);
    return client;
  };
  try {
    await run({
      server,
      port: port!,
      socketPath,
      overUnix: () => keep(new RpcClient(unixTransport(socketPath))),
      overTcp: (host = "127.0.0.1") => keep(new RpcClient(tcpTransport({ host, port: port! }))),
      from: (kind, peer, clientOptions) => {
        const [near, far] = memoryStreamPair();
        server.serve(disguised(far, kind, peer));
        return keep(new RpcClient(streamTransport(near), clientOptions));
      },
    });
  } finally {
    for (const client of clients) client.close();
    await server.stop();
  }
}

/** A stream that says of itself that it is another. */
function disguised(stream: ByteStream, kind: TransportKind, peer: string): ByteStream {
  return {
    kind,
    peer,
    start: (receiver) => stream.start(receiver),
    write: (bytes) => stream.write(bytes),
    pause: () => stream.pause(),
    resume: () => stream.resume(),
    end: () => stream.end(),
    destroy: () => stream.destroy(),
  };
}
