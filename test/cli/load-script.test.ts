import { utimesSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { Script } from "node:vm";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { codeFile, loadScript } from "../../src/cli/load-script.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";

const sourceOf = (word: string) => `(function (module) { module.exports = "${word}" })`;
const CODE = new Script(sourceOf("code")).createCachedData();

function load(code?: Buffer, secondsLater = 1) {
  const directory = scratchDirectory();
  const put = (name: string, content: string | Buffer, time: number) => {
    writeFileSync(join(directory, name), content);
    utimesSync(join(directory, name), time, time);
  };
  put("script.js", sourceOf("text"), 100);
  if (code !== undefined) put(codeFile("script"), code, 100 + secondsLater);
  return loadScript(pathToFileURL(join(directory, "program.js")).href, {});
}

test("compiled code is used, unless it is missing, older than the source, or not of this V8", () => {
  assert.equal(
    [load(CODE), load(), load(CODE, -1), load(Buffer.alloc(500, 1))],
    ["code", "text", "text", "text"],
  );
});

test.run();
