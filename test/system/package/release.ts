/** A step of `npm run release`: installs the files in `release/` outside the checkout, and uses them. */
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { pathToFileURL } from "node:url";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { MANIFEST, ROOT } from "../../../tools/manifest.ts";
import { goModuleVersion } from "../../../tools/release/version.ts";
import { npmInstall, outputOf } from "../../support/installed-package.ts";
import { withCluster } from "../../support/real-cluster.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { checkStoreExamples, checkToolkitExample } from "./readme-examples.ts";
import { checkThreeServers } from "./three-servers.ts";

const RELEASE = join(ROOT, "release");
const { version } = MANIFEST;

async function installedPackage(name: string) {
  const cwd = await npmInstall([join(RELEASE, `${name}-${version}.tgz`)]);
  const bin = join(cwd, "node_modules/.bin");
  const run = (program: string, ...args: string[]) => outputOf([join(bin, program), ...args], { cwd });
  const runScript = (file: string) => outputOf([process.execPath, file], { cwd });
  return {
    bin,
    run,
    checkStore: () => checkStoreExamples(cwd, name, runScript),
    checkToolkit: () => checkToolkitExample(cwd, name, (...args) => run("rpcgen-ts", ...args), runScript),
  };
}

/** Saves the first program of a guide as `file`, and returns the output of `run` while a server is running. */
async function outputOfFirstProgram(
  guide: string,
  file: string,
  run: (env: Record<string, string>) => Promise<string>,
): Promise<string> {
  const [, program] = /^```\w+\n(.*?)^```/ms.exec(readFileSync(join(ROOT, "docs/guides", guide), "utf8"))!;
  let output = "";
  await withCluster({ size: 1 }, async ({ addresses }) => {
    writeFileSync(file, program!);
    output = await run({ SUNDIAL_SERVERS: addresses.join() });
  });
  return output;
}

/** Offers the committed Go client at a version, and returns the value for GOPROXY. */
async function goProxyFor(module: string, version: string): Promise<string> {
  const proxy = scratchDirectory();
  const versions = join(proxy, module, "@v");
  mkdirSync(versions, { recursive: true });
  writeFileSync(join(versions, "list"), `v${version}\n`);
  writeFileSync(join(versions, `v${version}.info`), JSON.stringify({ Version: `v${version}` }));
  writeFileSync(join(versions, `v${version}.mod`), readFileSync(join(ROOT, "clients/go/go.mod")));
  const options = [`--prefix=${module}@v${version}/`, `--output=${join(versions, `v${version}.zip`)}`];
  await outputOf(["git", "archive", ...options, "HEAD:clients/go"], { cwd: ROOT });
  return pathToFileURL(proxy).href;
}

test("every file has a checksum that matches", async () => {
  const lines = (await outputOf(["sha256sum", "--check", "SHA256SUMS"], { cwd: RELEASE })).trim().split("\n");
  const files = readdirSync(RELEASE).filter((name) => name !== "SHA256SUMS");
  assert.equal(lines.sort(), files.map((name) => `${name}: OK`).sort());
});

test("the list of bundled dependencies has Node.js and every direct dependency, with their licences", () => {
  const list = readFileSync(join(RELEASE, "DEPENDENCIES.txt"), "utf8");
  const { dependencies } = JSON.parse(readFileSync(join(ROOT, "package.json"), "utf8"));
  for (const [name, pinned] of Object.entries({ "Node.js": process.versions.node, ...dependencies }))
    assert.match(list, new RegExp(`^${name}\t${pinned}\t[A-Z]`, "m"));
});

test("sundial-kv reports the version, and runs three servers and the README's examples", async () => {
  const { bin, run, checkStore, checkToolkit } = await installedPackage("sundial-kv");
  assert.is(await run("kv_server", "--version"), `sundial ${version}\n`);
  await checkThreeServers(bin);
  await checkStore();
  await checkToolkit();
});

test("sundial-client runs the README's examples", async () => {
  await (await installedPackage("sundial-client")).checkStore();
});

test("sundial-rpc runs the README's example", async () => {
  await (await installedPackage("sundial-rpc")).checkToolkit();
});

test("the wheel runs the first program of the Python guide", async () => {
  const cwd = scratchDirectory();
  const wheel = join(RELEASE, `sundial_kv-${version}-py3-none-any.whl`);
  await outputOf(["python3", "-m", "pip", "install", "--no-index", "--target", cwd, wheel]);
  const run = (env: Record<string, string>) =>
    outputOf(["python3", "-I", "-S", "-c", "import sys; sys.path.append('.'); import hello"], { cwd, env });
  assert.is(await outputOfFirstProgram("python.md", join(cwd, "hello.py"), run), "Hello from Python\n");
});

test("Go accepts the module at its own version, under the path that programs already import", async () => {
  const module = "sundial.example/kv";
  const cwd = scratchDirectory();
  const goVersion = goModuleVersion(ROOT);
  const GOPROXY = await goProxyFor(module, goVersion);
  const env = { GOPROXY, GONOSUMDB: module, GOMODCACHE: scratchDirectory(), GOFLAGS: "-modcacherw" };
  const go = (...args: string[]) => outputOf(["go", ...args], { cwd, env });
  await go("mod", "init", "hello");
  await go("get", `${module}@v${goVersion}`);
  const run = (servers: Record<string, string>) =>
    outputOf(["go", "run", "hello.go"], { cwd, env: { ...env, ...servers } });
  assert.is(await outputOfFirstProgram("go.md", join(cwd, "hello.go"), run), "Hello from Go\n");
});

test.run();
