/** The code for hot reload in docs/guides/client.md, run as a module that is loaded again and again. */
import { mkdirSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT, run } from "../../support/child-programs.ts";
import { withCluster } from "../../support/real-cluster.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

/** The first registration is cancelled, which fails it sooner than an outage would. */
const LOADER = `
import { KvClient } from "sundial-kv";
const { register } = KvClient.prototype;
let registrations = 0;
KvClient.prototype.register = function (key, value) {
  registrations += 1;
  return register.call(this, key, value, registrations === 1 ? { signal: AbortSignal.abort() } : {});
};
await import("./page.mjs?1").catch((error) => console.log(error.code));
await import("./page.mjs?2");
const { kv } = await import("./page.mjs?3");
console.log(registrations, "registrations");
await kv.put("k", "v");
await kv.shutdown();
`;

test("docs/guides/client.md: a reload repeats a failed registration, and adds no second hook", async () => {
  const page = readFileSync(join(ROOT, "docs/guides/client.md"), "utf8");
  const code = /^## Hot reload$.*?^```js\n(.*?)^```$/ms.exec(page)![1]!;
  const directory = scratchDirectory();
  mkdirSync(join(directory, "node_modules"));
  symlinkSync(ROOT, join(directory, "node_modules", "sundial-kv"));
  writeFileSync(join(directory, "loader.mjs"), LOADER);
  await withCluster({ size: 1 }, async ({ addresses }) => {
    const imports = 'import { KvClient, observeCalls } from "sundial-kv";\n';
    writeFileSync(join(directory, "page.mjs"), imports + code);
    const env = { SUNDIAL_SERVERS: addresses.join() };
    const { stdout, stderr } = await run([process.execPath, "loader.mjs"], { cwd: directory, env });
    assert.is(stderr, "");
    assert.equal(stdout.match(/^(ABORTED|\d registrations|put)$/gm), ["ABORTED", "2 registrations", "put"]);
  });
});

test.run();
