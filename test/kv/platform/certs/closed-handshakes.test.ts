import { test } from "uvu";
import * as assert from "uvu/assert";
import { ClosedHandshakes } from "../../../../src/kv/platform/certs/closed-handshakes.ts";
import { SuspectedCertificateError } from "../../../../src/kv/platform/certs/errors.ts";
import { withStoppedTime } from "../../../support/stopped-time.ts";

test("only four closed handshakes in a row, over at least a second, count as a rejection", () =>
  withStoppedTime(async (pass) => {
    const handshakes = new ClosedHandshakes();
    const isRejectedAfter = (ms: number): boolean => {
      pass(ms);
      return !(handshakes.add("advice") instanceof SuspectedCertificateError);
    };
    assert.equal([0, 1, 1, 1, 996, 1].map(isRejectedAfter), [false, false, false, false, false, true]);
    handshakes.reset();
    assert.equal([0, 5_000, 5_000, 0].map(isRejectedAfter), [false, false, false, true]);
  }));

test.run();
