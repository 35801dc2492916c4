// test-limit-ms: 300000
/** A few rounds of `npm run faults -- torture`, which does the same for as long as it is told. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { enterNamespaces } from "../../support/namespaces.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { lackOfRouter } from "../../support/network/router.ts";
import { SEED as seed } from "../../support/seeds.ts";
import { FAULT_KINDS } from "./faults/kinds.ts";
import { reportText } from "./report-text.ts";
import { torture } from "./torture.ts";

const ROUNDS = 2;

const lack = enterNamespaces() ?? lackOfRouter();

testThatNeeds(
  lack,
  `real servers keep their promises through ${ROUNDS} rounds of four faults (SUNDIAL_SEED=${seed})`,
  async () => {
    const report = await torture({
      seed,
      kinds: FAULT_KINDS,
      atOnce: { least: 4, most: 4 },
      size: 3,
      isInNamespaces: true,
      goesOn: (rounds) => rounds < ROUNDS,
      hasPrograms: () => true,
      onProgress: console.log,
    });
    const text = reportText(FAULT_KINDS, report);
    assert.is(report.failure, undefined, text);
    assert.is(report.rounds, ROUNDS);
    assert.ok(report.steps > 0);
    assert.equal([...report.skipped.values()], []);
  },
);

test.run();
