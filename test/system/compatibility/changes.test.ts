import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT } from "../../support/child-programs.ts";
import { ResultComparison, unannounced } from "./changes.ts";
import { INTENDED_CHANGES, type TextChange } from "./intended-changes.ts";

function change(released: string, today: string, changelog = "A line"): TextChange {
  return { changelog, kind: "task", at: "step", released, today };
}

test("each intended change quotes its line of the changelog", () => {
  assert.equal(unannounced(INTENDED_CHANGES, readFileSync(join(ROOT, "CHANGELOG.md"), "utf8")), []);
});

test("a quotation counts only if it is in the first section", () => {
  const changelog = "# Changelog\n\n## Unreleased\n\n- A new line.\n\n## 1.4.0\n\n- An old line.\n";
  const changes = ["A new line", "An old line", "No such line", ""].map((text) => change("a", "b", text));
  assert.equal(unannounced(changes, changelog), changes.slice(1));
  assert.equal(unannounced(changes, changelog.replace("Unreleased", "2.0.0")), changes.slice(1));
});

test("an intended change excuses only its own text, at its own step", () => {
  const comparison = new ResultComparison([change("[exit 0]", "[exit 2]")]);
  const accepts = (at: string, today: string): boolean =>
    comparison.matches(at, "OK\n[exit 0]", (expected) => expected === today);
  assert.ok(accepts("step", "OK\n[exit 2]"));
  assert.not(accepts("step", "OK\n[exit 3]"));
  assert.not(accepts("step", "failed\n[exit 2]"));
  assert.not(accepts("other step", "OK\n[exit 2]"));
});

test("a change is stale until a result needs it", () => {
  const changes = [change("a", "A"), change("missing", "x"), change("b", "B")];
  const comparison = new ResultComparison(changes);
  assert.ok(comparison.matches("step", "a b", (expected) => expected === "a b"));
  assert.equal(comparison.stale, changes);
  assert.ok(comparison.matches("step", "a b", (expected) => expected === "A B"));
  assert.equal(comparison.stale, [changes[1]]);
});

test.run();
