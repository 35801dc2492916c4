/** Runs Sundial and etcd on emulated wide-area links. See "links" in bench/README.md. */
import { Command, InvalidArgumentError, Option } from "commander";
import { formatLinkShape, type LinkShape, parseLinkShape } from "../../test/support/network/link-shape.ts";
import { enterNetworkNamespaces, withLinkedCluster } from "../../test/support/network/linked-cluster.ts";
import { type VirtualHost, VirtualNetwork } from "../../test/support/network/virtual-network.ts";
import { sleep } from "../harness/poll.ts";
import { findTool } from "../harness/tool.ts";
import { WARM_UP_MS } from "../harness/warm-up.ts";
import { etcdVersion, withEtcdStore } from "./etcd-store.ts";
import { type Cell, formatMatrix } from "./report.ts";
import { sundialStore } from "./sundial-store.ts";
import { LinkWorkload, problemsOf, type WorkloadResult, type WorkloadSize } from "./workload.ts";

const MATRIX = "1/1000,1/10,30/1000,30/10,30/1000/1,30/10/1,200/1000,200/10,300/1000,300/10";
const STORES = ["sundial", "etcd"];

interface Flags extends WorkloadSize {
  readonly links: readonly LinkShape[];
  readonly only?: string;
  readonly jobs: number;
  readonly logs?: boolean;
}

function parseLinks(text: string): LinkShape[] {
  try {
    return text.split(",").map(parseLinkShape);
  } catch (error) {
    throw new InvalidArgumentError((error as Error).message);
  }
}

function parseCount(text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new InvalidArgumentError("expected a positive integer");
  return Number(text);
}

function runWorkload(store: string, hosts: readonly VirtualHost[], flags: Flags): Promise<WorkloadResult> {
  if (store === "etcd") return withEtcdStore(hosts, (etcd) => new LinkWorkload(etcd).run(flags));
  return withLinkedCluster(hosts, async (cluster) => {
    await sleep(WARM_UP_MS);
    const result = await new LinkWorkload(await sundialStore(cluster, hosts)).run(flags);
    if (flags.logs) for (const server of cluster.servers) console.error(server.allStderr);
    return result;
  });
}

/** Fills in the cell's result, and reports its problems. */
async function runCell(cell: Cell, hosts: readonly VirtualHost[], flags: Flags): Promise<void> {
  let problems: string[];
  try {
    cell.result = await runWorkload(cell.store, hosts, flags);
    problems = problemsOf(cell.result);
  } catch (error) {
    problems = [(error as Error).message];
  }
  const verdict = problems.length === 0 ? "ok" : ["FAILED", ...problems].join("\n  ");
  console.error(`${cell.store} at ${formatLinkShape(cell.link)}: ${verdict}`);
  if (problems.length > 0 && cell.store === "sundial") process.exitCode = 1;
}

async function runMatrix(flags: Flags): Promise<void> {
  const stores = flags.only === undefined ? STORES : [flags.only];
  const cells = flags.links.flatMap((link) => stores.map((store): Cell => ({ link, store })));
  const network = new VirtualNetwork();
  // The slowest cells are last in the matrix, and start first.
  const pending = [...cells];
  const work = async (): Promise<void> => {
    const hosts = network.addHosts(3);
    for (let cell = pending.pop(); cell !== undefined; cell = pending.pop()) {
      network.shapeLinks([network.clients, ...hosts], cell.link);
      await runCell(cell, hosts, flags);
    }
  };
  await Promise.all(Array.from({ length: flags.jobs }, work));
  console.log(formatMatrix(cells));
  if (stores.includes("etcd")) console.log(etcdVersion());
}

const program = new Command("npm run bench -- links")
  .description("Exits with 1 if Sundial has an election, a failed call or a lost lock on any link.")
  .addOption(
    new Option("--links <list>", "links, each as RTT_MS/MBIT or RTT_MS/MBIT/LOSS_PERCENT")
      .argParser(parseLinks)
      .default(parseLinks(MATRIX), MATRIX),
  )
  .addOption(new Option("--only <store>", "measure only this store").choices(STORES))
  .option("--jobs <count>", "clusters that run at the same time", parseCount, 4)
  .option("--large-values <count>", "values of 1 MB that each client writes and reads", parseCount, 2)
  .option("--missed-values <count>", "values of 1 MB that a stopped follower misses", parseCount, 6)
  .option("--logs", "print the logs of Sundial's servers");
const flags = program.parse().opts<Flags>();
if (flags.only !== "sundial" && findTool("etcdctl") === undefined)
  program.error("etcd is not installed: apt install etcd-server etcd-client, or use --only sundial");
const lack = enterNetworkNamespaces();
if (lack !== undefined) program.error(lack);
process.on("SIGINT", () => process.exit(130));
await runMatrix(flags);
process.exit();
