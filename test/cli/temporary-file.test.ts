/** Temporary files of writers that share a directory. */
import { readdirSync, readFileSync, utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { replaceFile } from "../../src/cli/replace-file.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";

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
  const live = ["file.part-9999999", "file.part-9999999-00000000-00000001"];
  const abandoned = ["file.part-1", "file.part-1-00000000-00000002"];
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

test.run();
