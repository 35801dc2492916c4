/** A step of `npm run release`: unpacks the files in `release/`, and checks their links and metadata. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MANIFEST, ROOT } from "../../../tools/manifest.ts";
import { outputOf } from "../../support/installed-package.ts";
import { brokenLinks, pagesUnder } from "../../support/markdown-links.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const RELEASE = join(ROOT, "release");
const TWINE = "twine==7.0.0";
const { version, homepage } = MANIFEST;

function releasedFile(suffix: string): string {
  return join(RELEASE, readdirSync(RELEASE).find((name) => name.endsWith(suffix))!);
}

/** Runs a command in a new directory, and returns the directory. */
async function unpackWith(...command: string[]): Promise<string> {
  const cwd = scratchDirectory();
  await outputOf(command, { cwd });
  return cwd;
}

function repositoryFieldsOf(directory: string): object {
  const { repository, homepage, bugs } = JSON.parse(readFileSync(join(directory, "package.json"), "utf8"));
  return { repository, homepage, bugs };
}

for (const name of ["sundial-kv", "sundial-client", "sundial-rpc"])
  test(`${name} has working links, and the repository's URL if there is one`, async () => {
    const root = await unpackWith(
      "tar",
      "-xf",
      releasedFile(`${name}-${version}.tgz`),
      "--strip-components=1",
    );
    assert.equal(brokenLinks(root, pagesUnder(root)), []);
    assert.equal(repositoryFieldsOf(root), repositoryFieldsOf(ROOT));
  });

test("the archive has working links, and the repository's URL if there is one", async () => {
  const root = await unpackWith("tar", "-xf", releasedFile(".tar.xz"), "--strip-components=1");
  assert.equal(brokenLinks(root, pagesUnder(root)), []);
  assert.equal(repositoryFieldsOf(join(root, "lib/sundial-kv")), repositoryFieldsOf(ROOT));
});

test("the .deb has working links, and the repository's URL if there is one", async () => {
  const deb = releasedFile(".deb");
  const root = await unpackWith("dpkg-deb", "--extract", deb, ".");
  assert.equal(brokenLinks(root, pagesUnder(root)), []);
  assert.is((await outputOf(["dpkg-deb", "--field", deb, "Homepage"])).trim(), homepage ?? "");
});

test("the wheel's description has working links, and the repository's URL if there is one", async () => {
  const root = await unpackWith("python3", "-m", "zipfile", "--extract", releasedFile(".whl"), ".");
  const metadata = `sundial_kv-${version}.dist-info/METADATA`;
  assert.equal(brokenLinks(root, [metadata]), []);
  const text = readFileSync(join(root, metadata), "utf8");
  assert.is(/^Project-URL: Homepage, (.*)$/m.exec(text)?.[1], homepage);
});

test("the wheel passes twine check --strict, which requires a description", async () => {
  const PYTHONPATH = scratchDirectory();
  await outputOf(["python3", "-m", "pip", "install", "--target", PYTHONPATH, TWINE]);
  await outputOf(["python3", "-m", "twine", "check", "--strict", releasedFile(".whl")], {
    env: { PYTHONPATH },
  });
});

test.run();
