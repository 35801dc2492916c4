/** The code in docs/guides/client.md compiles in a user's project, runs, and prints what the page says. */
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT, run } from "../../support/child-programs.ts";
import { withCluster } from "../../support/real-cluster.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { compileProject } from "../../system/released/compile-project.ts";

/** All code of the page, one block behind the other. */
function programOf(page: string): string {
  return [...page.matchAll(/^```ts\n(.*?)^```$/gms)].map((block) => block[1]).join("\n");
}

test("docs/guides/client.md: its code is one program, which prints what its comments say", async () => {
  const program = programOf(readFileSync(join(ROOT, "docs/guides/client.md"), "utf8"));
  const expected = [...program.matchAll(/\/\/ → (.*)$/gm)].map((comment) => `${comment[1]}\n`).join("");
  assert.ok(expected.length > 0);

  const directory = scratchDirectory();
  const installed = join(directory, "node_modules", "sundial-kv");
  mkdirSync(installed, { recursive: true });
  for (const part of ["dist", "package.json"]) symlinkSync(join(ROOT, part), join(installed, part));
  await withCluster({}, async ({ addresses }) => {
    const env = { SUNDIAL_SERVERS: addresses.join() };
    writeFileSync(join(directory, "page.ts"), program);
    assert.is(await compileProject(directory, { emit: true }), "");
    const { code, stdout, stderr } = await run([process.execPath, "page.js"], { cwd: directory, env });
    assert.equal([code, stderr, stdout], [0, "", expected]);
  });
});

test.run();
