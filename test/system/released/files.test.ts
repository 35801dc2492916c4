// test-budget-s: 30
/** Today's clients read the exports, contexts files and fallback files of each release. */
import { copyFileSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { z } from "zod";
import { KvClient } from "../../../src/kv/index.ts";
import { KV_CLIENT } from "../../support/child-programs.ts";
import { succeed } from "../../support/languages.ts";
import { enterNamespaces } from "../../support/namespaces.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { seatsFrom9001, withCluster } from "../../support/real-cluster.ts";
import { type CommandResult, runKvClient } from "../../support/run-kv-client.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { RELEASED } from "./release.ts";
import { type FilesTruth, pairsOf } from "./truth.ts";

async function valuesOf(kv: KvClient): Promise<Record<string, string>> {
  return Object.fromEntries((await pairsOf(kv)).map(([key, { value }]) => [key, value]));
}

const lack = enterNamespaces();

for (const release of RELEASED.filter((one) => one.has("files"))) {
  const files = join(release.kept, "files");
  const expected: FilesTruth = JSON.parse(readFileSync(join(files, "expected.json"), "utf8"));

  testThatNeeds(lack, `an export file of ${release.version} is imported completely`, () =>
    withCluster({ size: 1 }, async (cluster) => {
      const server = `--server=${cluster.addresses.join()}`;
      const command = [process.execPath, KV_CLIENT, server, "import", join(files, "export.jsonl")];
      await succeed(command);
      assert.equal(await valuesOf(cluster.client()), expected.permanent);
      await succeed([...command, "--with-expiring"]);
      assert.equal(await valuesOf(cluster.client()), { ...expected.permanent, ...expected.expiring });
    }),
  );

  if (expected.lock !== undefined)
    testThatNeeds(lack, `the marks in an export of ${release.version} reveal locks and missing lines`, () =>
      withCluster({ size: 1 }, async (cluster) => {
        const lines = readFileSync(join(files, "export.jsonl"), "utf8").trimEnd().split("\n");
        const importing = (some: readonly string[]): Promise<CommandResult> =>
          runKvClient(cluster, ["--timeout=60s", "import", "--with-expiring"], { stdin: some.join("\n") });
        const whole = await importing(lines);
        assert.equal([whole.exitCode, whole.stderr.includes("warning")], [0, false], whole.stderr);
        assert.match(whole.stderr, `skipped lock keys: "${expected.lock}"`);
        assert.is((await importing(lines.slice(0, -1))).exitCode, 2);
        await cluster
          .client()
          .put(JSON.parse(lines[0]!).key ?? Buffer.from(JSON.parse(lines[0]!).keyHex, "hex"), "new");
        assert.match((await importing(lines.toSpliced(1, 1))).stderr, "lines of the export were removed");
      }),
    );

  if (release.has(join("files", "plain.jsonl")))
    testThatNeeds(lack, `a plain export of ${release.version} is imported without its lock`, () =>
      withCluster({ size: 1 }, async (cluster) => {
        const file = join(files, "plain.jsonl");
        assert.match(readFileSync(file, "utf8"), expected.lock!);
        const { exitCode, stderr } = await runKvClient(cluster, [
          "--timeout=60s",
          "import",
          "--with-expiring",
          // A plain export does not mark an expiring numbered key as data.
          "--assume-no-locks",
          file,
        ]);
        assert.is(exitCode, 0, stderr);
        assert.equal(await valuesOf(cluster.client()), { ...expected.permanent, ...expected.expiring });
      }),
    );

  for (const part of ["part.jsonl", "part"].filter((name) => release.has(join("files", name))))
    testThatNeeds(lack, `the prefix and exclusions that ${release.version} recorded in ${part} apply`, () =>
      withCluster({ size: 1 }, async (cluster) => {
        const kv = cluster.client();
        for (const key of ["cfg/number", "cfg/stale", "other"]) await kv.put(key, "kept");
        // The export's marks also protect the expiring keys that it skipped.
        const skipped = Object.keys(expected.expiring).filter((key) => key.startsWith("cfg/"));
        for (const key of skipped) await kv.put(key, "kept");
        const command = [process.execPath, KV_CLIENT, `--server=${cluster.addresses.join()}`, "import"];
        const prefix = part === "part" ? ["--prefix=cfg/"] : [];
        await succeed([...command, join(files, part), "--delete-others", ...prefix]);
        assert.equal(await valuesOf(kv), {
          "cfg/empty": "",
          "cfg/lines": expected.permanent["cfg/lines"],
          "cfg/number": "kept",
          other: "kept",
          ...Object.fromEntries(skipped.map((key) => [key, "kept"])),
        });
      }),
    );

  if (expected.document !== undefined) {
    testThatNeeds(lack, `the marks of a document of ${release.version} keep its types and names`, () =>
      withCluster({ size: 1 }, async (cluster) => {
        const command = [process.execPath, KV_CLIENT, `--server=${cluster.addresses.join()}`];
        await succeed([...command, "import", join(files, "document.jsonl")]);
        const exported = await succeed([...command, "export", "--prefix=shop/", "--format=json"]);
        assert.equal(JSON.parse(exported), expected.document);
      }),
    );

    testThatNeeds(
      lack,
      `a program starts from a fallback file of ${release.version} in an outage`,
      async () => {
        const fallbackFile = join(scratchDirectory(), "settings");
        writeFileSync(fallbackFile, readFileSync(join(files, "settings")), { mode: 0o600 });
        await using kv = new KvClient({ servers: ["127.0.0.1:9009"] });
        await using settings = await kv.config("shop/", z.unknown(), { fallbackFile, onError: () => {} });
        assert.equal(settings.value, expected.document);
      },
    );
  }

  testThatNeeds(
    lack,
    `a contexts file of ${release.version} keeps its contexts, and the current one applies`,
    () =>
      withCluster({ seats: seatsFrom9001(1) }, async (cluster) => {
        const env = { SUNDIAL_CONFIG: join(scratchDirectory(), "config.json") };
        copyFileSync(join(files, "contexts"), env.SUNDIAL_CONFIG);
        const kvClient = (...args: string[]): Promise<string> =>
          succeed([process.execPath, KV_CLIENT, ...args], { env });
        await cluster.client().put("key", "value");
        assert.is(JSON.parse(await kvClient("get", "key")).value, "value");
        await kvClient("context", "use", "local");
        assert.is(await kvClient("context", "list", "--output=json"), expected.contexts);
      }),
  );
}

test.run();
