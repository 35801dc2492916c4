/** The lines of --audit, also when their file cannot take them. */
import { execFileSync } from "node:child_process";
import { closeSync, constants, openSync, readFileSync, readSync, renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { opOf } from "../../../../src/kv/client/keys/transaction.ts";
import { Audit } from "../../../../src/kv/front/audit/audit.ts";
import { EFFECT_FIELDS } from "../../../../src/kv/front/audit/audit-details.ts";
import { AuditFile } from "../../../../src/kv/front/audit/audit-file.ts";
import { KV_MAY_READ, KV_MAY_WRITE, KvOpKind, KvStatus } from "../../../../src/kv/gen/kv.ts";
import { callContext } from "../../../support/call-context.ts";
import { eventually } from "../../../support/eventually.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";

const openReader = (path: string): number => openSync(path, constants.O_RDONLY | constants.O_NONBLOCK);

test("lines that could not be written are written with the next one, and the problem is told once", async () => {
  // Nobody reads it for a while: that fails as a full disk does.
  const path = join(scratchDirectory(), "pipe");
  execFileSync("mkfifo", [path]);
  const reader = openReader(path);
  const problems: string[] = [];
  const file = new AuditFile(path, (problem) => problems.push(problem));
  closeSync(reader);
  file.add("first");
  await eventually("it fails", () => problems.length > 0 || undefined);
  file.add("second");
  const later = openReader(path);
  const buffer = Buffer.alloc(100);
  let text = "";
  await eventually("all lines", () => {
    file.add("next");
    try {
      text += buffer.toString("utf8", 0, readSync(later, buffer));
    } catch {
      // There is nothing yet.
    }
    return text.startsWith("first\nsecond\nnext\n") || undefined;
  });
  closeSync(later);
  assert.is(problems.length, 1);
});

test("what waits is written before the process ends", () => {
  const path = join(scratchDirectory(), "audit.log");
  const file = new AuditFile(path, (problem) => assert.unreachable(problem));
  for (const line of ["begun", "waiting", "last"]) file.add(line);
  file.finish();
  assert.match(readFileSync(path, "utf8"), /waiting\nlast\n/);
});

test("a change of rights says who may do what from then on", async () => {
  const path = join(scratchDirectory(), "audit.log");
  const guard = new Audit(path, (problem) => assert.unreachable(problem));
  const [start, end] = [Buffer.from("app/"), Buffer.from("app0")];
  const granted = [{ who: "user:bob", denied: false, may: KV_MAY_READ | KV_MAY_WRITE, start, end }];
  const told = guard.begin("changeAccess", { cluster: true }, callContext(), { granted, revoked: [] });
  told!(KvStatus.KV_OK, { result: { status: KvStatus.KV_OK } });
  const line = await eventually("a line", () => readFileSync(path, "utf8") || undefined);
  const { procedure, granted: given, revoked, outcome } = JSON.parse(line);
  assert.equal(
    [procedure, given, revoked, outcome],
    ["KV_CHANGE_ACCESS", ['user:bob may read,write "app/"...'], [], "OK"],
  );
});

test("a partly written line is repeated whole after a rotation", async () => {
  const path = join(scratchDirectory(), "pipe");
  execFileSync("mkfifo", [path]);
  const reader = openReader(path);
  const file = new AuditFile(path, (problem) => assert.unreachable(problem));
  const longerThanPipe = "x".repeat(2 << 20);
  file.add(longerThanPipe);
  file.add("next");
  renameSync(path, `${path}.1`);
  await eventually("all lines are written", () => file.isFlushed || undefined);
  closeSync(reader);
  assert.ok(readFileSync(path, "utf8") === `${longerThanPipe}\nnext\n`);
});

test("a partial line from an earlier run does not swallow the next line", async () => {
  const path = join(scratchDirectory(), "audit.log");
  writeFileSync(path, "partial");
  for (const line of ["first", "second"]) {
    const file = new AuditFile(path, (problem) => assert.unreachable(problem));
    file.add(line);
    await eventually("the line is written", () => file.isFlushed || undefined);
  }
  assert.is(readFileSync(path, "utf8"), "partial\nfirst\nsecond\n");
});

test("the changes of a write are null if it may have been applied", async () => {
  const path = join(scratchDirectory(), "audit.log");
  const guard = new Audit(path, (problem) => assert.unreachable(problem));
  for (const status of [KvStatus.KV_UNCERTAIN, undefined, KvStatus.KV_BUSY])
    guard.begin("put", {}, callContext(), {})(status, undefined);
  const lines = await eventually("three lines", () => {
    const complete = readFileSync(path, "utf8").split("\n").slice(0, -1);
    return complete.length === 3 ? complete : undefined;
  });
  assert.equal(
    lines.map((line) => JSON.parse(line).changes),
    [null, null, undefined],
  );
});

test("dropped lines are counted where they are missing", async () => {
  const path = join(scratchDirectory(), "audit.log");
  const file = new AuditFile(path, () => {});
  for (const lines of [["first", "x".repeat(16 << 20), "lost", "lost"], ["next"]]) {
    for (const line of lines) file.add(line);
    await eventually("the lines are written", () => file.isFlushed || undefined);
  }
  assert.match(
    readFileSync(path, "utf8").slice(-100),
    /x\n{"time":"[^"]+","dropped":2,"changes":null}\nnext\n$/,
  );
});

test("adding 0 is not a change, and does not hide a deletion", () => {
  const key = Buffer.from("n");
  const changesAfterAdding = (number: number): unknown => {
    const ops = [opOf(KvOpKind.KV_OP_DELETE, key), { ...opOf(KvOpKind.KV_OP_ADD, key), number }];
    const args = { session: Buffer.alloc(8), sequence: 0, branches: [{ checks: [], ops }] };
    const ok = { branch: 0, revision: 2, results: [{ number: 1 }, { number }] };
    return EFFECT_FIELDS.txn!(args, ok as never, {} as never)["changes"];
  };
  assert.equal(changesAfterAdding(0), [{ kind: "delete", key: "n" }]);
  assert.equal(changesAfterAdding(1), [{ kind: "put", key: "n" }]);
});

test.run();
