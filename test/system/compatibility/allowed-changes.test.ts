/** A difference from the release needs an entry in the list, and the upgrade notes have exactly the list's rows. */
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT } from "../../support/child-programs.ts";
import { BASELINE } from "../released/release.ts";
import { ALLOWED_CHANGES } from "./allowed-changes.ts";
import { TASK_DIFFERENCES, TEST_EDITS } from "./differences.ts";
import { objectionTo } from "./justification.ts";

test("the upgrade notes from the release consist of the rows of the changes that were made", () => {
  const notes = readFileSync(join(ROOT, "docs/reference/upgrade-notes.md"), "utf8");
  const section = notes.split(/^## /m).find((text) => text.startsWith(`From release ${BASELINE.version}\n`));
  const rows = Object.values(ALLOWED_CHANGES).flatMap(({ row }) => (row ? [`| ${row.join(" | ")} |`] : []));
  const table = ["| If your program | It now | Change |", "|---|---|---|", ...rows];
  assert.equal(section?.trim().split("\n").slice(2), rows.length === 0 ? undefined : table);
});

test("each difference cites a change that was made, or is outside the promise", () => {
  for (const difference of [...TEST_EDITS, ...TASK_DIFFERENCES])
    assert.is(objectionTo(difference, ALLOWED_CHANGES), undefined, difference.released);
});

test("a difference cannot pass with a reason of its own, an unrelated change, or a change that has no row", () => {
  const planned = { wrongResult: "", concerns: /locks/ };
  const allowed = { planned, made: { ...planned, row: ["a", "b", "c"] as const } };
  const objection = (cites: string, file = "locks.test.ts") =>
    objectionTo({ cites, file, released: "code, 5", today: "code, 1" }, allowed);
  assert.is(objection("made"), undefined);
  assert.match(objection("made", "export.test.ts")!, "does not concern");
  assert.match(objection("planned")!, "has no row");
  assert.match(objection("see the upgrade notes")!, "not an allowed change");
});

test("an edit that cites no change cannot alter a result", () => {
  const passes = (cites: string, released: string, today: string) =>
    objectionTo({ cites, released, today }, {}) === undefined;
  const wording = "wording of a message";
  assert.ok(passes(wording, "match(stderr, /delete it/)", "match(stderr, /another key/)"));
  assert.ok(passes(wording, "is(stderr, 'no key')", "is(stderr, 'no such key')"));
  assert.not(passes(wording, "is(stderr.status, 'GONE')", "is(stderr.status, 'BUSY')"));
  assert.not(passes(wording, 'is(stdout, "OK 1 written")', 'is(stdout, "OK 2 written")'));
  assert.not(passes(wording, '[code, stderr], [2, "no key"]', '[code, stderr], [3, "no key"]'));
  assert.not(passes(wording, 'stderr.status, "NOT_FOUND"', 'stderr.status, "GONE"'));

  assert.not(passes(wording, '[stdout, stderr], ["OK 1 written"', '[stdout, stderr], ["Wrote one key"'));

  const nowWorks = "call that failed and now works";
  assert.ok(passes(nowWorks, "assert.throws(() => cache.get(key))", "cache.get(key)"));
  assert.not(passes(nowWorks, "cache.get(key)", "assert.throws(() => cache.get(key))"));
  assert.not(passes(nowWorks, "failureOfClass(KvDeniedError, put)", "put"));
  assert.ok(passes(nowWorks, '"a",\n"b"]) assert.throws(call)', '"b"]) assert.throws(call)'));
  assert.not(passes(nowWorks, '"a",\n"b"]) assert.ok(call)', '"b"]) assert.ok(call)'));
  assert.not(passes(nowWorks, "[exit 4]", "[exit 3]"));
  assert.not(passes(nowWorks, "assert.throws(call, /A/)", "assert.throws(call, /B/)"));

  assert.ok(passes("addition", '"put"', '"put", "du"'));
  assert.ok(passes("addition", "more: false", "cutOff: false, more: false"));
  assert.ok(passes("addition", "names", 'names.filter((name) => name !== "du")'));
  assert.not(passes("addition", "names", "names.filter(() => false)"));
  assert.not(passes("addition", "seen.has(path)", "true || seen.has(path)"));

  assert.ok(passes("race in a test", "start();", "start();\n  await outliveLease(kv, 100);"));
  assert.not(passes("race in a test", "start();", "start();\n  await kv.put(key);"));

  assert.not(passes("source of a launcher", "match(stdout, /from here/)", "match(stdout, /from there/)"));
});

test.run();
