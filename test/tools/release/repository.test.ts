import { cpSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT } from "../../../tools/manifest.ts";
import { parseRepositoryUrl, setRepository, withoutRepository } from "../../../tools/release/repository.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const PAGE = "https://code.example/owner/sundial";
const FILES = ["package.json", "clients/python/pyproject.toml"];

test("the URL of the web page and the URL for cloning give the same result", () => {
  for (const text of [PAGE, `${PAGE}/`, `${PAGE}.git`]) assert.is(parseRepositoryUrl(text), PAGE);
  const nested = "https://code.example:8443/group/team/sundial.js";
  assert.is(parseRepositoryUrl(nested), nested);
});

test("a URL that is not a repository's https page is rejected", () => {
  const rejected = [
    "",
    "owner/sundial",
    "git@code.example:owner/sundial.git",
    "http://code.example/owner/sundial",
    "https://code.example/",
    "https://code.example:99999/owner/sundial",
    "https://ann:secret@code.example/owner/sundial",
    `${PAGE}?tab=readme`,
    `${PAGE}#readme`,
    `${PAGE}/..`,
    `${PAGE}"`,
    `${PAGE}\n`,
  ];
  for (const text of rejected)
    assert.throws(() => parseRepositoryUrl(text), /--repository must have the form/, text);
});

test("the URL replaces an earlier one in both manifests, and nothing else changes", () => {
  const root = scratchDirectory();
  const read = (directory: string, path: string) => readFileSync(join(directory, path), "utf8");
  for (const path of FILES) cpSync(join(ROOT, path), join(root, path));
  setRepository(root, "https://earlier.example/owner/sundial");
  setRepository(root, PAGE);

  const { repository, homepage, bugs } = JSON.parse(read(root, "package.json"));
  assert.equal(repository, { type: "git", url: `git+${PAGE}.git` });
  assert.is(homepage, PAGE);
  assert.equal(bugs, { url: `${PAGE}/issues` });
  assert.match(
    read(root, "clients/python/pyproject.toml"),
    `\n[project.urls]\nHomepage = "${PAGE}"\nRepository = "${PAGE}.git"\nIssues = "${PAGE}/issues"\n`,
  );
  for (const path of FILES) {
    assert.not.match(read(root, path), "earlier.example");
    assert.is(withoutRepository(path, read(root, path)), withoutRepository(path, read(ROOT, path)));
  }
});

test.run();
