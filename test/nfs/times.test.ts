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

test.run();
