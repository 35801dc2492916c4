import { cpSync, mkdirSync, readFileSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT } from "../../support/child-programs.ts";
import { succeed } from "../../support/languages.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

test("with its output in a pipe, kv_client loads dependencies that are symbolic links, as pnpm installs them", async () => {
  const cwd = scratchDirectory();
  for (const name of ["bin", "dist", "package.json"])
    cpSync(join(ROOT, name), join(cwd, name), { recursive: true });
  const { dependencies } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
  for (const name of Object.keys(dependencies)) {
    mkdirSync(join(cwd, "node_modules", name, ".."), { recursive: true });
    symlinkSync(join(ROOT, "node_modules", name), join(cwd, "node_modules", name));
  }
  assert.match(await succeed([process.execPath, "bin/kv_client", "cert", "ca"], { cwd }), "made ca.crt");
});

test.run();
