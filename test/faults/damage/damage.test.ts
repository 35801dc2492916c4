// test-limit-ms: 400000
// test-budget-s: 25
/**
 * A share of `npm run faults -- damage`: flipped bits and lost ends of the files of a stopped server. It has the truth, gets it from the
 * others, or says what is damaged and does not start.
 */

import { test } from "uvu";
import * as assert from "uvu/assert";
import type { Entry } from "../../../src/raft/index.ts";
import { withCluster } from "../../support/real-cluster.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { drawn, SEED } from "../../support/seeds.ts";
import { runDamage } from "./damage-run.ts";
import { damageServers } from "./damaged-servers.ts";
import { entriesOf, withOpened } from "./opened-directory.ts";
import { makeSpecimens } from "./specimens.ts";
import { DamageTally } from "./tally.ts";
import { Truth } from "./truth.ts";
import type { Verdict } from "./verdict.ts";

const CASES = drawn(40);
const SERVERS = 2;
const VALUE = /(key \d+ )\d /;

test("nothing that is damaged is served, and what is damaged is named", () =>
  withCluster({}, async (cluster) => {
    const server = await cluster.follower();
    const directory = scratchDirectory();
    const specimens = await makeSpecimens(cluster, server, directory);
    const tally = new DamageTally();
    const bad: string[] = [];
    const onVerdict = (number: number, verdict: Verdict): void => {
      tally.add(verdict);
      if (verdict.outcome === "wrong" || verdict.outcome === "crashed")
        bad.push(`${number}: ${verdict.text}`);
    };
    const run = { seed: SEED, onVerdict };
    await runDamage({ ...run, specimens, directory, firstCase: 0, cases: CASES, openers: 2 });
    await damageServers({ ...run, cluster, server, firstCase: CASES, cases: SERVERS });
    assert.equal(bad, [], bad.join("\n"));
    assert.is(tally.count("unharmed") + tally.count("behind") + tally.count("refused"), CASES + SERVERS);
    assert.ok(tally.count("refused") > CASES / 5, tally.text);
  }));

test("the judge notices a value that is not the one that was written, and a write that is missing", () =>
  withCluster({ size: 1 }, async (cluster) => {
    const server = await cluster.leader();
    const [specimen] = await makeSpecimens(cluster, server, scratchDirectory());
    await withOpened(specimen!.directory, specimen!, async ({ log, machine }) => {
      const entries = await entriesOf(log, 1);
      const { hardState } = log.recovered;
      assert.is(new Truth(entries, hardState).problemOf(machine), null);
      const textOf = ({ data }: Entry): string => Buffer.from(data).toString("latin1");
      // A value has its key and the round in it.
      const at = entries.findLastIndex((entry) => VALUE.test(textOf(entry)));
      const data = Buffer.from(textOf(entries[at]!).replace(VALUE, "$1X "), "latin1");
      const other = entries.with(at, { ...entries[at]!, data });
      assert.is.not(new Truth(other, hardState).problemOf(machine), null);
      const shorter = entries.slice(0, -1);
      assert.match(String(new Truth(shorter, hardState).problemOf(machine)), /it has applied entry/);
    });
  }));

test.run();
