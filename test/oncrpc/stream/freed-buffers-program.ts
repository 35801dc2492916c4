/**
 * Sends large messages through every kind of socket, and compares each byte. It exits with 1 at the first difference.
 * Run it with MALLOC_PERTURB_, so that freed memory differs from what it held.
 */
import { join } from "node:path";
import { setImmediate as nextTurn } from "node:timers/promises";
import {
  type ClientTransport,
  RpcClient,
  RpcServer,
  tcpTransport,
  tlsTransport,
  unixTransport,
} from "../../../src/oncrpc/index.ts";
import { varOpaqueCodec } from "../../../src/xdr/index.ts";
import { words } from "../../support/bytes.ts";
import { ECHO, echoService } from "../../support/echo-service.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { seededRandom } from "../../support/seeded-random.ts";
import { loopback, trusted } from "../../support/tls-echo.ts";

/** The largest size exceeds what the kernel's buffers take. */
const SIZES = [9_000, 70_000, 300_000, 9_000_000];
const ENDINGS = ["none", "the peer resets", "the server closes the connection"] as const;
const LAST_FRAGMENT = 0x8000_0000;
const LIMITS = { recordLimitBytes: 16 << 20 };
const procedure = { ...ECHO, args: varOpaqueCodec(), result: varOpaqueCodec() };

const random = seededRandom(1);
const below = (limit: number) => Math.floor(random() * limit);
const pattern = Buffer.from(Uint32Array.from({ length: 2_500_000 }, () => below(2 ** 32)).buffer);
const newData = (bytes: number) => pattern.subarray(below(1_000_000)).subarray(0, bytes);

/** The views that handlers and callers have kept, with what each must still contain. */
const kept: { readonly what: string; readonly actual: Uint8Array; readonly expected: Uint8Array }[] = [];
const reusedResult = Buffer.alloc(Math.max(...SIZES));
let expectedArguments: Uint8Array[] = [];

function requireEqual(actual: Uint8Array, expected: Uint8Array, what: string): void {
  if (Buffer.compare(actual, expected) === 0) return;
  console.error(`wrong bytes in ${what}`);
  process.exit(1);
}

/** Keeps its argument, and overwrites the result of the previous call. */
function handler(data: Uint8Array): Uint8Array {
  kept.push({ what: "a kept argument", actual: data, expected: expectedArguments.shift()! });
  reusedResult.set(data);
  return reusedResult.subarray(0, data.length);
}

function inFragments(data: Uint8Array): Buffer {
  const message = Buffer.concat([
    words(7, 0, 2, ECHO.prog, ECHO.vers, ECHO.proc, 0, 0, 0, 0, data.length),
    data,
  ]);
  const fragmentBytes = [1_000, 4_000, 65_532, message.length][below(4)]!;
  const parts: Uint8Array[] = [];
  for (let at = 0; at < message.length; at += fragmentBytes) {
    const part = message.subarray(at, at + fragmentBytes);
    parts.push(words((at + part.length === message.length ? LAST_FRAGMENT : 0) + part.length), part);
  }
  return Buffer.concat(parts);
}

function replyTo(data: Uint8Array): Buffer {
  return Buffer.concat([words(LAST_FRAGMENT + 28 + data.length, 7, 1, 0, 0, 0, 0, data.length), data]);
}

/** Sends two calls, reads their replies slowly, and lets the connection end at a random point. */
async function readSlowly(server: RpcServer, transport: ClientTransport, bytes: number, ending: string) {
  const calls = [newData(bytes), newData(SIZES[below(3)]!)];
  expectedArguments = [...calls];
  const expected = Buffer.concat(calls.map(replyTo));
  const endAtBytes = ending === "none" ? expected.length : below(expected.length / 4);
  const stream = await transport.connect(new AbortController().signal);
  let receivedBytes = 0;
  await new Promise<void>((resolve) => {
    const onData = (chunk: Uint8Array): void => {
      requireEqual(
        chunk,
        expected.subarray(receivedBytes, receivedBytes + chunk.length),
        `a reply (${ending})`,
      );
      receivedBytes += chunk.length;
      stream.pause();
      setImmediate(() => stream.resume());
      if (receivedBytes < endAtBytes) return;
      if (ending === "the server closes the connection") server.closeConnections(() => "the test");
      else stream.destroy();
    };
    stream.start({ onData, onDrain() {}, onEnd: () => stream.destroy(), onClose: () => resolve() });
    stream.write(Buffer.concat(calls.map(inFragments)));
  });
  if (ending === "none")
    requireEqual(expected.subarray(0, receivedBytes), expected, "a reply that ends early");
  while (server.stats.connections > 0) await nextTurn();
}

/** Makes calls at once from one reused buffer, keeps their results, and closes while a further call is being written. */
async function callAndKeep(server: RpcServer, transport: ClientTransport): Promise<void> {
  const client = new RpcClient(transport, { ...LIMITS, xdr: { views: true } });
  const reusedArgument = Buffer.alloc(Math.max(...SIZES));
  const send = (bytes: number) => {
    const expected = newData(bytes);
    expectedArguments.push(expected);
    reusedArgument.set(expected);
    const called = client.call(procedure, reusedArgument.subarray(0, bytes));
    return called.then((actual) => kept.push({ what: "a kept result", actual, expected }));
  };
  expectedArguments = [];
  await client.connect();
  await Promise.all([...SIZES, ...SIZES].map(send));
  send(Math.max(...SIZES)).catch(() => {});
  await nextTurn();
  client.close();
  while (server.stats.connections > 0) await nextTurn();
}

const services = [{ ...echoService(), procedures: new Map([[ECHO.proc, { procedure, handler }]]) }];
const server = new RpcServer({
  services,
  limits: LIMITS,
  xdr: { views: true },
  tls: { ...loopback(), require: false },
  onDroppedCall() {},
});
const address = await server.listen();
const path = join(scratchDirectory(), "socket");
await server.listenUnix(path);
const secured = tlsTransport(address, { prog: ECHO.prog, vers: ECHO.vers, ca: trusted().cert });
let compared = 0;
for (const transport of [tcpTransport(address), unixTransport(path), secured]) {
  for (const bytes of SIZES) for (const ending of ENDINGS) await readSlowly(server, transport, bytes, ending);
  await callAndKeep(server, transport);
  compared += kept.length;
  for (const { what, actual, expected } of kept.splice(0)) requireEqual(actual, expected, what);
}
await server.close();
console.log(`compared ${compared} kept messages`);
