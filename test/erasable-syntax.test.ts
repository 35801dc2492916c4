// test-alone
/** Node.js runs the sources by stripping their types. Its stripper mishandles some code that `tsc` accepts. */
import { stripTypeScriptTypes } from "node:module";
import { transform } from "esbuild";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { filesUnder } from "./support/source-files.ts";

// The stripper's API warns that it is experimental. A listener marks the warning as expected.
process.on("warning", ({ message }) => assert.match(message, "stripTypeScriptTypes"));

const FOLDERS = ["src", "test", "bench", "examples", "tools", "site"];

/** Returns why Node.js cannot run this TypeScript, or undefined if it can. */
async function problemOf(text: string): Promise<string | undefined> {
  try {
    await transform(stripTypeScriptTypes(text), { loader: "js", format: "esm" });
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}

test("every source file is JavaScript once its types are stripped", async () => {
  const problems: string[] = [];
  for (const { path, text } of FOLDERS.flatMap(filesUnder)) {
    if (/\/node_modules\/|^site\/build\//.test(path)) continue;
    const problem = await problemOf(text);
    if (problem !== undefined) problems.push(`${path}: ${problem}`);
  }
  assert.equal(problems, []);
});

test("syntax that cannot be stripped is found, and so is invalid output", async () => {
  assert.ok(await problemOf("enum Colour { Red }"));
  assert.ok(await problemOf("let twice: number; let twice: string;"));
});

test.run();
