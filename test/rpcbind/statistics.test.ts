import { test } from "uvu";
import * as assert from "uvu/assert";
import { statisticsOf } from "../../src/oncrpc/rpcbind/rpcbind-statistics.ts";
import { Statistics } from "../../src/rpcbind/statistics.ts";

const TCP = { prog: 300_000, vers: 1, netid: "tcp" };
const UDP = { ...TCP, netid: "udp" };

test("RFC 1833 §2.2.2 GETSTAT: each version is counted by itself", () => {
  const statistics = new Statistics();
  statistics.of(2).called(4);
  statistics.of(2).called(4);
  statistics.of(3).registered();
  statistics.of(4).unregistered();
  const all = statisticsOf(statistics.toWire());
  assert.equal(all[2].calls, [0, 0, 0, 0, 2, 0, 0, 0, 0, 0, 0, 0, 0]);
  assert.equal(
    [all[2], all[3], all[4]].map(({ set, unset }) => [set, unset]),
    [
      [0, 0],
      [1, 0],
      [0, 1],
    ],
  );
});

test("lookups are counted by program, version and transport, the newest first", () => {
  const statistics = new Statistics();
  statistics.of(4).lookedUp(TCP, true);
  statistics.of(4).lookedUp(UDP, false);
  statistics.of(4).lookedUp(TCP, false);
  assert.equal(statisticsOf(statistics.toWire())[4].lookups, [
    { ...UDP, success: 0, failure: 1 },
    { ...TCP, success: 1, failure: 1 },
  ]);
});

test("calls passed on are counted by procedure too, and the indirect ones among them", () => {
  const statistics = new Statistics();
  statistics.of(4).forwarded(UDP, 0, true, false);
  statistics.of(4).forwarded(UDP, 0, true, true);
  statistics.of(4).forwarded(UDP, 1, false, true);
  assert.equal(statisticsOf(statistics.toWire())[4].passedCalls, [
    { ...UDP, proc: 1, success: 0, failure: 1, indirect: 1 },
    { ...UDP, proc: 0, success: 2, failure: 0, indirect: 1 },
  ]);
});

test("a caller that asks for ever new programs does not fill the memory", () => {
  const statistics = new Statistics();
  for (let prog = 0; prog < 10_000; prog++) {
    statistics.of(3).lookedUp({ ...TCP, prog }, false);
    statistics.of(3).forwarded({ ...TCP, prog }, 0, false, false);
  }
  const { lookups, passedCalls } = statisticsOf(statistics.toWire())[3];
  assert.equal([lookups.length, passedCalls.length], [256, 256]);
  statistics.of(3).lookedUp({ ...TCP, prog: 0 }, true);
  assert.equal(statisticsOf(statistics.toWire())[3].lookups.at(-1), {
    ...TCP,
    prog: 0,
    success: 1,
    failure: 1,
  });
});

test("a procedure that there is not is not counted", () => {
  const statistics = new Statistics();
  statistics.of(4).called(13);
  statistics.of(4).called(4_294_967_295);
  assert.equal(statistics.toWire()[2]!.info, new Array(13).fill(0));
});

test.run();
