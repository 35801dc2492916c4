import { cpSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT } from "../../../support/child-programs.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";
import { isKept, keepsDefinitions, publicTests, rewrittenFiles } from "./selection.ts";

test("a unit test counts only if its subject is public", () => {
  const internals = new Map([
    ["test/oncrpc/public.test.ts", []],
    ["test/oncrpc/with-data.test.ts", ["src/oncrpc/gen/rpc.ts#callCodec", "src/oncrpc/limits.ts#CALL_MAX"]],
    ["test/oncrpc/internal.test.ts", ["src/oncrpc/outbox.ts#Outbox"]],
    ["test/oncrpc/helper.ts", []],
    ["test/raft/vote.test.ts", []],
    ["test/system/e2e/locks.test.ts", ["src/kv/keys.ts#endOfPrefix"]],
  ]);
  assert.equal(publicTests(internals), [
    "test/oncrpc/public.test.ts",
    "test/oncrpc/with-data.test.ts",
    "test/system/e2e/locks.test.ts",
  ]);
});

const RELEASED = `import { a } from "./a.ts";

// A comment.
test("one", () => {
  const value = a();

  assert.is(value, 1);
});

test.run();
`;

test("a file is kept if it gains tests, or only its imports and comments change", () => {
  assert.ok(isKept(RELEASED, RELEASED.replace("test.run", 'test("two", () => {});\n\ntest.run')));
  assert.ok(isKept(RELEASED, RELEASED.replace("./a.ts", "./b.ts").replace("A comment", "Another")));
});

test("a file is not kept if a line within a test is changed, removed or added", () => {
  assert.not(isKept(RELEASED, RELEASED.replace("value, 1", "value, 2")));
  assert.not(isKept(RELEASED, RELEASED.replace("  assert.is(value, 1);\n", "")));
  assert.not(isKept(RELEASED, RELEASED.replace("  assert.is", "  return;\n\n  assert.is")));
});

test("an interface is kept if it gains types and procedures, but not if one of them changes", () => {
  const idl =
    "struct a {\n  int b; /* one */\n};\nprogram P { version V {\n  a GET(void) = 1;\n} = 1; } = 9;\n";
  const keeps = (text: string, instead: string) => keepsDefinitions(idl, idl.replace(text, instead));
  assert.ok(keeps("one", "two"));
  assert.ok(keeps("program", "const C = 1;\nprogram"));
  assert.ok(keeps("= 1;\n", "= 1;\n  void PUT(a) = 2;\n"));
  assert.not(keeps("int b;", "int b;\n  int c;"));
  assert.not(keeps("(void) = 1", "(void) = 2"));
});

test("a moved test counts as repeated, unless it has changed or the runner no longer finds it", () => {
  const released = scratchDirectory();
  const rewrittenIfMoved = (original: string, today: string | undefined): string[] => {
    cpSync(join(ROOT, original), join(released, "test/old.test.ts"));
    return rewrittenFiles(new Map([["test/old.test.ts", today]]), released);
  };
  assert.equal(rewrittenIfMoved("test/tidy.test.ts", "test/tidy.test.ts"), []);
  assert.equal(rewrittenIfMoved("test/tidy.test.ts", "test/comments.test.ts"), ["test/old.test.ts"]);
  assert.equal(rewrittenIfMoved("test/tidy.test.ts", undefined), ["test/old.test.ts"]);
  assert.equal(rewrittenIfMoved("test/run.ts", "test/run.ts"), ["test/old.test.ts"]);
});

test.run();
