import { Worker } from "node:worker_threads";
import { XdrWriter } from "../../xdr/index.ts";
import { RPCBPROC_DUMP_3, RPCBPROC_UNSET_3 } from "../gen/rpcbind.ts";
import { encodeCallHeader } from "../message/call-header.ts";
import { encodeCredential } from "../message/credential.ts";
import { beginRecord, endRecord } from "../message/record-writer.ts";
import { REGISTRATION_TIMEOUT_MS } from "../policy.ts";
import type { Procedure } from "../procedure.ts";
import { type RpcbindAddress, rpcbindEndpoints } from "./connect-rpcbind.ts";
import { checkedAddress, type ServedProgram } from "./register.ts";

/**
 * The worker's program. It lists the registrations, and removes each entry that a newer server has not taken over. It
 * is text, and gets its calls already encoded, because a bundled application has no file from which to load this module.
 */
const WORKER_SOURCE = `
const { once } = require("node:events");
const { connect } = require("node:net");
const { endpoints, dump, entries, done } = require("node:worker_threads").workerData;

async function call(endpoint, record) {
  const socket = connect(endpoint);
  await once(socket, "connect");
  socket.write(record);
  const fragments = [];
  let input = Buffer.alloc(0);
  for await (const chunk of socket) {
    input = Buffer.concat([input, chunk]);
    while (input.length >= 4) {
      const mark = input.readInt32BE(0);
      const end = 4 + (mark & 0x7fffffff);
      if (input.length < end) break;
      fragments.push(input.subarray(4, end));
      if (mark < 0) return Buffer.concat(fragments);
      input = input.subarray(end);
    }
  }
}

async function unregister() {
  for (const endpoint of endpoints) {
    const list = await call(endpoint, dump).catch(() => undefined);
    if (list === undefined) continue;
    for (const { listed, unset } of entries) if (list.includes(listed)) await call(endpoint, unset);
    return;
  }
}

unregister().catch(() => {}).then(() => {
  Atomics.store(done, 0, 1);
  Atomics.notify(done, 0);
});
`;

/**
 * Removes registrations when the process exits, also through `process.exit()` or an uncaught exception. The event loop
 * has stopped by then, so a worker thread calls rpcbind while this thread waits.
 *
 * @returns a function that cancels this
 */
export function unregisterAtExit(programs: readonly ServedProgram[], rpcbind: RpcbindAddress): () => void {
  const unregister = (): void => {
    const done = new Int32Array(new SharedArrayBuffer(Int32Array.BYTES_PER_ELEMENT));
    const workerData = {
      endpoints: rpcbindEndpoints(rpcbind),
      dump: callRecord(RPCBPROC_DUMP_3, undefined),
      entries: programs.map(entryOf),
      done,
    };
    try {
      new Worker(WORKER_SOURCE, { eval: true, execArgv: [], env: {}, workerData }).unref();
    } catch {
      // The process may not start threads. Its exit code matters more than an entry that the next server replaces.
      return;
    }
    Atomics.wait(done, 0, 0, REGISTRATION_TIMEOUT_MS);
  };
  process.on("exit", unregister);
  return () => process.off("exit", unregister);
}

/** Returns the bytes with which a program's entry begins in rpcbind's list, and the call that removes the entry. */
function entryOf(program: ServedProgram): { readonly listed: Uint8Array; readonly unset: Uint8Array } {
  const { prog, vers, netid } = program;
  const writer = new XdrWriter();
  writer.uint32(prog);
  writer.uint32(vers);
  for (const text of [netid, checkedAddress(program)]) writer.string(text, text.length);
  const rOwner = String(process.getuid?.() ?? 0);
  const unset = callRecord(RPCBPROC_UNSET_3, { rProg: prog, rVers: vers, rNetid: netid, rAddr: "", rOwner });
  return { listed: writer.copy(), unset };
}

function callRecord<Args>(procedure: Procedure<Args, unknown>, args: Args): Uint8Array {
  const writer = new XdrWriter();
  const start = beginRecord(writer);
  encodeCallHeader(writer, 1, procedure, encodeCredential({ flavor: "none" }));
  procedure.args.encode(writer, args);
  endRecord(writer, start);
  return writer.copy();
}
