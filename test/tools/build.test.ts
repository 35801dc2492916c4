/** A clone notices that its build is missing or old, without npm's hooks. */
import { appendFileSync, cpSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT, run } from "../support/child-programs.ts";
import { scratchDirectory } from "../support/scratch-directory.ts";

/** Stands in for the compiler, and writes programs that print the source. */
const BUILD = `#!/bin/sh
mkdir -p dist/cli/kv-client
echo "console.log('$(cat src/text)')" >dist/cli/npm-start.js
echo "export const runClient = () => 0" >dist/cli/kv-client/program.js
`;

function newClone(hasTools: boolean) {
  const cwd = scratchDirectory();
  for (const path of ["bin", "tools/build", "kv_client"])
    cpSync(join(ROOT, path), join(cwd, path), { recursive: true });
  const write = (path: string, text: string) => {
    mkdirSync(join(cwd, path, ".."), { recursive: true });
    writeFileSync(join(cwd, path), text, { mode: 0o755 });
  };
  write("package.json", '{ "type": "module", "dependencies": {} }');
  write("src/text", "first");
  write("node_modules/.bin/tsc", BUILD);
  write("node_modules/.bin/tsx", "#!/bin/sh\n");
  if (hasTools) for (const tool of ["tsx", "typescript"]) write(`node_modules/${tool}/package.json`, "{}");
  const env = { PATH: `${cwd}/node_modules/.bin:${process.env["PATH"]}` };
  return { cwd, write, start: () => run([process.execPath, "bin/npm-start.mjs"], { cwd, env }) };
}

test("npm start builds a new clone and a changed one, and leaves a current build alone", async () => {
  const { write, start } = newClone(true);
  assert.match((await start()).stdout, /^building .*\nfirst\n$/);
  assert.is((await start()).stdout, "first\n");
  write("src/text", "second");
  assert.match((await start()).stdout, /^building .*\nsecond\n$/);
});

test("without the tools, npm start gives advice, and runs an old build with a warning", async () => {
  const built = newClone(true);
  await built.start();
  const { cwd, write, start } = newClone(false);
  assert.match((await start()).stderr, /^Sundial's build tools are not installed; [^\n]*\n$/);
  cpSync(join(built.cwd, "dist"), join(cwd, "dist"), { recursive: true });
  assert.is((await start()).stderr, "");
  write("src/text", "second");
  const { stdout, stderr } = await start();
  assert.is(stdout, "first\n");
  assert.match(stderr, 'out of date; run "npm ci --include=dev"');
});

test("a link to the root's launcher works, and the launcher notices a new release", async () => {
  const { cwd, start } = newClone(true);
  const link = join(scratchDirectory(), "link");
  symlinkSync(join(cwd, "kv_client"), link);
  const complaint = async () => (await run([link, "--version"])).stderr;
  assert.match(await complaint(), 'not built; run "npm run build"');
  await start();
  assert.is(await complaint(), "");
  appendFileSync(join(cwd, "package.json"), "\n");
  assert.match(await complaint(), 'out of date; run "npm run build"');
});

test.run();
