/**
 * `npm run faults -- damage --cases N --seed S`: flipped bits and lost ends of the files of stopped servers. Nothing that is damaged
 * may be served: the server has the truth, gets it from the others, or says what is damaged and does not start.
 */
import { existsSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { withCluster } from "../../support/real-cluster.ts";
import { isolateEnvironment } from "../../support/user-settings.ts";
import { runDamage } from "./damage-run.ts";
import { damageServers } from "./damaged-servers.ts";
import { makeSpecimens } from "./specimens.ts";
import { DamageTally } from "./tally.ts";
import type { Verdict } from "./verdict.ts";

isolateEnvironment();

const USAGE = `npm run faults -- damage [options]
  --cases N    how many (1000)
  --seed S     which (1)
  --first N    the number of the first (0)
  --servers N  so many of them with a whole server beside two healthy ones, the others with its state alone (a twentieth)
  --verbose    say what becomes of each`;

const number = { type: "string" } as const;
const { values } = parseArgs({
  options: { cases: number, seed: number, first: number, servers: number, verbose: { type: "boolean" } },
});

function given(name: "cases" | "seed" | "first" | "servers", otherwise: number): number {
  const value = Number(values[name] ?? otherwise);
  if (Number.isInteger(value) && value >= 0) return value;
  console.error(`--${name}: not a number\n\n${USAGE}`);
  process.exit(2);
}

const cases = given("cases", 1_000);
const seed = given("seed", 1);
const first = given("first", 0);
const servers = Math.min(cases, given("servers", Math.ceil(cases / 20)));

/** In memory, where there is such a place: the files are copied for each case. */
const MEMORY = "/dev/shm";
const directory = mkdtempSync(join(existsSync(MEMORY) ? MEMORY : tmpdir(), "sundial-damage-"));
process.once("exit", () => rmSync(directory, { recursive: true, force: true }));

const tally = new DamageTally();
function onVerdict(at: number, verdict: Verdict): void {
  tally.add(verdict);
  const isBad = verdict.outcome === "wrong" || verdict.outcome === "crashed";
  if (isBad || values.verbose === true) console.log(`case ${at}, ${verdict.outcome}: ${verdict.text}`);
}

await withCluster({}, async (cluster) => {
  const server = await cluster.follower();
  const specimens = await makeSpecimens(cluster, server, directory);
  const began = performance.now();
  const run = { seed, onVerdict };
  await runDamage({ ...run, specimens, directory, firstCase: first, cases: cases - servers, openers: 2 });
  await damageServers({ ...run, cluster, server, firstCase: first + cases - servers, cases: servers });
  console.log(tally.text);
  console.log(`seed ${seed}, ${cases} cases in ${Math.round((performance.now() - began) / 1000)} s`);
});
process.exitCode = tally.isGood ? 0 : 1;
