import { randomUUID } from "node:crypto";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Duplex } from "node:stream";
import {
  type ByteStream,
  type ClientTransport,
  duplexStream,
  memoryTransport,
  type RpcServer,
  type RpcServerOptions,
  tcpTransport,
  tlsTransport,
  unixTransport,
} from "../../../src/oncrpc/index.ts";
import { ECHO } from "../../support/echo-service.ts";
import { loopback, trusted } from "../../support/tls-echo.ts";

export interface StreamTransport {
  readonly name: string;
  readonly serverOptions?: () => Partial<RpcServerOptions>;
  readonly listen: (server: RpcServer) => Promise<ClientTransport>;
}

export const STREAM_TRANSPORTS: readonly StreamTransport[] = [
  {
    name: "memory",
    listen: async (server) => memoryTransport((stream) => server.serve(stream), { chunkBytes: 9_999 }),
  },
  { name: "TCP", listen: async (server) => tcpTransport(await server.listen()) },
  {
    name: "TLS",
    serverOptions: () => ({ tls: loopback() }),
    listen: async (server) =>
      tlsTransport(await server.listen(), { prog: ECHO.prog, vers: ECHO.vers, ca: trusted().cert }),
  },
  {
    name: "a Unix-domain socket",
    listen: async (server) => {
      const path = join(tmpdir(), `${randomUUID()}.sock`);
      await server.listenUnix(path);
      return unixTransport(path);
    },
  },
  {
    name: "a Duplex",
    listen: async (server) => ({
      target: "pipe",
      connect: async () => {
        const near = new PipeEnd();
        server.serve(duplexStream(near.other));
        return duplexStream(near);
      },
    }),
  },
];

/** One end of a two-way pipe with backpressure. */
class PipeEnd extends Duplex {
  readonly other: PipeEnd;
  private resumeWriter: (() => void) | undefined;

  constructor(other?: PipeEnd) {
    super();
    this.other = other ?? new PipeEnd(this);
  }

  override _read(): void {
    const { resumeWriter } = this;
    this.resumeWriter = undefined;
    resumeWriter?.();
  }

  override _write(chunk: Buffer, _encoding: string, done: () => void): void {
    setImmediate(() => {
      if (this.other.push(chunk)) done();
      else this.other.resumeWriter = done;
    });
  }

  override _final(done: () => void): void {
    this.other.push(null);
    done();
  }

  override _destroy(error: Error | null, done: (error: Error | null) => void): void {
    if (!this.writableFinished || !this.readableEnded) this.other.destroy();
    done(error);
  }
}

/** Returns a function that stops or restarts reading from `stream`, independently of the runtime's own pauses. */
export function throttle(stream: ByteStream): (isStopped: boolean) => void {
  const pause = stream.pause.bind(stream);
  const resume = stream.resume.bind(stream);
  const pausedBy = { runtime: false, test: false };
  const set = (who: keyof typeof pausedBy, isPaused: boolean): void => {
    pausedBy[who] = isPaused;
    if (pausedBy.runtime || pausedBy.test) pause();
    else resume();
  };
  stream.pause = () => set("runtime", true);
  stream.resume = () => set("runtime", false);
  return (isStopped) => set("test", isStopped);
}
