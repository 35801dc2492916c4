// test-budget-s: 30
// test-limit-ms: 300000

import { test } from "uvu";
import { KvV1Client } from "../../../src/kv/gen/kv.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { RealCluster } from "../../support/real-cluster.ts";
import { ETCD_LACK, RealEtcd } from "../../support/real-etcd.ts";
import { Caller } from "./caller.ts";
import { OF_COMPACTED_HISTORY, OF_ENTRIES } from "./entries.ts";
import { OF_EXTREMES } from "./extremes.ts";
import { OF_LEASES } from "./leases.ts";
import { OF_LOCK_ENTRIES } from "./lock-entries.ts";
import { OF_LOCK_QUEUES } from "./lock-queues.ts";
import { OF_PAIRS } from "./pairs.ts";
import { isSelected } from "./selected-engine.ts";
import { OF_TRANSACTIONS } from "./transactions.ts";
import { OF_WATCHING } from "./watching.ts";

/* What the KV program means. Each engine has to pass all of it, with real servers. */

interface Running {
  readonly stubs: readonly KvV1Client[];
  stop(): Promise<unknown>;
}

/** These callers do not try again, so a busy machine must cause neither time-outs nor elections. */
const PATIENT = "--request-timeout-ms=60000";

function behaves(engine: string, lack: string | undefined, begin: () => Promise<Running>): void {
  if (!isSelected(engine)) return;
  const all = Object.entries({
    ...OF_WATCHING,
    ...OF_ENTRIES,
    ...OF_PAIRS,
    ...OF_TRANSACTIONS,
    ...OF_LEASES,
    ...OF_LOCK_ENTRIES,
    ...OF_LOCK_QUEUES,
    ...OF_COMPACTED_HISTORY,
    ...OF_EXTREMES,
  });
  let running: Promise<Running> | undefined;
  for (const [at, [name, behaviour]] of all.entries())
    testThatNeeds(lack, `${engine}: ${name}`, async () => {
      running ??= begin();
      const { stubs, stop } = await running;
      await behaviour(new Caller(stubs[0]!), new Caller(stubs[1]!)).finally(
        () => at === all.length - 1 && stop(),
      );
    });
}

behaves("sundial", undefined, async () => {
  const cluster = await RealCluster.start({ flags: [PATIENT, "--election-timeout-ms=3000"] });
  const servers = [await cluster.leader(), await cluster.follower()];
  return {
    stubs: servers.map((server) => new KvV1Client(server.connect(90_000))),
    stop: () => cluster.stop(),
  };
});

behaves("etcd", ETCD_LACK, async () => {
  const etcd = await RealEtcd.start({ size: 3, flags: ["--election-timeout=2000"] });
  const gateways = [await etcd.gateway([PATIENT, `--etcd=${etcd.urls[0]}`]), await etcd.gateway([PATIENT])];
  return { stubs: gateways.map(({ stub }) => stub), stop: () => etcd.stop() };
});

test.run();
