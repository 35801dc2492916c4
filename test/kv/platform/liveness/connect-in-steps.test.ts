import { test } from "uvu";
import * as assert from "uvu/assert";
import { connectInSteps } from "../../../../src/kv/platform/liveness/connect-in-steps.ts";
import type { ClientTransport } from "../../../../src/oncrpc/index.ts";
import { failureOf } from "../../../support/failure.ts";
import { SimulatedClock } from "../../../support/simulated/clock.ts";

test("an abort cancels a pending connection at once, with the caller's reason", async () => {
  const silent: ClientTransport = {
    target: "silent",
    connect: (signal) =>
      new Promise((_, reject) => signal.addEventListener("abort", () => reject(signal.reason))),
  };
  const time = new SimulatedClock();
  const controller = new AbortController();
  const failure = failureOf(connectInSteps(silent, time, 1_000, controller.signal));
  controller.abort("no longer needed");
  assert.is(await time.complete(failure, 0, "the attempt ends"), "no longer needed");
});

test.run();
