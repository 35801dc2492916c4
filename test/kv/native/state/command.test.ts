/** What a COMMAND entry of the log holds. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  KV_DELETE,
  KV_PUT,
  type KvCondition,
  KvWhen,
  kvDeleteArgsCodec,
  kvPutArgsCodec,
} from "../../../../src/kv/gen/kv.ts";
import {
  CommandDecoder,
  commandArgs,
  encodeCommand,
  stampCommand,
} from "../../../../src/kv/native/state/command.ts";
import { encodeXdr, XdrError } from "../../../../src/xdr/index.ts";
import { commandIn } from "../../../support/entries.ts";
import fc from "../../../support/fast-check.ts";

const bytes = (maxLength: number): fc.Arbitrary<Uint8Array> => fc.uint8Array({ maxLength });
const condition: fc.Arbitrary<KvCondition> = fc.oneof(
  fc.constant({ when: KvWhen.KV_ALWAYS }),
  fc.record({ when: fc.constant(KvWhen.KV_IF_REVISION), modRevision: fc.maxSafeNat() }),
);
const deleteArgs = fc.record({
  session: fc.uint8Array({ minLength: 8, maxLength: 8 }),
  sequence: fc.maxSafeNat(),
  key: bytes(40),
  condition,
});
const putArgs = fc.record({
  session: fc.uint8Array({ minLength: 8, maxLength: 8 }),
  sequence: fc.maxSafeNat(),
  key: bytes(40),
  value: bytes(200),
  condition,
});

test("a command is the log time, the procedure, the stamp, and the client's own argument bytes", () => {
  const args = encodeXdr(kvDeleteArgsCodec, {
    session: Buffer.from("sessionX"),
    sequence: 2,
    key: Buffer.from("k"),
    condition: { when: KvWhen.KV_ALWAYS },
  });
  const command = encodeCommand(KV_DELETE, args);
  stampCommand(command, 0x0012_3456_789a, 0xbc);
  const header = ["000000123456789a", "40000003", "00000000000000bc", "00000000"];
  assert.is(command.subarray(0, 24).toString("hex"), header.join(""));
  assert.equal(Uint8Array.from(commandArgs(command)), args);
});

test("a command from below feature level 12 has no stamp, and is still decoded", () => {
  const args = {
    session: new Uint8Array(8),
    sequence: 2,
    key: Uint8Array.of(107),
    condition: { when: KvWhen.KV_ALWAYS },
  };
  const header = Buffer.from(["0000000000000007", "00000003"].join(""), "hex");
  const argBytes = encodeXdr(kvDeleteArgsCodec, args);
  const command = Buffer.concat([header, argBytes]);
  assert.is(Buffer.compare(commandArgs(command), argBytes), 0);
  assert.equal(
    plain(commandIn(command)),
    plain({ logTimeMs: 7, rightsVersion: 0, user: "", name: "delete", args }),
  );
});

test("the argument bytes are copied: they go with the call", () => {
  const args = encodeXdr(kvDeleteArgsCodec, {
    session: new Uint8Array(8),
    sequence: 2,
    key: Buffer.from("k"),
    condition: { when: KvWhen.KV_ALWAYS },
  });
  const command = encodeCommand(KV_DELETE, args);
  stampCommand(command, 1);
  args.fill(0xff);
  const decoded = commandIn(command).args;
  assert.is("sequence" in decoded && decoded.sequence, 2);
});

test("a put comes back as it was", async () => {
  const decoder = new CommandDecoder();
  await fc.assert(
    fc.property(putArgs, fc.maxSafeNat(), fc.maxSafeNat(), (args, logTimeMs, rightsVersion) => {
      const argBytes = encodeXdr(kvPutArgsCodec, args);
      const command = encodeCommand(KV_PUT, argBytes, rightsVersion);
      assert.is(Buffer.compare(commandArgs(command), argBytes), 0);
      stampCommand(command, logTimeMs);
      assert.equal(
        plain(commandIn(command, decoder)),
        plain({ logTimeMs, rightsVersion, clockMs: 0, user: "", name: "put", args }),
      );
    }),
  );
});

test("a command keeps its wall-clock time and its user, whatever the length of the name", async () => {
  const decoder = new CommandDecoder();
  const users = fc.string({ unit: "binary", maxLength: 64 });
  await fc.assert(
    fc.property(putArgs, fc.maxSafeNat(), fc.nat(1), users, (args, clockMs, rightsVersion, user) => {
      const argBytes = encodeXdr(kvPutArgsCodec, args);
      const command = encodeCommand(KV_PUT, argBytes, rightsVersion, user);
      stampCommand(command, 7, clockMs);
      assert.is(Buffer.compare(commandArgs(command), argBytes), 0);
      assert.equal(
        plain(commandIn(command, decoder)),
        plain({ logTimeMs: 7, rightsVersion, clockMs, user, name: "put", args }),
      );
    }),
  );
});

test("a delete comes back as it was, also stamped for the second time", async () => {
  const decoder = new CommandDecoder();
  await fc.assert(
    fc.property(deleteArgs, fc.maxSafeNat(), fc.maxSafeNat(), (args, firstMs, logTimeMs) => {
      const command = encodeCommand(KV_DELETE, encodeXdr(kvDeleteArgsCodec, args));
      stampCommand(command, firstMs);
      stampCommand(command, logTimeMs);
      assert.equal(
        plain(commandIn(command, decoder)),
        plain({ logTimeMs, rightsVersion: 0, clockMs: 0, user: "", name: "delete", args }),
      );
    }),
  );
});

test("the decoder throws nothing but XdrError on any bytes", async () => {
  const decoder = new CommandDecoder();
  const nearlyCommands = fc
    .tuple(putArgs, fc.nat(), fc.nat(255), fc.nat(300))
    .map(([args, at, byte, end]) => {
      const command = encodeCommand(KV_PUT, encodeXdr(kvPutArgsCodec, args));
      stampCommand(command, 5);
      command[at % command.length] = byte;
      return command.subarray(0, end);
    });
  await fc.assert(
    fc.property(fc.oneof(fc.uint8Array({ maxLength: 100 }), nearlyCommands), (some) => {
      try {
        commandIn(some, decoder);
      } catch (error) {
        assert.instance(error, XdrError);
      }
    }),
    { numRuns: 1_000 },
  );
});

test("a command with another procedure, or with bytes left over, is none", () => {
  const decoder = new CommandDecoder();
  const args = encodeXdr(kvDeleteArgsCodec, {
    session: new Uint8Array(8),
    sequence: 0,
    key: Buffer.from("k"),
    condition: { when: KvWhen.KV_ALWAYS },
  });
  const command = encodeCommand(KV_DELETE, args);
  stampCommand(command, 1);
  const longer = Buffer.concat([command, Buffer.alloc(4)]);
  assert.throws(() => commandIn(longer, decoder), /command/);
  command.writeUInt32BE(2, 8);
  assert.throws(() => commandIn(command, decoder), /no write has the procedure number 2/);
});

/** Byte strings compare by their bytes, of whatever class they are. */
function plain(value: unknown): unknown {
  return JSON.parse(
    JSON.stringify(value, (_key, item: unknown) =>
      item instanceof Uint8Array ? Buffer.from(item).toString("hex") : item,
    ),
  );
}

test.run();
