import type { KvClient } from "../../../src/kv/client/kv-client.ts";
import type { SimulatedCluster } from "../../support/simulated/cluster.ts";
import {
  type Deal,
  type DealEnd,
  dealEndOf,
  SUM_KEY,
  type TransactionHistory,
} from "../../support/transaction-history.ts";
import { Dice } from "./dice.ts";
import type { Scenario } from "./scenario.ts";

const TRADERS_MAX = 3;

/** Programs that change several keys at once, with dice of their own. Not in each run. */
export function beginTrading(
  cluster: SimulatedCluster,
  scenario: Scenario,
  history: TransactionHistory,
  nextValue: () => string,
  isOver: () => boolean,
): Promise<void>[] {
  const dice = new Dice(scenario.seed, "traders");
  const count = dice.between(0, TRADERS_MAX);
  return Array.from({ length: count }, async (_, number) => {
    const own = new Dice(scenario.seed, `trader ${number}`);
    const servers = cluster.servers.map(({ address }) => address);
    const times = { timeoutMs: own.pick([400, 2_000, 10_000]), tryTimeoutMs: own.pick([150, 1_000]) };
    const client = cluster.kvClient(own.random, { servers, ...times });
    let seen = 0;
    for (let done = 0; done < scenario.operations && !isOver(); done++) {
      const deal = drawDeal(own, scenario, seen, nextValue);
      const note = history.begin(number, deal, cluster.clock.nowMs);
      const end = await carryOut(client, deal).catch(dealEndOf);
      note(end, cluster.clock.nowMs);
      if ("was" in end) seen = end.kind === "done" ? end.revision : end.was;
      await new Promise<void>((resolve) => {
        cluster.clock.after(own.fraction(0, scenario.pauseMs), resolve);
      });
    }
    client.close();
  });
}

function drawDeal(dice: Dice, { keys }: Scenario, seen: number, nextValue: () => string): Deal {
  // Keys that others write, too, and one that only transactions do.
  const names = [...Array.from({ length: keys }, (_, at) => `k${at + 1}`), "t"];
  const first = dice.between(0, names.length - 1);
  const count = dice.between(1, Math.min(3, names.length));
  const changes = Array.from({ length: count }, (_, at) => ({
    key: names[(first + at) % names.length]!,
    // The first is always put: by its value the transaction is known.
    value: at > 0 && dice.oneIn(3) ? null : nextValue(),
  }));
  const condition = dice.oneIn(2) ? {} : { ifRevision: seen };
  return { read: names[first]!, changes, ...condition };
}

async function carryOut(client: KvClient, { read, ifRevision, changes }: Deal): Promise<DealEnd> {
  const txn = client.txn();
  if (ifRevision !== undefined) txn.if(read).hasRevision(ifRevision);
  const asked = txn.get(read).add(SUM_KEY);
  for (const { key, value } of changes) value === null ? asked.delete(key) : asked.put(key, value);
  const done = await (ifRevision === undefined ? asked : asked.else().get(read)).commit();
  const was = done.results[0]?.modRevision ?? 0;
  if (done.branch === 1) return { kind: "else", revision: done.revision, was };
  return { kind: "done", revision: done.revision, was, sum: done.results[1] };
}
