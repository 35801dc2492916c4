/** Modules that are generated from several `.x` files run under plain Node.js, after `tsc`, and in a bundle. */
import { mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT } from "../../support/child-programs.ts";
import { succeed } from "../../support/languages.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const TOOLS = join(ROOT, "node_modules", ".bin");
const ENCODED = "00000001000000020000000300000004\n";

/** Returns a project whose `main.ts` imports the generated code with `extension`. */
async function newProject(extension: string, ...flags: string[]): Promise<string> {
  const cwd = scratchDirectory();
  mkdirSync(join(cwd, "node_modules"));
  symlinkSync(ROOT, join(cwd, "node_modules", "sundial-kv"));
  writeFileSync(join(cwd, "package.json"), '{ "type": "module" }');
  writeFileSync(join(cwd, "types.x"), "struct point { int x; int y; };");
  writeFileSync(join(cwd, "shapes.x"), "struct line { point from; point to; };");
  writeFileSync(
    join(cwd, "main.ts"),
    `import { encodeXdr } from "sundial-kv/xdr";
    import { lineCodec } from "./gen/shapes.${extension}";
    console.log(Buffer.from(encodeXdr(lineCodec, { from: { x: 1, y: 2 }, to: { x: 3, y: 4 } })).toString("hex"));`,
  );
  const rpcgen = [process.execPath, join(ROOT, "bin", "rpcgen-ts")];
  await succeed([...rpcgen, "types.x", "shapes.x", "--out-dir", "gen", ...flags], { cwd });
  return cwd;
}

function node(cwd: string, file: string): Promise<string> {
  return succeed([process.execPath, file], { cwd });
}

async function runCompiled(cwd: string, ...flags: string[]): Promise<string> {
  const types = ["--types", "node", "--typeRoots", join(ROOT, "node_modules", "@types"), "--skipLibCheck"];
  const options = ["--strict", "--module", "nodenext", "--outDir", "out", "--singleThreaded", ...types];
  await succeed([join(TOOLS, "tsc"), ...options, ...flags, "main.ts"], { cwd });
  return node(cwd, "out/main.js");
}

test("with default flags, node runs the modules", async () => {
  assert.is(await node(await newProject("ts"), "main.ts"), ENCODED);
});

test("with default flags, tsc compiles them if it rewrites extensions", async () => {
  assert.is(await runCompiled(await newProject("ts"), "--rewriteRelativeImportExtensions"), ENCODED);
});

test("with --import-extension js, tsc compiles them without that option", async () => {
  assert.is(await runCompiled(await newProject("js", "--import-extension", "js")), ENCODED);
});

test("with default flags, esbuild bundles them", async () => {
  const cwd = await newProject("ts");
  const options = ["--bundle", "--platform=node", "--format=esm", "--outfile=bundle.js"];
  await succeed([join(TOOLS, "esbuild"), ...options, "main.ts"], { cwd });
  assert.is(await node(cwd, "bundle.js"), ENCODED);
});

test.run();
