import * as assert from "uvu/assert";
import { NO_TIMEOUTS, type Scenarios, timesSent } from "./stage.ts";

export const DEADLINE_SCENARIOS: Scenarios = {
  async "3.1, 7.3: without any server a call ends with its time, and so does a first watch"({
    drive,
    proxy,
  }) {
    proxy.redirect(undefined);
    await drive({ timeoutMs: 300 }).says(
      "get k → error UNAVAILABLE",
      "watch k → -",
      "next → error UNAVAILABLE",
    );
  },

  async "3.1: the deadline of a call holds while the server hangs"({ drive, proxy }) {
    proxy.isHung = true;
    await drive(NO_TIMEOUTS).says("within 100 get k → error UNAVAILABLE");
  },

  async "3.2: an upload and a download that take five seconds are each requested once"({ drive, proxy, kv }) {
    await kv.put("download", Buffer.alloc(1_000_000));
    proxy.bytesPerSecond = 200_000;
    await Promise.all([drive().says("bulk upload 1 1000000 → 1"), drive().says("size download → 1000000")]);
    assert.equal([timesSent(proxy, "upload"), timesSent(proxy, "download")], [1, 1]);
  },

  async "3.3: the limit of a lock wait holds while the server hangs"({ drive, proxy }) {
    const client = drive(NO_TIMEOUTS);
    await client.says("get k → -");
    proxy.isHung = true;
    assert.match(await client.ask("within 100 lock bounded 10000 me"), /^error /);
  },
};
