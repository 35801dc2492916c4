/** The codec of RAFT_APPEND that leaves entries as bytes, against the generated one that release 0.1.0 has. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { RAFT_ENTRY_MAX, type RaftAppendArgs, raftAppendArgsCodec } from "../../../../../src/kv/gen/raft.ts";
import { APPEND } from "../../../../../src/kv/native/node/peers/append-call.ts";
import { EntryKind } from "../../../../../src/raft/index.ts";
import { decodeXdr, encodeXdr, XdrError } from "../../../../../src/xdr/index.ts";
import fc from "../../../../support/fast-check.ts";

const number = fc.oneof(fc.nat(), fc.integer({ min: 0, max: 2 ** 52 }));
const someArgs: fc.Arbitrary<RaftAppendArgs> = fc.record({
  header: fc.record({ cluster: number, from: fc.nat(), incarnation: number, to: fc.nat() }),
  ...{
    term: number,
    prevIndex: number,
    prevTerm: number,
    commitIndex: number,
    discardIndex: number,
    round: number,
  },
  needsSnapshot: fc.boolean(),
  entries: fc.array(
    fc.record({
      term: number,
      kind: fc.constantFrom(...Object.values(EntryKind)),
      data: fc.uint8Array({ maxLength: 9 }),
    }),
  ),
});

function orError(decode: () => RaftAppendArgs): RaftAppendArgs | string {
  try {
    return decode();
  } catch (error) {
    if (!(error instanceof XdrError)) throw error;
    return error.message;
  }
}

function requireSame(bytes: Uint8Array): void {
  const ours = orError(() => {
    const args = decodeXdr(APPEND.args, bytes);
    assert.ok(Buffer.from(bytes).equals(encodeXdr(APPEND.args, args)));
    if (args.entries.length > 0) assert.is(args.entries.firstIndex, args.prevIndex + 1);
    return { ...args, entries: [...args.entries].map(({ term, kind, data }) => ({ term, kind, data })) };
  });
  assert.equal(
    ours,
    orError(() => decodeXdr(raftAppendArgsCodec, bytes)),
  );
}

test("the specialized append codec reads and writes the same calls as the generated codec", async () => {
  await fc.assert(fc.property(someArgs, (args) => requireSame(encodeXdr(raftAppendArgsCodec, args))));
});

test("the specialized append codec rejects damaged calls with the generated codec's messages", async () => {
  await fc.assert(
    fc.property(someArgs, fc.nat(), fc.nat(255), fc.constantFrom(0, 0, 0, 1, 4), (args, at, byte, cut) => {
      const bytes = encodeXdr(raftAppendArgsCodec, args).slice();
      bytes[at % bytes.length] = byte;
      requireSame(bytes.subarray(0, bytes.length - cut));
    }),
    { numRuns: 1_000 },
  );
});

test("an entry may be as large as idl/raft.x says, and no larger", async () => {
  const [args] = await fc.sample(someArgs, { numRuns: 1 });
  const entries = [{ term: 1, kind: EntryKind.COMMAND, data: new Uint8Array(RAFT_ENTRY_MAX) }];
  const largest = encodeXdr(raftAppendArgsCodec, { ...args!, entries });
  assert.is(decodeXdr(APPEND.args, largest).entries.dataBytes, RAFT_ENTRY_MAX);
  const larger = Buffer.concat([largest, Buffer.alloc(4)]);
  larger.writeUInt32BE(RAFT_ENTRY_MAX + 4, largest.length - RAFT_ENTRY_MAX - 4);
  assert.throws(() => decodeXdr(APPEND.args, larger), /exceeds/);
});

test.run();
