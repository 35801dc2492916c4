/** Generated Python gives the same values, bytes and errors with its shortcuts, without them, and in the baseline. */
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import * as today from "../../../src/rpcgen/index.ts";
import { ROOT } from "../../support/child-programs.ts";
import { lackOfPython, pythonCommand, pythonOfBuild, succeed } from "../../support/languages.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { SEED } from "../../support/seeds.ts";
import { BASELINE } from "../released/release.ts";

const HERE = join(ROOT, "test/system/compatibility/python-stubs");

/** Generates the stubs beside a copy of `outcomes.py`. Returns the arguments with which Python runs that script. */
function scriptWithStubsOf({ compile, Source }: typeof today): string[] {
  const directory = scratchDirectory();
  const source = new Source(readFileSync(join(HERE, "sample.x"), "utf8"), "sample.x");
  writeFileSync(join(directory, "sample.py"), compile(source, { target: "python" }));
  copyFileSync(join(HERE, "outcomes.py"), join(directory, "outcomes.py"));
  return [join(directory, "outcomes.py"), String(SEED)];
}

function requireSameLines(actual: string, expected: string): void {
  const lines = actual.split("\n");
  for (const [at, line] of expected.split("\n").entries()) assert.is(lines[at], line, `seed ${SEED}`);
}

testThatNeeds(lackOfPython(), "shortcuts and plain statements agree on valid and damaged input", async () => {
  const script = scriptWithStubsOf(today);
  const plain = await succeed(pythonCommand(...script, "plain"));
  for (const outcome of ["Page(", "XDR_TRUNCATED", "XDR_TOO_LONG", "XDR_BAD_PADDING", "XDR_TRAILING"])
    assert.ok(plain.includes(outcome), `no input has the outcome ${outcome}`);
  requireSameLines(await succeed(pythonCommand(...script)), plain);
});

testThatNeeds(
  lackOfPython(),
  `with today's runtime, old and new stubs behave as those of ${BASELINE.version} did`,
  async () => {
    const released = scriptWithStubsOf(await BASELINE.import<typeof today>("sundial-kv/rpcgen"));
    const expected = await succeed(pythonOfBuild(await BASELINE.package(), ...released));
    for (const script of [released, scriptWithStubsOf(today)])
      requireSameLines(await succeed(pythonCommand(...script)), expected);
  },
);

test.run();
