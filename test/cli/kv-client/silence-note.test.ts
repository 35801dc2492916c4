import { test } from "uvu";
import * as assert from "uvu/assert";
import { SilenceNote } from "../../../src/cli/kv-client/silence-note.ts";
import type { ClientWorld } from "../../../src/kv/client/client-world.ts";

test("an observed link reports the current load of the real link, so that a busy one is not closed", () => {
  const real = { callsInFlight: 0, unconfirmedBytes: 0 };
  const world = new SilenceNote(() => {}).in({ link: () => real } as unknown as ClientWorld);
  const link = world.link({ host: "s1", port: 1 }, () => {});
  Object.assign(real, { callsInFlight: 2, unconfirmedBytes: 300 });
  assert.equal([link.callsInFlight, link.unconfirmedBytes], [2, 300]);
});

test.run();
