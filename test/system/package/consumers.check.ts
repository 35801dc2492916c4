/** The installed package under other projects' tools. They are installed here to keep `npm ci` fast. */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { LIBRARIES } from "../../../tools/manifest.ts";
import { installedProject, outputOf, packedFile } from "../../support/installed-package.ts";

const cwd = await installedProject([
  "@arethetypeswrong/cli@0.18.5",
  "@types/node@20.19.43",
  "esbuild@0.28.2",
  "jest@30.5.2",
  "publint@0.3.25",
  "typescript@5.9.3",
]);

function tool(name: string, ...args: string[]): Promise<string> {
  return outputOf([join(cwd, "node_modules/.bin", name), ...args], { cwd });
}

const APPLICATION = `
${LIBRARIES.map(({ specifier }, index) => `export * as library${index} from "${specifier}";`).join("\n")}
import type { KvClient } from "sundial-kv";
import type { RpcClientOptions } from "sundial-kv/oncrpc";
import { startCluster } from "sundial-kv/server";

async function main(signal?: AbortSignal): Promise<void> {
  const cluster = await startCluster({ size: 1 });
  const kv: KvClient = cluster.client();
  await kv.withLock("jobs", () => kv.put("a", "b", { signal }));
  console.log(String((await kv.get("a"))?.value));
  await cluster.close();
}

export const forward = (timeoutMs?: number): RpcClientOptions => ({ timeoutMs });

// @ts-expect-error The types must not have been replaced by any.
export const wrong: KvClient = 1;
void main();
`;
writeFileSync(join(cwd, "application.ts"), APPLICATION);

const JEST_TEST = `
const { KvClient } = require("sundial-kv");
const { startCluster } = require("sundial-kv/server");

test.each(${JSON.stringify(LIBRARIES.map(({ specifier }) => specifier))})("%s loads", (specifier) => {
  expect(Object.keys(require(specifier))).not.toHaveLength(0);
});

test("a client survives the loss of the leader", async () => {
  const cluster = await startCluster({ size: 3 });
  try {
    const kv = cluster.client();
    expect(kv).toBeInstanceOf(KvClient);
    await kv.withLock("jobs", () => kv.put("a", Buffer.from("b"), { ttlMs: 600_000 }));
    await (await cluster.leader()).kill();
    expect((await kv.get("a")).value).toEqual(Buffer.from("b"));
    await kv.snapshot();
  } finally {
    await cluster.close();
  }
}, 120_000);
`;

test("publint finds no errors or warnings", async () => {
  await tool("publint", "--strict", packedFile());
});

test("@arethetypeswrong/cli finds no problems in any resolution mode", async () => {
  await tool("attw", "--no-definitely-typed", packedFile());
});

test("the libraries work under Jest with its default settings", async () => {
  writeFileSync(join(cwd, "application.test.js"), JEST_TEST);
  await tool("jest");
});

for (const module of ["commonjs", "node16"]) {
  test(`a CommonJS project compiles with TypeScript 5 and --module ${module}, and runs`, async () => {
    const flags = ["--strict", "--exactOptionalPropertyTypes", "--target", "es2022", "--types", "node"];
    await tool("tsc", ...flags, "--module", module, "--outDir", module, "application.ts");
    assert.is(await outputOf([process.execPath, `${module}/application.js`], { cwd }), "b\n");
  });
}

for (const [format, file] of Object.entries({ cjs: "bundle.cjs", esm: "bundle.mjs" })) {
  test(`an esbuild bundle in ${format} format starts a server`, async () => {
    await tool(
      "esbuild",
      "application.ts",
      "--bundle",
      "--platform=node",
      `--format=${format}`,
      `--outfile=${file}`,
    );
    assert.is(await outputOf([process.execPath, file], { cwd }), "b\n");
  });
}

test.run();
