import { test } from "uvu";
import * as assert from "uvu/assert";
import { simulated } from "../stage.ts";

simulated("an ordinary key in a lock's queue is not its holder", async ({ kv, other }) => {
  const lock = await other.lock("job");
  assert.is((await kv.holders("job").next()).value?.ticket, lock.ticket);
  await lock.release();
  await other.put(lock.place, "data");
  assert.equal(await kv.holders("job").next(), { done: false, value: undefined });
});

test.run();
