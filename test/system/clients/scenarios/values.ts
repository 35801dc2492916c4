import * as assert from "uvu/assert";
import { eventually } from "../../../support/eventually.ts";
import { TcpProxy } from "../../../support/tcp-proxy.ts";
import { addressesOf, LONG, repeatUntil, type Scenarios, timesSent } from "./stage.ts";

export const VALUE_SCENARIOS: Scenarios = {
  async "10.2: writes of one key keep their order when the client changes its server"({
    drive,
    proxy,
    port,
  }) {
    const second = await TcpProxy.listen(port);
    try {
      const client = drive({}, addressesOf(proxy.port, second.port));
      await client.says("report-calls → -", "put in-order 0 → #");
      proxy.redirect(undefined);
      second.redirect(undefined);
      const connections = second.connections;
      await client.says("start put in-order 1 → -");
      await eventually("the first put is retried", () => second.connections > connections || undefined);
      const later = ["put in-order 2", "delete in-order", `expiring in-order ${LONG}`, "put in-order 3"];
      for (const [at, command] of later.entries()) {
        await client.says(`start ${command} → -`);
        await repeatUntil(client, "waits-begun", new RegExp(`^${at + 1}$`));
      }
      second.redirect(port);
      await client.says("result → #", "history in-order → put,3 put, delete, put,2 put,1 put,0");
    } finally {
      await second.close();
    }
  },

  async "10.2: a write waits only for the puts and deletes of its own key"({ drive, proxy, kv }) {
    const client = drive();
    const isStored = (key: string, value: string): Promise<true> =>
      eventually(`${key} is ${value}`, async () => String((await kv.get(key))?.value) === value || undefined);
    await client.says("put held 0 → #");
    await proxy.holdReplies(async () => {
      await client.says("start put held 10 → -");
      await isStored("held", "10");
      await client.says("within 200 put held never-sent → error UNAVAILABLE", "start add held → -");
      await isStored("held", "11");
      await client.says("start put beside 1 → -");
      await isStored("beside", "1");
    });
    await client.says("put held 20 → #", "get held → 20");
    assert.is(timesSent(proxy, "never-sent"), 0);
  },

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

  async "17.3: an update that would drop fields fails, and names them"({ drive, kv }) {
    const stored =
      '{"email":"a@b","tags":[{"id":1},{"id":2,"note":""},{"id":3,"note":"x"}],"visits":1,"vip":false}';
    await kv.put("guest/newer", stored);
    const client = drive();
    for (const read of ["get", "range"])
      await client.says(`visit guest/newer ${read} → drops email, tags[].note, vip`);
    await client.says(`get guest/newer → ${stored}`, "visit guest/newer get drop-unknown → -");
    const tags = [{ id: 1 }, { id: 2 }, { id: 3 }];
    assert.equal(JSON.parse(await client.ask("get guest/newer")), { visits: 2, tags });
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

  async "17.3: an application's own JSON codec is checked too, unless it opts out"({ drive, kv }) {
    const stored = '{"name":"","visits":1,"vip":true}';
    await kv.put("guest/own", stored);
    const client = drive();
    await client.says("visit guest/own get own-codec → drops vip", `get guest/own → ${stored}`);
    await client.says("visit guest/own get own-dropping-codec → -", "visit guest/own get own-codec → -");
    assert.equal(JSON.parse(await client.ask("get guest/own")), { visits: 3 });
  },

  async "17.3: an update cannot drop fields by moving a value, but can delete it"({ drive, kv }) {
    const stored = '{"visits":1,"vip":true}';
    await kv.put("guest/old", stored);
    const client = drive();
    for (const steps of ["get move", "range move", "get delete-put"])
      await client.says(`visit guest/old ${steps} → drops vip`);
    await client.says(`get guest/old → ${stored}`, "get guest/old-moved → -");
    await client.says("visit guest/old get delete → -", "get guest/old → -");
    await kv.put("guest/old", '{"visits":1}');
    await client.says("visit guest/old get move → -", 'get guest/old-moved → {"visits":2}');
  },
};
