import * as assert from "uvu/assert";
import { KV_STAMPS_MAX } from "../../../../src/kv/gen/kv.ts";
import type { KvClient } from "../../../../src/kv/index.ts";
import { eventually } from "../../../support/eventually.ts";
import { LONG, type Scenarios } from "./stage.ts";

interface Write {
  readonly revision: number;
  readonly timeMs: number;
  /** The start of the write's entry in a driver's log, if its author is unknown. */
  readonly head: string;
}

/** Returns the latest change of a key, once later changes are certain to have a later time. */
async function latestWrite(kv: KvClient, key: string): Promise<Write> {
  const { revision, time } = (await kv.log({ key, limit: 1 }).next()).value!.entries[0]!;
  const timeMs = time!.getTime();
  await eventually("the cluster's time advances", async () => {
    await kv.put("clock-tick", "");
    return (await kv.stamps(["clock-tick"]))[0]!.time!.getTime() > timeMs || undefined;
  });
  return { revision, timeMs, head: `${revision},${timeMs},?` };
}

export const LOG_SCENARIOS: Scenarios = {
  async "18.1, 18.3, 17.1: the log is filtered by time and revision, also in a namespace"({ drive, kv }) {
    await kv.txn().put("log/a", "1").put("log/b", "1").put("log0", "outside").commit();
    const first = await latestWrite(kv, "log/a");
    await kv.put("log/a", "2");
    const second = await latestWrite(kv, "log/a");
    await kv.delete("log/b");
    const third = await latestWrite(kv, "log/b");
    const lock = await kv.lock("log/job", { ttlMs: LONG });
    const client = drive();
    const update = `${second.head},put:log/a`;
    await client.says(
      `log log/ → ${third.head},delete:log/b ${update} ${first.head},put:log/a,put:log/b`,
      `log log/ since=${second.timeMs} until=${second.timeMs} → ${update}`,
      `log log/ revision=${second.revision} after=${first.revision} → ${update}`,
      `log log/ values limit=2 → ${third.head},delete:log/b:1> ${update}:1>2`,
      `revision-at ${Date.now() + LONG} → error FUTURE_REVISION`,
      "revision-at 1 → error COMPACTED",
    );
    assert.match(await client.ask("log log/ locks limit=1"), `put:${lock.place}`);
    await client.says(
      `get log/a ${await client.ask(`revision-at ${second.timeMs}`)} → 2`,
      `get log/a ${await client.ask(`revision-at ${second.timeMs - 1}`)} → 1`,
      "namespace log/ → -",
      `log a values → ${second.head},put:a:1>2 ${first.head},put:a:->1`,
      `stamps b a@${first.revision} → ${third.timeMs},? ${first.timeMs},?`,
    );
    await lock.release();
  },

  async "18.1, 18.2: logs and stamps continue beyond one response"({ drive, kv }) {
    const writes = await Promise.all(Array.from({ length: 1_100 }, (_, at) => kv.put(`long/${at}`, "")));
    const revisions = writes.map(({ revision }) => revision).sort((a, b) => b - a);
    const client = drive();
    const logged = async (command: string): Promise<number[]> =>
      (await client.ask(command)).split(" ").map((entry) => Number.parseInt(entry, 10));
    assert.equal(await logged("log long/"), revisions);
    assert.equal(await logged("log long/ limit=1001"), revisions.slice(0, 1_001));
    const { timeMs } = await latestWrite(kv, "long/7");
    await client.says(
      `stamps ${"never ".repeat(KV_STAMPS_MAX)}long/7 → ${"?,? ".repeat(KV_STAMPS_MAX)}${timeMs},?`,
    );
  },

  async "18.1, 18.4: an expiry is marked, and a log reports that older changes were compacted"({
    drive,
    kv,
  }) {
    await kv.put("expired", "", { ttlMs: 2_000 });
    await eventually("the key expires", async () => (await kv.get("expired")) === undefined || undefined);
    const client = drive();
    await client.says(
      "log expired → #,#,expiry,delete:expired #,#,?,put:expired",
      "stamps expired → #,expiry",
    );
    await kv.compact((await kv.put("compacted", "")).revision);
    await client.says("log-cut-off expired → true");
  },
};
