/** The default limits of a connection, at the sizes in docs/reference/limits.md. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { RpcServer } from "../../../src/oncrpc/index.ts";
import { echoCall } from "../../support/echo-messages.ts";
import { echoService } from "../../support/echo-service.ts";
import { RawPeer, record } from "../../support/raw-peer.ts";
import { turns, until } from "../../support/until.ts";

const DATA = Uint8Array.of(1);

async function withPeer(server: RpcServer, use: (peer: RawPeer) => Promise<void>): Promise<void> {
  const peer = await RawPeer.connect(await server.listen());
  try {
    await use(peer);
  } finally {
    peer.destroy();
    await server.close();
  }
}

test("1,024 requests run at once, and the next waits", () => {
  const running: (() => void)[] = [];
  const service = echoService((data) => new Promise((resolve) => running.push(() => resolve(data))));
  return withPeer(new RpcServer({ services: [service] }), async (peer) => {
    peer.send(Buffer.concat(Array.from({ length: 1_025 }, (_, xid) => record(echoCall(xid, DATA)))));
    await until(() => running.length >= 1_024, "the requests run");
    await turns();
    assert.is(running.length, 1_024);
    for (const finish of running.splice(0)) finish();
    await until(() => running.length === 1, "the last request runs");
    running[0]!();
  });
});

test("a request of 4 MiB gets a response, and a larger one closes the connection", () =>
  withPeer(new RpcServer({ services: [echoService()] }), async (peer) => {
    const padded = (bytes: number): Buffer => Buffer.concat([echoCall(7, DATA)], bytes);
    assert.is(Buffer.from(await peer.exchange(padded(4 << 20))).readUInt32BE(), 7);
    peer.send(record(padded((4 << 20) + 1)).subarray(0, 4));
    await peer.untilClosed();
  }));

test.run();
