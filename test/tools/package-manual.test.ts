import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { finishManual } from "../../tools/package-manual.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";

function readmeOf(manifest: { version: string; homepage?: string }): string {
  const directory = scratchDirectory();
  mkdirSync(join(directory, "docs"));
  writeFileSync(join(directory, "docs/packed.md"), "");
  writeFileSync(join(directory, "docs/guide.md"), "[one](packed.md#a), [two](../examples/other.md#b)");
  finishManual(directory, "docs/guide.md", manifest);
  return readFileSync(join(directory, "README.md"), "utf8");
}

test("a link to a file that is not packed goes to the release's tag in the repository", () => {
  assert.is(
    readmeOf({ version: "1.2.3", homepage: "https://code.example/owner/name" }),
    "[one](docs/packed.md#a), [two](https://code.example/owner/name/blob/v1.2.3/examples/other.md#b)",
  );
});

test("without a repository, such a link becomes its text", () => {
  assert.is(readmeOf({ version: "1.2.3" }), "[one](docs/packed.md#a), two");
});

test.run();
