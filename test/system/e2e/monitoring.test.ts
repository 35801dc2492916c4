// test-mostly-waits
/** What an operator gets from real servers over HTTP. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { PageData } from "../../../src/kv/front/monitor/page-data.ts";
import { BROWSER_LACK, withPage } from "../../support/browser.ts";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/free-ports.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { type Seat, withCluster } from "../../support/real-cluster.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

/** Three servers, and where each of them can be looked at. */
async function observedSeats(): Promise<{ readonly seats: Seat[]; readonly urls: string[] }> {
  const ports = await freePorts(6);
  const directory = scratchDirectory();
  const seats = ports.slice(0, 3).map((port, i) => ({
    port,
    dataDir: `${directory}/${i + 1}`,
    flags: [`--http=${ports[i + 3]}`],
  }));
  return { seats, urls: ports.slice(3).map((port) => `http://localhost:${port}`) };
}

async function get(url: string): Promise<{ readonly status: number; readonly text: string }> {
  const response = await fetch(url);
  return { status: response.status, text: await response.text() };
}

/** As a server could say it if somebody wanted it to. */
const SCRIPT = "<script>document.title = 'caught'</script><img src=x onerror=\"document.title='caught'\">";

const LONG_URI = "spiffe://cluster.local/ns/payments/sa/".padEnd(200, "x");

/** Puts a script wherever there is text. */
function poisoned(data: PageData): PageData {
  const { servers, events, problems } = data;
  const problem = { server: 1, text: SCRIPT, advice: SCRIPT, isSerious: true };
  return {
    ...data,
    sentence: SCRIPT,
    warnings: [SCRIPT],
    problems: [problem, ...problems, problem],
    servers: servers.map((server) => ({
      ...server,
      address: SCRIPT,
      version: SCRIPT,
      values: { certificate_expiry_seconds: 86_400 },
    })),
    events: [{ timeMs: 1, server: 1, severity: "error", text: SCRIPT }, ...events],
  };
}

testThatNeeds(
  BROWSER_LACK,
  "the page shows the whole cluster, a server that dies, and texts as they are; on a phone and by keyboard, too",
  async () => {
    const { seats, urls } = await observedSeats();
    await withCluster({ seats }, async (cluster) => {
      const [first, second, third] = cluster.servers;
      await withPage(`${urls[0]}/`, { colorScheme: "dark" }, async (page) => {
        await page
          .getByRole("status")
          .getByText(
            "Healthy. All 3 servers are responding. The cluster can tolerate the failure of 1 server.",
          )
          .waitFor();
        for (const { id, address } of [first!, second!, third!])
          await page
            .locator("#servers li", { hasText: `Server ${id}` })
            .getByText(address)
            .waitFor();
        await page.locator("figure canvas").nth(5).waitFor();
        await page.locator("#events").getByText("elected leader in term").first().waitFor();
        assert.is(await page.getByRole("list", { name: "Recent events" }).getAttribute("tabindex"), "0");
        await page.locator("figure").first().press("ArrowLeft");
        await page
          .locator("figure")
          .first()
          .getByText(/^\d\d:\d\d:\d\d$/)
          .waitFor();
        await second!.kill("SIGKILL");
        const card = page.locator("#servers li.down", { hasText: "Server 2" });
        await card.getByText("connection refused").waitFor();
        await card.getByText(/^Not responding since .*\d\d:\d\d/).waitFor();
        await page.getByRole("status").getByText("The cluster still serves").waitFor();
        await page
          .getByRole("status")
          .getByText(/^Server 2 .* does not answer/)
          .waitFor();
        first!.signal("SIGSTOP");
        await page.getByRole("status").getByText(": no response.").waitFor();
        await page
          .locator(".stale #age")
          .getByText(/^Last updated \d+ s ago/)
          .waitFor();
        assert.is(await page.locator("#health").getByText("start it again").count(), 0);
        first!.signal("SIGCONT");
        await page
          .getByRole("status")
          .getByText(/^Server 2 .* does not answer/)
          .waitFor();
      });
      await withPage(`${urls[2]}/`, { viewport: { width: 320, height: 600 } }, async (page) => {
        await page.locator("#servers li.down").waitFor();
        await page.locator("#clients").getByText("127.0.0.1").waitFor();
        const rate = await page.locator("#clients").getByText("Calls/s").boundingBox();
        assert.ok(rate!.x + rate!.width <= 320);
        await page.locator("#clients-notes").getByText(second!.address).waitFor();
        await page.getByText("Resources and limits").click();
        await page.locator("#resources").getByText("0 of 1,000,000").first().waitFor();
        const width = await page.evaluate("document.documentElement.scrollWidth");
        assert.is(width, 320);
        await page.route("**/cluster.json*", async (route) => {
          const response = await route.fetch();
          const data = await response.json();
          const [current, , silent] = data.servers;
          if (current.ownMemoryBytes > 0) current.ownMemoryBytes = 7 << 20;
          delete silent.ownMemoryBytes;
          Object.assign(current, { isRefusing: true, health: { state: "fit", cause: "none" } });
          await route.fulfill({ response, json: data });
        });
        const cardOf = (id: number) => page.locator("#servers li", { hasText: `Server ${id}` });
        await cardOf(1).getByText("7 MiB", { exact: true }).waitFor();
        await cardOf(1).getByText("refusing requests at a limit").waitFor();
        await cardOf(3).getByText("unknown", { exact: true }).waitFor();
        await page.route("**/clients.json", async (route) => {
          const response = await route.fetch();
          const list = await response.json();
          await route.fulfill({
            response,
            json: {
              ...list,
              clients: [
                { ...list.clients[0], user: SCRIPT },
                { ...list.clients[0], user: LONG_URI },
              ],
            },
          });
        });
        await page.route("**/cluster.json*", async (route) => {
          const response = await route.fetch();
          await route.fulfill({ response, json: poisoned(await response.json()) });
        });
        await page.getByRole("status").getByText(SCRIPT).waitFor();
        for (const id of ["advice", "problems", "warnings", "servers", "events", "clients"])
          await page.locator(`#${id}`).getByText(SCRIPT).first().waitFor();
        await page.locator("#servers").getByText("expired 1970-01-02").first().waitFor();
        assert.is(await page.title(), "✕ Sundial");
        assert.is(await page.locator("main script, main img").count(), 0);
        await page.setViewportSize({ width: 1_280, height: 600 });
        assert.is(
          await page.locator("#clients").evaluate((table) => table.scrollWidth - table.clientWidth),
          0,
        );
      });
    });
  },
);

test("each server counts the calls that it was sent, tells who leads, and is ready as long as there is a majority", async () => {
  const { seats, urls } = await observedSeats();
  await withCluster({ seats }, async (cluster) => {
    const follower = await cluster.follower();
    const url = urls[follower.id - 1]!;
    for (const value of ["a", "b"])
      await cluster.kvClient(`--server=${follower.address}`, "put", "k", value, "--no-wait");
    const { text } = await get(`${url}/metrics`);
    assert.match(text, 'sundial_calls_total{procedure="put",status="OK"} 2\n');
    assert.match(text, "sundial_has_leader 1\n");
    assert.match(text, "sundial_voters 3\n");
    assert.match(text, "sundial_is_leader 0\n");
    assert.match(text, /sundial_log_sync_seconds_count [1-9]/);
    const others = urls.filter((other) => other !== url);
    for (const other of others) {
      const told = (await get(`${other}/metrics`)).text;
      assert.not.match(told, 'procedure="put",status="OK"');
    }
    assert.is((await get(`${url}/readyz`)).status, 200);
    for (const server of cluster.servers) if (server !== follower) await server.kill("SIGKILL");
    const { status, text: reason } = await eventually("it is not ready", async () => {
      const reply = await get(`${url}/readyz`);
      return reply.status === 200 ? undefined : reply;
    });
    assert.is(status, 503);
    assert.match(reason, /^not ready: /);
    assert.is((await get(`${url}/livez`)).status, 200);
  });
});

test.run();
