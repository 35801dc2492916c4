/**
 * Compares the CPU time for receiving a large call in libtirpc's fragments and in a single fragment.
 *
 *     npx tsx bench/reassembly.ts [--mib 32] [--rounds 9]
 */
import { once } from "node:events";
import { connect } from "node:net";
import { parseArgs } from "node:util";
import { RpcServer } from "../src/oncrpc/index.ts";
import { varOpaqueCodec, voidCodec } from "../src/xdr/index.ts";
import { judge } from "./harness/comparison.ts";
import { formatTable } from "./harness/table.ts";

/** libtirpc's TCP send buffer of 64 KiB, less the fragment header. */
const FRAGMENT_BYTES = 65_532;
const LAST_FRAGMENT = 2 ** 31;

const { values } = parseArgs({
  options: { mib: { type: "string", default: "32" }, rounds: { type: "string", default: "9" } },
});
const dataBytes = Number(values.mib) * 2 ** 20;
const program = { name: "STORE", prog: 0x2000_0001, vers: 1 };
const procedure = { ...program, proc: 1, args: varOpaqueCodec(dataBytes), result: voidCodec };

let receivedBytes = 0;
const handler = (data: Uint8Array): void => {
  receivedBytes = data.length;
};
const server = new RpcServer({
  services: [{ ...program, procedures: new Map([[procedure.proc, { procedure, handler }]]) }],
  limits: { recordLimitBytes: 2 * dataBytes, fragmentsLimit: Number.POSITIVE_INFINITY },
});
const address = await server.listen();

function encodeCall(fragmentBytes: number): Buffer {
  // xid, CALL, RPC version, procedure, empty credential and verifier, and the length of the argument.
  const words = [1, 0, 2, program.prog, program.vers, procedure.proc, 0, 0, 0, 0, dataBytes];
  const message = Buffer.alloc(4 * words.length + dataBytes, 1);
  for (const [index, word] of words.entries()) message.writeUInt32BE(word, 4 * index);
  const parts: Buffer[] = [];
  for (let at = 0; at < message.length; at += fragmentBytes) {
    const fragment = message.subarray(at, at + fragmentBytes);
    const header = Buffer.alloc(4);
    header.writeUInt32BE(fragment.length + (at + fragmentBytes >= message.length ? LAST_FRAGMENT : 0));
    parts.push(header, fragment);
  }
  return Buffer.concat(parts);
}

/** The CPU time of this process, which includes the sender's single write. */
async function cpuMs(record: Buffer): Promise<number> {
  const socket = connect(address);
  await once(socket, "connect");
  receivedBytes = 0;
  const before = process.cpuUsage();
  socket.write(record);
  await once(socket, "data");
  const { user, system } = process.cpuUsage(before);
  socket.destroy();
  if (receivedBytes !== dataBytes)
    throw new Error(`the server received ${receivedBytes} of ${dataBytes} bytes`);
  return (user + system) / 1_000;
}

const fragmented = encodeCall(FRAGMENT_BYTES);
const whole = encodeCall(Number.POSITIVE_INFINITY);
const fragmentedMs: number[] = [];
const wholeMs: number[] = [];
for (let round = 0; round < Number(values.rounds); round++) {
  fragmentedMs.push(await cpuMs(fragmented));
  wholeMs.push(await cpuMs(whole));
}
await server.close();

const result = judge({
  benchmark: `CPU time for a call of ${values.mib} MiB in fragments`,
  unit: "ms",
  sundial: fragmentedMs,
  peer: wholeMs,
  peerName: "one fragment",
  target: { kind: "atMost", ratio: 2 },
});
console.log(formatTable([result]));
