import { test } from "uvu";
import * as assert from "uvu/assert";
import { RpcServer } from "../../../src/oncrpc/index.ts";
import { concat, hex, words } from "../../support/bytes.ts";
import { echoCall, echoReply } from "../../support/echo-messages.ts";
import { echoService } from "../../support/echo-service.ts";
import { MemoryPeer } from "../../support/memory-peer.ts";
import { RawPeer, record } from "../../support/raw-peer.ts";
import { turns, until } from "../../support/until.ts";

const HALF_BYTES = 40_000;
/** Of a record that has two of them. */
const HALF = concat(words(0x8000_0000 + 2 * HALF_BYTES), new Uint8Array(HALF_BYTES));
const DATA = new Uint8Array(100_000).fill(7);

async function withServer(
  unfinishedLimitBytes: number,
  use: (connect: () => Promise<RawPeer>, server: RpcServer) => Promise<void>,
): Promise<void> {
  const server = new RpcServer({
    services: [echoService()],
    limits: { unfinishedLimitBytes, closeTimeoutMs: 20 },
  });
  const address = await server.listen();
  const peers: RawPeer[] = [];
  try {
    await use(async () => {
      const peer = await RawPeer.connect(address);
      peers.push(peer);
      return peer;
    }, server);
  } finally {
    for (const peer of peers) peer.destroy();
    await server.close();
  }
}

test("unfinishedLimitBytes: a client that finishes its records is served, however many others do not finish theirs", () =>
  withServer(300_000, async (connect, server) => {
    const honest = await connect();
    const call = record(echoCall(1, DATA));
    for (let round = 1; round <= 30; round++) {
      (await connect()).send(HALF);
      honest.send(call.slice(0, 50_000));
      await turns();
      honest.send(call.slice(50_000));
      await honest.receive(round);
    }
    assert.equal(new Set(honest.messages.map(hex)), new Set([hex(echoReply(1, DATA))]));
    const { connections, connectionsGivenUp } = server.stats;
    assert.ok(connectionsGivenUp >= 30 - 300_000 / HALF_BYTES, `${connectionsGivenUp} were given up`);
    assert.is(connections + connectionsGivenUp, 31);
  }));

test("unfinishedLimitBytes: for a record that is larger by itself no other has to go", () =>
  withServer(50_000, async (_connect, server) => {
    const [patient, large] = [new MemoryPeer(), new MemoryPeer()];
    for (const peer of [patient, large]) server.serve(peer.far);
    const call = record(echoCall(1, DATA.slice(0, 45_000)));
    patient.send(call.slice(0, 30_000));
    await turns();
    large.send(concat(words(0x8000_0000 + 1_000_000), new Uint8Array(900_000)));
    await until(() => large.closed, "the large one is disconnected");
    assert.is(server.stats.connectionsGivenUp, 0);
    assert.not(patient.closed);
  }));

test.run();
