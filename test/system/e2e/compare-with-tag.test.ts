/** Runs the compiler guide's recipe that compares the working tree with a git tag. */
import { spawnSync } from "node:child_process";
import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT } from "../../support/child-programs.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { shellBlocks } from "../../support/shell-blocks.ts";

const RECIPE = shellBlocks().find(
  ({ path, commands }) => path === "docs/toolkit/compiler.md" && commands.includes("git archive"),
)!.commands;

test("the recipe accepts a reviewed change, and fails for a break or a missing tag", () => {
  const cwd = scratchDirectory();
  const env = { PATH: `${join(ROOT, "bin")}:${process.env["PATH"]}`, HOME: cwd, TMPDIR: scratchDirectory() };
  const expectExit = (status: number, commands: string): string => {
    const result = spawnSync("sh", ["-c", commands], { cwd, env, encoding: "utf8" });
    assert.is(result.status, status, result.stdout + result.stderr);
    return result.stdout;
  };
  mkdirSync(join(cwd, "idl"));
  writeFileSync(join(cwd, "idl/db.x"), "enum op { GET, OP_MAX }; struct request { op what; };");
  expectExit(0, "git init && git add idl && git -c user.name=a -c user.email=a@example.org commit -m first");
  expectExit(2, RECIPE);
  expectExit(0, "git tag v1.0");

  writeFileSync(join(cwd, "idl/op.x"), "enum op { GET, PUT, OP_MAX };");
  writeFileSync(join(cwd, "idl/db.x"), "struct request { op what; };");
  assert.match(expectExit(0, RECIPE), "compatible: 1 ignored meaning");
  writeFileSync(join(cwd, "idl/db.x"), "struct request { op what; int flags; };");
  assert.match(expectExit(1, RECIPE), "field flags was added");
});

test.run();
