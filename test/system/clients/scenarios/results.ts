import * as assert from "uvu/assert";
import { KV_KEY_MAX, KV_VALUE_MAX } from "../../../../src/kv/gen/kv.ts";
import { LONG, type Scenarios } from "./stage.ts";

export const RESULT_SCENARIOS: Scenarios = {
  async "12.1: puts, gets and deletes, with and without conditions"({ drive }) {
    const client = drive();
    await client.says("get a → -", "put a 1 7 → error CONFLICT");
    const first = await client.ask("put a 1 0");
    await client.says("put a 2 0 → error CONFLICT", `put a zwölf ${first} → #`, "get a → zwölf");
    await client.says(
      `get a ${first} → 1`,
      "get a 999999999 → error FUTURE_REVISION",
      "add a → error INVALID",
    );
    await client.says(`delete a ${first} → error CONFLICT`, "delete a → true", "delete a → false");
    await client.says(
      "reserve seat Ann → reserved",
      "reserve seat Bob → Ann",
      "close → -",
      "get a → error CLOSED",
    );
  },

  async "12.3: scans, counts and deletes more keys than one answer has"({ drive, kv }) {
    const keys = Array.from({ length: 2_100 }, (_, at) => `s/${at % 2}/${at}`).sort();
    await Promise.all([...keys, "s0"].map((key) => kv.put(key, "v")));
    const pairs = keys.map((key) => `${key}=v`);
    await drive().says(
      `scan s/ 9999 → ${pairs.join(" ")}`,
      `scan s/ 1001 reverse → ${pairs.reverse().slice(0, 1001).join(" ")}`,
      "levels s/ → s/0/ s/1/",
      "count s/ → 2100",
      "clear s/ → 2100",
      "count s/ → 0",
      "get s0 → v",
    );
  },

  async "12.1: a write that requires an existing key does not bring an expired key back"({ drive, kv }) {
    const client = drive();
    const lease = await kv.leases.grant(LONG);
    await kv.put("session", "1", { lease });
    await client.says("add-existing session → 2");
    await lease.end();
    await client.says("add-existing session → error CONFLICT", "update session 5 → error CONFLICT");
    await client.says("get session → -", "put session 1 → #", "update session 5 → #", "get session → 5");
  },

  async "11.1, 11.2: the application owns the buffers that it passes and receives"({ drive }) {
    await drive().says("reuse reused/ → abc");
  },

  async "12.2: a key or value that is too long is rejected without a request"({ drive, proxy }) {
    const key = "k".repeat(KV_KEY_MAX + 1);
    const calls = [
      `get ${key}`,
      `put ${key} v`,
      `add ${key}`,
      `expiring ${key} ${LONG}`,
      `bulk k 1 ${KV_VALUE_MAX + 1}`,
    ];
    await drive().says(...calls.map((call) => `${call} → error OUT_OF_LIMITS`));
    assert.is(proxy.passed.length, 0);
  },

  async "12.5: options that contradict each other or do not apply are rejected without a request"({
    drive,
    proxy,
  }) {
    await drive().says("misuse k → 4");
    assert.is(proxy.passed.length, 0);
  },

  async "12.3: history and entries continue beyond one page"({ drive, kv }) {
    const keys = Array.from({ length: 1_100 }, (_, at) => `e/${at}`).sort();
    await Promise.all(keys.flatMap((key) => [kv.put(key, "four"), kv.put("versions", "v")]));
    await kv.delete("versions");
    await drive().says(
      `entries e/ → ${keys.map((key) => `${key}=4`).join(" ")}`,
      `history versions → delete,${" put,v".repeat(keys.length)}`,
    );
  },

  async "12.4: several keys are read in the order requested"({ drive, kv }) {
    await kv.txn().put("several/a", "1").put("several/b", "2").commit();
    await drive().says("get-many several/b several/none several/a several/b → 2 - 1 2");
  },
};
