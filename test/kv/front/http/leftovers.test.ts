import { test } from "uvu";
import * as assert from "uvu/assert";
import { undo } from "../../../../src/kv/front/http/leftovers.ts";
import { Problem } from "../../../../src/kv/front/http/problem.ts";
import type { ApiRequest } from "../../../../src/kv/front/http/route.ts";
import { eventually } from "../../../support/eventually.ts";

for (const [code, expectedAttempts] of [
  ["UNAVAILABLE", 3],
  ["DENIED", 1],
] as const) {
  test(`a cleanup that fails with ${code} names its leftover, and is attempted ${expectedAttempts} times`, async () => {
    let attempts = 0;
    let retained = 0;
    const retain = (): (() => void) => {
      retained += 1;
      return () => retained--;
    };
    const remove = async (): Promise<void> => {
      if (++attempts < 3) throw new Problem(code, "failed");
    };
    const leftover = { description: "an entry", url: "/v1/places/a" };
    const problem = await undo({ timeoutMs: 0, retain } as ApiRequest, leftover, remove).catch(
      (error) => error,
    );
    assert.equal([problem.code, problem.fields], ["UNCERTAIN", { leftover: leftover.url }]);
    await eventually("the client is released", () => retained === 0 || undefined);
    assert.is(attempts, expectedAttempts);
  });
}

test.run();
