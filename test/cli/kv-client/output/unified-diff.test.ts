import { test } from "uvu";
import * as assert from "uvu/assert";
import { unifiedDiff } from "../../../../src/cli/kv-client/output/unified-diff.ts";

test("values with too many differing lines for a minimal diff are shown in full", () => {
  const linesOf = (word: string) => ["common", ...Array.from({ length: 1_001 }, (_, at) => `${word} ${at}`)];
  const [old, now] = [linesOf("old"), linesOf("new")];
  const sideOf = (lines: readonly string[]) => ({ value: Buffer.from(lines.join("\n")), modRevision: 1 });
  const pipe = { isTerminal: false, write: async () => {} };
  const text = unifiedDiff(pipe, { key: Buffer.from("k"), before: sideOf(old), after: sideOf(now) }, false);
  assert.equal(text.split("\n").slice(2, -1), [
    "@@ -1,1002 +1,1002 @@",
    ...old.map((line) => `-${line}`),
    ...now.map((line) => `+${line}`),
  ]);
});

test.run();
