import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_DELETE, KvWhen } from "../../../../src/kv/gen/kv.ts";
import { CommandDecoder, encodeCommand } from "../../../../src/kv/native/state/command.ts";
import { seal, unseal } from "../../../../src/kv/record-format/record-codec.ts";
import { EntryKind, EntryRun } from "../../../../src/raft/index.ts";
import { encodeXdr, uint32Codec } from "../../../../src/xdr/index.ts";
import { isRetained } from "../../../support/garbage.ts";

/** Passes an input to `decode`, and keeps only a weak reference to it. */
function afterDecoding<Input extends object>(input: Input, decode: (input: Input) => void): WeakRef<Input> {
  decode(input);
  return new WeakRef(input);
}

test("the decoder of commands does not keep the last entries in memory", async () => {
  const decoder = new CommandDecoder();
  const condition = { when: KvWhen.KV_ALWAYS };
  const args = { session: new Uint8Array(8), sequence: 1, key: Buffer.from("key"), condition };
  const data = encodeCommand(KV_DELETE, encodeXdr(KV_DELETE.args, args));
  const entry = { index: 1, term: 1, kind: EntryKind.COMMAND, data };
  const decode = (bytes: Uint8Array) => decoder.decode(new EntryRun(1, bytes, [0, bytes.length]), 1);
  assert.not(await isRetained(afterDecoding(EntryRun.of([entry]).bytes, decode)));
  assert.is(decoder.decode(EntryRun.of([entry]), 1).name, "delete");
});

test("the decoder of sealed items does not keep the last item in memory", async () => {
  const item = afterDecoding(seal(uint32Codec, 7), (bytes) => unseal(uint32Codec, bytes));
  assert.not(await isRetained(item));
});

test.run();
