/** Today's programs restore the dated backups of each release, and continue their rotation. */
import { cpSync, readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { enterNamespaces } from "../../support/namespaces.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { withCluster } from "../../support/real-cluster.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { RELEASED } from "./release.ts";
import { pairsAt, pairsOf, stampsOf } from "./truth.ts";

const lack = enterNamespaces();

for (const release of RELEASED.filter((one) => one.has("backups"))) {
  const truth = release.truth("alone");
  // The names do not show the order of two backups of the same second, but the later one has more changes.
  const sizeOf = (name: string): number => statSync(join(release.backups, name)).size;
  const [older, newer] = readdirSync(release.backups).sort((a, b) => sizeOf(a) - sizeOf(b)) as [
    string,
    string,
  ];

  testThatNeeds(lack, `each rotated backup of ${release.version} is restored whole`, async () => {
    // The recorder made the same number of changes before and after the older backup.
    const revisions = { [older]: truth.revision / 2, [newer]: truth.revision };
    for (const [name, revision] of Object.entries(revisions)) {
      const flags = [`--restore=${join(release.backups, name)}`, "--keep-revisions"];
      await withCluster({ size: 1, flags }, async (cluster) => {
        const kv = cluster.client();
        assert.equal(await pairsOf(kv), pairsAt(truth, revision));
        assert.equal(await stampsOf(kv, revision), truth.stamps!.slice(-revision));
      });
    }
  });

  testThatNeeds(lack, `the next backup displaces the oldest backup of ${release.version}`, async () => {
    const directory = scratchDirectory();
    cpSync(release.backups, directory, { recursive: true });
    await withCluster({ seats: await release.data("alone") }, async (cluster) => {
      await cluster.client().put("new", "value");
      const { code, stderr } = await cluster.kvClient("snapshot", "backup", directory, "--keep=2");
      assert.is(code, 0, stderr);
    });
    const names = readdirSync(directory).filter((name) => name.endsWith(".sundial"));
    assert.equal([names.length, names.includes(newer), names.includes(older)], [2, true, false]);
  });
}

test.run();
