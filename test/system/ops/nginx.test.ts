// test-budget-s: 40
// test-limit-ms: 300000
/** The API, event streams and the key browser through `ops/nginx.conf`, while servers are killed. */
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { Agent, get } from "node:https";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { KvV1Client } from "../../../src/kv/gen/kv.ts";
import { BROWSER_LACK, launchBrowser } from "../../support/browser.ts";
import { ROOT } from "../../support/child-programs.ts";
import { followInBrowser } from "../../support/event-source.ts";
import { eventually } from "../../support/eventually.ts";
import { HttpCaller } from "../../support/http-api.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { visitEveryView } from "../../support/page-tasks.ts";
import { PageUser } from "../../support/page-user.ts";
import type { RealCluster } from "../../support/real-cluster.ts";
import type { RealServer } from "../../support/real-server.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { Shell } from "../../support/shell.ts";
import { granted } from "../behaviour/caller.ts";
import { NGINX_LACK, type NginxCluster, withNginx } from "./nginx-cluster.ts";

const WRITERS = 8;

async function checkIdentityAndLimits({ http, credentials: { ca } }: NginxCluster): Promise<void> {
  assert.ok((await http.ask("GET whoami")).json.names.includes("user:proxy"));
  const anonymous = new HttpCaller(http.port, { ca, host: "localhost", family: 4 });
  assert.is((await anonymous.open("GET whoami")).resume().statusCode, 400);
  assert.is(await http.outcome(`PUT keys/${"%ff".repeat(4_096)}`, { body: Buffer.alloc(1 << 20) }), "201");
  const lock = `POST locks/${"%ff".repeat(4_000)}`;
  const { url } = (await http.ask(lock, { body: { ttlMs: 600_000 } })).json;
  assert.is(await http.outcome(lock, { body: { waitMs: 10 } }), "409 CONFLICT");
  assert.is(await http.outcome(`DELETE ${url.slice(4)}`), "200");
}

/** A resumed session would skip the check of the client certificate's expiry. */
async function checkNoResumption({ http: { port }, credentials }: NginxCluster): Promise<void> {
  const agent = new Agent({ ...credentials, family: 4 });
  for (let connection = 0; connection < 2; connection++) {
    const [response] = await once(get({ host: "localhost", port, path: "/v1/whoami", agent }), "response");
    assert.is(response.socket.isSessionReused(), false);
    await once(response.resume(), "end");
  }
}

/** Creates keys without an Idempotency-Key while the leader is killed. Returns the values that were stored. */
async function createDuringKill({ http, cluster }: NginxCluster): Promise<string[]> {
  const leader = await cluster.leader();
  const outcomes = new Map<string, string>();
  let sent = 0;
  let created = 0;
  const write = async (): Promise<void> => {
    while (created < 8 * WRITERS) {
      const body = String(sent++);
      const outcome = await http.outcome(`PUT keys/seat/${body}`, {
        body,
        headers: { "if-none-match": "*" },
      });
      assert.match(outcome, /^(201|503|504)/);
      outcomes.set(body, outcome);
      if (outcome === "201" && ++created === 3 * WRITERS) await leader.kill("SIGKILL");
    }
  };
  await Promise.all(Array.from({ length: WRITERS }, write));
  const { entries } = (await http.ask("GET keys?prefix=seat/&values")).json;
  const stored: string[] = entries.map(({ value }: { value: string }) => value);
  for (const [value, outcome] of outcomes)
    if (outcome !== "504 UNCERTAIN") assert.is(stored.includes(value), outcome === "201", outcome);
  return stored;
}

testThatNeeds(
  NGINX_LACK ?? BROWSER_LACK,
  "responses stay true, and streams and the page recover from an outage",
  () =>
    withNginx(async (running) => {
      const {
        cluster,
        http,
        credentials: { cert, key },
      } = running;
      await checkIdentityAndLimits(running);
      await checkNoResumption(running);
      const origin = `https://localhost:${http.port}`;
      const browser = await launchBrowser();
      try {
        const page = await browser.newPage({
          ignoreHTTPSErrors: true,
          clientCertificates: [{ origin, cert, key }],
        });
        page.setDefaultTimeout(60_000);
        await visitEveryView(page, origin, cluster.client({ certs: running.certs }));
        await page.goto(`${origin}/keys`);
        await page.getByText("Choose a key").waitFor();
        const stream = await followInBrowser(page, "/v1/events?prefix=seat/");
        const stored = await createDuringKill(running);

        for (const server of cluster.running) await server.kill("SIGKILL");
        assert.is(await http.outcome("GET keys/a"), "503 UNAVAILABLE");
        assert.is(await http.outcome("GET events"), "503 UNAVAILABLE");
        assert.is(await http.outcome("PUT keys/a"), "504 UNCERTAIN");
        await page.getByRole("alert").getByText("The servers behind the proxy are unavailable").waitFor();
        await page.locator(".stale #age").getByText("Last updated").waitFor();
        await stream.reopened();
        for (const server of cluster.servers.slice(1)) server.start();
        for (const name of ["seat/last", "motto"]) {
          const sent = { body: "last", headers: { "idempotency-key": name } };
          await eventually(
            "a put succeeds",
            async () => (await http.outcome(`PUT keys/${name}`, sent)) === "201" || undefined,
          );
        }
        assert.equal((await stream.values(stored.length + 1)).sort(), [...stored, "last"].sort());

        const user = new PageUser(page, "mouse");
        await user.activate(page.locator("#entries").getByText("motto"));
        await user.press("Edit");
        await user.fill("Value", "edited");
        await user.press("Save");
        await eventually(
          "it is saved",
          async () => String((await http.ask("GET keys/motto")).bytes) === "edited" || undefined,
        );
      } finally {
        await browser.close();
      }
    }),
);

testThatNeeds(NGINX_LACK, "locks are renewed and taken while a follower hangs", () =>
  withNginx(async ({ cluster, http }) => {
    const leader = await cluster.leader();
    const follower = cluster.running.find((server) => server !== leader)!;
    // Three requests in a row reach all three servers, and leave an idle connection to each.
    const names = ["a", "b", "c"];
    for (const name of names) await http.ask(`PUT keys/${name}`);
    const take = (name: string) => http.ask(`POST locks/${name}`, { body: {} });
    const held = await Promise.all(names.map(take));
    follower.signal("SIGSTOP");
    try {
      const responses = await Promise.all([
        ...held.map(({ json }) => http.ask(`POST ${json.url.slice(4)}`)),
        ...names.map((name) => take(`free-${name}`)),
      ]);
      assert.equal(
        responses.map(({ status }) => status),
        [200, 200, 200, 201, 201, 201],
      );
    } finally {
      follower.signal("SIGCONT");
    }
  }),
);

testThatNeeds(
  NGINX_LACK,
  "the guide's waiter keeps its place in a lock's queue through an outage of all servers",
  () =>
    withNginx(async ({ cluster, http, credentials }) => {
      const guide = readFileSync(join(ROOT, "docs", "guides/http.md"), "utf8");
      const [, example] = /```sh\n([^`]*keepPlace[^`]*)\n```/.exec(guide)!;
      const home = scratchDirectory();
      for (const [name, bytes] of Object.entries(credentials)) writeFileSync(join(home, name), bytes);
      const enqueue = async () =>
        (await http.ask("POST locks/locks/builds", { body: { ttlMs: 600_000, keepPlace: true } })).json;
      const holder = await enqueue();
      const shell = new Shell(home);
      try {
        await shell.run(
          'curl() { echo >>requests; command curl -4 --cacert ca --cert cert --key key "$@"; }',
        );
        await shell.run('sleep() { [ -e requests ] && [ ! -e ended ] || exit; command sleep "$@"; }');
        const printed = shell.run(
          example!.replaceAll("localhost:9101", `https://localhost:${http.port}`),
          200_000,
        );
        printed.catch(() => {});
        await serverWithWaiter(cluster);
        const later = await enqueue();
        await Promise.all(cluster.running.map((server) => server.kill("SIGKILL")));
        const requests = (): number => readFileSync(join(home, "requests")).length;
        const before = requests();
        await eventually("a failed request is repeated", () => requests() >= before + 2 || undefined);
        for (const server of cluster.servers) server.start();
        await cluster.leader();
        await serverWithWaiter(cluster);
        await eventually(
          "the holder has released the lock",
          async () => /^(200|410)/.test(await http.outcome(`DELETE ${holder.url.slice(4)}`)) || undefined,
        );
        assert.is(await printed, "true\n");
        assert.ok(Number(await shell.run('jq .ticket <<<"$entry"')) < later.ticket);
      } finally {
        // The example retries for ever, so after a failure its next pause must end the shell.
        writeFileSync(join(home, "ended"), "");
        void shell.end("KILL");
      }
    }),
);

function serverWithWaiter(cluster: RealCluster): Promise<RealServer> {
  const stubs = cluster.running.map((server) => ({ server, stub: new KvV1Client(server.connect(60_000)) }));
  return eventually("a request waits for a lock", async () => {
    for (const { server, stub } of stubs)
      if (granted((await stub.clients()).result).clients.some(({ lockWaiters }) => lockWaiters > 0))
        return server;
    return undefined;
  });
}

test.run();
