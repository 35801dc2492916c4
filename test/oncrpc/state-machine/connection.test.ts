/** Random sequences of calls, one-way calls, callbacks, stalls, timeouts, cuts and closes, on every stream transport. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  AuthStat,
  type ByteStream,
  type CallContext,
  type CallOptions,
  type ClientTransport,
  type RpcCaller,
  RpcClient,
  type RpcSender,
  RpcServer,
  type RpcServerOptions,
} from "../../../src/oncrpc/index.ts";
import { echoService } from "../../support/echo-service.ts";
import { seededRandom } from "../../support/seeded-random.ts";
import { drawn, firstSeed } from "../../support/seeds.ts";
import { turns, until } from "../../support/until.ts";
import { History, type Operation } from "./history.ts";
import { STREAM_TRANSPORTS, type StreamTransport, throttle } from "./transports.ts";

const SEEDS = drawn(12);
const STEPS = 60;
const SIZES = [4, 4, 4, 4, 4, 101, 101, 5_000, 5_000, 70_000, 300_000];
/** No default timeout may rescue a call that is stuck. */
const NEVER = Number.POSITIVE_INFINITY;

interface Endpoint {
  readonly caller: RpcCaller & RpcSender;
  readonly isUsable: () => boolean;
  readonly close: () => void;
}

class Scenario {
  private readonly seed: number;
  private readonly random: () => number;
  private readonly hasCallbacks: boolean;
  private readonly hasCuts: boolean;
  private readonly calls = new History();
  private readonly callbacks = new History();
  private readonly errors: unknown[] = [];
  private readonly streams: { stream: ByteStream; stopReading: (isStopped: boolean) => void }[] = [];
  private readonly transport: StreamTransport;
  private readonly server: RpcServer;
  private readonly callbackServer: RpcServer;
  /** The handlers that wait while the server is stalled; undefined while it is not. */
  private stalled: (() => void)[] | undefined;

  constructor(transport: StreamTransport, seed: number, hasCallbacks: boolean) {
    this.seed = seed;
    this.random = seededRandom(seed);
    this.transport = transport;
    this.hasCallbacks = hasCallbacks;
    this.hasCuts = seed % 2 === 0;
    this.server = new RpcServer({ ...this.serverOptions(this.calls), ...transport.serverOptions?.() });
    this.callbackServer = new RpcServer(this.serverOptions(this.callbacks));
  }

  async run(): Promise<void> {
    const { server, callbackServer, calls, callbacks } = this;
    const transport = this.observed(await this.transport.listen(server));
    let endpoint = await this.connect(transport);
    try {
      for (let step = 0; step < STEPS; step++) {
        if (!endpoint.isUsable()) endpoint = await this.connect(transport);
        await this.step(endpoint);
      }
      // Closing must work in the middle of traffic, and calls must also settle without it.
      if (this.random() < 0.5) endpoint.close();
      this.unstall();
      await until(() => calls.isSettled && callbacks.isSettled, "every call has settled");
      endpoint.close();
      await until(
        () => server.stats.connectionsAccepted >= this.streams.length || this.hasCuts,
        "all connections are accepted",
      );
      await until(
        () => server.stats.connections + callbackServer.stats.connections === 0,
        "all connections have ended",
      );
      calls.check();
      callbacks.check();
      if (!this.hasCuts) calls.checkAllDelivered();
      assert.equal(this.errors, []);
    } finally {
      endpoint.close();
      await Promise.all([server.close(), callbackServer.close()]);
    }
  }

  private async step({ caller, close }: Endpoint): Promise<void> {
    const size = pick(this.random, SIZES);
    const start = (method: Operation["method"], options?: CallOptions): void =>
      void this.calls.perform(caller, method, size, options);
    const draw = this.random();
    if (draw < 0.35) start("send");
    else if (draw < 0.52) start("call");
    else if (draw < 0.56) start("call", { timeoutMs: 1 });
    else if (draw < 0.59) start("call", { signal: AbortSignal.timeout(1) });
    else if (draw < 0.62) this.stalled ??= [];
    else if (draw < 0.65) this.streams.at(-1)?.stopReading(true);
    else if (draw < 0.72) this.unstall();
    else if (draw < 0.74) close();
    else if (draw < 0.77 && this.hasCuts) this.server.closeConnections(() => "cut by the test");
    else if (draw < 0.8 && this.hasCuts) this.streams.at(-1)?.stream.destroy();
    else if (draw < 0.84 && this.hasCuts) await this.loseBatch(start);
    else await turns(pick(this.random, [1, 3, 10]));
  }

  /** Cuts the connection under a one-way call, and closes the batch only after the client has noticed. */
  private async loseBatch(start: (method: Operation["method"]) => void): Promise<void> {
    start("send");
    this.streams.at(-1)?.stream.destroy();
    await turns();
    start("call");
    await turns();
  }

  private unstall(): void {
    for (const resume of this.stalled ?? []) resume();
    this.stalled = undefined;
    for (const { stopReading } of this.streams) stopReading(false);
  }

  private serverOptions(history: History): RpcServerOptions {
    const delays = seededRandom(this.seed);
    const authenticate = (): AuthStat | Promise<AuthStat> =>
      delays() < 0.5 ? AuthStat.AUTH_OK : turns(pick(delays, [0, 1, 5])).then(() => AuthStat.AUTH_OK);
    return {
      services: [echoService((data, context) => this.handle(history, data, context))],
      limits: {
        callsInFlightLimit: pick(this.random, [2, 1024]),
        unsentLimitBytes: pick(this.random, [50_000, 1 << 20]),
        callTimeoutMs: NEVER,
        writeTimeoutMs: NEVER,
      },
      ...(this.random() < 0.5 && { authenticate }),
      onHandlerError: (error) => this.errors.push(error),
      onConnectionError: (error) => this.errors.push(error),
    };
  }

  private handle(history: History, data: Uint8Array, context: CallContext): Uint8Array | Promise<Uint8Array> {
    const { id, method } = history.started(data, context.caller);
    if (method === "send") context.noReply();
    // Each operation has its own random numbers, so that timing does not change what its handler does.
    const random = seededRandom(this.seed * STEPS + id);
    if (random() < 0.5) return data;
    return (async () => {
      await new Promise<void>((resolve) => this.stalled?.push(resolve) ?? setImmediate(resolve));
      if (this.hasCallbacks && history === this.calls)
        await this.callbacks.perform(context.caller!, pick(random, ["call", "send"]), pick(random, SIZES));
      return data;
    })();
  }

  private observed(transport: ClientTransport): ClientTransport {
    return {
      target: transport.target,
      connect: async (signal) => {
        const stream = await transport.connect(signal);
        this.streams.push({ stream, stopReading: throttle(stream) });
        return stream;
      },
    };
  }

  private async connect(transport: ClientTransport): Promise<Endpoint> {
    if (!this.hasCallbacks) {
      const client = new RpcClient(transport, {
        timeoutMs: NEVER,
        backoff: { maxMs: 0 },
        onConnectionError: (error) => this.errors.push(error),
      });
      if (this.random() < 0.7) await client.connect();
      // Only a cut connection may lose one-way calls.
      const close = (): void => void client.close().catch((error) => this.hasCuts || this.errors.push(error));
      return { caller: client, isUsable: () => client.state !== "closed", close };
    }
    const connection = this.callbackServer.serve(await transport.connect(new AbortController().signal))!;
    let isFinished = false;
    const close = (): void => {
      isFinished = true;
      connection.finish();
    };
    return { caller: connection.caller, isUsable: () => connection.isOpen && !isFinished, close };
  }
}

function pick<const T>(random: () => number, choices: readonly T[]): T {
  return choices[Math.floor(random() * choices.length)]!;
}

for (const transport of STREAM_TRANSPORTS) {
  for (const hasCallbacks of [false, true]) {
    const subject = hasCallbacks ? "a two-way connection" : "a client";
    test(`${subject} over ${transport.name} settles every call and confirms only what arrived`, async () => {
      const first = firstSeed(SEEDS);
      for (let seed = first; seed < first + SEEDS; seed++) {
        await new Scenario(transport, seed, hasCallbacks).run().catch((cause: Error) => {
          throw new Error(`seed ${seed}: ${cause.message}`, { cause });
        });
      }
    });
  }
}

test.run();
