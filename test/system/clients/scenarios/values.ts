import * as assert from "uvu/assert";
import type { KvClient } from "../../../../src/kv/index.ts";
import type { Scenarios } from "./stage.ts";

const guestAt = async (kv: KvClient, key: string): Promise<unknown> =>
  JSON.parse(String((await kv.get(key))?.value));

export const VALUE_SCENARIOS: Scenarios = {
  async "11.3: text that cannot be represented is rejected in both directions"({ drive, kv }) {
    const latin1 = Buffer.from('{"visits":1,"name":"Müller"}', "latin1");
    await kv.put("latin1", latin1);
    await drive().says(
      "put-invalid-text invalid-text → rejected",
      "get invalid-text → -",
      "get-text latin1 → error UNDECODABLE",
      "visit latin1 → error UNDECODABLE",
    );
    assert.equal((await kv.get("latin1"))?.value, latin1);
  },

  async "17.3: an update keeps the fields that its codec does not know, unless it opts out"({ drive, kv }) {
    const tags = [{ id: 1 }, { id: 2, note: "" }, { id: 3, note: "x" }];
    const unknown = { email: "a@b", vip: false, none: null, address: { zip: [1.5] } };
    await kv.put("guest/newer", JSON.stringify({ ...unknown, tags, visits: 1, name: "Ann" }));
    const client = drive();
    for (const steps of ["get", "range", "get delete-put", "get append"])
      await client.says(`visit guest/newer ${steps} → -`);
    assert.equal(await guestAt(kv, "guest/newer"), { ...unknown, tags: [...tags, { id: 9 }], visits: 5 });
    await client.says("visit guest/newer get drop-unknown → -");
    assert.equal(await guestAt(kv, "guest/newer"), { visits: 6, tags: [1, 2, 3, 9].map((id) => ({ id })) });
  },

  async "17.3: only unknown fields in a list that the update has changed make it fail"({ drive, kv }) {
    const tags = Array.from({ length: 200 }, (_, id) => (id === 150 ? { id, note: "" } : { id }));
    const stored = JSON.stringify({ tags, visits: 1, vip: true });
    await kv.put("guest/listed", stored);
    const client = drive();
    await client.says("visit guest/listed get shift → drops tags[].note", `get guest/listed → ${stored}`);
    await kv.put("guest/listed", '{"tags":[{"id":1},{"id":2}],"vip":true}');
    await client.says("visit guest/listed get shift → -");
    assert.equal(await guestAt(kv, "guest/listed"), { visits: 1, tags: [{ id: 2 }], vip: true });
  },

  async "17.3: any number of unknown fields is kept, with the digits of their numbers"({ drive, kv }) {
    const unknown = Object.fromEntries(Array.from({ length: 300 }, (_, at) => [`flag${at}`, false]));
    await kv.put("guest/wide", `{"ratio":2.50,${JSON.stringify({ ...unknown, visits: 1 }).slice(1)}`);
    const client = drive();
    await client.says("visit guest/wide → -");
    assert.equal(await guestAt(kv, "guest/wide"), { ...unknown, ratio: 2.5, visits: 2 });
    assert.match(await client.ask("get guest/wide"), '"ratio":2.50');
  },

  async "17.3: defaults, omitted empty fields and fields that the callback removes are no loss"({
    drive,
    kv,
  }) {
    const client = drive();
    for (const stored of ["{}", '{"name":"","tags":[]}', '{"visits":0,"name":"Ann"}']) {
      await kv.put("guest/known", stored);
      await client.says("visit guest/known → -", 'get guest/known → {"visits":1}');
    }
  },

  async "17.3: an application's own JSON codec keeps unknown fields too, unless it opts out"({ drive, kv }) {
    await kv.put("guest/own", '{"name":"","visits":1,"vip":true}');
    const client = drive();
    await client.says("visit guest/own get own-codec → -");
    assert.equal(await guestAt(kv, "guest/own"), { visits: 2, vip: true });
    await client.says("visit guest/own get own-dropping-codec → -", "visit guest/own get own-codec → -");
    assert.equal(await guestAt(kv, "guest/own"), { visits: 4 });
  },

  async "17.3: a moved value keeps its unknown fields, and a deletion is never refused"({ drive, kv }) {
    const client = drive();
    for (const read of ["get", "range"]) {
      const key = `guest/old-${read}`;
      await kv.put(key, '{"visits":1,"vip":true}');
      await client.says(`visit ${key} ${read} move → -`, `get ${key} → -`);
      assert.equal(await guestAt(kv, `${key}-moved`), { visits: 1, vip: true });
      await client.says(`visit ${key}-moved ${read} consume → -`, `get ${key}-moved → -`);
      assert.equal(await guestAt(kv, `${key}-moved-total`), { visits: 2 });
    }
  },
};
