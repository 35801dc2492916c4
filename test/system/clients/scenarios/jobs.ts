import { cpSync } from "node:fs";
import * as assert from "uvu/assert";
import { KV_MAY_READ, KV_MAY_WRITE } from "../../../../src/kv/gen/kv.ts";
import { certificates } from "../../../../src/kv/index.ts";
import { Authority } from "../../../support/certificates.ts";
import { eventually } from "../../../support/eventually.ts";
import { gone, LONG, next, outliveLease, queueLength, repeatUntil, type Scenarios } from "./stage.ts";

export const JOB_SCENARIOS: Scenarios = {
  async "19.3: an exception in the outage callback is reported, and the cache goes on"({
    drive,
    proxy,
    port,
    kv,
  }) {
    const client = drive({ timeoutMs: 500 });
    await client.says("report-outages-and-fail → -");
    await repeatUntil(client, "cache thrown/", /^-$/);
    proxy.redirect(undefined);
    await repeatUntil(client, "outages", /down$/);
    proxy.redirect(port);
    await repeatUntil(client, "outages", /up$/);
    await kv.put("thrown/k", "v");
    await repeatUntil(client, "cached thrown/k", /^v$/);
    await eventually("it is reported", () => client.log.includes("a bug in the callback") || undefined);
  },

  async "19.4: on request, a cache and a registration wait for the cluster until they are ended"({
    drive,
    proxy,
    port,
  }) {
    proxy.redirect(undefined);
    const start = async (command: string) => {
      const client = drive({ timeoutMs: 300 });
      await client.says(`${command} → error UNAVAILABLE`, "wait-for-cluster → -", `start ${command} → -`);
      await client.says("get k → error UNAVAILABLE", "get k → error UNAVAILABLE");
      return client;
    };
    const commands = ["cache early/", `register early/me me ${LONG}`];
    const clients = await Promise.all([...commands, ...commands].map(start));
    for (const client of clients.slice(2)) await client.says("shutdown → -", "result → error CLOSED");
    proxy.redirect(port);
    for (const client of clients.slice(0, 2)) await client.says("result → -");
    await repeatUntil(clients[0]!, "cached early/me", /^me$/);
  },
};

export const SECURE_JOB_SCENARIOS: Scenarios = {
  async "19.1: a job that has never worked fails on a denial, even if it waits for the cluster"({
    drive,
    secureServer,
  }) {
    const { cluster, folder } = await secureServer();
    const jobs = ["cache k", `register k me ${LONG}`, `lead k ${LONG}`];
    const denied = drive({ certs: folder("eve") }, cluster.addresses);
    await denied.says("wait-for-cluster → -", ...jobs.map((job) => `${job} → error DENIED`));
    const distrustful = drive({ certs: folder("admin", new Authority("stranger")) }, cluster.addresses);
    await distrustful.says("wait-for-cluster → -", ...jobs.map((job) => `${job} → error UNAVAILABLE`));
  },

  async "19.2: running jobs outlast a denial, which is one outage, but a watch ends"({
    drive,
    secureServer,
  }) {
    const { cluster, folder } = await secureServer();
    const admin = cluster.client({ transport: certificates(folder("admin")) });
    const span = { start: Buffer.from("denial/"), end: Buffer.from("denial0") };
    const rights = [{ ...span, who: "user:app", denied: false, may: KV_MAY_READ | KV_MAY_WRITE }];
    await admin.access.change({ granted: rights });
    const client = drive({ certs: folder("app") }, cluster.addresses);
    await client.says("report-outages → -", "cache denial/config/ → -", "register denial/me me 3000 → -");
    await client.says("watch denial/watched → -", "start lead denial/lock 3000 → -");
    assert.is(await next(client), "ready");
    await repeatUntil(client, "runs", /^1$/);

    await admin.access.change({ revoked: rights });
    await admin.put("denial/config/k", "new");
    await client.says("next → error DENIED");
    await repeatUntil(client, "cached denial/config/k", /error DENIED/);
    await repeatUntil(client, "paused", /true/);
    await client.says("resume → -", "cache-current → false");
    await gone(admin, "denial/me");
    await client.says("outages → down");

    await admin.access.change({ granted: rights });
    await repeatUntil(client, "cached denial/config/k", /^new$/);
    await eventually("the key is back", () => admin.get("denial/me"));
    await repeatUntil(client, "runs", /^2$/);
    await repeatUntil(client, "outages", /^down up$/);
  },

  async "19.2: running jobs outlast a certificate error, and retry a denial on a new connection"({
    drive,
    proxy,
    secureServer,
  }) {
    const { cluster, port, folder } = await secureServer();
    const admin = cluster.client({ transport: certificates(folder("admin")) });
    const holder = await admin.lock("renewal/lock", { ttlMs: LONG });
    const certs = folder("admin");
    const install = (source: string): void => cpSync(source, certs, { recursive: true });
    proxy.redirect(port);
    const client = drive({ certs, timeoutMs: 2_000 });
    await client.says("report-outages → -", "cache renewal/config/ → -", "register renewal/me me 3000 → -");
    await client.says("start lead renewal/lock 3000 → -");
    await queueLength(admin, "renewal/lock", 2);
    // A rejection ends a candidacy that has had no response yet. An entry that outlasts its TTL shows that it has had one.
    await outliveLease(admin, 3_000);
    await queueLength(admin, "renewal/lock", 2);

    install(folder("admin", new Authority("stranger")));
    proxy.redirect(port);
    await repeatUntil(client, "outages", /down$/);
    await client.says("cached renewal/config/k → -");
    install(folder("eve"));
    proxy.redirect(port);
    await repeatUntil(client, "cached renewal/config/k", /error DENIED/);
    await gone(admin, "renewal/me");

    install(folder("admin"));
    await admin.put("renewal/config/k", "new");
    await holder.release();
    await repeatUntil(client, "cached renewal/config/k", /^new$/);
    await eventually("the key is back", () => admin.get("renewal/me"));
    await repeatUntil(client, "runs", /^1$/);
  },
};
