/** The Python and Go clients keep their API, as judged by griffe and apidiff. */
import { appendFileSync, cpSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT } from "../../support/child-programs.ts";
import { lackOfGo, lackOfPythonPackage, PYTHON, succeed } from "../../support/languages.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { isInstalled } from "../../support/program.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { BASELINE } from "../released/release.ts";
import { changedNames } from "./changes.ts";

const GO_MODULE = "sundial.example/kv";
const lackOfApidiff = isInstalled("sh", ["-c", "command -v apidiff"])
  ? undefined
  : "apidiff is missing: go install golang.org/x/exp/cmd/apidiff@latest";

/** Copies one of the release's clients, and adds a function. A tool that works reports this function. */
async function releasedWith(client: string, file: string, planted: string): Promise<string> {
  const copy = scratchDirectory();
  cpSync(join(await BASELINE.package(), client), copy, { recursive: true });
  appendFileSync(join(copy, file), planted);
  return copy;
}

/** Requires that a tool's report names exactly these names. Each line of it has the form `NAME: what has changed`. */
function requireNames(report: string, expected: readonly string[]): void {
  const lines = report.trim().split("\n");
  const reported = new Set(lines.map((line) => line.replace(/^- /, "").split(": ")[0]));
  assert.equal([...reported].sort(), expected.toSorted(), report);
}

testThatNeeds(
  lackOfPythonPackage("griffe"),
  `the Python API of ${BASELINE.version} is unchanged`,
  async () => {
    const planted = 'def planted() -> None: ...\n__all__ += ["planted"]\n';
    const released = await releasedWith("clients/python", "sundial/__init__.py", planted);
    const script = join(ROOT, "test/system/compatibility/python_api.py");
    const breaks = await succeed([PYTHON, "-B", script, released, join(ROOT, "clients/python")]);
    requireNames(breaks, ["sundial.planted", ...changedNames("python")]);
  },
);

testThatNeeds(lackOfGo() ?? lackOfApidiff, `the Go API of ${BASELINE.version} is unchanged`, async () => {
  const released = await releasedWith("clients/go", "client.go", "func Planted() {}\n");
  const api = join(scratchDirectory(), "api");
  await succeed(["apidiff", "-m", "-w", api, GO_MODULE], { cwd: released });
  const breaks = await succeed(["apidiff", "-m", "-incompatible", api, GO_MODULE], {
    cwd: join(ROOT, "clients/go"),
  });
  requireNames(breaks, ["Planted", ...changedNames("go")]);
});

test.run();
