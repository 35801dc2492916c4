// test-mostly-waits
// test-budget-s: 20
// test-limit-ms: 300000

/** With SUNDIAL_REAL_TIME=1 the rules wait as long as they say, and the test prints when each alert fired. */
import { execFileSync } from "node:child_process";
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import { ROOT, start } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { enterNamespaces } from "../../support/namespaces.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { isInstalled } from "../../support/program.ts";
import { RealCluster } from "../../support/real-cluster.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

const lack = enterNamespaces() ?? lackOf(isInstalled("prometheus", ["--version"]) ? [] : ["prometheus"]);
const IS_REAL_TIME = process.env["SUNDIAL_REAL_TIME"] === "1";

async function query(expression: string, label: string): Promise<string[]> {
  const answer = await fetch(
    `http://127.0.0.1:9090/api/v1/query?query=${encodeURIComponent(expression)}`,
  ).catch(() => {});
  if (answer?.ok !== true) return [];
  const { data } = (await answer.json()) as { data: { result: { metric: Record<string, string> }[] } };
  return data.result.map(({ metric }) => metric[label]!).sort();
}

testThatNeeds(
  lack,
  "a real Prometheus raises an alert for a killed leader, a hung server and one that is cut off",
  async () => {
    const directory = scratchDirectory();
    const ids = [1, 2, 3, 4, 5, 6, 7];
    const seats = ids.map((id) => ({
      port: 9000 + id,
      dataDir: join(directory, `${id}`),
      flags: [`--http=${9100 + id}`],
    }));
    const cluster = await RealCluster.start({ seats });
    const rules = readFileSync(join(ROOT, "ops/prometheus-rules.yaml"), "utf8");
    writeFileSync(
      join(directory, "rules.yaml"),
      IS_REAL_TIME ? rules : rules.replace(/(for|interval): \w+/g, "$1: 2s"),
    );
    const job = {
      job_name: "sundial",
      static_configs: [{ targets: ids.map((id) => `127.0.0.1:${9100 + id}`) }],
    };
    const config = {
      global: { scrape_interval: IS_REAL_TIME ? "15s" : "2s" },
      rule_files: ["rules.yaml"],
      scrape_configs: [job],
    };
    writeFileSync(join(directory, "prometheus.yaml"), JSON.stringify(config));
    const flags = [`--config.file=${directory}/prometheus.yaml`, `--storage.tsdb.path=${directory}/tsdb`];
    const prometheus = start(["prometheus", ...flags, "--web.listen-address=127.0.0.1:9090"]);
    const killed = await cluster.leader();
    const [hung, cutOff] = cluster.others(killed);
    const hungPid = hung!.pid;
    try {
      const firing = (alert: string, label: string) =>
        query(`ALERTS{alertname="${alert}",alertstate="firing"}`, label);
      await eventually(
        "all are scraped",
        async () => (await query("sundial_has_leader == 1", "job")).length === 7 || undefined,
        120_000,
      );
      const beganMs = performance.now();
      process.kill(killed.pid, "SIGKILL");
      process.kill(hungPid, "SIGSTOP");
      for (const rule of [
        "add pref 100 lookup local",
        "del pref 0",
        `add pref 50 ipproto tcp dport ${cutOff!.port} blackhole`,
        `add pref 51 ipproto tcp sport ${cutOff!.port} blackhole`,
      ])
        execFileSync("ip", ["rule", ...rule.split(" ")]);
      const fires = async (alert: string, label: string, wanted: readonly string[]): Promise<void> => {
        await eventually(
          `${alert} fires for ${wanted}`,
          async () => `${await firing(alert, label)}` === `${wanted.toSorted()}` || undefined,
          180_000,
        );
        if (IS_REAL_TIME) console.log(`${alert}: ${Math.round((performance.now() - beganMs) / 1000)} s`);
      };
      await Promise.all([
        fires(
          "SundialServerDown",
          "to",
          [killed, hung!, cutOff!].map(({ id }) => `${id}`),
        ),
        fires(
          "SundialServerNotScraped",
          "instance",
          [killed, hung!].map(({ id }) => `127.0.0.1:${9100 + id}`),
        ),
      ]);
      // Followers notice it too, though they have little to say to each other.
      const doubters = () => query(`sundial_peer_reachable{to="${hung!.id}"} == 1`, "instance");
      await eventually(
        "nobody takes the hung one for reachable",
        async () => (await doubters()).length === 0 || undefined,
        120_000,
      );
      assert.equal(await firing("SundialNobodyAnswers", "job"), []);
    } finally {
      process.kill(hungPid, "SIGKILL");
      prometheus.process.kill("SIGKILL");
      for (const server of cluster.running) process.kill(server.pid, "SIGKILL");
      await cluster.stop().catch(() => {});
    }
  },
);

test.run();
