import { test } from "uvu";
import * as assert from "uvu/assert";
import { RpcbindListing } from "../../src/cli/rpcbind-ts/listing.ts";
import { KvServerError } from "../../src/kv/platform/server-error.ts";
import { failureOfClass } from "../support/failure.ts";
import { testThatNeeds } from "../support/needs.ts";
import { enterRpcbindNamespaces } from "../support/rpcbind-programs.ts";

const lack = enterRpcbindNamespaces([]);

testThatNeeds(
  lack,
  "a server that stops while its registration fails has nothing to unregister",
  async () => {
    const lines: string[] = [];
    const listing = new RpcbindListing((text) => lines.push(text));
    const beginning = listing.begin({ host: "127.0.0.1", port: 22_001 });
    const [{ code }] = await Promise.all([failureOfClass(KvServerError, beginning), listing.end()]);
    assert.equal([code, lines], ["NOT_REGISTERED", []]);
  },
);

test.run();
