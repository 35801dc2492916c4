/** Temporary files of writers that share a directory. */
import { mkdirSync, readdirSync, readFileSync, statSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { replaceFile } from "../../src/cli/replace-file.ts";
import { withTemporaryName } from "../../src/cli/temporary-file.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";
import { until } from "../support/until.ts";

const replaceWith = (path: string, text: string): Promise<void> =>
  replaceFile(path, (write) => write(Buffer.from(text)));

test("overlapping writers with the same process id do not share a file", async () => {
  const path = join(scratchDirectory(), "file");
  await replaceFile(path, async (write) => {
    await write(Buffer.from("first "));
    await replaceWith(path, "second writer");
    await write(Buffer.from("half"));
    assert.is(readFileSync(path, "utf8"), "second writer");
  });
  assert.is(readFileSync(path, "utf8"), "first half");
});

test("the file of another machine or container is removed only when it is no longer touched", async () => {
  const directory = scratchDirectory();
  // No process has this id, which is above Linux's limit.
  const live = ["file.part-9999999-00000000-00000001"];
  const abandoned = ["file.part-1-00000000-00000002"];
  const unrelated = "file.part-1.txt";
  for (const name of [...live, ...abandoned, unrelated]) writeFileSync(join(directory, name), "");
  const anHourAgo = new Date(Date.now() - 3_600_000);
  for (const name of [...abandoned, unrelated]) utimesSync(join(directory, name), anHourAgo, anHourAgo);
  await replaceWith(join(directory, "file"), "new");
  assert.equal(readdirSync(directory).sort(), ["file", unrelated, ...live]);
});

test("a file with the longest possible name can be written", async () => {
  const path = join(scratchDirectory(), "\u20ac".repeat(85));
  await replaceWith(path, "new");
  assert.is(readFileSync(path, "utf8"), "new");
});

test("a slow writer keeps touching its file, so that other machines do not take it for abandoned", async () => {
  const real = globalThis.setInterval;
  Object.assign(globalThis, { setInterval: (callback: () => void) => real(callback, 1) });
  try {
    await withTemporaryName(join(scratchDirectory(), "file"), async (path) => {
      writeFileSync(path, "");
      utimesSync(path, 0, 0);
      await until(() => statSync(path).mtimeMs > Date.now() - 60_000, "the file is touched");
    });
  } finally {
    globalThis.setInterval = real;
  }
});

test("a leftover that cannot be removed does not prevent a new file", async () => {
  const directory = scratchDirectory();
  const leftover = join(directory, "file.part-1-00000000-00000001");
  mkdirSync(leftover);
  utimesSync(leftover, 0, 0);
  await replaceWith(join(directory, "file"), "new");
  assert.equal(readdirSync(directory).sort(), ["file", "file.part-1-00000000-00000001"]);
});

test.run();
