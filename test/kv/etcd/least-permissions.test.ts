/** Commands through a gateway whose etcd user has only the manual's permissions for normal operation. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Keys } from "../../../src/cli/kv-client/mount/keys.ts";
import { type Gateway, type RealEtcd, testWithEtcd } from "../../support/real-etcd.ts";
import { type CommandResult, runKvClient } from "../../support/run-kv-client.ts";
import {
  beforeFirstTransaction,
  contents,
  directory,
  file,
  numbered,
} from "../../system/behaviour/commands/support.ts";

/** More keys than one transaction of etcd can compare. */
const FILES = numbered(200);

async function limitedGateway(etcd: RealEtcd): Promise<Gateway> {
  const setUp = [
    "user add root:r",
    "user grant-role root root",
    "user add gateway:g",
    "role add gateway",
    "user grant-role gateway gateway",
    ...["app/", "web/", "__sundial/"].map(
      (prefix) => `role grant-permission gateway --prefix readwrite ${prefix}`,
    ),
    "auth enable",
  ];
  for (const command of setUp) await etcd.ctl(...command.split(" "));
  return etcd.gateway(["--etcd-user=gateway:g", "--request-timeout-ms=60000"]);
}

async function exitsWith(exitCode: number, { address }: Gateway, line: string): Promise<CommandResult> {
  const result = await runKvClient({ addresses: [address] }, ["--timeout=60s", ...line.split(" ")]);
  assert.is(result.exitCode, exitCode, `${line}: ${result.stdout}${result.stderr}`);
  assert.not.match(result.stderr, "could not check");
  return result;
}

async function changesOneOfManyKeys(gateway: Gateway): Promise<void> {
  const first = async (): Promise<string> => String((await gateway.kv.get("app/cfg/n0"))?.value);
  await exitsWith(0, gateway, `import ${directory(FILES)} --prefix app/cfg/`);
  const { revision } = await gateway.kv.put("app/other", "");
  const changed = directory({ ...FILES, n0: "changed" });
  for (const [importFlags, rollbackFlags] of [
    ["", ""],
    [" --delete-others", " --strict"],
  ]) {
    await exitsWith(0, gateway, `import ${changed} --prefix app/cfg/${importFlags}`);
    assert.is(await first(), "changed");
    await exitsWith(0, gateway, `rollback --prefix app/cfg/ --to ${revision}${rollbackFlags}`);
    assert.is(await first(), "0");
  }
}

async function findsConcurrentChanges(gateway: Gateway): Promise<void> {
  const { kv } = gateway;
  const interferences = {
    n7: () => kv.put("app/cfg/n7", "other"),
    n8: () => kv.delete("app/cfg/n8"),
    added: () => kv.put("app/cfg/added", "other"),
  };
  for (const [name, interfere] of Object.entries(interferences)) {
    const line = `import ${directory({ ...FILES, n0: name })} --prefix app/cfg/ --delete-others --strict`;
    const { stderr } = await beforeFirstTransaction(interfere, () => exitsWith(1, gateway, line));
    assert.match(stderr, `app/cfg/${name}`);
    await exitsWith(0, gateway, line);
  }
}

async function undoesRevisions(gateway: Gateway): Promise<void> {
  const { kv } = gateway;
  await kv.txn().put("app/undo/a", "1").put("app/undo/b", "1").commit();
  const change = () => kv.txn().put("app/undo/a", "2").delete("app/undo/b").put("app/undo/c", "2").commit();
  const undo = ({ revision }: { revision: number }): string =>
    `rollback --prefix app/undo/ --undo ${revision}`;
  await exitsWith(0, gateway, undo(await change()));
  assert.equal(await contents(kv, "app/undo/"), ["a=1", "b=1"]);

  const outdated = await change();
  await kv.delete("app/undo/a");
  assert.match((await exitsWith(1, gateway, undo(outdated))).stderr, /app\/undo\/a.* changed again/);
  assert.match((await exitsWith(4, gateway, `rollback --undo ${outdated.revision}`)).stderr, "use --prefix");
}

async function importsIntoTwoPrefixes(gateway: Gateway): Promise<void> {
  const keys = Object.keys(numbered(100)).flatMap((name) => [`app/two/${name}`, `web/two/${name}`]);
  for (const value of ["new", "changed"]) {
    const lines = keys.map((key) => JSON.stringify({ key, value }));
    await exitsWith(0, gateway, `import ${file(lines.join("\n"))}`);
    const pairs = await gateway.kv.getMany(keys);
    assert.ok(pairs.every((pair) => String(pair?.value) === value));
  }
}

testWithEtcd("bulk changes and the mount need no permission beyond their own keys", {}, async (etcd) => {
  const gateway = await limitedGateway(etcd);
  await changesOneOfManyKeys(gateway);
  await findsConcurrentChanges(gateway);
  await undoesRevisions(gateway);
  await importsIntoTwoPrefixes(gateway);
  const { revision } = await gateway.kv.put("app/mounted", "");
  const mounted = new Keys(gateway.kv, Buffer.from("app/"), () => {}, {});
  assert.is(await mounted.timeOfLastChange(revision - 1, revision), undefined);
  assert.match((await exitsWith(4, gateway, "log --prefix app/")).stderr, "all keys for watches, the log");
});

test.run();
