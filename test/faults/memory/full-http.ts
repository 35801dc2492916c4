/** Checks the number of HTTP connections in docs/reference/limits.md, and prints the times after which they end. */
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { text } from "node:stream/consumers";
import * as assert from "uvu/assert";
import { eventually } from "../../support/eventually.ts";
import { requestHead, statusesIn } from "../../support/http-api.ts";
import type { Clients } from "./clients.ts";
import { runPool } from "./pool.ts";
import type { Site } from "./site.ts";
import { LARGE_VALUE } from "./store.ts";

const CONNECTIONS = 4_096;
const SURPLUS = 500;
const CONCURRENCY = 8;
const TRANSACTIONS = 2 * 256;
/** So many large responses exceed the kernel's buffers. */
const UNREAD_RESPONSES = 32;
const STALL_LIMIT_MS = 300_000;
const GET = requestHead("GET keys/missing");
const BODY = '{"then": [{"op": "put", "key": "k", "value": "v"}]}';
const POST_HEAD = requestHead("POST txn", `content-length: ${BODY.length}`);

export async function checkFullHttp({ members }: Site, clients: Clients): Promise<void> {
  const { httpPort } = members[0]!;
  await checkConnections(httpPort);
  await clients.kv(members).put("large", LARGE_VALUE);
  await Promise.all([
    requireEndOfStall(httpPort),
    requireEnd(httpPort, "unfinished headers", GET.trimEnd(), 408),
    requireEnd(httpPort, "an unfinished body", POST_HEAD, 408),
    requireEnd(httpPort, "an idle connection", GET, 404),
  ]);
}

async function checkConnections(port: number): Promise<void> {
  const open = new Set<Socket>();
  await runPool({ count: CONNECTIONS + SURPLUS, concurrency: CONCURRENCY }, async () => {
    const socket = connect(port, "127.0.0.1");
    open.add(socket.on("close", () => open.delete(socket)));
    assert.equal(await statusesOf(socket, GET), [404]);
  });
  await eventually("the surplus is closed", () => open.size <= CONNECTIONS);
  console.log(`  ${open.size} of ${CONNECTIONS + SURPLUS} connections are open`);
  assert.is(open.size, CONNECTIONS, "too few connections stayed open");
  const writers = [...open].slice(-TRANSACTIONS);
  const statuses = await Promise.all(writers.map((socket) => statusesOf(socket, POST_HEAD + BODY)));
  assert.equal(statuses.flat(), Array(TRANSACTIONS).fill(200), "surplus transactions wait for their turn");
  for (const socket of open) socket.destroy();
}

async function statusesOf(socket: Socket, request: string): Promise<number[]> {
  socket.write(request);
  const [chunk] = await once(socket, "data");
  return statusesIn(String(chunk));
}

async function requireEnd(port: number, name: string, sent: string, status: number): Promise<void> {
  const startMs = performance.now();
  const socket = connect(port, "127.0.0.1");
  socket.write(sent);
  const statuses = statusesIn(await text(socket));
  console.log(`  ${name}: closed after ${Math.round((performance.now() - startMs) / 1000)} s`);
  assert.equal(statuses, [status]);
}

async function requireEndOfStall(port: number): Promise<void> {
  const startMs = performance.now();
  const socket = connect(port, "127.0.0.1");
  socket.write(requestHead("GET keys/large").repeat(UNREAD_RESPONSES));
  await once(socket, "readable");
  const isOpen = (): boolean => isEstablished(port, socket.localPort!);
  assert.ok(isOpen(), "the kernel does not list the connection");
  await eventually("the stalled connection is closed", () => !isOpen(), STALL_LIMIT_MS);
  console.log(`  unread responses: closed after ${Math.round((performance.now() - startMs) / 1000)} s`);
  socket.destroy();
}

/** Looks at the server's socket, because a client that reads nothing does not notice the end of its connection. */
function isEstablished(serverPort: number, clientPort: number): boolean {
  const row = new RegExp(`:0*${serverPort.toString(16)} \\w+:0*${clientPort.toString(16)} 01 `, "i");
  return row.test(readFileSync("/proc/net/tcp", "utf8"));
}
