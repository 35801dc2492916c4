/** Every way to install the package with npm. The git URL installs the last commit. */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MANIFEST, ROOT } from "../../../tools/manifest.ts";
import { npmInstall, outputOf, packedFile } from "../../support/installed-package.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { checkThreeServers } from "./three-servers.ts";

const SOURCES: Readonly<Record<string, () => string>> = {
  "the packed file": packedFile,
  "a git URL": () => `git+${pathToFileURL(ROOT).href}`,
};

async function checkPrograms(directory: string): Promise<void> {
  for (const name of Object.keys(MANIFEST.bin))
    assert.match(await outputOf([join(directory, name), "--help"]), `Usage: ${name}`);
  await checkThreeServers(directory);
}

for (const [name, source] of Object.entries(SOURCES)) {
  test(`${name} installs globally, with man pages`, async () => {
    const prefix = scratchDirectory();
    await npmInstall(["--global", "--prefix", prefix, source()]);
    await checkPrograms(join(prefix, "bin"));
    assert.not.ok(existsSync(join(prefix, "lib/node_modules/sundial-kv/node_modules/typescript")));
    const env = { MANPATH: join(prefix, "share/man") };
    assert.match(await outputOf(["man", "kv_client"], { env }), "kv_client put");
    assert.match(await outputOf(["man", "kv_server"], { env }), "--peers");
  });

  test(`${name} installs into a project`, async () => {
    await checkPrograms(join(await npmInstall([source()]), "node_modules/.bin"));
  });
}

test("the packed file works without install scripts", async () => {
  await checkPrograms(join(await npmInstall(["--ignore-scripts", packedFile()]), "node_modules/.bin"));
});

test.run();
