/** The interfaces and storage formats in `idl/` only grow, apart from the intended changes. */
import { cpSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { run } from "../../../src/cli/rpcgen-ts/program.ts";
import { ROOT } from "../../support/child-programs.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { BASELINE } from "../released/release.ts";
import { textChanges, withChanges } from "./changes.ts";
import type { TextChange } from "./intended-changes.ts";

const released = join(await BASELINE.package(), "idl");
const files = readdirSync(released).filter((file) => file.endsWith(".x"));

test("the release has the store's interface", () => {
  assert.ok(files.includes("kv.x"));
});

/** Compares today's file with the release's, after these changes to the latter. */
async function compare(file: string, changes: readonly TextChange[]) {
  const directory = scratchDirectory();
  cpSync(released, directory, { recursive: true });
  const earlier = join(directory, file);
  writeFileSync(earlier, withChanges(readFileSync(earlier, "utf8"), changes));
  let printed = "";
  const print = (text: string) => {
    printed += text;
  };
  const status = await run([join(ROOT, "idl", file), "--compatible-with", earlier], {
    readInput: () => Promise.resolve(new Uint8Array(0)),
    writeOutput: print,
    writeError: print,
  });
  return { status, printed };
}

for (const file of files)
  test(`idl/${file} is compatible with that of ${BASELINE.version}, and needs each of its intended changes`, async () => {
    const changes = textChanges("idl").filter(({ at }) => at === file);
    const { status, printed } = await compare(file, changes);
    assert.is(status, 0, printed);
    for (const change of changes) {
      const others = changes.filter((other) => other !== change);
      assert.is.not((await compare(file, others)).status, 0, `stale: ${change.released}`);
    }
  });

test.run();
