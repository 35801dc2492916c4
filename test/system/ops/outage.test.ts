// test-mostly-waits
// test-budget-s: 30
/** What the dashboard, the alerts, `status` and `clients` show when only an outdated server is left. */
import { readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { KvClientUse } from "../../../src/kv/gen/kv.ts";
import type { KvClient } from "../../../src/kv/index.ts";
import { ROOT, type RunningProgram, start } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/free-ports.ts";
import { startHttpCluster } from "../../support/http-cluster.ts";
import { lackOf, testThatNeeds } from "../../support/needs.ts";
import { isInstalled } from "../../support/program.ts";
import { runKvClient } from "../../support/run-kv-client.ts";
import { scratchDirectory } from "../../support/scratch-directory.ts";

interface Panel {
  readonly title: string;
  readonly type: string;
  readonly targets: readonly { readonly expr: string; readonly instant?: boolean }[];
}

const lack = lackOf(isInstalled("prometheus", ["--version"]) ? [] : ["prometheus"]);
const PANELS: readonly Panel[] = JSON.parse(readFileSync(join(ROOT, "ops/grafana.json"), "utf8")).panels;

function startPrometheus(port: number, targetPorts: readonly number[]): RunningProgram {
  const directory = scratchDirectory();
  const targets = targetPorts.map((target) => `127.0.0.1:${target}`);
  const config = {
    global: { scrape_interval: "1s" },
    scrape_configs: [{ job_name: "sundial", static_configs: [{ targets }] }],
  };
  writeFileSync(join(directory, "config.yaml"), JSON.stringify(config));
  const flags = ["--config.file=config.yaml", `--web.listen-address=127.0.0.1:${port}`];
  return start(["prometheus", ...flags, "--storage.tsdb.path=data"], { cwd: directory });
}

/** Returns the sum of a query's results, or undefined if it has none or Prometheus is still starting. */
async function total(port: number, query: string): Promise<number | undefined> {
  const url = `http://127.0.0.1:${port}/api/v1/query?${new URLSearchParams({ query })}`;
  const response = await fetch(url).catch(() => undefined);
  if (response === undefined || response.status === 503) return undefined;
  const { data } = (await response.json()) as { data: { result: { value: [number, string] }[] } };
  return data.result.length === 0
    ? undefined
    : data.result.reduce((sum, { value }) => sum + Number(value[1]), 0);
}

function panelQuery(title: string): string {
  const { expr } = PANELS.find((panel) => panel.title === title)!.targets[0]!;
  return expr.replaceAll("$job", "sundial").replaceAll("$__rate_interval", "5s");
}

function alertQuery(name: string): string {
  const rules = readFileSync(join(ROOT, "ops/prometheus-rules.yaml"), "utf8");
  return new RegExp(`alert: ${name}\\s+expr:(?: >-)?(.*?)\\n +for:`, "s").exec(rules)![1]!;
}

/** Sends reads and writes that cannot succeed. */
async function failRequests(kv: KvClient): Promise<void> {
  const calls = Array.from({ length: 20 }, (_, at) => [kv.put(`new/${at}`, ""), kv.get("old")]);
  const outcomes = await Promise.allSettled(calls.flat());
  assert.ok(outcomes.every(({ status }) => status === "rejected"));
}

test("a panel with a single number shows the present, and not the last number that was known", () => {
  const singles = PANELS.filter(({ type }) => type !== "timeseries");
  assert.equal(
    singles.map(({ targets }) => targets[0]!.instant),
    Array(6).fill(true),
  );
});

testThatNeeds(
  lack,
  "failures are not traffic, and an outdated server does not speak for the cluster",
  async () => {
    const { cluster, ports } = await startHttpCluster(3, ["--request-timeout-ms=1000"]);
    const port = (await freePorts(1))[0]!;
    const prometheus = startPrometheus(port, ports);
    const panel = (title: string): Promise<number | undefined> => total(port, panelQuery(title));
    const survivor = cluster.server(3);
    const command = (...args: string[]) =>
      runKvClient({ addresses: [cluster.addresses[2]!] }, ["--timeout=60s", ...args]);
    try {
      const healthy = cluster.client({ timeoutMs: 60_000 });
      await healthy.put("old", "");
      await cluster.settled();
      await survivor.kill("SIGKILL");
      await eventually("the dashboard shows served writes", async () => {
        await healthy.put("missed", "");
        return ((await panel("Writes")) ?? 0) > 0 || undefined;
      });
      await eventually("the dashboard shows the keys", async () => (await panel("Keys")) === 2 || undefined);
      healthy.close();
      for (const server of cluster.others(survivor)) await server.kill("SIGKILL");
      survivor.start();

      const kv = cluster.client({ servers: [cluster.addresses[2]!], timeoutMs: 1_500 });
      await eventually("the dashboard shows failures, and no traffic", async () => {
        await failRequests(kv);
        const isFailing = ((await panel("Failed requests")) ?? 0) > 5;
        return (isFailing && !(await panel("Writes")) && !(await panel("Reads"))) || undefined;
      });
      assert.is(await panel("Servers that know a leader"), 0);
      for (const title of [
        "Keys",
        "Quota used",
        "Key memory used",
        "Write latency, p99",
        "Read latency, p99",
      ])
        assert.is(await panel(title), undefined, title);
      for (const name of ["SundialNoLeader", "SundialServerDown", "SundialWritesFail"])
        assert.type(await total(port, alertQuery(name)), "number", name);

      await Promise.all([failRequests(kv), failRequests(kv), failRequests(kv)]);
      const listed: KvClientUse[] = JSON.parse((await command("clients", "-o", "json")).stdout).clients;
      const { callsPerSecond, refusals } = listed.toSorted((a, b) => b.refusals - a.refusals)[0]!;
      // The rate includes the refused calls, of which the last 20 seconds have at least 30.
      assert.ok(refusals >= 40 && callsPerSecond >= 30 / 20, `${callsPerSecond}/s, ${refusals} refused`);

      const { exitCode, stderr } = await command("status");
      assert.is(exitCode, 3);
      assert.match(stderr, "the cluster's revision and number of keys are unknown");
      assert.match(stderr, "On server 3, which may be out of date, the feature level is");
      assert.match(stderr, /has the newest log \(.*\) among the servers that answer/);
      assert.not.match(stderr, "The history reaches back");
    } finally {
      prometheus.process.kill("SIGKILL");
      await cluster.stop();
    }
  },
);

test.run();
