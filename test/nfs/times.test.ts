/** Setting the times of local files. */
import { promises, statSync, utimesSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { TimeHow } from "../../src/nfs/gen/nfs.ts";
import { fromPromises } from "../../src/nfs/index.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";
import { sattr, statusOf, withNfs } from "./support.ts";

const NOW = { setIt: TimeHow.SET_TO_SERVER_TIME };

test("setting only the atime keeps an mtime before 1970", async () => {
  const directory = scratchDirectory();
  await withNfs(await fromPromises(promises, directory), {}, async (as) => {
    const nfs = as(0);
    const object = await nfs.file(await nfs.root(), "old");
    const path = join(directory, "old");
    utimesSync(path, 0, new Date(-1_500));
    assert.is(
      await statusOf(nfs.setattr({ object, newAttributes: sattr({ atime: NOW }), guard: null })),
      "OK",
    );
    assert.is(statSync(path).mtimeMs, -1_500);
  });
});

test("a time is stored exactly if a double can hold it, and otherwise stays within its microsecond", async () => {
  const directory = scratchDirectory();
  await withNfs(await fromPromises(promises, directory), {}, async (as) => {
    const nfs = as(0);
    const object = await nfs.file(await nfs.root(), "timed");
    const seconds = 1_800_000_000;
    const excessNs = async (nseconds: number): Promise<number> => {
      const mtime = { setIt: TimeHow.SET_TO_CLIENT_TIME, time: { seconds, nseconds } };
      await nfs.setattr({ object, newAttributes: sattr({ mtime }), guard: null });
      const { mtimeNs } = statSync(join(directory, "timed"), { bigint: true });
      return Number(mtimeNs - BigInt(seconds) * 1_000_000_000n) - nseconds;
    };
    for (const nseconds of [0, 250_000_000, 500_000_000]) assert.is(await excessNs(nseconds), 0);
    for (const nseconds of [1_000, 2_000, 100_000_000, 123_456_000, 700_000_000, 999_999_000]) {
      const excess = await excessNs(nseconds);
      assert.ok(excess >= 0 && excess < 240, `${nseconds} ns is off by ${excess} ns`);
    }
  });
});

test.run();
