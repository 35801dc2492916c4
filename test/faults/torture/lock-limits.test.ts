// test-mostly-waits
// test-limit-ms: 600000
// test-budget-s: 30
/**
 * Programs contend for a lock with several holders while the servers of either engine are killed. No holder sees its
 * limit exceeded, and no slot stays empty while somebody waits. Planted bugs show that both checks work.
 */
import { writeFileSync } from "node:fs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvClient, type KvLock } from "../../../src/kv/index.ts";
import { Bundles } from "../../support/bundle.ts";
import { KV_SERVER } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { failureOfClass } from "../../support/failure.ts";
import type { Mutation } from "../../support/mutation.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { RealCluster } from "../../support/real-cluster.ts";
import { ETCD_LACK, RealEtcd } from "../../support/real-etcd.ts";
import { variants } from "../../support/variants.ts";
import { LOCK_BUGS } from "../simulation/planted/lock-bugs.ts";

/** The limit of each program, in the order of their first requests. */
const MIXED = [4, 2, 3, 4, 4, 3, 3];
const EQUAL = MIXED.map(() => 3);
/** With this TTL, a waiter that is not woken polls again only after 20 s. */
const TTL_MS = 600_000;
/** A slot counts as empty after this time, if the servers have also completed this many writes, one after the other. */
const EMPTY_AFTER = { ms: 8_000, writes: 200 };

interface Engine {
  readonly addresses: readonly string[];
  /** Each kills a process, and resolves when the store is complete again. */
  readonly faults: readonly (() => Promise<unknown>)[];
  stop(): Promise<unknown>;
}

async function sundial(executable: string): Promise<Engine> {
  const cluster = await RealCluster.start({ executable });
  const faults = (["leader", "follower"] as const).map((role) => async () => {
    const server = await cluster[role]();
    await server.kill("SIGKILL");
    server.start();
    await cluster.voting(...cluster.servers);
  });
  return { addresses: cluster.addresses, faults, stop: () => cluster.stop() };
}

async function gateways(executable: string): Promise<Engine> {
  const etcd = await RealEtcd.start();
  const first = await etcd.gateway([], {}, executable);
  const second = await etcd.gateway([], {}, executable);
  const killEtcd = async (): Promise<unknown> => {
    await etcd.kill(0);
    etcd.startMember(0);
    return Promise.all([first, second].map(({ kv }) => kv.put("probe", "")));
  };
  const killGateway = (): Promise<unknown> => {
    first.program.process.kill("SIGKILL");
    return first.program.ended;
  };
  return {
    addresses: [first.address, second.address],
    faults: [killEtcd, killGateway],
    stop: () => etcd.stop(),
  };
}

/** Programs that hold the lock until they are told to release it, and then queue again. */
class Contest {
  private readonly clients: KvClient[];
  private readonly limits: readonly number[];
  private readonly holders: { readonly kv: KvClient; readonly lock: KvLock; readonly limit: number }[] = [];
  private problem: unknown;
  private releases = 0;

  constructor(addresses: readonly string[], limits: readonly number[]) {
    this.limits = limits;
    this.clients = limits.map((_, at) => {
      const first = at % addresses.length;
      return new KvClient({
        servers: [...addresses.slice(first), ...addresses.slice(0, first)],
        timeoutMs: 60_000,
      });
    });
  }

  async begin(): Promise<void> {
    for (const [at, kv] of this.clients.entries()) {
      // A client waits through an outage only after its first contact.
      await kv.get("probe");
      this.queue(kv);
      await this.queuedLimits(at + 1);
    }
  }

  /** Releases one or two holders. The earliest stays, so that a waiter cannot get its turn by becoming the first. */
  async release(): Promise<void> {
    this.holders.sort((a, b) => a.lock.ticket - b.lock.ticket);
    const leaving = this.holders.splice(1 + (this.releases % 2), this.releases++ % 3 === 0 ? 2 : 1);
    await Promise.all(leaving.map(({ lock }) => lock.release()));
    for (const { kv } of leaving) this.queue(kv);
  }

  async requireFull(): Promise<void> {
    const endMs = performance.now() + EMPTY_AFTER.ms;
    const kv = this.clients[0]!;
    const limits = await this.queuedLimits(this.clients.length);
    const slots = limits.findIndex((_, ahead) => ahead >= Math.min(...limits.slice(0, ahead + 1)));
    for (let writes = 0; this.holders.length < slots && this.problem === undefined; writes++) {
      if (writes > EMPTY_AFTER.writes && performance.now() > endMs) throw new Error("a slot stays empty");
      await kv.put("probe", "");
    }
    if (this.problem !== undefined) throw this.problem;
  }

  close(): void {
    for (const kv of this.clients) kv.close();
  }

  /** Waits until the queue has `count` entries, and returns their limits. */
  private queuedLimits(count: number): Promise<number[]> {
    return eventually(`${count} programs have joined`, async () => {
      const { pairs } = await this.clients[0]!.range({ prefix: "pool/", withLocks: true });
      return pairs.length === count ? pairs.map(({ value }) => Number(String(value))) : undefined;
    });
  }

  private queue(kv: KvClient): void {
    const limit = this.limits[this.clients.indexOf(kv)]!;
    kv.lock("pool", { limit, value: String(limit), ttlMs: TTL_MS }).then(
      (lock) => {
        const count = this.holders.push({ kv, lock, limit });
        if (this.holders.some((holder) => count > holder.limit))
          this.problem ??= new Error("there are too many holders");
      },
      (error: unknown) => {
        this.problem ??= error;
      },
    );
  }
}

async function contend(engine: Engine, limits: readonly number[] = MIXED): Promise<void> {
  const contest = new Contest(engine.addresses, limits);
  try {
    await contest.begin();
    await contest.requireFull();
    for (const fault of [async () => {}, ...engine.faults]) {
      await Promise.all([fault(), contest.release()]);
      for (let turn = 0; turn < 8; turn++) {
        await contest.requireFull();
        await contest.release();
      }
      await contest.requireFull();
    }
  } finally {
    contest.close();
    await engine.stop();
  }
}

const lockBug = (name: string): Mutation =>
  LOCK_BUGS.find((bug) => bug.name === `lock with a limit: ${name}`)!;

const ENGINES = { sundial: { begin: sundial, lack: undefined }, etcd: { begin: gateways, lack: ETCD_LACK } };
const BUGS: readonly (readonly [engine: keyof typeof ENGINES, finding: string, bug: Mutation])[] = [
  ["etcd", "there are too many holders", lockBug("an entry ignores the limits ahead of it")],
  [
    "etcd",
    "there are too many holders",
    {
      file: "src/kv/etcd/lock-limits.ts",
      find: "hasRoom: holdsBehind(limits, limit)",
      replace: "hasRoom: true",
    },
  ],
  [
    "etcd",
    "a slot stays empty",
    { file: "src/kv/etcd/lock-waiters.ts", find: "response.events.length > 0", replace: "false" },
  ],
  ["sundial", "there are too many holders", lockBug("one waiter too many holds it")],
  ["sundial", "a slot stays empty", lockBug("a release wakes only the first place")],
];

for (const [name, { begin, lack }] of Object.entries(ENGINES))
  for (const limits of variants([MIXED, EQUAL]))
    testThatNeeds(
      lack,
      `${name}: a lock with the limits ${limits} stays exactly full while servers are killed`,
      async () => contend(await begin(KV_SERVER), limits),
    );

for (const [name, finding, bug] of variants(BUGS))
  testThatNeeds(ENGINES[name].lack, `${name}: a planted bug is found, because ${finding}`, async () => {
    const program = "src/cli/kv-server/program.ts";
    const bundles = await Bundles.build([program], bug);
    const launcher = `${bundles.pathOf(program)}.launcher.mjs`;
    writeFileSync(launcher, 'import { runServer } from "./program.mjs";\nawait runServer(process.argv);\n');
    assert.is((await failureOfClass(Error, contend(await ENGINES[name].begin(launcher)))).message, finding);
  });

test.run();
