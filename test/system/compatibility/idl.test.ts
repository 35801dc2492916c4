/** The interfaces and storage formats in `idl/` only grow. */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { run } from "../../../src/cli/rpcgen-ts/program.ts";
import { ROOT } from "../../support/child-programs.ts";
import { BASELINE } from "../released/release.ts";

const released = join(await BASELINE.package(), "idl");
const files = readdirSync(released).filter((file) => file.endsWith(".x"));

test("the release has the store's interface", () => {
  assert.ok(files.includes("kv.x"));
});

for (const file of files)
  test(`idl/${file} is compatible with that of ${BASELINE.version}`, async () => {
    let printed = "";
    const print = (text: string) => {
      printed += text;
    };
    const status = await run([join(ROOT, "idl", file), "--compatible-with", join(released, file)], {
      readInput: () => Promise.resolve(new Uint8Array(0)),
      writeOutput: print,
      writeError: print,
    });
    assert.is(status, 0, printed);
  });

test.run();
