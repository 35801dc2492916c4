import { execFileSync } from "node:child_process";
import { appendFileSync, cpSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MANIFEST, ROOT } from "../../../tools/manifest.ts";
import { writeFile } from "../../../tools/package/files.ts";
import { setRepository } from "../../../tools/release/repository.ts";
import { setVersion, VERSIONED_FILES } from "../../../tools/release/version.ts";
import { committedVersion, requireCommitted, requireUntagged } from "../../../tools/release/working-tree.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { isInstalled } from "../../support/program.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const LACK_OF_GIT = isInstalled("git", ["--version"]) ? undefined : "git is missing";

function repository() {
  const root = scratchDirectory();
  for (const path of [...VERSIONED_FILES, ".gitignore", "CHANGELOG.md"])
    cpSync(join(ROOT, path), join(root, path));
  const settings = [
    "user.name=test",
    "user.email=test@localhost",
    "commit.gpgsign=false",
    "tag.gpgsign=false",
  ];
  const git = (...args: string[]) =>
    execFileSync("git", [...settings.flatMap((setting) => ["-c", setting]), ...args], {
      cwd: root,
      stdio: "pipe",
    });
  git("init");
  git("add", ".");
  git("commit", "--no-verify", "-m", "first");
  return { root, git, check: () => requireCommitted(root, MANIFEST.files) };
}

testThatNeeds(
  LACK_OF_GIT,
  "an earlier attempt, a changelog and files that are not packed are accepted",
  () => {
    const { root, check } = repository();
    setVersion(root, "10.20.30");
    setRepository(root, "https://code.example/owner/sundial");
    appendFileSync(join(root, "CHANGELOG.md"), "More.\n");
    for (const path of [
      "dist/a.js",
      "man/man1/a.1",
      "debug.log",
      "bin/kv_data/server-1/x",
      "clients/python/sundial/__pycache__/a.pyc",
    ])
      writeFile(join(root, path), "");
    check();
    assert.is(committedVersion(root), MANIFEST.version);
  },
);

testThatNeeds(LACK_OF_GIT, "other changes and stray files are listed, even if git ignores them", () => {
  const { root, check } = repository();
  appendFileSync(join(root, "ops/kubernetes.yaml"), "# More.\n");
  setRepository(root, "https://code.example/owner/sundial");
  appendFileSync(join(root, "clients/python/pyproject.toml"), "# More.\n");
  const stray = ["notes.txt", "examples/dist/a.ts"];
  for (const path of stray) writeFile(join(root, path), "");
  assert.throws(check, ({ message }: Error) => {
    assert.equal(message.split("\n").slice(1), [
      "clients/python/pyproject.toml",
      "ops/kubernetes.yaml",
      ...stray,
    ]);
    return true;
  });
});

testThatNeeds(LACK_OF_GIT, "a tagged version is built only from its own commit", () => {
  const { root, git } = repository();
  requireUntagged(root, "1.2.3");
  git("tag", "v1.2.3");
  requireUntagged(root, "1.2.3");
  git("commit", "--no-verify", "--allow-empty", "-m", "second");
  assert.throws(() => requireUntagged(root, "1.2.3"), /already tagged as v1\.2\.3/);
  requireUntagged(root, "1.2.4");
});

test.run();
