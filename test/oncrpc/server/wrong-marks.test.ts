/** A peer whose record marks announce more bytes than it sends. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { RpcServer } from "../../../src/oncrpc/index.ts";
import { bytes } from "../../support/bytes.ts";
import { echoCall } from "../../support/echo-messages.ts";
import { echoService } from "../../support/echo-service.ts";
import { MemoryPeer } from "../../support/memory-peer.ts";
import { record } from "../../support/raw-peer.ts";
import { until } from "../../support/until.ts";

/** Sends calls with wrong marks on two connections, and returns the server's reports. */
async function reportsFor(surplusBytes: number, calls: number): Promise<string[]> {
  const reports: string[] = [];
  const server = new RpcServer({
    services: [echoService()],
    onConnectionError: (error) => reports.push((error as Error).message),
  });
  for (const peer of [new MemoryPeer(), new MemoryPeer()]) {
    const connection = server.serve(peer.far)!;
    for (let xid = 1; xid <= calls; xid++) {
      const call = Buffer.from(record(echoCall(xid, bytes("61"))));
      call.writeUInt32BE(call.readUInt32BE(0) + surplusBytes);
      peer.send(call);
    }
    peer.end();
    await until(() => !connection.isOpen, "the connection is closed");
  }
  await server.close();
  return reports;
}

test("a mark that is too long is reported once, with the number of missing bytes", async () => {
  const report = "a record mark announced 4 more bytes than arrived with its record, so a call was lost";
  for (const calls of [1, 2]) assert.equal(await reportsFor(4, calls), [report]);
});

test("correct marks, and a connection that ends in the middle of a record, are not reported", async () => {
  assert.equal(await reportsFor(0, 2), []);
  assert.equal(await reportsFor(1000, 1), []);
});

test.run();
