import { test } from "uvu";
import * as assert from "uvu/assert";
import { Scrubber } from "../../../../../src/kv/native/node/background/scrubber.ts";
import { SCRUB_REST_MS } from "../../../../../src/kv/native/policy.ts";
import { MvccStore } from "../../../../../src/kv/native/store/mvcc-store.ts";
import { MemoryRecordStore } from "../../../../support/memory-record-store.ts";
import { ProcessClock, SimulatedClock } from "../../../../support/simulated/clock.ts";

test("all records, including new ones, are verified again after a day", async () => {
  const clock = new SimulatedClock();
  const store = MvccStore.open(new MemoryRecordStore());
  const write = (): Promise<void> => {
    store.put(Buffer.from("key"), Buffer.from("value"));
    return store.checkpoint({ logId: 1, appliedIndex: store.revision, appliedTerm: 1, logTimeMs: 1 }, []);
  };
  const compared: string[] = [];
  const scrubber = new Scrubber({
    store,
    hashCheck: {
      async compareRecords({ first, last }) {
        compared.push(`${first} to ${last}`);
        return true;
      },
    },
    clock: new ProcessClock(clock, 0),
    onFailure: (error) => compared.push(String(error)),
  });
  await write();
  scrubber.start();
  await write();
  await clock.advance(SCRUB_REST_MS);
  assert.equal(compared, ["1 to 1"]);
  await clock.advance(1_000);
  assert.equal(compared, ["1 to 1", "1 to 2"]);
  scrubber.stop();
  await clock.advance(2 * SCRUB_REST_MS);
  assert.is(compared.length, 2);
});

test.run();
