/** spec.x in TypeScript. implementations.ts describes the commands. */
import { closeSync, existsSync, openSync, readFileSync } from "node:fs";
import { devNull } from "node:os";
import { join } from "node:path";
import { constants, PerformanceObserver } from "node:perf_hooks";
import { createInterface } from "node:readline";
import { setTimeout as sleep } from "node:timers/promises";
import {
  AuthStat,
  CallRefusal,
  RpcClient,
  RpcServer,
  serveRpc,
  tcpTransport,
} from "../../../../src/oncrpc/index.ts";
import { type Job, SPEC_ADD, SPEC_HOLD, SPEC_POST, SPEC_SIZE, specV1Service, Way } from "./gen/spec.ts";

const host = "127.0.0.1";
let counter = 0;
let ownPort = 0;
let avoidsGarbage = false;
let lastZeros = new Uint8Array(0);
const waitingParties: (() => void)[] = [];
/** It is exported so that it stays alive. */
export const ownData: unknown[] = [];

async function work({ how, parties, data }: Job): Promise<number> {
  if (how === Way.RELAY) {
    const rpc = new RpcClient(tcpTransport({ host, port: ownPort }));
    await rpc.call(SPEC_SIZE, data).finally(() => rpc.close());
  } else if (how === Way.MEET) {
    await new Promise<void>((resolve) => {
      if (waitingParties.push(resolve) >= parties) for (const release of waitingParties.splice(0)) release();
    });
  } else {
    await sleep(20);
  }
  return data.length;
}

/** Half of the data is small objects, and half is a buffer. */
function createOwnData(mib: number): void {
  const index = new Map<string, object>();
  for (let id = 0; id < 2_200 * mib; id++)
    index.set(`item/${id}`, { id, owner: `user${id}`, tags: [id, id + 1] });
  ownData.push(index, Buffer.alloc((mib / 2) * 2 ** 20, 1));
}

function fail(way: number): Uint8Array<ArrayBuffer> | Promise<Uint8Array<ArrayBuffer>> {
  switch (way) {
    case 0:
      throw new CallRefusal("as told", { authStat: AuthStat.AUTH_TOOWEAK });
    case 1:
      return new Uint8Array(5);
    case 2:
      throw new Error("as told");
    case 3:
      return Promise.reject(undefined);
    case 4:
      return sleep(0, new Uint8Array(), { signal: AbortSignal.abort() });
    case 5:
      // This value cannot even be converted to a string.
      throw Object.create(null);
    default:
      return process.exit(3);
  }
}

const service = specV1Service({
  size(data) {
    const { length } = data;
    if (avoidsGarbage) data.buffer.transfer(0);
    return length;
  },
  fail,
  zeros(count) {
    if (!avoidsGarbage) return new Uint8Array(count);
    if (lastZeros.length !== count) lastZeros = new Uint8Array(count);
    return lastZeros.fill(0);
  },
  async hold(path) {
    // The message shows that the server has finished the turn in which it read this call.
    await sleep(0);
    console.log("holding");
    while (!existsSync(path)) await sleep(2);
    return counter;
  },
  add(amount) {
    counter += amount;
    return counter;
  },
  post(amount, context) {
    context.noReply();
    counter += amount;
  },
  open(count) {
    for (const file of Array.from({ length: count }, () => openSync(devNull, "r"))) closeSync(file);
  },
  tree: (tree) => tree,
  color: (color) => color,
  negate: (number) => ({ left: -number }),
  work,
  nap(ms) {
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
    counter += 1;
  },
});

function reportForcedCollections(): void {
  new PerformanceObserver((list) => {
    for (const entry of list.getEntries()) {
      const { flags } = Reflect.get(entry, "detail");
      if (flags & constants.NODE_PERFORMANCE_GC_FLAGS_FORCED) console.error("a collection was forced");
    }
  }).observe({ type: "gc" });
}

async function serve(args: readonly string[]): Promise<void> {
  const given = Object.fromEntries(
    args.map((arg) => arg.split("=")).map(([name, value]) => [name, Number(value)]),
  );
  createOwnData(given.heapMib ?? 0);
  avoidsGarbage = given.avoidsGarbage === 1;
  if (given.reportsForcedCollections === 1) reportForcedCollections();
  const certs = process.env["SPEC_CERTS"];
  const pem = (name: string): Buffer => readFileSync(join(certs!, name));
  const options = {
    services: [service],
    tls:
      certs === undefined ? undefined : { cert: pem("server.crt"), key: pem("server.key"), require: false },
    xdr: {
      depthLimit: given.depth,
      ...(given.lenient === 1 && { allowUnknownEnums: true, allowTrailingBytes: true }),
    },
    limits: {
      recordLimitBytes: given.record,
      unfinishedLimitBytes: given.buffered,
      allUnsentLimitBytes: given.buffered,
      connectionsLimit: given.connections,
      recordTimeoutMs: given.stallMs,
      writeTimeoutMs: given.stallMs,
      closeTimeoutMs: given.stopMs,
    },
  };
  if (given.concurrent === 1) {
    ownPort = (await new RpcServer(options).listen({ host, port: 0 })).port;
    console.log(ownPort);
  } else {
    const { tcp, udp } = await serveRpc({
      ...options,
      host,
      rpcbind: given.register === 0 ? false : undefined,
      replaceRegistration: given.replace === 1,
      udp: given.cache === 0 ? { duplicateCache: false } : undefined,
    });
    console.log(`${tcp!.port} ${udp!.port}`);
  }
}

async function send(port: number, path: string): Promise<void> {
  const rpc = new RpcClient(tcpTransport({ host, port }));
  await rpc.send(SPEC_HOLD, path);
  for (let count = 0; count < 1000; count++) await rpc.send(SPEC_ADD, 1);
  console.log("closing");
  await rpc.close();
}

async function notify(port: number): Promise<void> {
  const rpc = new RpcClient(tcpTransport({ host, port }));
  for await (const line of createInterface({ input: process.stdin })) {
    if (line !== "post") break;
    await rpc.send(SPEC_POST, 1);
    console.log("posted");
  }
  process.stdin.destroy();
  await rpc.close();
}

const [command, ...args] = process.argv.slice(2);
if (command === "serve") await serve(args);
else if (command === "notify") await notify(Number(args[0]));
else await send(Number(args[0]), args[1]!);
