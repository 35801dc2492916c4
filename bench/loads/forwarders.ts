import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { Transform } from "node:stream";
import { pipeline } from "node:stream/promises";
import { setTimeout as sleep } from "node:timers/promises";

/** A link makes up for timers that are late by up to this time. */
const BURST_MS = 20;

/** Load balancers and slow links on loopback. Unlike `TcpProxy`, they keep no bytes, and pass backpressure on. */
export class Forwarders {
  private readonly servers: Server[] = [];

  /** Returns a new port, each of whose connections goes to the port that `pick` returns. */
  async open(
    pick: () => number,
    bytesPerSecond: number = Infinity,
    roundTripMs: number = 0,
  ): Promise<number> {
    const server = createServer({ noDelay: true }, (near) => {
      const far = connect({ host: "127.0.0.1", port: pick(), noDelay: true });
      const pass = (from: Socket, to: Socket): Promise<void> =>
        roundTripMs > 0
          ? pipeline(from, delayed(roundTripMs / 2), to)
          : pipeline(from, paced(bytesPerSecond), to);
      Promise.all([pass(near, far), pass(far, near)]).catch(() => {
        near.destroy();
        far.destroy();
      });
    });
    this.servers.push(server);
    await once(server.listen(0, "127.0.0.1"), "listening");
    return (server.address() as AddressInfo).port;
  }

  /** Returns the port of a link to `port`, or `port` itself if the speed is undefined. */
  async link(port: number, bytesPerSecond: number | undefined): Promise<number> {
    return bytesPerSecond === undefined ? port : this.open(() => port, bytesPerSecond);
  }

  close(): void {
    for (const server of this.servers) server.close();
  }
}

/** Delays each chunk without holding up the next. It keeps the bytes that are under way. */
function delayed(ms: number): Transform {
  return new Transform({
    transform(chunk, _encoding, done) {
      setTimeout(() => this.push(chunk), ms);
      done();
    },
    flush: (done) => void setTimeout(done, ms),
  });
}

function paced(bytesPerSecond: number): (chunks: AsyncIterable<Buffer>) => AsyncIterable<Buffer> {
  return async function* (chunks) {
    let dueMs = 0;
    for await (const chunk of chunks) {
      yield chunk;
      dueMs = Math.max(dueMs, performance.now() - BURST_MS) + (1_000 * chunk.length) / bytesPerSecond;
      if (dueMs > performance.now()) await sleep(dueMs - performance.now());
    }
  };
}
