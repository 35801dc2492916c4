/** Sends the puts of a `Work` to `server.ts`, as `WorkClient` expects: `client.js PORT JSON`. */
import { randomBytes } from "node:crypto";
import { connect } from "node:net";
import type { Work, WorkDone } from "../../harness/work.ts";
import { runClosedLoop } from "../../workers/closed-loop.ts";
import { keyOf, serveMeasurements } from "../../workers/work-protocol.ts";
import { countIn, frameReader, HEADER_BYTES } from "./frames.ts";

const work = JSON.parse(process.argv[3]!) as Work;
const value = randomBytes(work.valueBytes);
const socket = connect({ host: "127.0.0.1", port: Number(process.argv[2]), noDelay: true });
const waiting: (() => void)[] = [];
let sent = 0;
let acknowledged = 0;

function put(): Promise<void> {
  const key = keyOf(work, sent++ % work.keys);
  const head = Buffer.allocUnsafe(HEADER_BYTES + key.length);
  head.writeUInt32BE(key.length + value.length);
  head.write(key, HEADER_BYTES, "latin1");
  // The puts that one chunk of replies starts share a system call.
  if (socket.writableCorked === 0) {
    socket.cork();
    process.nextTick(() => socket.uncork());
  }
  socket.write(head);
  socket.write(value);
  return new Promise((resolve) => waiting.push(resolve));
}

function onReply(reply: Buffer): void {
  if (countIn(reply) !== ++acknowledged)
    throw new Error(`expected the reply to put ${acknowledged}; got ${countIn(reply)}`);
  waiting.shift()!();
}

async function runFor(durationMs: number): Promise<WorkDone> {
  const beganMs = performance.now();
  const calls = await runClosedLoop(work.clients, () => performance.now() < beganMs + durationMs, put);
  const seconds = (performance.now() - beganMs) / 1000;
  return { ...calls, seconds, valueBytes: calls.operations * value.length };
}

socket.on("data", frameReader(onReply));
socket.on("end", () => socket.destroy(new Error("the leader has closed the connection")));
await serveMeasurements(work, runFor);
process.exit(0);
