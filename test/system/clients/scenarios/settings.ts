/**
 * The scenarios of live settings. Every driver has this schema, in which only `db/host` and `db/port` lack a default:
 *
 *     db: { host: string, port: integer, password: string = "" }
 *     debug: boolean = false, id: 64-bit integer = 0, ratio: float = 0, tags: list of strings = []
 *
 * | Command | What it does |
 * |---|---|
 * | `settings PREFIX [FILE [MAX_BYTES]]` | Opens settings. A `-` is an empty prefix, or no file. Commas separate several prefixes. `wait-for-cluster` applies. |
 * | `settings-value` | Prints the value as `HOST:PORT`. |
 * | `setting NAME` | Prints `password`, `debug`, `id`, `ratio` (with one decimal) or `tags` (joined by commas). |
 * | `settings-current` | Prints whether the settings are current. |
 * | `settings-next` | Prints the next value of one loop as `HOST:PORT`, or `-` at its end. The first use starts the loop. |
 * | `settings-follow` | Runs another loop until it ends or the command is cancelled. |
 * | `settings-followed` | Prints the values that this other loop has yielded. |
 * | `settings-invalid` | Prints how many errors were reported. The callback writes each message to standard error. |
 * | `settings-close` | Closes the settings. |
 */
import { chmodSync, existsSync, readdirSync, readFileSync, statSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import * as assert from "uvu/assert";
import { KV_MAY_READ } from "../../../../src/kv/gen/kv.ts";
import { certificates, type KvClient } from "../../../../src/kv/index.ts";
import { eventually } from "../../../support/eventually.ts";
import { withLocalServer } from "../../../support/local-server.ts";
import { scratchDirectory } from "../../../support/scratch-directory.ts";
import type { Driver } from "../driver.ts";
import { LONG, repeatUntil, type Scenarios } from "./stage.ts";

function putDatabase(kv: KvClient, prefix: string, host: string, port: number | string): Promise<unknown> {
  return kv.txn().put(`${prefix}db/host`, host).put(`${prefix}db/port`, String(port)).commit();
}

function logs(client: Driver, text: string): Promise<true> {
  return eventually(`the log has "${text}"`, () => client.log.includes(text) || undefined);
}

/** Returns the content of a fallback file. */
function fallbackOf(prefix: string, host: string, port: number | string): string {
  const base64 = (text: string): string => Buffer.from(text).toString("base64");
  const pairs = [
    ["db/host", host],
    ["db/port", String(port)],
  ].map((pair) => pair.map(base64));
  return `${JSON.stringify({ sundialSettings: 1, prefix: base64(prefix), pairs })}\n`;
}

function fileWith(content: string): string {
  const file = join(scratchDirectory(), "settings.json");
  writeFileSync(file, content, { mode: 0o600 });
  return file;
}

function fileHas(file: string, content: string): Promise<true> {
  return eventually(
    "the fallback file is written",
    () => readFileSync(file, "utf8") === content || undefined,
  );
}

export const SETTINGS_SCENARIOS: Scenarios = {
  async "21.1, 21.4: a loop starts with the current value, and never yields half of a transaction"({
    drive,
    kv,
  }) {
    const client = drive();
    await putDatabase(kv, "whole/", "db0", 0);
    await using _lock = await kv.lock("whole/db/host", { ttlMs: LONG });
    await client.says("settings whole/ → -", "settings-value → db0:0", "settings-current → true");
    await client.says("start settings-follow → -");
    await repeatUntil(client, "settings-followed", /^db0:0$/);
    for (let number = 1; number <= 20; number++) await putDatabase(kv, "whole/", `db${number}`, number);
    await repeatUntil(client, "settings-followed", /db20:20$/);
    assert.match(await client.ask("settings-followed"), /^(db(\d+):\2( |$))+$/);
    await client.says("settings-next → db20:20", "cancel → -", "result → -");
    await putDatabase(kv, "whole/", "db21", 21);
    await putDatabase(kv, "whole/", "db22", 22);
    await repeatUntil(client, "settings-value", /^db22:22$/);
    await client.says("settings-next → db22:22");
  },

  async "21.2, 21.3: a bad prefix and an invalid first state fail the call"({ drive, kv }) {
    const client = drive();
    await client.says("settings - → error INVALID", "settings first → error INVALID");
    await client.says("settings first/ → error UNDECODABLE");
    await logs(client, "first/db");
    await putDatabase(kv, "first/", "db1", "s3cret");
    await client.says("settings first/ → error UNDECODABLE");
    await logs(client, "first/db/port");
    assert.not.match(client.log, "s3cret");
    await kv.txn().put("first/db/port", "1").put("first/unknown/name", "x").commit();
    await client.says("settings first/ → -", "settings-value → db1:1", "setting debug → false");
    await client.says("settings-invalid → 0");
  },

  async "21.3, 21.4, 21.7: an invalid change is reported once, and the last valid value stays"({
    drive,
    kv,
  }) {
    const client = drive();
    await putDatabase(kv, "typo/", "db1", 1);
    await client.says("settings typo/ → -", "settings-next → db1:1");
    await putDatabase(kv, "typo/", "db2", "two");
    await repeatUntil(client, "settings-invalid", /^1$/);
    await logs(client, "typo/db/port");
    await client.says("settings-value → db1:1", "settings-current → false");
    await kv.deleteRange({ prefix: "typo/" });
    await repeatUntil(client, "settings-invalid", /^2$/);
    await putDatabase(kv, "typo/", "db1", 1);
    await repeatUntil(client, "settings-current", /true/);
    await client.says("start settings-next → -");
    await putDatabase(kv, "typo/", "db3", 3);
    await client.says("result → db3:3", "settings-invalid → 2");
  },

  async "21.5: the schema decides the type of a value that a plain put has written"({ drive, kv }) {
    const client = drive();
    await putDatabase(kv, "plain/", "10", 5432);
    await kv.txn().put("plain/debug", "true").put("plain/tags", '["a","b"]').commit();
    for (const password of ["12345", "1.10", "1e3", "007", "true", "[1]", "123456789012345678901234567890"]) {
      await kv.put("plain/db/password", password);
      await client.says("settings plain/ → -", `setting password → ${password}`, "settings-close → -");
    }
    const marks = (...names: string[]): string =>
      JSON.stringify(Object.fromEntries(names.map((name) => [name, "string"])));
    await kv.put("plain/.sundial-types", marks("debug", "tags"));
    await kv.put("plain/db/.sundial-types", marks("host", "port"));
    await client.says("settings plain/ → -", "settings-close → -");
    await client.says("settings-value → 10:5432", "setting debug → true", "setting tags → a,b");
    for (const [name, text, valid] of [
      ["debug", "yes", "true"],
      ["debug", "1", "true"],
      ["db/port", "1.5", "1"],
      ["tags", "[1]", "[]"],
      ["db", "a value beside a map", ""],
    ] as const) {
      await kv.put(`plain/${name}`, text);
      await client.says("settings plain/ → error UNDECODABLE");
      await kv.put(`plain/${name}`, valid);
    }
  },

  async "21.11: a null selects the default, and is invalid for a required field"({ drive, kv }) {
    const client = drive();
    const marks = JSON.stringify({ debug: "null", id: "null", ratio: "null", tags: "null" });
    await kv
      .txn()
      .put("null/debug", "")
      .put("null/id", "")
      .put("null/ratio", "")
      .put("null/tags", "")
      .commit();
    await kv.put("null/.sundial-types", marks);
    await kv.put("null/db", '{"host":"db1","port":1,"password":null}');
    await client.says("settings null/ → -", "settings-close → -", "settings-value → db1:1");
    await client.says("setting debug → false", "setting id → 0", "setting ratio → 0.0");
    await kv.put("null/db", '{"host":null,"port":1}');
    await client.says("settings null/ → error UNDECODABLE");
    await logs(client, "must not be null");
  },

  async "21.6: an integer is never rounded"({ drive, kv }) {
    const client = drive();
    await putDatabase(kv, "big/", "db1", 1);
    await kv.txn().put("big/id", "9007199254740993").put("big/ratio", "0.50000000000000000000001").commit();
    await kv.put("big/unknown", "123456789012345678901234567890");
    await client.says("settings big/ → -", "setting id → 9007199254740993", "setting ratio → 0.5");
    await client.says("settings-close → -");
    for (const ratio of ["9007199254740993", "1e999"]) {
      await kv.put("big/ratio", ratio);
      await client.says("settings big/ → error UNDECODABLE");
    }
  },

  async "21.7, 21.13: the value stays through an outage, and follows each restore"({
    drive,
    proxy,
    port,
    kv,
  }) {
    const client = drive();
    await putDatabase(kv, "lasting/", "db1", 1);
    await client.says("settings lasting/ → -", "settings-next → db1:1");
    proxy.redirect(undefined);
    await repeatUntil(client, "settings-current", /false/);
    await putDatabase(kv, "lasting/", "db2", 2);
    await client.says("settings-value → db1:1");
    proxy.redirect(port);
    await client.says("settings-next → db2:2");
    await kv.put("lasting/debug", "true");
    await client.says("settings-next → db2:2", "setting debug → true");
    for (const number of [3, 5])
      await withLocalServer(async (restored) => {
        await putDatabase(restored.kv, "lasting/", `db${number}`, number);
        proxy.redirect(Number(restored.addresses[0]!.split(":")[1]));
        await client.says(`settings-next → db${number}:${number}`, "setting debug → false");
        await putDatabase(restored.kv, "lasting/", `db${number + 1}`, number + 1);
        await client.says(`settings-next → db${number + 1}:${number + 1}`);
        await repeatUntil(client, "settings-current", /true/);
        if (number === 3) return;
        await client.says("get lasting/debug → error OTHER_CLUSTER", "settings-invalid → 0");
        await client.says(
          "start settings-next → -",
          "shutdown → -",
          "result → -",
          "settings-current → false",
        );
      });
  },

  async "21.12: later prefixes win, and a transaction across them arrives whole"({ drive, kv }) {
    const client = drive();
    await putDatabase(kv, "layer-z/", "db0", 0);
    await kv.txn().put("layer-z/tags", '["a","b"]').put("layer-z/debug", "true").commit();
    await kv
      .txn()
      .put("layer-a/db/port", "0")
      .put("layer-a/tags", '["c"]')
      .put("layer-m/debug", "no")
      .commit();
    await kv.txn().put("layer-a/own/db", "{}").put("layer-a/own/ratio", "0.5").commit();
    await client.says(
      "settings layer-z/,layer-a/,layer-a/own/,layer-empty/ → -",
      "start settings-follow → -",
    );
    await client.says(
      "settings-value → db0:0",
      "setting tags → c",
      "setting debug → true",
      "setting ratio → 0.5",
    );
    for (let number = 1; number <= 10; number++)
      await kv.txn().put("layer-z/db/host", `db${number}`).put("layer-a/db/port", `${number}`).commit();
    await repeatUntil(client, "settings-followed", /db10:10$/);
    assert.match(await client.ask("settings-followed"), /^(db(\d+):\2( |$))+$/);
    await kv.delete("layer-a/db/port");
    await repeatUntil(client, "settings-value", /^db10:0$/);
    await kv.put("layer-a/db/port", "many");
    await logs(client, "layer-a/db/port");
    await client.says("cancel → -", "result → -", "settings layer-z/,layer-a → error INVALID");
  },

  async "21.14: a later prefix wins in another spelling"({ drive, kv }) {
    const client = drive();
    await putDatabase(kv, "spelt-a/", "db0", 0);
    await kv.txn().put("spelt-a/debug", "false").put("spelt-a/RATIO", "0.25").commit();
    await kv
      .txn()
      .put("spelt-b/DB_HOST", "db1")
      .put("spelt-b/Debug", "true")
      .put("spelt-b/ratio", "0.5")
      .commit();
    await kv.put("spelt-c/DB/Port", "1");
    await client.says(
      "settings spelt-a/,spelt-b/,spelt-c/ → -",
      "settings-value → db1:1",
      "setting debug → true",
      "setting ratio → 0.5",
    );
    await kv.put("spelt-c/db.host", "db2");
    await repeatUntil(client, "settings-value", /^db2:1$/);
  },

  async "21.9, 21.12: the fallback file has a line for each prefix"({ drive, proxy, kv }) {
    const file = join(scratchDirectory(), "settings.json");
    await putDatabase(kv, "lines-b/", "db1", 1);
    await putDatabase(kv, "lines-a/", "db2", 2);
    await drive().says(`settings lines-b/,lines-a/ ${file} → -`, "settings-close → -");
    assert.is(
      readFileSync(file, "utf8"),
      fallbackOf("lines-b/", "db1", 1) + fallbackOf("lines-a/", "db2", 2),
    );
    proxy.redirect(undefined);
    const client = drive({ timeoutMs: 200 });
    for (const prefixes of ["lines-b/", "lines-a/,lines-b/"])
      await client.says(`settings ${prefixes} ${file} → error UNAVAILABLE`);
    await client.says(`settings lines-b/,lines-a/ ${file} → -`, "settings-value → db2:2");
  },

  async "21.8: the last value stays after the settings have ended"({ drive, kv }) {
    const client = drive();
    await putDatabase(kv, "ending/", "db1", 1);
    const endsWith = async (answer: string): Promise<void> =>
      client.says(`result → ${answer}`, "settings-value → db1:1", "settings-current → false");
    const follow = async (open: string): Promise<void> => {
      await client.says(`${open} → -`, "start settings-follow → -");
      await repeatUntil(client, "settings-followed", /^db1:1$/);
    };
    await follow("settings ending/ - 1000");
    await kv.put("ending/large", "x".repeat(1_000));
    await endsWith("error OUT_OF_LIMITS");
    await repeatUntil(client, "settings-invalid", /^1$/);
    for (const end of ["settings-close", "shutdown"]) {
      await follow("settings ending/");
      await client.says(`${end} → -`);
      await endsWith("-");
    }
  },

  async "21.9: the fallback file is private, and has the last valid state"({ drive, kv }) {
    const client = drive();
    const file = join(scratchDirectory(), "new", "settings.json");
    await putDatabase(kv, "saved-settings/", "db1", 1);
    await client.says(`settings saved-settings/ ${file} → -`);
    assert.is(readFileSync(file, "utf8"), fallbackOf("saved-settings/", "db1", 1));
    await putDatabase(kv, "saved-settings/", "db2", 2);
    await fileHas(file, fallbackOf("saved-settings/", "db2", 2));
    await putDatabase(kv, "saved-settings/", "db3", "three");
    await repeatUntil(client, "settings-invalid", /^1$/);
    await client.says("settings-close → -");
    assert.is(readFileSync(file, "utf8"), fallbackOf("saved-settings/", "db2", 2));
    assert.equal(readdirSync(dirname(file)), ["settings.json"]);
    assert.is(statSync(file).mode & 0o777, 0o600);
    assert.is(statSync(dirname(file)).mode & 0o777, 0o700);

    const unwritable = join(file, "below-a-file.json");
    await putDatabase(kv, "saved-settings/", "db4", 4);
    await client.says(`settings saved-settings/ ${unwritable} → -`, "settings-value → db4:4");
    await logs(client, unwritable);
  },

  async "21.10: the fallback file starts a program during an outage, or with an invalid state"({
    drive,
    proxy,
    port,
    kv,
  }) {
    const client = drive({ timeoutMs: 500 });
    const file = fileWith(fallbackOf("cold/", "saved", 1));
    await putDatabase(kv, "cold/", "db2", 2);
    proxy.redirect(undefined);
    await client.says("wait-for-cluster → -", `settings cold/ ${file} → -`);
    await client.says("settings-next → saved:1", "settings-current → false");
    proxy.redirect(port);
    await client.says("settings-next → db2:2");
    await repeatUntil(client, "settings-current", /true/);
    await fileHas(file, fallbackOf("cold/", "db2", 2));
    await client.says("settings-close → -");

    const restarted = drive();
    await putDatabase(kv, "cold/", "db3", "three");
    await restarted.says(`settings cold/ ${file} → -`, "settings-next → db2:2", "settings-current → false");
    await repeatUntil(restarted, "settings-invalid", /^1$/);
    await putDatabase(kv, "cold/", "db3", 3);
    await restarted.says("settings-next → db3:3", "settings-invalid → 1");
  },

  async "21.10: an unusable fallback file is not used, and a foreign file is not replaced"({
    drive,
    proxy,
    port,
    kv,
  }) {
    const client = drive({ timeoutMs: 200 });
    const valid = fallbackOf("unfit/", "saved", 1);
    const shared = fileWith(valid);
    chmodSync(shared, 0o666);
    const damaged = fileWith(valid.slice(0, 30));
    const others = [fallbackOf("other/", "saved", 1), fallbackOf("unfit/", "saved", "one")].map(fileWith);
    proxy.redirect(undefined);
    for (const file of [shared, damaged, ...others]) {
      await client.says(`settings unfit/ ${file} → error UNAVAILABLE`);
      await logs(client, file);
    }
    const missing = join(scratchDirectory(), "missing.json");
    await client.says(`settings unfit/ ${missing} → error UNAVAILABLE`);
    assert.not.ok(existsSync(missing));

    await putDatabase(kv, "unfit/", "db1", 1);
    await client.says("wait-for-cluster → -", `start settings unfit/ ${damaged} → -`);
    await client.says("get k → error UNAVAILABLE", "get k → error UNAVAILABLE");
    proxy.redirect(port);
    await client.says("result → -", "settings-value → db1:1");
    assert.is(readFileSync(damaged, "utf8"), fallbackOf("unfit/", "db1", 1));
    await client.says(`settings unfit/ ${fileWith("")} → -`);

    const foreign = fileWith('{"db":{"host":"mine"}}');
    await client.says(`settings unfit/ ${foreign} → error INVALID`);
    assert.is(readFileSync(foreign, "utf8"), '{"db":{"host":"mine"}}');
  },
};

export const SECURE_SETTINGS_SCENARIOS: Scenarios = {
  async "21.7, 21.10: a denial fails the start even with a fallback file, but running settings outlast it"({
    drive,
    secureServer,
  }) {
    const { cluster, folder } = await secureServer();
    const admin = cluster.client({ transport: certificates(folder("admin")) });
    const span = { start: Buffer.from("guarded/"), end: Buffer.from("guarded0") };
    const rights = [{ ...span, who: "user:shop", denied: false, may: KV_MAY_READ }];
    const client = drive({ certs: folder("shop") }, cluster.addresses);
    const file = fileWith(fallbackOf("guarded/", "saved", 1));
    await putDatabase(admin, "guarded/", "db1", 1);
    await client.says(`settings guarded/ ${file} → error DENIED`);
    await logs(client, "permission");
    assert.not.match(client.log, /requires? (TLS|a client certificate)/);

    await admin.access.change({ granted: rights });
    await client.says(`settings guarded/ ${file} → -`, "settings-next → db1:1");
    await admin.access.change({ revoked: rights });
    await putDatabase(admin, "guarded/", "db2", 2);
    await repeatUntil(client, "settings-current", /false/);
    await client.says("settings-value → db1:1");
    await admin.access.change({ granted: rights });
    await client.says("settings-next → db2:2");
  },
};
