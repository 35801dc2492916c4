import { test } from "uvu";
import * as assert from "uvu/assert";
import { filesUnder } from "../source-files.ts";
import { Reach } from "./changed.ts";
import { programStarters } from "./programs.ts";

const FILES = filesUnder("test");
const TESTS = FILES.map(({ path }) => path).filter((path) => path.endsWith(".test.ts"));

test("a module starts a program if it names its directory, or uses a constant that does", () => {
  const modules = Object.entries({
    defines: 'export const SERVER: string = join(ROOT, "bin", "kv_server");',
    uses: "run([SERVER]);",
    names: 'run([join(ROOT, "examples", "a.ts")]);',
    system: 'run([join("/usr/bin", "env")]); // not SERVER',
  }).map(([path, text]) => ({ path, text }));
  assert.equal([...programStarters(modules)], ["uses", "names"]);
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

test("a change deep in a client or the manual concerns the tests that use the whole tree", () => {
  assert.ok(
    testsFor("clients/python/sundial/_core/writes.py").includes("test/system/clients/python.test.ts"),
  );
  assert.ok(testsFor("clients/go/internal/liveness/conn.go").includes("test/system/clients/go.test.ts"));
  assert.ok(testsFor("docs/internals/development.md").includes("test/system/e2e/readme.test.ts"));
  assert.not.ok(testsFor("README.md").includes("test/xdr/writer.test.ts"));
});

test("a change of what all tests run with concerns all of them, and no change none", () => {
  assert.equal(testsFor("package-lock.json"), TESTS);
  assert.equal(testsFor(), []);
});

test.run();
