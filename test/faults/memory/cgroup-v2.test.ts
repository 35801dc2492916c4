// test-limit-ms: 1200000
// test-budget-s: 300
/** A server under the memory controller of cgroup v2, in a virtual machine. The steps are in cgroup-v2-guest.mjs. */
import { execFileSync } from "node:child_process";
import { cpSync, writeFileSync } from "node:fs";
import { join, relative } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { boot, lackOfGuest } from "../../nfs/kernel/guest.ts";
import { ROOT } from "../../support/child-programs.ts";
import { enterNamespaces } from "../../support/namespaces.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const GUEST = "test/faults/memory/cgroup-v2-guest.mjs";

testThatNeeds(
  lackOfGuest() ?? enterNamespaces(),
  "a server follows its limits, and survives slow readers",
  async () => {
    const files = scratchDirectory();
    const listing = execFileSync("npm", ["ls", "--omit=dev", "--all", "--parseable"], {
      cwd: ROOT,
      encoding: "utf8",
    });
    const dependencies = listing
      .trim()
      .split("\n")
      .slice(1)
      .map((path) => relative(ROOT, path));
    for (const path of ["bin/", "dist/", "package.json", GUEST, ...dependencies])
      cpSync(join(ROOT, path), join(files, path), { recursive: true });
    const script = join(scratchDirectory(), "script");
    writeFileSync(script, `#!/bin/sh\nexec node /files/${GUEST}\n`);
    const settings = { KC_FILES: files, KC_PROGRAMS: "node unshare", KC_TIMEOUT: "1100" };
    const { code, stdout, stderr } = await boot(0, script, settings).ended;
    assert.is(code, 0, stdout + stderr);
    assert.match(stdout, "it serves large values afterwards");
  },
);

test.run();
