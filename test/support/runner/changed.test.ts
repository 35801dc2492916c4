import { test } from "uvu";
import * as assert from "uvu/assert";
import { code, filesUnder } from "../source-files.ts";
import { Reach } from "./changed.ts";
import { STARTED } from "./started.ts";

const FILES = filesUnder("test");
const TESTS = FILES.map(({ path }) => path).filter((path) => path.endsWith(".test.ts"));

/** A directory whose programs can be run without being imported, as part of a path; those of the system begin with `/`. */
const PROGRAMS = /"(?:[^"\s/][^"\s]*\/)?(?:bin|dist|examples|src)"/;
/** They only read what is there, or name it for others. */
const HARMLESS: readonly string[] = [
  "test/system/released/keep/main.ts",
  "test/system/released/release.ts",
  "test/system/compatibility/own-tests/mixed-tree.ts",
  "test/run.ts",
  "test/tidy.test.ts",
  "test/comments.test.ts",
  "test/support/runner/changed.ts",
  "test/support/runner/changed.test.ts",
  "test/support/runner/started.ts",
  "test/support/child-programs.ts",
];

test("who can start a program without importing it is in the list of test/support/runner/started.ts", () => {
  // `export const KV_SERVER = join(ROOT, "bin", "kv_server")` is as good as the path itself.
  const names = FILES.flatMap(({ text }) =>
    [...code(text).matchAll(/export const (\w+)(?:: string)? = (.*);/g)]
      .filter(([, , value]) => PROGRAMS.test(value!))
      .map(([, name]) => name!),
  );
  assert.ok(names.includes("KV_SERVER") && names.includes("RPCBIND_TS"), names.join(" "));
  const named = new RegExp(`\\b(?:${names.join("|")})\\b`);
  const starters = FILES.filter(({ text }) => PROGRAMS.test(code(text)) || named.test(code(text)));
  assert.equal(
    starters.map(({ path }) => path).filter((path) => !HARMLESS.includes(path)),
    Object.keys(STARTED).sort(),
  );
});

test("what the list names is there", () => {
  const known = new Set(["src", "examples"].flatMap(filesUnder).map(({ path }) => path));
  for (const path of Object.values(STARTED).flat()) assert.ok(known.has(path), path);
});

const reach = new Reach();
const testsFor = (...changed: string[]): string[] => reach.testsFor(changed, TESTS);

test("a change of a module concerns the tests that import it, directly or not, and those that start it", () => {
  const tests = testsFor("src/kv/native/node/outbox.ts");
  for (const name of [
    "kv/native/node/outbox",
    "faults/simulation/seeds",
    "faults/simulation/planted/planted",
    "system/e2e/transcript",
  ])
    assert.ok(tests.includes(`test/${name}.test.ts`), name);
  for (const name of ["rpcgen/syntax/lexer", "xdr/writer", "raft/election"])
    assert.not.ok(tests.includes(`test/${name}.test.ts`), name);
});

test("a program that another one starts by its URL is reached", () => {
  assert.ok(
    testsFor("test/kv/native/store/killed-writer.ts").includes(
      "test/kv/native/store/killed-checkpoint.test.ts",
    ),
  );
  assert.ok(testsFor("src/cli/end-with-parent.ts").includes("test/system/e2e/npm-start.test.ts"));
  assert.ok(testsFor("test/faults/fuzz/honest-client.ts").includes("test/faults/fuzz/fuzz.test.ts"));
});

test("a change of a file that is read concerns those that name it, or its directory", () => {
  assert.ok(testsFor("test/raft/transcripts/figure-8.txt").includes("test/raft/transcripts.test.ts"));
  assert.ok(
    testsFor("test/system/interop/c/no-such-file.c").includes("test/system/interop/c-server.test.ts"),
  );
  assert.ok(testsFor("page/charts.js").includes("test/system/e2e/monitoring.test.ts"));
  assert.ok(testsFor("idl/log.x").includes("test/kv/native/log/log-from-c.test.ts"));
});

test("a change of what all tests run with concerns all of them, and no change none", () => {
  assert.equal(testsFor("package-lock.json"), TESTS);
  assert.equal(testsFor(), []);
});

test.run();
