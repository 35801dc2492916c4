import { mkdirSync, mkdtempSync, promises, readFileSync, rmSync, writeFileSync } from "node:fs";
import { syncBuiltinESMExports } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { segmentName } from "../../../../src/kv/native/log/format.ts";
import { createFirstSegment } from "../../../../src/kv/native/log/recovery.ts";
import { SPARE_NAME } from "../../../../src/kv/native/log/spare-segment.ts";
import { copyDataDirectory } from "../../../../src/kv/native/process/directory-copy.ts";
import { RealDisk } from "../../../../src/kv/native/process/real-disk.ts";

/** The effects that a concurrent writer can have on the copy of a segment. */
const RACES: Record<string, (copy: string) => void> = {
  "looks damaged": (copy) => writeFileSync(copy, readFileSync(copy).fill(1)),
  "ends in half a record": (copy) => writeFileSync(copy, readFileSync(copy).fill(1, 4000)),
  "fails because a file was renamed": (copy) => readFileSync(`${copy}.renamed`),
};

for (const [name, spoil] of Object.entries(RACES))
  test(`a changing log is copied again if the first copy ${name}`, async () => {
    const root = mkdtempSync(join(tmpdir(), "sundial-copy-"));
    const log = join(root, "log");
    const copy = join(root, "copy", "log", segmentName(1));
    const { cp } = promises;
    try {
      mkdirSync(log);
      const disk = await RealDisk.open(log);
      const { segments } = await createFirstSegment(disk, 1, 4096, 4096);
      await segments[0]!.file.close();
      await disk.close();
      let copies = 0;
      promises.cp = async (...args) => {
        await cp(...args);
        copies += 1;
        writeFileSync(join(log, `${SPARE_NAME}.${copies}`), "");
        if (copies === 1) spoil(copy);
      };
      syncBuiltinESMExports();
      await copyDataDirectory(root, join(root, "copy"));
      assert.is(copies, 2);
      assert.equal(readFileSync(copy), readFileSync(join(log, segmentName(1))));
    } finally {
      promises.cp = cp;
      syncBuiltinESMExports();
      rmSync(root, { recursive: true });
    }
  });

test.run();
