import { randomUUID } from "node:crypto";
import { once } from "node:events";
import { connect } from "node:net";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { errnoOf } from "../../../src/base/system-error.ts";
import { takePublicLock } from "../../../src/oncrpc/udp/public-lock.ts";
import { lackOfLinux, testThatNeeds } from "../../support/needs.ts";

/** The holder of a lock accepts a connection, and closes it at once. */
function isHeld(name: string): Promise<boolean> {
  return once(connect(`\0sundial-${name}`).resume(), "close").then(
    () => true,
    (error) => errnoOf(error) !== "ECONNREFUSED",
  );
}

testThatNeeds(lackOfLinux(), "a contender that has given up cannot release the holder's lock", async () => {
  const name = `test-${randomUUID()}`;
  const release = await takePublicLock(name, 0);
  const releaseAsContender = await takePublicLock(name, 0);
  releaseAsContender();
  assert.is(await isHeld(name), true);
  release();
  assert.is(await isHeld(name), false);
});

test.run();
