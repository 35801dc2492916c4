/** The built libraries in bundles and as CommonJS. `npm run system -- installations` has the checks that need a registry. */
import { readFileSync } from "node:fs";
import { createRequire } from "node:module";
import { join } from "node:path";
import { runInNewContext } from "node:vm";
import { build } from "esbuild";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { errnoOf } from "../../../src/base/system-error.ts";
import { LIBRARIES, MANIFEST, ROOT } from "../../../tools/manifest.ts";
import { run } from "../../support/child-programs.ts";
import { withCluster } from "../../support/real-cluster.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const APPLICATION = `
${LIBRARIES.map(({ specifier }, index) => `export * as library${index} from "${specifier}";`).join("\n")}
import { KvClient } from "sundial-kv";

const kv = new KvClient({ servers: [process.argv[2]], timeoutMs: 60_000 });
kv.put("a", "b", { ttlMs: 600_000 }).then(() => kv.withLock("jobs", () => console.log("locked"))).finally(() => kv.close());
`;

test("a bundle takes a lock without node_modules, and logs only if DEBUG selects it", () =>
  withCluster({ size: 1 }, async ({ addresses }) => {
    for (const format of ["cjs", "esm"] as const) {
      const outfile = join(scratchDirectory(), format === "cjs" ? "bundle.cjs" : "bundle.mjs");
      await build({
        stdin: { contents: APPLICATION, resolveDir: ROOT },
        tsconfigRaw: {},
        bundle: true,
        platform: "node",
        external: ["koffi"],
        logLevel: "error",
        format,
        outfile,
      });
      for (const DEBUG of ["express:*", "*,-sundial:*", "sundial:*"]) {
        const { stdout, stderr } = await run([process.execPath, outfile, ...addresses], {
          env: { DEBUG, NODE_PATH: "" },
        });
        assert.is(stdout, "locked\n", stderr);
        assert.is(stderr.includes(" sundial:"), DEBUG === "sundial:*", DEBUG);
      }
    }
  }));

test("every library has a CommonJS build with the same exports, and types for TypeScript's node10 resolution", async () => {
  const require = createRequire(join(ROOT, "package.json"));
  const { exports, types, typesVersions } = require("./package.json");
  for (const { specifier, file } of LIBRARIES) {
    const path = specifier.replace(MANIFEST.name, ".");
    const names = Object.keys(await import(join(ROOT, file)));
    assert.equal(Object.keys(require(exports[path].require)).sort(), names.sort(), specifier);
    assert.is(path === "." ? types : typesVersions["*"][path.slice(2)][0], exports[path].types.require);
  }
});

test("require() returns the same classes as import wherever Node.js can require an ES module", async () => {
  const script = `import("sundial-kv").then(({ KvError }) => console.log(KvError === require("sundial-kv").KvError))`;
  const { stdout } = await run([process.execPath, "--eval", script], { cwd: ROOT });
  assert.is(stdout, `${process.features.require_module === true}\n`);
});

test("a system error is recognized across the boundary of a sandbox such as Jest's", () => {
  const refused = `Object.assign(new Error(), { code: "ECONNREFUSED", errno: -111, syscall: "connect" })`;
  assert.is(errnoOf(runInNewContext(`new AggregateError([${refused}])`)), "ECONNREFUSED");
});

test("the package lists man pages for the client and the server", () => {
  const [client, server] = MANIFEST.man.map((path) => readFileSync(join(ROOT, path), "utf8"));
  assert.match(client!, /^\.TH KV_CLIENT 1.*\.SS kv_client put/s);
  assert.match(server!, /^\.TH KV_SERVER 1.*\\-\\-peers.*Exit codes/s);
});

test.run();
