/** A program that loads a library on a Node.js below `engines` learns the reason at once. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { LIBRARIES, MANIFEST } from "../../../tools/manifest.ts";
import { ROOT, run } from "../../support/child-programs.ts";

const required = MANIFEST.engines.node.replace(">=", "");
const [major, minor] = required.split(".").map(Number) as [number, number];

function load(file: string, version: string) {
  const pretend = `Object.defineProperty(process.versions, "node", { value: "${version}" });`;
  return run([process.execPath, "--eval", `${pretend} require(${JSON.stringify(join(ROOT, file))});`]);
}

test("each library names the Node.js that it needs, except the codec, which needs none", async () => {
  for (const { specifier, file } of LIBRARIES) {
    const { code, stderr } = await load(file, `${major}.${minor - 1}.9`);
    if (specifier === "sundial-kv/xdr") assert.is(code, 0, stderr);
    else assert.match(stderr, `Error: Sundial needs Node.js ${required} or later`, specifier);
  }
});

test("the required and all later versions are accepted", async () => {
  for (const version of [`${required}.0`, `${major + 1}.0.0`])
    assert.is((await load("dist/kv/index.js", version)).code, 0, version);
});

test("the build has no `using`, which an old Node.js would reject before it ran that check", () => {
  const dist = join(ROOT, "dist");
  const modules = readdirSync(dist, { recursive: true, encoding: "utf8" }).filter((file) =>
    file.endsWith(".js"),
  );
  assert.ok(modules.length > 100);
  const declaration = /^\s*(await )?using \w+ =/m;
  assert.equal(
    modules.filter((file) => declaration.test(readFileSync(join(dist, file), "utf8"))),
    [],
  );
});

test.run();
