// test-budget-s: 30
// test-limit-ms: 300000

/** No administrative call stops a server, either at once or when the server reads its data again. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  KV_MAY_ADMINISTER,
  KV_MAY_READ,
  KV_MAY_WRITE,
  type KvChangeAccessArgs,
  type KvChangeMembersArgs,
  KvStatus,
  KvV1Client,
} from "../../../src/kv/gen/kv.ts";
import { type KvName, PROCEDURES } from "../../../src/kv/protocol/procedures.ts";
import type { Procedure } from "../../../src/oncrpc/procedure.ts";
import { Dice } from "../../faults/simulation/dice.ts";
import { AdminCallDrawer } from "../../faults/simulation/extremes/admin-call-drawer.ts";
import { Taste } from "../../faults/simulation/extremes/call-drawer.ts";
import { statusOf } from "../../faults/simulation/extremes/extreme-client.ts";
import { emptyState } from "../../faults/simulation/extremes/model-state.ts";
import { eventually } from "../../support/eventually.ts";
import { enterNamespaces } from "../../support/namespaces.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { seatsFrom9001, withServers } from "../../support/real-cluster.ts";
import { drawn, firstSeed } from "../../support/seeds.ts";
import { certify, clientOf } from "../released/certified.ts";

const lack = enterNamespaces();
const SEEDS = drawn(40);
const FIRST = firstSeed(SEEDS);
const CALLS_PER_SEED = 10;
const NONE = Buffer.alloc(0);
const NO_SESSION = { session: Buffer.alloc(8), sequence: 0 };
const ADMIN = {
  who: "user:admin",
  denied: false,
  may: KV_MAY_READ | KV_MAY_WRITE | KV_MAY_ADMINISTER,
  start: NONE,
  end: NONE,
};
const WANTED = ["add", "promote", "remove", "update", "changeSettings", "user", "cert"];

/** Names what a successful call has changed. */
function changesOf(name: KvName, args: unknown): string[] {
  if (name === "changeMembers") return Object.keys((args as KvChangeMembersArgs).change);
  if (name === "changeAccess")
    return (args as KvChangeAccessArgs).granted.map(({ who }) => who.split(":")[0]!);
  return [name];
}

testThatNeeds(
  lack,
  `extreme administrative calls from seed ${FIRST} stop no server, also after a restart`,
  () =>
    withServers({ seats: seatsFrom9001() }, async (cluster) => {
      for (const server of cluster.servers) await certify(server);
      for (const server of cluster.servers) server.start();
      await cluster.leader();
      const kv = clientOf(cluster);
      const connections = cluster.servers.map((server) => server.connect(60_000));
      await eventually("the caller is an administrator", async () => {
        const response = await new KvV1Client(connections[0]!).changeAccess({
          granted: [ADMIN],
          revoked: [],
        });
        return statusOf(response) === KvStatus.KV_OK || undefined;
      });

      const missing = new Set(WANTED);
      for (let seed = FIRST; seed < FIRST + SEEDS || missing.size > 0; seed++) {
        assert.ok(seed < FIRST + 20 * SEEDS, `these changes never succeeded: ${[...missing]}`);
        const dice = new Dice(seed, "administration");
        const drawer = new AdminCallDrawer(dice, new Taste(dice, 1 << 18), emptyState);
        const { members } = await kv.cluster.members();
        drawer.spareMembers = members.map(({ server }) => server).filter((id) => id > cluster.servers.length);
        for (let calls = 0; calls < CALLS_PER_SEED; calls++) {
          const name = drawer.name();
          const drawnArgs = drawer.args(name) as object | undefined;
          const args = drawnArgs && { ...drawnArgs, ...NO_SESSION };
          const response = await dice
            .pick(connections)
            .call(PROCEDURES[name].call as Procedure<unknown, unknown>, args);
          if (statusOf(response) === KvStatus.KV_OK)
            for (const change of changesOf(name, args)) missing.delete(change);
        }
      }
      for (const connection of connections) connection.close();

      assert.is(cluster.running.length, 3);
      await Promise.all(
        cluster.servers.map((server) => server.kill(server.id === 1 ? "SIGKILL" : "SIGTERM")),
      );
      for (const server of cluster.servers) server.start();
      await kv.delete("key");
      assert.is(new Set((await cluster.settled()).map(({ status }) => status.storeHash)).size, 1);
      for (const server of cluster.servers) assert.not.match(server.allStderr, /internal error/i);
    }),
);

test.run();
