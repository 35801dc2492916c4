import { test } from "uvu";
import * as assert from "uvu/assert";
import { InvariantError, stopOnViolation, violated } from "../../../src/kv/platform/invariant.ts";

test.after(() => stopOnViolation(() => {}));

test("a failed assertion stops the process before a catch block runs, and names its rule and values", () => {
  const events: string[] = [];
  stopOnViolation(({ message }) => events.push(message));
  try {
    violated("entries are in order", { index: 7, appliedIndex: 5 });
  } catch (error) {
    assert.instance(error, InvariantError);
    events.push("caught");
  }
  assert.equal(events, ["invariant violated: entries are in order (index=7, appliedIndex=5)", "caught"]);
});

test.run();
