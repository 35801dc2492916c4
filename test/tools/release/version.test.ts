import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MANIFEST, ROOT } from "../../../tools/manifest.ts";
import { writeFile } from "../../../tools/package/files.ts";
import {
  checkVersion,
  goModuleVersion,
  setVersion,
  VERSIONED_FILES,
  versionsIn,
} from "../../../tools/release/version.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

function copyOfVersionedFiles() {
  const root = scratchDirectory();
  for (const path of VERSIONED_FILES) cpSync(join(ROOT, path), join(root, path));
  return root;
}

const read = (root: string, path: string) => readFileSync(join(root, path), "utf8");

test("every place names the version of package.json", () => {
  for (const path of VERSIONED_FILES)
    assert.equal([...new Set(versionsIn(ROOT, path))], [MANIFEST.version], path);
});

test("setting the version changes every place, and no dependency", () => {
  const root = copyOfVersionedFiles();
  setVersion(root, "10.20.30");
  for (const path of VERSIONED_FILES) {
    assert.equal([...new Set(versionsIn(root, path))], ["10.20.30"], path);
    assert.is(read(root, path).replaceAll("10.20.30", MANIFEST.version), read(ROOT, path));
  }
  const lock = read(root, "package-lock.json");
  assert.is(JSON.parse(lock).packages[""].version, "10.20.30");
  assert.is(lock.match(/10\.20\.30/g)!.length, 2);
});

test("nothing changes if a file no longer names the version", () => {
  const root = copyOfVersionedFiles();
  writeFileSync(join(root, "ops/kubernetes.yaml"), "image: sundial:latest\n");
  assert.throws(() => setVersion(root, "10.20.30"), /ops\/kubernetes.yaml names no version/);
  assert.is(read(root, "package.json"), read(ROOT, "package.json"));
});

test("a version has three numbers, and does not go back", () => {
  for (const version of ["1.9.0", "1.9.1", "1.10.0", "2.0.0"]) checkVersion(version, "1.9.0");
  for (const version of ["", "2", "2.0", "v2.0.0", "2.0.0-rc.1", "02.0.0", "2.0.0\n"])
    assert.throws(() => checkVersion(version, "1.9.0"), /must have the form 1\.2\.3/);
  assert.throws(() => checkVersion("1.9.0", "1.10.0"), /below the current version 1\.10\.0/);
});

test("the Go module stays at major version 1, so its path has no suffix", () => {
  assert.match(read(ROOT, "clients/go/go.mod"), /^module sundial\.example\/kv$/m);
  assert.match(goModuleVersion(ROOT), /^1\./);
  const root = scratchDirectory();
  const versionOf = (text: string) => {
    writeFile(join(root, "clients/go/VERSION"), text);
    return goModuleVersion(root);
  };
  assert.is(versionOf("1.12.3\r\n"), "1.12.3");
  for (const text of ["2.0.0", "0.5.0", "10.0.0", "v1.5.0", "1.5", ""])
    assert.throws(() => versionOf(text), /must have the form 1\.MINOR\.PATCH/);
});

test.run();
