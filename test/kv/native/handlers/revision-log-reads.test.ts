/** How often KV_LOG reads a record from the disk, and that it verifies every read. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_LOG, type KvLogRes, KvStatus } from "../../../../src/kv/gen/kv.ts";
import { logAnswers } from "../../../../src/kv/native/handlers/revision-log.ts";
import { Searches } from "../../../../src/kv/native/handlers/searches.ts";
import { StoreDamagedError } from "../../../../src/kv/native/store/format/errors.ts";
import { openReply, type Reply } from "../../../../src/oncrpc/late-result.ts";
import { callContext } from "../../../support/call-context.ts";
import { failureOfClass } from "../../../support/failure.ts";
import { readingContext } from "../support/defaults.ts";
import { DEFAULTS, LogBench } from "../support/log-bench.ts";

const RECORDS = 20;
const WATCHED = 7;

/** One server's handler, on a store whose records are on the disk. It counts the reads of the record `WATCHED`. */
async function server() {
  const bench = new LogBench();
  for (let at = 0; at < RECORDS; at++) bench.write([[`key ${at}`, "value"]]);
  await bench.restart();
  const { records, machine } = bench;
  const { view } = records;
  const reads = { count: 0 };
  records.view = (revision) => {
    if (revision === WATCHED) reads.count += 1;
    return view.call(records, revision);
  };
  const { log } = logAnswers(
    readingContext({
      machine,
      limits: { valueBytes: 1 << 20, rangeBytes: 1 << 20 },
      searches: new Searches(
        machine.store.cold,
        { nowMs: () => 0, endOfTurn: setImmediate } as never,
        60_000,
      ),
    }),
  );
  const search = async () => (await log(DEFAULTS, callContext())) as Reply<KvLogRes>;
  const damage = () => {
    const item = records.record(WATCHED)!;
    item[item.length - 5]! ^= 1;
    records.overwriteRecord(WATCHED, item);
  };
  return { search, reads, damage };
}

function entriesOf(reply: Reply<KvLogRes>) {
  const { result } = openReply(KV_LOG.result, reply);
  if (result.status !== KvStatus.KV_OK) throw new Error(result.message);
  return result.ok.entries;
}

test("a call reads each record of its page once", async () => {
  const { search, reads } = await server();
  assert.is(entriesOf(await search()).length, RECORDS);
  assert.is(reads.count, 1);
});

test("only the latest of several waiting calls keeps its changes, and the others read them again", async () => {
  const { search, reads } = await server();
  const earlier = await search();
  const latest = await search();
  const entries = entriesOf(latest);
  assert.is(reads.count, 2);
  assert.equal(entriesOf(earlier), entries);
  assert.is(reads.count, 3);
});

test("damage is detected by the search, and when a record is read again for the response", async () => {
  const { search, damage } = await server();
  const earlier = await search();
  damage();
  assert.is((await failureOfClass(StoreDamagedError, search())).revision, WATCHED);
  assert.throws(() => entriesOf(earlier), /fails its checksum/);
});

test.run();
