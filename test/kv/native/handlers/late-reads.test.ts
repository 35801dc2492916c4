/** The queue of calls that wait for the disk, in a real server whose disk reads the test can hold up. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_GET, KvConsistency, KvStatus } from "../../../../src/kv/gen/kv.ts";
import { COLD_CALLS_EACH, COLD_CALLS_MAX } from "../../../../src/kv/native/policy.ts";
import type { LmdbLoader } from "../../../../src/kv/native/store/lmdb/lmdb-loader.ts";
import { RpcClient, tcpTransport } from "../../../../src/oncrpc/index.ts";
import { eventually } from "../../../support/eventually.ts";
import { type LocalServer, withLocalServer } from "../../../support/local-server.ts";

/** Writes a key to the disk, and then holds up all loads until `open` is called. */
async function holdUpDisk({ server, kv, addresses }: LocalServer) {
  await kv.put("key", "value");
  await kv.snapshot();
  const loader = server["opened"].records.loader as LmdbLoader;
  const loadRecords = loader.loadRecords.bind(loader);
  const disk = { loads: 0, open: () => {} };
  const gate = new Promise<void>((resolve) => {
    disk.open = resolve;
  });
  Object.defineProperty(loader, "isCold", { value: true });
  loader.loadRecords = (...args) => {
    disk.loads += 1;
    return gate.then(() => loadRecords(...args));
  };
  const queue = () => server["member"]!.gauges.disk_queue!()!;
  const untilQueued = (count: number) =>
    eventually(`${count} calls are queued`, () => queue().used === count || undefined);
  const connect = () =>
    new RpcClient(tcpTransport({ host: "127.0.0.1", port: Number(addresses[0]!.split(":")[1]) }));
  return { disk, queue, untilQueued, connect };
}

function gets(client: RpcClient, count: number) {
  const args = { key: Buffer.from("key"), revision: 0, consistency: KvConsistency.KV_LINEARIZABLE };
  return Array.from({ length: count }, async () => (await client.call(KV_GET, args)).result.status);
}

test("a full queue refuses the clients that fill it, and still takes another client's read", () =>
  withLocalServer(async (local) => {
    const { disk, queue, untilQueued, connect } = await holdUpDisk(local);
    const clients = Array.from({ length: 8 }, connect);
    const queued = clients.flatMap((client) => gets(client, COLD_CALLS_MAX / clients.length));
    await untilQueued(COLD_CALLS_MAX);
    assert.is(disk.loads, clients.length * COLD_CALLS_EACH);
    assert.equal(await Promise.all(gets(clients[0]!, 2)), [KvStatus.KV_BUSY, KvStatus.KV_BUSY]);

    const other = local.kv.get("key");
    await untilQueued(COLD_CALLS_MAX + 1);
    await local.kv.put("other", "a write needs no disk read");
    disk.open();
    assert.is(String((await other)!.value), "value");
    assert.equal(new Set(await Promise.all(queued)), new Set([KvStatus.KV_OK]));
    assert.equal(queue(), { used: 0, limit: COLD_CALLS_MAX, refusals: 2 });
    for (const client of clients) client.close();
  }));

test("the calls of a closed connection leave the queue", () =>
  withLocalServer(async (local) => {
    const { disk, untilQueued, connect } = await holdUpDisk(local);
    const client = connect();
    const ended = Promise.allSettled(gets(client, 100));
    await untilQueued(100);
    client.close();
    await ended;
    disk.open();
    await untilQueued(0);
  }));

test.run();
