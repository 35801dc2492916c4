/** A cluster that was named is used, or the command fails. */

import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { GlobalOptions } from "../../../src/cli/kv-client/command-context.ts";
import { jobVariables as variablesForJob } from "../../../src/cli/kv-client/job/job-cluster.ts";
import { withEnvironment } from "../../support/environment.ts";
import { freePorts } from "../../support/free-ports.ts";
import { withLocalServer } from "../../support/local-server.ts";
import { runKvClient } from "../../support/run-kv-client.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

/** Runs a test with the contexts prod, which is current, and staging. In each, the key `name` holds its name. */
function withContexts(use: (prod: string, staging: string) => Promise<void>): Promise<void> {
  return withLocalServer((prod) =>
    withLocalServer(async (staging) => {
      await prod.kv.put("name", "prod");
      await staging.kv.put("name", "staging");
      const file = join(scratchDirectory(), "config.json");
      const contexts = { prod: { server: prod.addresses }, staging: { server: staging.addresses } };
      writeFileSync(file, JSON.stringify({ current: "prod", contexts }));
      await withEnvironment({ SUNDIAL_CONFIG: file, SUNDIAL_SERVERS: "" }, () =>
        use(prod.addresses[0]!, staging.addresses[0]!),
      );
    }),
  );
}

function run(line: string, variables: Record<string, string> = {}, stdin = "") {
  return withEnvironment(variables, () =>
    runKvClient({ addresses: [] }, line.split(" "), { isAlone: true, stdin }),
  );
}

function jobVariables(options: Partial<GlobalOptions>): Record<string, string> {
  const variables = Object.entries(variablesForJob(options as GlobalOptions));
  return Object.fromEntries(variables.map(([name, value]) => [name, value ?? ""]));
}

test("SUNDIAL_CONTEXT overrides the current context, yields to options, and must agree with SUNDIAL_SERVERS", () =>
  withContexts(async (prod, staging) => {
    const variables = { SUNDIAL_CONTEXT: "staging" };
    assert.is((await run("get name", variables)).stdout, "staging\n");
    assert.is((await run("get name --context=prod", variables)).stdout, "prod\n");
    assert.is((await run(`get name --server=${prod}`, variables)).stdout, "prod\n");
    assert.is((await run("get name", { ...variables, SUNDIAL_SERVERS: staging })).stdout, "staging\n");
    assert.is((await run("get name", { ...variables, SUNDIAL_SERVERS: prod })).exitCode, 2);
    assert.is((await run("get name", { SUNDIAL_CONTEXT: "stagign" })).exitCode, 2);
  }));

test("a missing SUNDIAL_CONFIG file fails only the commands that would fall back to the default servers", () =>
  withContexts(async (prod) => {
    const variables = { SUNDIAL_CONFIG: join(scratchDirectory(), "missing.json") };
    const transport = (): never => assert.unreachable("no server may be called") as never;
    for (const args of [["get", "name"], ["shell"]]) {
      const { exitCode, stderr } = await withEnvironment(variables, () =>
        runKvClient({ addresses: [], transport }, args, { isAlone: true, stdin: "get name" }),
      );
      assert.is(exitCode, 2);
      assert.match(stderr, variables.SUNDIAL_CONFIG);
    }
    assert.is((await run("shell", variables, `get name --server=${prod}`)).stdout, "prod\n");
    assert.is((await run("completion bash", variables)).exitCode, 0);
  }));

test("context use and context set apply to the following lines of a shell", () =>
  withContexts(async (prod) => {
    const script = `get name\ncontext use staging\nget name\ncontext set staging --server=${prod}\nget name`;
    assert.is(
      (await run("shell", { SUNDIAL_SERVERS: prod }, script)).stdout,
      "prod\nOK\nstaging\nOK\nprod\n",
    );
  }));

const JOB_COMMANDS = ["lock l", "elect e me", "put p 1 --ttl=1h", "watch name --from=1"];

/** Returns the three cluster variables as the job saw them, and the warnings of its `kv_client`. */
async function seenByJob(line: string, variables: Record<string, string> = {}) {
  const script = join(scratchDirectory(), "job");
  writeFileSync(script, 'printf %s "$SUNDIAL_SERVERS|$SUNDIAL_CERTS|$SUNDIAL_CONTEXT" > "$0.out"; exit 1');
  const { stderr } = await run(`${line} -- sh ${script}`, variables);
  return { seen: readFileSync(`${script}.out`, "utf8"), warning: stderr.match(/warning.*/g)?.join() ?? "" };
}

test("every kind of job receives the cluster of its kv_client, even if the current context differs", () =>
  withContexts(async (prod, staging) => {
    assert.equal(await seenByJob("lock l"), { seen: `${prod}||`, warning: "" });
    for (const command of JOB_COMMANDS) {
      assert.equal(await seenByJob(`--context=staging ${command}`), { seen: `${staging}||`, warning: "" });
    }
  }));

test("nothing is written and no job starts if exported variables name another cluster", () =>
  withContexts(async (prod, staging) => {
    const mark = join(scratchDirectory(), "started");
    const revision = async () => (await run("--context=staging range -o json")).stdout;
    const before = await revision();
    for (const [variables, named] of [
      [{ SUNDIAL_SERVERS: prod }, [staging, `SUNDIAL_SERVERS=${prod}`]],
      [{ SUNDIAL_CONTEXT: "prod" }, [staging, `SUNDIAL_CONTEXT=prod (${prod})`]],
    ] as const)
      for (const command of [...JOB_COMMANDS, "run --env=app/", "watch --prefix=app/ --format=json"]) {
        const { exitCode, stderr } = await run(`--context=staging ${command} -- touch ${mark}`, variables);
        assert.is(exitCode, 2, command);
        for (const text of named) assert.match(stderr, text);
      }
    assert.not.ok(existsSync(mark));
    assert.is(await revision(), before);
  }));

test("exported variables for the same cluster are kept without a warning", () =>
  withContexts(async (_, staging) => {
    const list = `${staging},localhost:1`;
    assert.equal(await seenByJob(`--server=${staging} lock l`, { SUNDIAL_SERVERS: list }), {
      seen: `${list}||`,
      warning: "",
    });
    assert.equal(await seenByJob("lock l", { SUNDIAL_CONTEXT: "staging" }), {
      seen: `${staging}||staging`,
      warning: "",
    });
  }));

test("a job starts if another name leads to the same cluster, but not if it leads nowhere", () =>
  withContexts(async (_, staging) => {
    const alias = staging.replace("127.0.0.1", "[::ffff:127.0.0.1]");
    for (const command of JOB_COMMANDS) {
      const { seen } = await seenByJob(`--server=${staging} ${command}`, { SUNDIAL_SERVERS: alias });
      assert.is(seen, `${alias}||`);
    }
    const [unusedPort] = await freePorts(1);
    for (const servers of [`127.0.0.1:${unusedPort}`, "unix:relay.sock"]) {
      const line = `--server=${staging} --timeout=1s lock l -- true`;
      assert.match((await run(line, { SUNDIAL_SERVERS: servers })).stderr, "was not started");
    }
  }));

test("a nested job replaces what the outer job passed on, and never gets the certificates of another cluster", () =>
  withContexts(async (prod, staging) => {
    for (const exported of ["", "admin-certs"]) {
      const outer = await withEnvironment({ SUNDIAL_CERTS: exported }, async () =>
        jobVariables({ server: [prod], certs: "prod-certs" }),
      );
      assert.equal(await seenByJob(`--server=${staging} lock l`, outer), {
        seen: `${staging}||`,
        warning: "",
      });
    }
  }));

test("an exported SUNDIAL_CONTEXT does not keep a job from changing its HOME or naming other servers", () =>
  withContexts(async (prod, staging) => {
    const exported = { SUNDIAL_CONTEXT: "staging" };
    const passed = await withEnvironment(exported, async () => jobVariables({ server: [staging] }));
    const job = { ...exported, ...passed };
    const otherUser = { SUNDIAL_CONFIG: "", XDG_CONFIG_HOME: "", HOME: scratchDirectory() };
    assert.is((await run("get name", { ...job, ...otherUser })).stdout, "staging\n");
    assert.is((await run("get name", { ...job, SUNDIAL_SERVERS: prod })).stdout, "prod\n");
    assert.is((await run("get name", { ...job, SUNDIAL_SERVERS: "" })).stdout, "staging\n");
    assert.is(
      (await run("get name", { ...job, SUNDIAL_SERVERS: prod, SUNDIAL_CONTEXT: "" })).stdout,
      "prod\n",
    );
  }));

test("a job gets the certificates of its command in place of exported ones, and can replace them", () =>
  withContexts(async (_, staging) => {
    const exported = { SUNDIAL_CONTEXT: "staging", SUNDIAL_CERTS: "./bob/" };
    const passed = await withEnvironment(exported, async () => {
      assert.is(jobVariables({ server: [staging], certs: "alice" })["SUNDIAL_CERTS"], resolve("alice"));
      return jobVariables({ server: [staging], certs: "bob" });
    });
    assert.is((await seenByJob("--context=staging lock l", { SUNDIAL_CERTS: "bob" })).seen, `${staging}||`);
    const job = { ...exported, ...passed };
    assert.match((await run("get name", job)).stderr, resolve("bob"));
    assert.match((await run("get name", { ...job, SUNDIAL_CERTS: "carol" })).stderr, "carol");
  }));

test("a job gets the certificates if SUNDIAL_SERVERS spells the same server differently", async () => {
  for (const [server, certs] of [
    ["127.0.0.1:1", resolve("alice")],
    ["[::1]:1", resolve("alice")],
    ["LocalHost:1", resolve("alice")],
  ] as const) {
    const job = await withEnvironment({ SUNDIAL_SERVERS: server }, async () =>
      jobVariables({ server: ["localhost:1"], certs: "alice" }),
    );
    assert.equal([job["SUNDIAL_SERVERS"], job["SUNDIAL_CERTS"]], [server, certs]);
  }
});

test("a relative SUNDIAL_CERTS still applies after the job has changed its directory", () =>
  withContexts(async (prod) => {
    const job = await withEnvironment({ SUNDIAL_CERTS: "own" }, async () =>
      jobVariables({ server: [prod], certs: "own" }),
    );
    const outside = process.cwd();
    process.chdir(scratchDirectory());
    const { stderr } = await run("get name", job).finally(() => process.chdir(outside));
    assert.match(stderr, join(outside, "own"));
  }));

test("a job can name another cluster, which is called without the job's certificates", () =>
  withContexts(async (prod, staging) => {
    const job = jobVariables({ server: [staging], certs: "staging-certs" });
    assert.match((await run("get name", job)).stderr, resolve("staging-certs"));
    assert.is((await run(`get name --server=${prod}`, job)).stdout, "prod\n");
    assert.is((await run("get name", { ...job, SUNDIAL_SERVERS: prod })).stdout, "prod\n");
    assert.is((await run("get name", { ...job, SUNDIAL_CONTEXT: "prod" })).stdout, "prod\n");
    assert.is((await run("context use prod", job)).exitCode, 2);
  }));

test("a contexts file that a job selects is used, and one that comes with another HOME is ambiguous", () =>
  withContexts(async (prod, staging) => {
    const home = scratchDirectory();
    const file = join(home, ".config/sundial/config.json");
    const job = { ...jobVariables({ server: [prod] }), SUNDIAL_CONFIG: "", XDG_CONFIG_HOME: "", HOME: home };
    assert.is((await run("get name", job)).stdout, "prod\n");
    mkdirSync(join(home, ".config/sundial"), { recursive: true });
    writeFileSync(file, JSON.stringify({ contexts: { own: { server: [staging] } } }));
    assert.is((await run("context use own", { ...job, SUNDIAL_CONFIG: file })).exitCode, 0);
    assert.is((await run("get name", { ...job, SUNDIAL_CONFIG: file })).stdout, "staging\n");
    assert.is(
      (await run("get name", { ...job, XDG_CONFIG_HOME: join(home, ".config") })).stdout,
      "staging\n",
    );
    assert.is((await run("get name", job)).exitCode, 2);
    const pinned = await withEnvironment({ SUNDIAL_SERVERS: prod }, async () =>
      jobVariables({ server: [prod] }),
    );
    assert.is((await run("get name", { ...pinned, SUNDIAL_CONFIG: file })).stdout, "prod\n");
  }));

test("a job keeps the output format of the current context", () =>
  withContexts(async (prod) => {
    const { stdout } = await run("get name", jobVariables({ server: [prod], contextOutput: "json" }));
    assert.is(JSON.parse(stdout).value, "prod");
  }));

test("concurrent changes to the contexts file are all kept", () =>
  withEnvironment({ SUNDIAL_CONFIG: join(scratchDirectory(), "config.json") }, async () => {
    const names = ["a", "b", "c"];
    await Promise.all(names.map((name) => run(`context set ${name} --server=localhost:1`)));
    const { contexts } = JSON.parse((await run("context list -o json")).stdout);
    assert.equal(Object.keys(contexts).sort(), names);
  }));

test.run();
