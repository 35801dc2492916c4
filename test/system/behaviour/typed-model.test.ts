// test-limit-ms: 300000
// test-budget-s: 30
/**
 * A property test of the types of values, on both engines. `commands/bulk-model.ts` covers leases, locks and writers of the
 * same keys. For more seeds: `SUNDIAL_MODEL_SEEDS=500 node test/system/behaviour/typed-model.test.ts`.
 */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { PATIENT, startHttpCluster } from "../../support/http-cluster.ts";
import { testWithEtcd } from "../../support/real-etcd.ts";
import { runKvClient } from "../../support/run-kv-client.ts";
import { drawn, firstSeed } from "../../support/seeds.ts";
import { tenantCerts } from "../../support/tenants.ts";
import { isSelected } from "./selected-engine.ts";
import { Scenario } from "./typed-model/scenario.ts";

const SEEDS = Number(process.env["SUNDIAL_MODEL_SEEDS"] ?? drawn(3));
const STEPS = 12;
/** Its import needs batches, and replaces a value with a quoted string that a later put makes look like a number. */
const BATCHED_QUOTES_SEED = 705;

async function checkSeeds(addresses: readonly string[]): Promise<void> {
  for (const right of ["user:root admin", "user:ann read,write ann/"]) {
    const args = [
      "--timeout=60s",
      `--certs=${await tenantCerts("root")}`,
      "access",
      "grant",
      ...right.split(" "),
    ];
    assert.is((await runKvClient({ addresses }, args)).exitCode, 0);
  }
  const failures: string[] = [];
  for (const seed of new Set([
    BATCHED_QUOTES_SEED,
    ...Array.from({ length: SEEDS }, (_, at) => firstSeed(SEEDS) + at),
  ]))
    await new Scenario(addresses, seed).run(STEPS).catch((error: Error) => failures.push(error.message));
  const summaries = failures.map((failure) => failure.split("\n")[0]).join("\n");
  assert.is(
    failures.length,
    0,
    `${failures.length} of ${SEEDS} seeds failed:\n${summaries}\n\n${failures[0]}`,
  );
}

if (isSelected("sundial"))
  test("sundial: no command changes a type that it does not mean to", async () => {
    const flags = [...PATIENT, `--certs=${await tenantCerts("localhost")}`];
    const { cluster } = await startHttpCluster(1, flags, await tenantCerts("root"));
    await checkSeeds(cluster.addresses).finally(() => cluster.stop());
  });

if (isSelected("etcd"))
  testWithEtcd("etcd: no command changes a type that it does not mean to", {}, async (etcd) => {
    const flags = [`--certs=${await tenantCerts("localhost")}`, "--request-timeout-ms=60000"];
    await checkSeeds([(await etcd.gateway(flags)).address]);
  });

test.run();
