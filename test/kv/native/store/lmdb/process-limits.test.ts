/** The store stops growing before a limit of the process would crash LMDB. */
import { truncateSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { requireWithinLimits } from "../../../../../src/kv/native/store/lmdb/process-limits.ts";
import { scratchDirectory } from "../../../../support/scratch-directory.ts";

const MIB = 1 << 20;

/** Grows a file of 100 MiB by 1 MiB, in a process that has mapped 1,000 MiB. */
function grow(fileSize: number | "unlimited", addressSpace: number | "unlimited"): void {
  const directory = scratchDirectory();
  const path = join(directory, "store.mdb");
  writeFileSync(path, "");
  truncateSync(path, 100 * MIB);
  writeFileSync(join(directory, "status"), "VmPeak:\t 9999999 kB\nVmSize:\t 1024000 kB\n");
  writeFileSync(
    join(directory, "limits"),
    `Max file size  ${fileSize}  unlimited  bytes\nMax address space  ${addressSpace}  unlimited  bytes\n`,
  );
  requireWithinLimits(path, MIB, directory);
}

test("growth is refused only near a limit, and the error names that limit", () => {
  assert.not.throws(() => grow("unlimited", "unlimited"));
  assert.not.throws(() => grow(110 * MIB, 1_600 * MIB));
  assert.throws(() => grow(101 * MIB, "unlimited"), /ulimit -f/);
  assert.throws(() => grow("unlimited", 1_250 * MIB), /ulimit -v/);
});

test.run();
