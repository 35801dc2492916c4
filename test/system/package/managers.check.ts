/** The three packages with current package managers, Bun and Deno. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { packClient } from "../../../tools/client-package.ts";
import { packToolkit } from "../../../tools/toolkit-package.ts";
import { start } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { npmInstall, outputOf, packedFile } from "../../support/installed-package.ts";
import { withCluster } from "../../support/real-cluster.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { checkStoreExamples, checkToolkitExample, EMBEDDED_PROGRAM } from "./readme-examples.ts";

const TOOLS = ["npm@12.2.3", "pnpm@12.31.0", "@yarnpkg/cli-dist@4.19.0", "bun@1.5.0", "deno@2.9.6"];

/** The commands of docs/operations/installation.md. */
interface Route {
  /** Installs the packed files, which are given by package name. */
  add(files: Readonly<Record<string, string>>): string[];
  /** The fields that the project's package.json needs. */
  readonly manifest?: object;
  /** Runs a program of an installed package. */
  readonly exec: readonly string[];
  /** Runs a TypeScript file. */
  readonly script: readonly string[];
}

const MANAGERS: Readonly<Record<string, Route>> = {
  npm: {
    add: (files) => ["npm", "install", "--prefer-offline", "--no-audit", ...Object.values(files)],
    exec: ["npx"],
    script: ["node"],
  },
  pnpm: {
    add: (files) => ["pnpm", "add", "--ignore-scripts", ...Object.values(files)],
    exec: ["pnpm", "exec"],
    script: ["node"],
  },
  yarn: {
    add: (files) => ["yarn", "add", ...Object.entries(files).map(([name, file]) => `${name}@${file}`)],
    // Yarn's loader takes a .mts file for CommonJS otherwise.
    manifest: { type: "module" },
    exec: ["yarn"],
    script: ["yarn", "node"],
  },
};

const RUNTIMES: Readonly<Record<string, readonly string[]>> = {
  Bun: ["bun"],
  Deno: ["deno", "run", "--allow-all"],
};

const smallPackages = {
  "sundial-client": packClient(scratchDirectory()),
  "sundial-rpc": packToolkit(scratchDirectory()),
};

const env: Record<string, string> = { NO_COLOR: "1" };

test.before(async () => {
  const tools = scratchDirectory();
  // The packages of these programs put their executables in place with install scripts.
  const allowScripts = { bun: true, deno: true, pnpm: true };
  await npmInstall(TOOLS, tools, { allowScripts });
  const outside = process.env["PATH"]!.split(":").filter((path) => !path.endsWith("node_modules/.bin"));
  env["PATH"] = [join(tools, "node_modules/.bin"), ...outside].join(":");
  env["YARN_NPM_REGISTRY_SERVER"] = (await outputOf(["npm", "config", "get", "registry"])).trim();
});

/** Returns a function that runs a command in the project, with further arguments. */
function commandIn(cwd: string, command: readonly string[]): (...args: string[]) => Promise<string> {
  return (...args) => outputOf([...command, ...args], { cwd, env });
}

async function projectWith(
  { add, manifest }: Route,
  files: Readonly<Record<string, string>>,
): Promise<string> {
  const project = scratchDirectory();
  writeFileSync(join(project, "package.json"), JSON.stringify({ private: true, ...manifest }));
  await commandIn(project, add(files))();
  return project;
}

/** The guardian is a process of its own, which must be able to load the package. */
async function checkGuardian(cwd: string, client: readonly string[]): Promise<void> {
  const pidsFile = join(cwd, "pids");
  const job = ["sh", "-c", "echo $PPID $$ >pids.new && mv pids.new pids && exec sleep 600"];
  start([...client, "lock", "locks/a", "--", ...job], { cwd, env });
  const pids = await eventually("the job starts", () => readFileSync(pidsFile, "utf8"));
  const [clientPid, jobPid] = pids.split(" ").map(Number);
  process.kill(clientPid!, "SIGKILL");
  await eventually("the job is killed", () => !existsSync(`/proc/${jobPid}/cwd`) || undefined);
}

for (const [manager, route] of Object.entries(MANAGERS)) {
  test(`sundial-kv installs with ${manager}, and its examples, servers and programs work`, async () => {
    const project = await projectWith(route, { "sundial-kv": packedFile() });
    const runScript = commandIn(project, route.script);
    const rpcgen = commandIn(project, [...route.exec, "rpcgen-ts"]);
    await checkToolkitExample(project, "sundial-kv", rpcgen, runScript);
    await checkStoreExamples(project, "sundial-kv", runScript);
    writeFileSync(join(project, "embedded.mts"), EMBEDDED_PROGRAM);
    assert.is(await runScript("embedded.mts"), "b\n");
    await withCluster({ size: 1 }, async ({ addresses }) => {
      const client = [...route.exec, "kv_client", `--server=${addresses[0]}`];
      const runClient = commandIn(project, client);
      await runClient("export", "keys.jsonl");
      await runClient("cert", "ca");
      await checkGuardian(project, client);
    });
  });

  test(`sundial-client and sundial-rpc install with ${manager}, and their examples work`, async () => {
    const project = await projectWith(route, smallPackages);
    const runScript = commandIn(project, route.script);
    const rpcgen = commandIn(project, [...route.exec, "rpcgen-ts"]);
    await checkToolkitExample(project, "sundial-rpc", rpcgen, runScript);
    await checkStoreExamples(project, "sundial-client", runScript);
  });
}

const UDP_PROGRAM = `
  import { RpcServer, RpcUdpClient } from "sundial-rpc/oncrpc";
  import { CalcV1Client, calcV1Service } from "./calc.mts";
  const server = new RpcServer({ services: [calcV1Service({ add: ({ left, right }) => left + right })] });
  const rpc = new RpcUdpClient(await server.listenUdp());
  console.log(await new CalcV1Client(rpc).add({ left: 40, right: 2 }));
  rpc.close();
  await server.close();
`;

for (const [runtime, command] of Object.entries(RUNTIMES)) {
  test(`the examples of sundial-client and sundial-rpc run on ${runtime}, and so does UDP`, async () => {
    const project = await npmInstall(Object.values(smallPackages));
    const runScript = commandIn(project, command);
    const rpcgen = commandIn(project, [...command, "node_modules/sundial-rpc/bin/rpcgen-ts"]);
    await checkToolkitExample(project, "sundial-rpc", rpcgen, runScript);
    await checkStoreExamples(project, "sundial-client", runScript);
    writeFileSync(join(project, "udp.mts"), UDP_PROGRAM);
    assert.is(await commandIn(project, ["sh", "-c", '"$@" 2>&1', "sh", ...command])("udp.mts"), "42\n");
  });
}

test.run();
