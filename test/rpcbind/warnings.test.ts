/** What an rpcbind passes to `onWarning`. */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { mock } from "node:test";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { RPCBPROG } from "../../src/oncrpc/gen/rpcbind.ts";
import { RpcAcceptedError, RpcbindClient } from "../../src/oncrpc/index.ts";
import { CallerIdentity } from "../../src/rpcbind/caller-identity.ts";
import { echoCall } from "../support/echo-messages.ts";
import { NULL } from "../support/echo-service.ts";
import { failureOfClass } from "../support/failure.ts";
import { MemoryPeer } from "../support/memory-peer.ts";
import { record } from "../support/raw-peer.ts";
import { type TestRpcbind, withRpcbind } from "../support/rpcbind-server.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";
import { until } from "../support/until.ts";
import { warningsOf, withMocks } from "../support/with-mocks.ts";

const fail = (): never => {
  throw new Error("a bug");
};

async function reportsOf(body: (rpcbind: TestRpcbind) => Promise<void>, options = {}): Promise<string> {
  const reports: string[] = [];
  await withRpcbind({ ...options, hosts: ["127.0.0.1"], onWarning: (text) => reports.push(text) }, body);
  return reports.join("\n");
}

test("a client's malformed call is not reported", async () => {
  const setWithoutArguments = { ...NULL, prog: RPCBPROG, vers: 4, proc: 1 };
  const reports = await reportsOf(async ({ overTcp }) => {
    const warnings = await warningsOf(async () => {
      const error = await failureOfClass(RpcAcceptedError, overTcp().call(setWithoutArguments, undefined));
      assert.is(error.code, "GARBAGE_ARGS");
    });
    assert.equal(warnings, []);
  });
  assert.is(reports, "");
});

test("a failing procedure is reported with its caller", async () => {
  const reports = await reportsOf(({ overTcp }) =>
    withMocks(
      () => mock.method(CallerIdentity.prototype, "ownerOf", fail),
      async () => {
        const call = new RpcbindClient(overTcp()).unset({ prog: 300_000, vers: 1 });
        assert.is((await failureOfClass(RpcAcceptedError, call)).code, "SYSTEM_ERR");
      },
    ),
  );
  assert.match(reports, /^\S*UNSET for 127\.0\.0\.1:\d+ failed: Error: a bug$/);
});

test("a failing connection is reported and closed", async () => {
  const reports = await reportsOf(async ({ server }) => {
    const peer = new MemoryPeer();
    server.serve({ ...peer.far, kind: "tcp", peer: "127.0.0.1:4000", write: fail });
    peer.send(record(echoCall(1, new Uint8Array())));
    await until(() => peer.ended || peer.closed, "the connection is closed");
  });
  assert.is(reports, "the connection with 127.0.0.1:4000 failed: Error: a bug");
});

test("a state file that cannot be saved is reported, and the server still stops", async () => {
  const stateFile = join(scratchDirectory(), "rpcbind.xdr");
  const reports = await reportsOf(async () => mkdirSync(stateFile), { stateFile });
  assert.match(reports, /^cannot save the registrations: EISDIR/);
});

test.run();
