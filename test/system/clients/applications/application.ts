/** Four small programs, as a reader of the guide would write them. See `../applications.test.ts` for their output. */
import { setTimeout as sleep } from "node:timers/promises";
import { certificates, KvClient, KvError } from "../../../../src/kv/index.ts";

const { ROLE = "", NAME = "", INSTANCE = "", SUNDIAL_SERVERS = "", SUNDIAL_CERTS = "" } = process.env;
const kv = new KvClient({
  servers: SUNDIAL_SERVERS.split(","),
  transport: certificates(SUNDIAL_CERTS),
  timeoutMs: 2_000,
  onOutage: (error) => console.log(error === undefined ? "recovered" : "outage"),
});
let isStopping = false;
process.on("SIGTERM", () => {
  isStopping = true;
  void kv.shutdown();
});

const PROGRAMS: Record<string, () => Promise<unknown>> = {
  async config() {
    const config = await kv.cache({ prefix: "app/config/", waitForCluster: true });
    for await (const _ of config.changes()) console.log(`config ${config.get("app/config/phase")?.value}`);
  },
  register: () =>
    kv.register(`app/services/${NAME}/${INSTANCE}`, "up", { ttlMs: 3_000, waitForCluster: true }),
  cron: () =>
    kv.lead(
      `app/locks/${NAME}`,
      async (lock) => {
        while (!lock.signal.aborted) {
          await kv.put(`app/cron/${NAME}`, INSTANCE);
          await sleep(500);
        }
      },
      { ttlMs: 3_000 },
    ),
  async counter() {
    while (!isStopping) {
      try {
        await kv.add(`app/counters/${NAME}`);
        console.log("added");
      } catch (error) {
        if (!(error instanceof KvError)) throw error;
        console.log(error.code);
      }
      await sleep(500);
    }
  },
};

await PROGRAMS[ROLE]!();
