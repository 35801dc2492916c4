import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvStatus } from "../../../src/kv/gen/kv.ts";
import { type KvName, NAMES, PROCEDURES } from "../../../src/kv/protocol/procedures.ts";
import { refusal } from "../../../src/kv/protocol/refusal.ts";
import { type Codec, decodeXdr, encodeXdr } from "../../../src/xdr/index.ts";

const BUSY = {
  header: { cluster: 1, server: 1, term: 1, revision: 1 },
  result: refusal(KvStatus.KV_BUSY, "busy"),
};

function canCarryRefusal(name: KvName): boolean {
  const codec = PROCEDURES[name].call.result as Codec<typeof BUSY>;
  try {
    return decodeXdr(codec, encodeXdr(codec, BUSY)).result.status === KvStatus.KV_BUSY;
  } catch {
    return false;
  }
}

test("an overloaded server refuses exactly the procedures whose responses can say so", () => {
  const wrong = NAMES.filter((name) => (PROCEDURES[name].isRefusable ?? true) !== canCarryRefusal(name));
  assert.equal(wrong, []);
});

test.run();
