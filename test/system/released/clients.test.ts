// test-limit-ms: 600000
// test-budget-s: 90
/** A `kv_client` and a server of different versions understand each other, and the user sees no difference. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_CLIENT, KV_SERVER } from "../../support/child-programs.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { seatsFrom9001, withCluster } from "../../support/real-cluster.ts";
import { BASELINE, type Release, SAMPLED_RELEASES } from "./release.ts";
import { converse, type Exchange, saysTheSame } from "./transcript.ts";

/** Runs each command that the release ran against its own servers. */
async function requireSame(release: Release, kvClient: string, executable: string): Promise<void> {
  await withCluster({ executable, seats: seatsFrom9001() }, async (cluster) => {
    const { transcript } = release;
    const differencesIn = (exchange: Exchange, i: number): string[] =>
      saysTheSame(transcript[i]!, exchange)
        ? []
        : [`expected ${JSON.stringify(transcript[i])}`, `     got ${JSON.stringify(exchange)}`];
    const commands = transcript.map(({ command }) => command);
    const said = await converse(cluster, kvClient, commands, (report, i) =>
      requireNone(differencesIn(report, i)),
    );
    requireNone(said.flatMap(differencesIn));
  });
}

function requireNone(differences: readonly string[]): void {
  assert.ok(differences.length === 0, differences.join("\n"));
}

const lack = BASELINE.enterNamespaces();

for (const release of SAMPLED_RELEASES) {
  testThatNeeds(lack, `kv_client ${release.version} does and says the same with today's servers`, async () =>
    requireSame(release, await release.program("kv_client"), KV_SERVER),
  );

  testThatNeeds(
    lack,
    `today's kv_client does and says the same with servers of ${release.version}`,
    async () => requireSame(release, KV_CLIENT, await release.program("kv_server")),
  );
}

test.run();
