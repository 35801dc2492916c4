// test-budget-s: 40
// test-limit-ms: 600000

/** The release's alert rules fire on today's metrics, for each fault that they cover. */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Authority, CERTIFICATE_TOOLS_MISSING, certificateFolder } from "../../support/certificates.ts";
import { ROOT, start } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { isInstalled } from "../../support/program.ts";
import {
  type RealCluster,
  type RealClusterOptions,
  seatsFrom9001,
  withCluster,
  withServers,
} from "../../support/real-cluster.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";
import { SmallDisk } from "../../support/small-disk.ts";
import { BASELINE } from "../released/release.ts";
import { changedRules, rulesWith } from "./alerts/changed-rules.ts";
import { alarmFault, INJECTED_FAULTS, targetWith } from "./alerts/injected-faults.ts";
import { ReleasedRules, type Target } from "./alerts/released-rules.ts";
import { Scraper } from "./alerts/scraper.ts";
import { changedNames } from "./changes.ts";

const missing = isInstalled("promtool", ["--version"]) ? [] : ["prometheus"];
const lack = BASELINE.enterNamespaces() ?? lackOf([...missing, ...CERTIFICATE_TOOLS_MISSING]);
const HOUR_S = 3_600;
const DAY_MS = 86_400_000;
const MIB = 2 ** 20;

const RULES = "ops/prometheus-rules.yaml";
const releasedText = readFileSync(join(await BASELINE.package(), RULES), "utf8");
const todaysText = readFileSync(join(ROOT, RULES), "utf8");
const rules = new ReleasedRules(rulesWith(changedNames("alert"), releasedText, todaysText));
const covered = new Set<string>();

/** Waits until these alerts fire. Those that were removed on purpose are left out. */
async function expectAlerts(
  alerts: readonly string[],
  observe: () => Promise<readonly Target[]>,
): Promise<void> {
  const expected = alerts.filter((alert) => rules.alerts.includes(alert));
  for (const alert of expected) covered.add(alert);
  await eventually(`${expected.join(" and ")} of ${BASELINE.version} fires`, async () => {
    const firing = await rules.firing(await observe());
    return expected.every((alert) => firing.includes(alert)) || undefined;
  });
}

function servers(size: number, flags: readonly string[] = [], directory?: string): RealClusterOptions {
  const seats = seatsFrom9001(size, directory).map((seat) => ({
    ...seat,
    flags: [`--http=${seat.port + 100}`],
  }));
  return { seats, flags, executable: join(ROOT, "bin/kv_server") };
}

/** Returns a function that scrapes all servers, and compares their counters with the present ones. */
async function scrapesOf(cluster: RealCluster, certs?: string): Promise<() => Promise<Target[]>> {
  const scrapers = cluster.servers.map(({ port }) => new Scraper(port + 100, certs));
  const before = await Promise.all(scrapers.map((scraper) => eventually("a scrape", () => scraper.scrape())));
  return () =>
    Promise.all(scrapers.map(async (scraper, at) => ({ before: before[at], text: await scraper.scrape() })));
}

testThatNeeds(lack, "lost servers and changing leaders", () =>
  withCluster(servers(3), async (cluster) => {
    const scrape = await scrapesOf(cluster);
    await cluster.voting(...cluster.servers);
    await expectAlerts(["SundialLeaderChanges"], async () => {
      await cluster.kvClient("move-leader");
      return scrape();
    });
    const follower = await cluster.follower();
    await follower.kill("SIGKILL");
    await expectAlerts(["SundialServerDown", "SundialServerNotScraped"], scrape);
    await eventually("the server is removed", async () => {
      const { code } = await cluster.kvClient("member", "remove", String(follower.id));
      return code === 0 || undefined;
    });
    await expectAlerts(["SundialTwoVoters"], scrape);
    await cluster.running[0]!.kill("SIGKILL");
    await expectAlerts(["SundialNoLeader"], scrape);
    await cluster.running[0]!.kill("SIGKILL");
    await expectAlerts(["SundialNobodyAnswers"], scrape);
    await expectAlerts(["SundialNoTargets"], async () => [{ job: "node", text: "" }]);
  }),
);

testThatNeeds(lack, "a server that is not a member, beside a working cluster", () =>
  withCluster(servers(1), async (cluster) => {
    const scrape = await scrapesOf(cluster);
    const flags = ["--id=1", "--port=9002", "--http=9102", "--peers=localhost:9003,localhost:9004"];
    const waiting = start([process.execPath, join(ROOT, "bin/kv_server"), ...flags], {
      cwd: scratchDirectory(),
    });
    const scraper = new Scraper(9102);
    try {
      await expectAlerts(["SundialServerWaits"], async () => [
        ...(await scrape()),
        { text: await scraper.scrape() },
      ]);
    } finally {
      waiting.process.kill("SIGKILL");
      await waiting.ended;
    }
  }),
);

testThatNeeds(lack, "backups, and no alert for a healthy cluster", () =>
  withCluster(servers(1), async (cluster) => {
    const metricsFile = join(scratchDirectory(), "backup.prom");
    const backUp = ["snapshot", "backup", scratchDirectory(), `--metrics-file=${metricsFile}`];
    assert.is((await cluster.kvClient(...backUp)).code, 0);
    const server = { text: await new Scraper(9101).scrape() };
    /** promtool's clock starts at 0, so the backup's time is moved there. */
    const withBackup = async (offsetS: number): Promise<Target[]> => {
      const moved = (time: string) => String(Math.round(Number(time) - Date.now() / 1_000 + offsetS));
      const text = readFileSync(metricsFile, "utf8").replace(/(?<= )\d{10}(\.\d+)?$/gm, moved);
      return [server, { job: "node", text }];
    };
    assert.equal(await rules.firing(await withBackup(0)), []);
    await expectAlerts(["SundialBackupOld"], () => withBackup(-27 * HOUR_S));
    await expectAlerts(["SundialBackupInFuture"], () => withBackup(27 * HOUR_S));
    await expectAlerts(["SundialBackupMissing"], async () => [server]);
  }),
);

testThatNeeds(lack, "a quota that fills up", () =>
  withCluster(servers(1), async (cluster) => {
    const kv = cluster.client();
    const scrape = await scrapesOf(cluster);
    assert.is((await cluster.kvClient("settings", "quota=1MiB")).code, 0);
    await kv.put("first", Buffer.alloc(0.9 * MIB));
    await expectAlerts(["SundialQuotaSoonUsed"], scrape);
    let puts = 0;
    await expectAlerts(["SundialAlarm", "SundialWritesFail"], async () => {
      await kv.put(`more/${++puts}`, Buffer.alloc(0.2 * MIB)).catch(() => {});
      return scrape();
    });
  }),
);

testThatNeeds(lack, "a disk that fills up", async () => {
  const disk = SmallDisk.mount(scratchDirectory(), 200);
  await withCluster(servers(1, [], disk.path), async (cluster) => {
    const kv = cluster.client({ timeoutMs: 5_000 });
    await kv.put("first", "");
    const scrape = await scrapesOf(cluster);
    // This leaves 40 MiB beside the log. `fill` would shrink the volume, and with it the threshold of `disk_low`.
    execFileSync("fallocate", ["--length=143MiB", join(disk.path, "other")]);
    await expectAlerts(["SundialDiskSoonFull", "SundialHealthWarning"], scrape);
    await disk.fill(0);
    await expectAlerts(["SundialAlarm"], async () => {
      await kv.put("more", Buffer.alloc(MIB)).catch(() => {});
      return scrape();
    });
  }).finally(() => disk.unmount());
});

testThatNeeds(lack, "a lack of file descriptors", () =>
  withCluster(servers(1), async (cluster) => {
    const kv = cluster.client({ timeoutMs: 5_000 });
    await kv.put("first", "");
    const scrape = await scrapesOf(cluster);
    execFileSync("prlimit", [`--pid=${cluster.server(1).pid}`, "--nofile=8:"]);
    await expectAlerts(["SundialAlarm"], async () => {
      await kv.put("more", Buffer.alloc(MIB)).catch(() => {});
      return scrape();
    });
  }),
);

testThatNeeds(lack, "certificates that expire soon, and damaged certificate files", () => {
  const authority = new Authority();
  const valid = [Date.now() - 300 * DAY_MS, Date.now() + DAY_MS] as const;
  const serverCerts = certificateFolder(
    "server",
    authority.issue({ altNames: "DNS:localhost", keyUsages: "serverAuth,clientAuth", valid }),
    authority.cert,
  );
  const clientCerts = certificateFolder(
    "client",
    authority.issue({ commonName: "ann", keyUsages: "clientAuth", valid }),
    authority.cert,
  );
  return withServers(servers(1, [`--certs=${serverCerts}`]), async (cluster) => {
    cluster.server(1).start();
    const scrape = await scrapesOf(cluster, clientCerts);
    await expectAlerts(["SundialCertificateEnds", "SundialClientCertificateEnds"], scrape);
    writeFileSync(join(serverCerts, "server.key"), "damaged");
    await expectAlerts(["SundialCertificateFiles"], scrape);
  });
});

testThatNeeds(lack, "each alarm that the rules name, and the faults that must be injected", () =>
  withCluster(servers(1), async (cluster) => {
    const status = await cluster.server(1).status();
    const faults = [
      ...rules.alarms.map(([alarm, alert]) => [alert, alarmFault(alarm)] as const),
      ...Object.entries(INJECTED_FAULTS),
    ];
    const healthy = await rules.firing([await targetWith({}, status)]);
    for (const [alert, fault] of faults) {
      assert.not(healthy.includes(alert), `${alert} fires without a fault`);
      await expectAlerts([alert], async () => [await targetWith(fault, status)]);
    }
  }),
);

testThatNeeds(lack, "each alert of the release has a fault above", () => {
  assert.equal([...covered].sort(), rules.alerts.toSorted());
});

test("no intended change of an alert is stale", () => {
  const changed = changedRules(releasedText, todaysText);
  assert.equal(
    changedNames("alert").filter((alert) => !changed.includes(alert)),
    [],
  );
});

test("an intended change replaces or removes the released rule, and leaves the others", () => {
  const fileOf = (expressions: Record<string, string>): string =>
    JSON.stringify({
      groups: [{ rules: Object.entries(expressions).map(([alert, expr]) => ({ alert, expr })) }],
    });
  const released = fileOf({ Same: "a", Listed: "b", Unlisted: "c", Removed: "d" });
  const today = fileOf({ Same: "a", Listed: "B", Unlisted: "C" });
  assert.equal(changedRules(released, today), ["Listed", "Unlisted", "Removed"]);
  assert.equal(rulesWith(["Listed", "Removed"], released, today).match(/(?<=expr: ).*/g), ["a", "B", "c"]);
});

test.run();
