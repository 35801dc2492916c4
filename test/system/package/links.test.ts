// test-limit-ms: 240000
/** A page may link only to files that its package contains. It names other files, such as sources and tests, by their path. */
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { packClient } from "../../../tools/client-package.ts";
import { packToolkit } from "../../../tools/toolkit-package.ts";
import { outputOf, packedFile } from "../../support/installed-package.ts";
import { brokenLinks, pagesUnder } from "../../support/markdown-links.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const PACKAGES = { "sundial-kv": packedFile, "sundial-client": packClient, "sundial-rpc": packToolkit };

for (const [name, pack] of Object.entries(PACKAGES))
  test(`every link in ${name} leads to a file and a heading in the package`, async () => {
    const cwd = scratchDirectory();
    await outputOf(["tar", "-xzf", pack(cwd)], { cwd });
    const root = join(cwd, "package");
    assert.equal(brokenLinks(root, pagesUnder(root)), []);
  });

test.run();
