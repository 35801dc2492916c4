import { join } from "node:path";
import * as assert from "uvu/assert";
import { ROOT } from "../../support/child-programs.ts";
import { freePorts } from "../../support/free-ports.ts";
import { outputOf } from "../../support/installed-package.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

/** Runs three servers, a put and a get with the programs that are installed in a directory. */
export async function checkThreeServers(directory: string): Promise<void> {
  const ports = (await freePorts(3)).map(String);
  const options = { cwd: scratchDirectory(), env: { PATH: `${directory}:${process.env["PATH"]}` } };
  const script = join(ROOT, "test/system/package/three-servers.sh");
  assert.is((await outputOf(["bash", script, ...ports], options)).trim(), "Hello World");
}
