// test-limit-ms: 600000
// test-budget-s: 30
/**
 * Under a load of 64 clients servers are killed with -9: every acknowledged write is there with its value, none was
 * applied twice, and all stores are equal. The ways to kill take turns by day; with `--all` each is tried.
 * SUNDIAL_KILLS=10 makes it longer; SUNDIAL_SEED repeats the choice of servers, where that is random.
 */
import { test } from "uvu";
import { type RealCluster, withCluster } from "../../support/real-cluster.ts";
import { seededRandom } from "../../support/seeded-random.ts";
import { drawn, SEED as seed } from "../../support/seeds.ts";
import { variants } from "../../support/variants.ts";
import { Ordeal } from "./ordeal.ts";

const KILLS = Number(process.env["SUNDIAL_KILLS"] ?? drawn(2));
const random = seededRandom(seed);

type Blow = (ordeal: Ordeal, cluster: RealCluster, number: number) => Promise<void>;

const theLeader: Blow = async (ordeal, cluster) => {
  await ordeal.kill(await cluster.leader());
  await ordeal.progress();
};

const allAtOnce: Blow = (ordeal, cluster) => ordeal.kill(...cluster.servers);

/** Also two or three in the same moment, also before the last ones are back. */
const atRandom: Blow = async (ordeal, cluster, number) => {
  const count = number === 0 ? 2 : 1 + Math.floor(random() * 3);
  const victims = [...cluster.servers].sort(() => random() - 0.5).slice(0, count);
  await ordeal.kill(...victims);
  // One that is starting may be hit again.
  for (const victim of victims) victim.start();
  if (random() < 0.5) await ordeal.kill(victims[0]!);
};

for (const [what, blow] of variants([
  ["the leader is killed", theLeader],
  ["all three servers are killed at once", allAtOnce],
  [`servers are killed at random (SUNDIAL_SEED=${seed})`, atRandom],
]))
  test(`64 clients write while ${what}, ${KILLS} times`, () =>
    withCluster({}, async (cluster) => {
      const ordeal = new Ordeal(cluster);
      for (let number = 0; number < KILLS; number++) {
        await ordeal.progress();
        await blow(ordeal, cluster, number);
        await ordeal.revive();
      }
      await ordeal.progress();
      await ordeal.judge();
    }));

test.run();
