import { test } from "uvu";
import * as assert from "uvu/assert";
import { LogLimiter } from "../../src/base/log-limiter.ts";

test("each topic is logged at most once in an interval, which a suppressed line does not extend", () => {
  const limiter = new LogLimiter(100);
  const lines = [
    [0, "a"],
    [1, "b"],
    [99, "a"],
    [100, "a"],
    [100, "b"],
  ] as const;
  assert.equal(
    lines.map(([nowMs, topic]) => limiter.allows(nowMs, topic)),
    [true, true, false, true, false],
  );
});

test.run();
