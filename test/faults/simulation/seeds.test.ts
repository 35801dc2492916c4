// test-computes
/** The share of the simulator's seeds that runs with all tests; `npm run faults -- simulate` runs others, and as many as one likes. */
// test-limit-ms: 900000
// test-budget-s: 60

import { test } from "uvu";
import * as assert from "uvu/assert";
import { drawn, firstSeed } from "../../support/seeds.ts";
import { variants } from "../../support/variants.ts";
import { replayCommand } from "./command-line.ts";
import type { FaultName } from "./faults/names.ts";
import { runSeeds, type Totals } from "./run-seeds.ts";
import type { Limits } from "./scenario.ts";
import type { RareName } from "./sightings.ts";

const SEEDS = drawn(40);
const FIRST: number = firstSeed(SEEDS);

const CHANGES: readonly FaultName[] = [
  "addedServer",
  "addedLearner",
  "promotion",
  "removal",
  "movedLeader",
  "lostChange",
  "missedChange",
  "shortReigns",
  "kill",
  "stop",
];

/**
 * What comes in fewer than one run of forty, and faults that make it come more often when there are no others.
 */
const CAUSES: { readonly [Name in RareName]?: readonly FaultName[] } = {
  "a log that lost its end begins anew behind the store": ["lostTail", "leftBehind"],
  "a restart finds a snapshot that the log has not followed": ["crashAfterSnapshot", "leftBehind"],
  "a snapshot goes on with what came before a crash": ["crashInSnapshot", "leftBehind"],
  "a checkpoint is on the disk, and the server crashes before it knows": ["crashInWrite"],
  "a write is refused, since the disk is full": ["fullDisk", "kill"],
  "a server that was a learner leads": CHANGES,
  "a server is removed before it has joined": CHANGES,
  "a change of the members is truncated by another leader": CHANGES,
};
const SEEDS_AT_A_TIME = 2;
const MORE_SEEDS = 1000;

/** Runs so many seeds, none of which may fail. */
async function run(from: number, count: number, limits: Limits = {}): Promise<Totals> {
  const failures: string[] = [];
  const totals = await runSeeds({
    from,
    count,
    // V8 takes as long to compile the simulator for a second process as a dozen seeds take.
    jobs: 1,
    limits,
    twiceEvery: 100,
    stopsAtFirst: false,
    onFailure: ({ seed, violation }) =>
      failures.push(`seed ${seed}: ${violation} (${replayCommand(seed, limits)})`),
  });
  assert.equal(failures, []);
  return totals;
}

/** Runs more seeds, until something has been seen. */
async function lookFor(name: RareName): Promise<void> {
  const faults = CAUSES[name];
  for (let more = 0; more < MORE_SEEDS; more += SEEDS_AT_A_TIME) {
    const { unseen } = await run(FIRST + SEEDS + more, SEEDS_AT_A_TIME, { faults });
    if (!unseen.includes(name)) return;
  }
  assert.unreachable(`this moment did not come: is it not simulated any more? ${name}`);
}

test(`${SEEDS} seeds, from ${FIRST}: no promise is broken, and what is rare is seen`, async () => {
  const { answered, operations, unseen } = await run(FIRST, SEEDS);
  assert.ok(answered > operations / 2, `only ${answered} of ${operations} operations came to an answer`);
  const sought = variants(Object.keys(CAUSES));
  for (const name of unseen) if (!(name in CAUSES) || sought.includes(name)) await lookFor(name);
});

test.run();
