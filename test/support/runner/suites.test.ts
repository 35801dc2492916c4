import { existsSync, readdirSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT } from "../child-programs.ts";
import { Reach } from "./changed.ts";
import { COSTLY_FILES } from "./costly-files.ts";
import { isQuick, VARIANT_FILES } from "./suites.ts";
import { TestFile } from "./test-file.ts";

function filesUnder(folder: string, ending: string): string[] {
  return readdirSync(join(ROOT, folder), { recursive: true, encoding: "utf8" })
    .filter((path) => path.endsWith(ending))
    .map((path) => `${folder}/${path}`);
}

test("each file that is left to --all is a variant of a file that always runs", () => {
  for (const [variant, main] of VARIANT_FILES) {
    assert.ok(existsSync(join(ROOT, variant)), variant);
    assert.ok(existsSync(join(ROOT, main)) && !VARIANT_FILES.has(main), main);
  }
});

test("each costly file exists", () => {
  for (const path of COSTLY_FILES) assert.ok(existsSync(join(ROOT, path)), path);
});

test("no folder of src is left to the costly files alone", () => {
  const reach = new Reach();
  const foldersOf = (tests: string[]) => new Set(tests.flatMap((path) => [...reach.from(path)].map(dirname)));
  const quick = foldersOf(
    filesUnder("test", ".test.ts").filter((path) => isQuick(new TestFile(path), reach)),
  );
  assert.equal(
    [...foldersOf([...COSTLY_FILES])].filter((folder) => folder.startsWith("src/") && !quick.has(folder)),
    [],
  );
});

test.run();
