/** A server must not disconnect a client because the server's own process was blocked. */
import { Duplex } from "node:stream";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { duplexStream, RpcServer } from "../../../src/oncrpc/index.ts";
import type { ServerConnection } from "../../../src/oncrpc/server/server-connection.ts";
import { echoCall } from "../../support/echo-messages.ts";
import { echoService } from "../../support/echo-service.ts";
import { record } from "../../support/raw-peer.ts";
import { turns, until } from "../../support/until.ts";

const TIMEOUT_MS = 600;
const STALL_MS = 1300;
const CALL = record(echoCall(1, new Uint8Array(100_000)));

function blockProcess(ms: number): void {
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, ms);
}

for (const [limit, sent] of [
  ["idleTimeoutMs", new Uint8Array(0)],
  ["recordTimeoutMs", CALL.subarray(0, 100)],
  ["writeTimeoutMs", CALL],
] as const)
  test(`${limit} does not count a stall of the server, but still expires later`, async () => {
    const limits = { [limit]: TIMEOUT_MS };
    const server = new RpcServer({ services: [echoService()], limits, onDroppedCall: () => {} });
    const unread = new Duplex({ read() {}, write() {} });
    const connection = server.serve(duplexStream(unread)) as ServerConnection;
    unread.push(sent);
    await turns(2);
    blockProcess(STALL_MS);
    // The server's overdue timer fires in the next turn of the event loop.
    await turns(2);
    assert.ok(connection.isOpen);
    await until(() => !connection.isOpen, "the timeout has expired");
    await server.close();
  });

test.run();
