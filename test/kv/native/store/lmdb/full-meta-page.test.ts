import { execFileSync, spawnSync } from "node:child_process";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { buildLibrary } from "../../../../faults/torture/machine/preloaded.ts";
import { loaderFlags } from "../../../../support/loader-flags.ts";
import { lackOf, testThatNeeds } from "../../../../support/needs.ts";

const WRITER = new URL("./full-meta-page-writer.ts", import.meta.url);
const lack = lackOf(spawnSync("gcc", ["--version"]).status === 0 ? [] : ["gcc"]);

testThatNeeds(
  lack,
  "without space for LMDB's meta page, reads continue and writes resume later",
  async () => {
    const directory = await mkdtemp(join(tmpdir(), "sundial-store-"));
    try {
      const library = buildLibrary(new URL("./full-meta-page.c", import.meta.url), directory);
      const args = [...loaderFlags(WRITER), fileURLToPath(WRITER), join(directory, "store.mdb")];
      const env = { ...process.env, LD_PRELOAD: library };
      const codes = execFileSync(process.execPath, args, { env, encoding: "utf8", stdio: "pipe" });
      assert.is(codes, `${"ENOSPC\n".repeat(4)}EIO\n`);
    } finally {
      await rm(directory, { recursive: true });
    }
  },
);

test.run();
