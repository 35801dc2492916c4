// test-limit-ms: 600000
// test-budget-s: 25
import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import { ROOT } from "../../support/child-programs.ts";
import { npmInstall, packedFile } from "../../support/installed-package.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { checkThreeServers } from "./three-servers.ts";

test("the packed file installs outside the checkout, and runs three servers, a put and a get", async () => {
  const project = scratchDirectory();
  // With the locked versions, npm finds every dependency in the cache that npm ci has filled.
  copyFileSync(join(ROOT, "package-lock.json"), join(project, "package-lock.json"));
  await npmInstall([packedFile()], project);
  await checkThreeServers(join(project, "node_modules/.bin"));
});

test.run();
