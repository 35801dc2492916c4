/** When a clone is built, and what an unbuilt clone prints. Two short scripts stand in for the compiler and the bundler. */
import { appendFileSync, cpSync, existsSync, mkdirSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MANIFEST } from "../../../tools/manifest.ts";
import { type Outcome, ROOT, run } from "../../support/child-programs.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const ADVICE = /^[^\n]*; run "npm ci --include=dev" in the clone\n$/;
const PREPARE = [process.execPath, "tools/prepare.mjs"];
const BUILD = [process.execPath, "tools/build/main.mjs"];
const IF_NEEDED = [...BUILD, "--if-needed"];

class Clone {
  readonly root: string = scratchDirectory();

  constructor() {
    for (const path of ["package.json", "bin", "tools/build", "tools/prepare.mjs"])
      cpSync(join(ROOT, path), join(this.root, path), { recursive: true });
    this.write("src/a.ts", "");
  }

  static async built(): Promise<Clone> {
    const clone = new Clone();
    for (const name of ["tsx", "typescript", "commander"])
      clone.write(`node_modules/${name}/package.json`, "{}");
    clone.write("node_modules/.bin/tsc", "#!/bin/sh\nmkdir -p dist man; touch compiled dist/a.js man/a.1");
    clone.setBundler("true");
    assert.ok(await clone.isBuiltBy(BUILD));
    return clone;
  }

  write(path: string, text: string): void {
    mkdirSync(dirname(join(this.root, path)), { recursive: true });
    writeFileSync(join(this.root, path), text, { mode: 0o755 });
  }

  remove(path: string): void {
    rmSync(join(this.root, path), { recursive: true, force: true });
  }

  setBundler(command: string): void {
    this.write("node_modules/.bin/tsx", `#!/bin/sh\n${command}`);
  }

  run(command: readonly string[]): Promise<Outcome> {
    const PATH = `${this.root}/node_modules/.bin:${process.env["PATH"]}`;
    return run(command, { cwd: this.root, env: { PATH } });
  }

  async isBuiltBy(command: readonly string[]): Promise<boolean> {
    this.remove("compiled");
    const { code, stderr } = await this.run(command);
    assert.is(code, 0, stderr);
    return existsSync(join(this.root, "compiled"));
  }
}

test("a current build is kept, whatever the files' times, and even without the build tools", async () => {
  const clone = await Clone.built();
  clone.write("src/a.ts", "");
  clone.write("src/.a.ts.swp", "");
  clone.remove("node_modules/typescript");
  assert.not.ok(await clone.isBuiltBy(PREPARE));
  assert.not.ok(await clone.isBuiltBy(IF_NEEDED));
});

test("a changed, new or deleted input or output causes a build", async () => {
  const clone = await Clone.built();
  for (const path of ["src/a.ts", "tools/new.ts", "node_modules/commander/package.json", "dist/a.js"]) {
    appendFileSync(join(clone.root, path), "\n");
    assert.ok(await clone.isBuiltBy(IF_NEEDED), path);
  }
  for (const path of ["src/a.ts", "man"]) {
    clone.remove(path);
    assert.ok(await clone.isBuiltBy(PREPARE), path);
  }
});

test("a build is repeated if it was killed, or if a source changed while it ran", async () => {
  const clone = await Clone.built();
  clone.setBundler("kill -9 $$");
  assert.is.not((await clone.run(BUILD)).code, 0);
  clone.setBundler("echo edited > src/a.ts");
  assert.ok(await clone.isBuiltBy(IF_NEEDED));
  assert.ok(await clone.isBuiltBy(IF_NEEDED));
  assert.not.ok(await clone.isBuiltBy(IF_NEEDED));
});

test("in an unbuilt clone, every program and script prints one line of advice", async () => {
  const clone = new Clone();
  const programs = Object.values(MANIFEST.bin).map((path) => [process.execPath, path]);
  const scripts = ["start", "test", "prepare"].map((name) => ["npm", "run", "--silent", name]);
  for (const command of [...programs, ...scripts]) {
    const { code, stderr } = await clone.run(command);
    assert.match(stderr, ADVICE, `${command.join(" ")}: ${stderr}`);
    assert.is(code, 1);
  }
});

test("the advice hides no error of a built clone or an installed package", async () => {
  const installed = new Clone();
  installed.remove("src");
  for (const clone of [await Clone.built(), installed]) {
    clone.write("dist/cli/kv-client/program.js", 'throw new Error("a real fault");');
    assert.match((await clone.run([process.execPath, "bin/kv_client"])).stderr, "Error: a real fault");
  }
});

test.run();
