// test-limit-ms: 240000
/** The package of the client alone, installed outside the checkout. */
import { execFileSync } from "node:child_process";
import { cpSync, mkdirSync, readFileSync, renameSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { packClient } from "../../../tools/client-package.ts";
import { ROOT } from "../../support/child-programs.ts";
import { succeed } from "../../support/languages.ts";
import { withCluster } from "../../support/real-cluster.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { example, STORE_OUTPUTS } from "../package/readme-examples.ts";
import { compileProject } from "../released/compile-project.ts";

const cwd = scratchDirectory();
const modules = join(cwd, "node_modules");
mkdirSync(modules);
execFileSync("tar", ["-xzf", packClient(cwd), "-C", modules]);
renameSync(join(modules, "package"), join(modules, "sundial-client"));
for (const name of ["debug", "ms"])
  cpSync(join(ROOT, "node_modules", name), join(modules, name), { recursive: true });

mkdirSync(join(modules, "sundial-kv"));
cpSync(join(ROOT, "package.json"), join(modules, "sundial-kv", "package.json"));
symlinkSync(join(ROOT, "dist"), join(modules, "sundial-kv", "dist"));

/** A service depends on the client package, and its tests take their client from the full package. */
const BOTH_PACKAGES = `
import type { KvClient } from "sundial-client";
import type { EmbeddedCluster } from "sundial-kv/server";
export const clientOf = (cluster: EmbeddedCluster): KvClient => cluster.client();
`;

test("the client package depends only on debug, and loads with require", async () => {
  const manifest = JSON.parse(readFileSync(join(modules, "sundial-client", "package.json"), "utf8"));
  assert.equal(Object.keys(manifest.dependencies), ["debug"]);
  assert.is(manifest.peerDependencies, undefined);
  assert.is(
    await succeed([process.execPath, "-p", 'typeof require("sundial-client").KvClient'], { cwd }),
    "function\n",
  );
});

test("the README's examples compile and run with the client package, which accepts a test cluster's client", async () => {
  await withCluster({ size: 1 }, async (cluster) => {
    const { address } = await cluster.leader();
    for (const file of Object.keys(STORE_OUTPUTS)) {
      const program = example(file, "sundial-client");
      writeFileSync(join(cwd, file.replace(".mts", ".ts")), program);
    }
    writeFileSync(join(cwd, "both-packages.ts"), BOTH_PACKAGES);
    assert.is(await compileProject(cwd, { emit: true }), "");
    for (const [file, output] of Object.entries(STORE_OUTPUTS))
      assert.is(
        await succeed([process.execPath, file.replace(".mts", ".js")], {
          cwd,
          env: { SUNDIAL_SERVERS: address },
        }),
        output,
      );
  });
});

test.run();
