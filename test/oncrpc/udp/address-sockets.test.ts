import os from "node:os";
import { mock } from "node:test";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { AddressSockets } from "../../../src/oncrpc/udp/address-sockets.ts";
import { warningsOf, withMocks } from "../../support/with-mocks.ts";

test("a port warns once if the machine has more addresses than may get a socket", async () => {
  const eth0 = ["192.0.2.1", "192.0.2.2"].map((address) => ({ family: "IPv4", address }));
  const install = () => mock.method(os, "networkInterfaces", () => ({ eth0 }));
  // With a limit of 0, nothing is bound.
  const sockets = new AddressSockets({
    wildcard: "0.0.0.0",
    port: 9001,
    ipv6Only: false,
    sharing: "anyUser",
    addressesLimit: 0,
  });
  const warnings = await warningsOf(() =>
    withMocks(install, async () => {
      await sockets.update(() => false);
      await sockets.update(() => false);
    }),
  );
  assert.is(warnings.length, 1);
  assert.match(
    warnings[0]!,
    /^UDP port 9001 may not reply from the address that was called.*oneSocket: false$/,
  );
});

test.run();
