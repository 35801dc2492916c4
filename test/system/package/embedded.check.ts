/** `sundial-kv/server` in a project that has installed the packed file. */
import { cpSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { build } from "esbuild";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { installedProject, outputOf } from "../../support/installed-package.ts";

let cwd: string;

test.before(async () => {
  cwd = await installedProject(["vitest@5.1.2", "vite@8.4.6"]);
  cpSync(join(cwd, "node_modules/sundial-kv/examples/testing"), cwd, { recursive: true });
});

function node(...args: string[]): Promise<string> {
  return outputOf([process.execPath, ...args], { cwd, env: { NO_COLOR: "1" } });
}

test("the example for node:test passes", async () => {
  assert.match(await node("--test", "--test-reporter=tap", "node.test.mjs"), "# pass 1");
});

for (const pool of ["forks", "threads"]) {
  test(`the example for Vitest passes in ${pool}`, async () => {
    assert.match(
      await node("node_modules/.bin/vitest", "run", `--pool=${pool}`, "vitest.spec.mjs"),
      "2 passed",
    );
  });
}

test("the manual's first example works", async () => {
  const manual = readFileSync(join(cwd, "node_modules/sundial-kv/docs/guides/embedding.md"), "utf8");
  assert.is(await node("--input-type=module", "--eval", /```js\n(.*?)```/s.exec(manual)![1]!), "b\n");
});

test("an application that blocks for three seconds causes no election", async () => {
  const source = `
    import assert from "node:assert/strict";
    import { startCluster } from "sundial-kv/server";
    const cluster = await startCluster();
    const kv = cluster.client();
    const terms = async () => (await kv.status()).map(({ header }) => header.term);
    const before = await terms();
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3_000);
    await kv.put("a", "b");
    assert.deepEqual(await terms(), before);
    await cluster.close();
  `;
  await node("--input-type=module", "--eval", source);
});

test("a bundled application finds the server's files", async () => {
  const entry = join(cwd, "application.mjs");
  const outfile = join(cwd, "out", "application.cjs");
  const source = `
    import { startCluster } from "sundial-kv/server";
    startCluster({ size: 1 }).then((cluster) => cluster.close()).then(() => console.log("closed"));
  `;
  writeFileSync(entry, source);
  await build({ entryPoints: [entry], outfile, bundle: true, platform: "node" });
  assert.is(await node(outfile), "closed\n");
});

test.run();
