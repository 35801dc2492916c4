import { test } from "uvu";
import * as assert from "uvu/assert";
import { DiskWatchdog } from "../../../../src/kv/native/process/disk-watchdog.ts";
import { SimulatedClock } from "../../../support/simulated/clock.ts";
import { SimulatedDisk } from "../../../support/simulated/disk.ts";
import { SimulatedProcess } from "../../../support/simulated/process.ts";

function setUp() {
  const clock = new SimulatedClock();
  const server = new SimulatedProcess(clock, 0);
  const changes: boolean[] = [];
  const watchdog = new DiskWatchdog(server, ({ kind }) => changes.push(kind === "diskHung"));
  const sync = (durationMs: number) =>
    watchdog.watch(new Promise<void>((resolve) => server.after(durationMs, resolve)));
  return { clock, server, changes, watchdog, sync };
}

test("a sync that hangs is reported after 4 seconds although others complete, and cleared when it ends", async () => {
  const { clock, changes, watchdog, sync } = setUp();
  void sync(20_000);
  void sync(1_000);
  await clock.advance(3_900);
  assert.not(watchdog.isHung);
  await clock.advance(100);
  assert.ok(watchdog.isHung);
  assert.is(watchdog.pendingMs, 4_000);
  await clock.advance(17_000);
  assert.equal(changes, [true, false]);
  assert.is(watchdog.pendingMs, 0);
});

test("a disk that is always busy is not hung", async () => {
  const { clock, changes, sync } = setUp();
  for (let count = 0; count < 20; count++) {
    void sync(3_000);
    await clock.advance(1_000);
  }
  assert.equal(changes, []);
});

test("a pause of the whole process is not blamed on the disk", async () => {
  const { clock, server, changes, sync } = setUp();
  void sync(1_000);
  server.pause();
  await clock.advance(60_000);
  server.resume();
  await clock.advance(1_000);
  assert.equal(changes, []);
});

test("a truncation that hangs is reported, and takes effect when the disk responds", async () => {
  const { clock, server, changes, watchdog } = setUp();
  let delayMs = 0;
  const disk = new SimulatedDisk({
    random: () => 0,
    later: (callback) => void server.after(delayMs, callback),
  });
  disk.overwrite("file", Buffer.from("abcdef"));
  const file = await clock.complete(watchdog.watchDisk(disk.mount()).open("file"), 1_000, "the file is open");
  delayMs = 10_000;
  await clock.complete(file.truncate(2), 60_000, "the file is truncated");
  await clock.advance(1_000);
  assert.equal(changes, [true, false]);
  assert.is(disk.contentOf("file").toString(), "ab");
});

test.run();
