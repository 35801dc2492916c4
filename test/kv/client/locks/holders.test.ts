import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvUnavailableError } from "../../../../src/kv/index.ts";
import { RpcAcceptedError } from "../../../../src/oncrpc/index.ts";
import { codeOf, simulated } from "../stage.ts";

simulated("without KV_ENTRIES, a key is a lock's holder only if it has a lease", async ({ kv, other }) => {
  const cause = Object.create(RpcAcceptedError.prototype, { code: { value: "PROC_UNAVAIL" } });
  kv.entries = () => {
    throw new KvUnavailableError("the servers are too old", [], undefined, cause);
  };
  const lock = await other.lock("job");
  assert.is((await kv.holders("job").next()).value?.ticket, lock.ticket);
  await lock.release();
  await other.put(lock.place, "data");
  assert.is(await codeOf(kv.holders("job").next()), "INVALID");
});

test.run();
