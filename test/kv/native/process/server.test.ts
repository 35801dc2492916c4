/** What a server reports to its operator when something rare goes wrong. */
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { ServerEvent } from "../../../../src/kv/events/events.ts";
import { lineOf } from "../../../../src/kv/events/events.ts";
import { KV_VALUE_MAX } from "../../../../src/kv/gen/kv.ts";
import { KvClient, KvUncertainError } from "../../../../src/kv/index.ts";
import {
  type DirectoryIdentity,
  readIdentity,
  saveIdentity,
} from "../../../../src/kv/native/members/identity.ts";
import { STORE_FILE } from "../../../../src/kv/native/process/directory-copy.ts";
import { RealDisk } from "../../../../src/kv/native/process/real-disk.ts";
import { KvServer, type KvServerOptions } from "../../../../src/kv/native/process/server.ts";
import { TxnResults } from "../../../../src/kv/native/state/txn-results.ts";
import { StoreDamagedError } from "../../../../src/kv/native/store/format/errors.ts";
import { KvServerError } from "../../../../src/kv/platform/server-error.ts";
import { failureOf, failureOfClass } from "../../../support/failure.ts";
import { freePorts } from "../../../support/free-ports.ts";
import { withLocalServer } from "../../../support/local-server.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";
import { until } from "../../../support/until.ts";

type EventOf<Kind> = Extract<ServerEvent, { kind: Kind }>;

/** A cluster of one server, which can be started several times on the same data directory. */
class Bench {
  readonly dataDir = scratchDirectory();
  private readonly events: ServerEvent[] = [];
  private port: number | undefined;

  async address(): Promise<string> {
    this.port ??= (await freePorts(1))[0]!;
    return `127.0.0.1:${this.port}`;
  }

  /** Runs the server until `use` has ended. */
  async run(changes: Partial<KvServerOptions>, use?: (kv: KvClient) => Promise<unknown>): Promise<void> {
    const address = await this.address();
    const server = await KvServer.start({
      id: 1,
      host: "127.0.0.1",
      port: this.port!,
      advertise: address,
      peers: { addresses: [], ids: new Map() },
      dataDir: this.dataDir,
      heartbeatMs: 100,
      suspectsEarly: false,
      electionTimeoutMs: 1_000,
      requestTimeoutMs: 30_000,
      connectionsLimit: 10,
      logRetainBytes: 1 << 20,
      limits: { valueBytes: KV_VALUE_MAX, rangeBytes: 1 << 20 },
      onEvent: (event) => this.events.push(event),
      ...changes,
    });
    const kv = new KvClient({ servers: [address], timeoutMs: 60_000 });
    try {
      await use?.(kv);
    } finally {
      kv.close();
      await server.stop();
    }
  }

  /** Waits for the first event of a kind. */
  async event<Kind extends ServerEvent["kind"]>(kind: Kind): Promise<EventOf<Kind>> {
    const find = () => this.events.find((event): event is EventOf<Kind> => event.kind === kind);
    await until(() => find() !== undefined, `the server reports "${kind}"`);
    return find()!;
  }

  async changeIdentity(changes: Partial<DirectoryIdentity>): Promise<void> {
    const disk = await RealDisk.open(this.dataDir);
    await saveIdentity(disk, { ...(await readIdentity(disk))!, ...changes });
    await disk.close();
  }
}

/** Returns a stopped server that has one key. */
async function stoppedServer(): Promise<Bench> {
  const bench = new Bench();
  await bench.run({}, (kv) => kv.put("key", "value"));
  return bench;
}

async function assertHasKey(kv: KvClient): Promise<void> {
  assert.is(Buffer.from((await kv.get("key"))!.value).toString(), "value");
}

test("a store that exceeds the memory limit is refused with advice, and opens with a higher limit", async () => {
  const bench = await stoppedServer();
  const { code, message } = await failureOfClass(KvServerError, bench.run({ keyMemoryBytes: 1 }));
  assert.is(code, "USAGE");
  assert.match(message, /store\.mdb need more memory than --key-memory-mib allows; restart .* higher limit$/);
  await bench.run({}, assertHasKey);
});

test("a restore from a damaged store uses a complete log and warns, or else blames the store", async () => {
  const { dataDir: directory } = await stoppedServer();
  writeFileSync(join(directory, STORE_FILE), Buffer.alloc(16_384, 0xff));
  const restored = new Bench();
  await restored.run({ restore: { directory } }, assertHasKey);
  assert.match((await restored.event("finding")).message, "is damaged, so the data was rebuilt from the log");

  // A restored server's log lacks the data that was restored.
  writeFileSync(join(restored.dataDir, STORE_FILE), Buffer.alloc(16_384, 0xff));
  const restore = { directory: restored.dataDir };
  const { code, message } = await failureOfClass(KvServerError, new Bench().run({ restore }));
  assert.is(code, "DAMAGED");
  assert.match(message, STORE_FILE, message);
});

test("a server that is not readmitted reports why, and can be stopped while it waits", async () => {
  const bench = await stoppedServer();
  await bench.changeIdentity({ former: 1 });
  await withLocalServer(({ addresses }) =>
    bench.run({ join: addresses }, async () => {
      assert.match((await bench.event("notReadmitted")).message, "belongs to another cluster");
    }),
  );
});

test("a server that cannot save its new cluster reports the failure, and releases its directory", async () => {
  const bench = new Bench();
  const address = await bench.address();
  const disk = await RealDisk.open(bench.dataDir);
  await saveIdentity(disk, { server: 1, incarnation: 1, address, cluster: null });
  await disk.close();
  const obstacle = join(bench.dataDir, "identity.json.new");
  mkdirSync(obstacle);
  await bench.run({}, async () => assert.match(String((await bench.event("failed")).error), obstacle));
  rmSync(obstacle, { recursive: true });
  await bench.run({}, (kv) => kv.put("key", "value"));
});

test("a clock that returns from a year ahead is reported", async () => {
  const bench = new Bench();
  await bench.run({}, async (kv) => {
    await kv.put("key", "right");
    const { now } = Date;
    Date.now = () => now() + 365 * 86_400_000;
    try {
      await kv.put("key", "ahead");
    } finally {
      Date.now = now;
    }
    await kv.put("key", "right again");
    const { text: message } = lineOf(await bench.event("timesCorrected"));
    const [, time] = /more than a day ahead: .* up to revision 2 were corrected to (.*)$/.exec(message)!;
    assert.ok(Math.abs(Date.parse(time!) - Date.now()) < 3_600_000, message);
  });
});

for (const [error, kind] of [
  [new TypeError("a bug"), "callFailed"],
  [new StoreDamagedError(STORE_FILE, 1, "the record is missing"), "failed"],
] as const) {
  test(`a ${error.name} in reading a committed transaction's results is reported as "${kind}"`, async () => {
    const bench = new Bench();
    const { advance } = TxnResults.prototype;
    TxnResults.prototype.advance = () => {
      throw error;
    };
    try {
      await bench.run({}, async (kv) => {
        const filling = kv.txn();
        for (let at = 0; at < 100; at++) filling.put(`dir/${at}`, "");
        await filling.commit();
        // A transaction that reads this much computes its results after it has been applied.
        const reading = kv.txn().put("key", "value");
        for (let at = 0; at < 50; at++) reading.range({ prefix: "dir/" });
        const outcome = failureOf(reading.commit());
        assert.is((await bench.event(kind)).error, error);
        if (kind === "failed") return;
        assert.instance(await outcome, KvUncertainError);
        await assertHasKey(kv);
      });
    } finally {
      TxnResults.prototype.advance = advance;
    }
  });
}

test.run();
