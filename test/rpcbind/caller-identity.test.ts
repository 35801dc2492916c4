/** Who a local TCP caller is. The files of /proc are simulated. */
import { promises } from "node:fs";
import { mock } from "node:test";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { CallContext } from "../../src/oncrpc/index.ts";
import { CallerIdentity } from "../../src/rpcbind/caller-identity.ts";
import { withMocks } from "../support/with-mocks.ts";

/** User 1000 has connected from port 40000 to port 111. */
const TABLE = "0: 0100007F:9C40 0100007F:006F 01 00000000:00000000 00:00000000 00000000 1000 0 4711\n";

/** Returns the owner of a call that claims to come from user 2000. */
function ownerOf(port: number, { hangsUp = false } = {}) {
  const onGone = (listener: () => void) => {
    if (hangsUp) setImmediate(listener);
    return () => {};
  };
  const context = { transport: "tcp", peer: `127.0.0.1:${port}`, credential: { flavor: "none" }, onGone };
  return new CallerIdentity(111).ownerOf(context as unknown as CallContext, "2000");
}

test("the socket table proves nothing about a caller that has hung up meanwhile", () =>
  withMocks(
    () => mock.method(promises, "readFile", async () => TABLE),
    async () => {
      assert.equal(await ownerOf(40_000), { name: "1000", isProven: true });
      assert.equal(await ownerOf(40_000, { hangsUp: true }), { name: "2000", isProven: false });
    },
  ));

test("without /proc, only a port below 1024 proves who the caller is", () =>
  withMocks(
    () => mock.method(promises, "readFile", () => Promise.reject(new Error("no such file"))),
    async () => {
      assert.equal(await ownerOf(1023), { name: "superuser", isProven: true });
      assert.equal(await ownerOf(1024), { name: "2000", isProven: false });
    },
  ));

test.run();
