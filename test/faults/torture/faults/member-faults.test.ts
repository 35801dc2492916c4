// test-limit-ms: 300000
/** A member is replaced as an operator would do it, also one who has to give up. */
import { existsSync } from "node:fs";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { scratchDirectory } from "../../../support/scratch-directory.ts";
import { Equipment } from "../machine/equipment.ts";
import { Victims } from "../victims.ts";
import { Workload } from "../workload.ts";
import type { FaultContext } from "./fault.ts";
import { replaceMember } from "./member-faults.ts";

const PATIENCE_MS = 60_000;

/** A cluster on this machine itself, of which the leader is to be replaced; `told` is what its clients hear. */
async function withVictims(test: (context: FaultContext, told: string[][]) => Promise<void>): Promise<void> {
  const victims = await Victims.start(new Equipment(scratchDirectory(), 3, false), { size: 3 });
  const { cluster } = victims;
  const told: string[][] = [];
  const context: FaultContext = {
    victims,
    victim: await cluster.leader(),
    load: new Workload([]),
    tellClients: (addresses) => told.push([...addresses]),
    // The lowest number has the victim lead, should it not do so any more.
    random: () => 0,
  };
  try {
    await test(context, told);
  } catch (error) {
    throw cluster.explained(error);
  } finally {
    await victims.stop();
  }
}

test("a new server takes the place of an old one that leads, and all are started with the new addresses", () =>
  withVictims(async (context, told) => {
    const { victims, victim } = context;
    const { cluster } = victims;
    const before = cluster.addresses;
    const successor = await replaceMember(context, await victims.newGround(), PATIENCE_MS);
    assert.ok(successor !== undefined, "the new server was given up");
    assert.not.ok(existsSync(victim.dataDir));
    assert.equal(told, [[...before, successor.address]]);

    cluster.succeed(victim, successor);
    await cluster.voting(...cluster.servers);
    for (const server of cluster.servers) {
      const others = cluster.others(server).map(({ address }) => address);
      const flag = server === successor ? "--join" : "--peers";
      assert.ok(server.flags.includes(`${flag}=${others.join()}`), server.flags.join(" "));
    }
  }));

test("a new server that never votes is removed again, and the members are as before", () =>
  withVictims(async (context, told) => {
    const { victims, victim } = context;
    const ground = await victims.newGround();
    // This one ends at once, whatever it is to run.
    const broken = { ...ground, seat: { ...ground.seat, wrapper: ["true"] } };
    assert.is(await replaceMember(context, broken, 0), undefined);
    assert.ok(victim.isRunning);
    assert.equal(told, []);
    await victims.cluster.voting(...victims.cluster.servers);
  }));

test.run();
