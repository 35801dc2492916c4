// test-limit-ms: 300000
// test-budget-s: 45
/**
 * The Python and Go clients work across versions. The program in each test is the driver that was written for the release,
 * so it also checks that today's libraries keep their interfaces.
 */
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KV_SERVER, ROOT } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { goCommand, lackOfGo, lackOfPython, PYTHON } from "../../support/languages.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { withCluster } from "../../support/real-cluster.ts";
import { Driver } from "../clients/driver.ts";
import { BASELINE } from "./release.ts";

const DRIVERS = join(BASELINE.kept, "drivers");

interface Language {
  readonly name: string;
  readonly lack: string | undefined;
  /** Returns the command that runs the release's driver with the client library of the package in `root`. */
  readonly build: (root: string) => Promise<string[]>;
}

function python(name: string, style: "blocking" | "asyncio"): Language {
  return {
    name,
    lack: lackOfPython(),
    build: async (root) => [
      "env",
      `PYTHONPATH=${join(root, "clients", "python")}`,
      PYTHON,
      "-B",
      join(DRIVERS, "driver.py"),
      style,
    ],
  };
}

const GO: Language = {
  name: "Go",
  lack: lackOfGo(),
  build: (root) => goCommand(join(DRIVERS, "driver.go"), join(root, "clients", "go")),
};

const LANGUAGES = [python("Python", "blocking"), python("Python asyncio", "asyncio"), GO];

async function requireRecipes(client: Driver): Promise<void> {
  await client.says("put r/a 1 → #", "stamps r/a → #,?", "log r/ → #,#,?,put:r/a");
  await client.says("cache r/ → -", "cached r/a → 1", "contend count 3 → 3", "lead-add boss count → 4");
  await client.says("register web/1 me 600000 → -", "registered → true", "deregister → -", "get web/1 → -");
  await requireSharedRegistration(client);
  await client.says("namespace r/ → -", "get a → 1");
}

/** Without `shared`, the second registration would be refused. */
async function requireSharedRegistration(client: Driver): Promise<void> {
  await client.says("wait-for-cluster → -", "cache r/ → -", "cached r/a → 1", "shared → -");
  await client.says("register web/2 us 600000 → -", "register web/2 us 600000 → -", "get web/2 → us");
}

async function requireLimitAndHook(client: Driver): Promise<void> {
  await client.says("report-calls → -", "put hooked v → #");
  assert.match(await client.ask("calls"), /\bput,OK,/);
  await client.says("lock-with-limit pool 2 → #", "lock-with-limit pool 2 → #", "held → true");
  await client.says("stopping → false", "lock-with-limit pool 2 no-wait → error CONFLICT");
}

/** Expects that both places of the lock are taken. */
async function requireLockWaits(client: Driver): Promise<void> {
  await client.says("report-calls-and-lock-waits → -", "start lock pool 600000 me → -");
  await eventually("the wait is reported", async () => (await client.ask("waits-begun")) === "1");
  await client.says("cancel → -", "result → error ABORTED");
}

async function requireWorking(command: readonly string[], executable: string): Promise<void> {
  await withCluster({ size: 1, executable }, async (cluster) => {
    const client = new Driver(command, cluster.addresses, { tryTimeoutMs: 60_000 });
    const nextBatch = async (): Promise<string> => (await client.ask("next")).replace(/@\S+/g, "");
    try {
      await client.says("get a → -", "put a one 0 → 1", "put a two 0 → error CONFLICT", "put a two 1 → 2");
      await client.says("get a 1 → one", "get a 99 → error FUTURE_REVISION", "add a → error INVALID");
      await client.says("reserve seat Ann → reserved", "reserve seat Bob → Ann", "watch s/ → -");
      assert.is(await nextBatch(), "ready");
      await client.says("add s/0/n → 1", "expiring s/1 600000 → #");
      assert.is(await nextBatch(), "changes put,s/0/n,1");
      await client.says("scan s/ 9 → s/0/n=1 s/1=", "levels s/ → s/0/ s/1", "clear s/ → 2");
      await client.says("lease 600000 → -", "leased l/1 → #", "leased l/1 0 → error CONFLICT");
      await client.says("end → -", "count l/ → 0", "leased l/1 → error GONE");
      await client.says("lock jobs 600000 Ann → #", "observe jobs → -", "holder → Ann", "fenced f → #");
      await client.says("release → -", "held → false", "delete a → true");
      await cluster.client().compact(3);
      await client.says("get a 1 → error COMPACTED");
      await requireLimitAndHook(client);
      await requireLockWaits(client);
      await requireRecipes(client);
    } finally {
      client.signal("SIGKILL");
    }
  });
}

for (const { name, lack, build } of LANGUAGES) {
  testThatNeeds(lack, `the ${name} client of ${BASELINE.version} works with today's server`, async () =>
    requireWorking(await build(await BASELINE.package()), KV_SERVER),
  );
  testThatNeeds(
    lack,
    `today's ${name} client works with a program and a server of ${BASELINE.version}`,
    async () => requireWorking(await build(ROOT), await BASELINE.program("kv_server")),
  );
}

test.run();
