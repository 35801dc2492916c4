// test-computes
// test-mostly-waits
// test-limit-ms: 300000
// test-budget-s: 20
/** Real servers lose nothing when the power fails, and torture would notice if they did not sync. */

import { existsSync, rmSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Bundles } from "../../support/bundle.ts";
import type { Mutation } from "../../support/mutation.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { isInstalled } from "../../support/program.ts";
import { SEED as seed } from "../../support/seeds.ts";
import { variants } from "../../support/variants.ts";
import type { FaultKind } from "./faults/fault.ts";
import { BLACKOUT } from "./faults/power-faults.ts";
import { type TortureOptions, type TortureReport, torture } from "./torture.ts";

const SERVER = "test/support/kv-server.ts";
/** Of what was not synced nothing arrives when the power fails for the first time. */
const MERCILESS_SEED = 4;
const lack = lackOf(isInstalled("gcc", ["--version"]) ? [] : ["gcc"]);

/** The power fails when the store has, and the log has not any more, what was written first. */
const LATE_BLACKOUT: FaultKind = {
  ...BLACKOUT,
  async strike(context) {
    const { victims, victim, load } = context;
    const client = victims.cluster.client();
    const first = join(victim.dataDir, "log", "0000000000000001.log");
    await load.flood(client, () => !existsSync(first));
    return BLACKOUT.strike(context);
  },
};

/** One round, in which the power fails. */
function play(options: Partial<TortureOptions>): Promise<TortureReport> {
  return torture({
    seed,
    kinds: [BLACKOUT],
    atOnce: { least: 1, most: 1 },
    size: 1,
    isInNamespaces: false,
    goesOn: (rounds) => rounds < 1,
    onProgress: console.log,
    ...options,
  });
}

/** Plays with a server that has a mistake in it. @returns how it was noticed */
async function failureWith(mutation: Mutation, kind: FaultKind): Promise<string> {
  const bundles = await Bundles.build([SERVER], mutation);
  const executable = bundles.pathOf(SERVER);
  const { failure = "nothing was noticed" } = await play({ seed: MERCILESS_SEED, executable, kinds: [kind] });
  const kept = /^kept in (.*)$/m.exec(failure)?.[1];
  if (kept !== undefined) rmSync(kept, { recursive: true });
  return failure;
}

testThatNeeds(lack, `servers lose their power, and nothing else (SUNDIAL_SEED=${seed})`, async () => {
  const report = await play({ size: 3 });
  assert.is(report.failure, undefined);
  assert.is(report.tally.faults, 1);
});

const MISTAKES = [
  {
    name: "a log without O_DSYNC loses acknowledged writes",
    mutation: {
      file: "src/kv/native/process/real-disk.ts",
      find: "fs.constants.O_RDWR | fs.constants.O_DSYNC",
      replace: "fs.constants.O_RDWR",
    },
    kind: BLACKOUT,
    failure: /^ *#\d+ .* → revision \d+/m,
  },
  {
    name: "LMDB without its syncs loses the store",
    mutation: {
      file: "src/kv/native/store/lmdb/lmdb-environment.ts",
      find: "overlappingSync: false,",
      replace: "overlappingSync: false, noSync: true,",
    },
    kind: LATE_BLACKOUT,
    failure: /the store ends at entry 0/,
  },
];

for (const { name, mutation, kind, failure } of variants(MISTAKES))
  testThatNeeds(lack, `${name}, which is noticed`, async () => {
    assert.match(await failureWith(mutation, kind), failure);
  });

test.run();
