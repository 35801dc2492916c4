import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { transformSync } from "esbuild";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { instrument } from "../../../tools/coverage/instrument.ts";
import { report } from "../../../tools/coverage/report.ts";
import { run } from "../../support/child-programs.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const SOURCE = `import { writeSync } from "node:fs";
class Base {
  get unread(): string { return "é😀"; }
}
class Counter extends Base {
  constructor() { super(); }
  pair = (a: number) => (b: number) => ({ a, b });
}
function unused(): number[] {
  return [1].map((one) => one);
}
[].forEach(() => {});
writeSync(1, JSON.stringify(new Counter().pair(1)(2)));
process.kill(process.pid, "SIGKILL");
`;

test("the report lists the functions that have not run, even if the process was killed", async () => {
  const directory = scratchDirectory();
  const [program, marksFile] = [join(directory, "program.mjs"), join(directory, "marks")];
  const { text, functions } = instrument(SOURCE, 0, marksFile);
  writeFileSync(program, transformSync(text, { loader: "ts" }).code);
  writeFileSync(marksFile, new Uint8Array(functions.length));

  const { stdout, signal } = await run([process.execPath, program]);
  assert.equal([stdout, signal], ['{"a":1,"b":2}', "SIGKILL"]);
  const inFile = functions.map((found) => ({ ...found, path: "src/kv/client/a.ts" }));
  assert.equal(report(inFile, readFileSync(marksFile)).split("\n"), [
    "src/kv/client/a.ts:3 unread",
    "src/kv/client/a.ts:9 unused",
    "src/kv/client/a.ts:12 (callback)",
    "",
    "src/kv/client: 3 of 7 functions have run (42.9%)",
    "all: 3 of 7 functions have run (42.9%)",
  ]);
});

test.run();
