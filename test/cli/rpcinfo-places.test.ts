import { test } from "uvu";
import * as assert from "uvu/assert";
import { hostAddress, transportTo } from "../../src/cli/rpcinfo-ts/places.ts";
import { failureOfClass } from "../support/failure.ts";

/** A name that is too long for DNS, so that its lookup fails without a query. */
const HOST = "x".repeat(300);

test("a failed lookup names the host, and the kind of address that was needed", async () => {
  for (const [lookUp, what] of [
    [() => transportTo(HOST, ["tcp", "tcp6"]), "address"],
    [() => hostAddress("udp", HOST, 111), "IPv4 address"],
    [() => hostAddress("tcp6", HOST, 111), "IPv6 address"],
  ] as const) {
    const { message } = await failureOfClass(Error, lookUp());
    assert.match(message, `no ${what} of host "${HOST}" is found: `);
  }
});

test.run();
