import { KvClient, type KvClientOptions } from "../../../src/kv/index.ts";
import { KV_CLIENT, type RunningProgram, start } from "../../support/child-programs.ts";
import { eventually } from "../../support/eventually.ts";
import { testThatNeeds } from "../../support/needs.ts";
import { RealCluster } from "../../support/real-cluster.ts";
import { ETCD_LACK, RealEtcd } from "../../support/real-etcd.ts";
import { isSelected } from "./selected-engine.ts";

interface Engine {
  readonly addresses: readonly string[];
  /** Kills all that serve clients. */
  fail(): Promise<unknown>;
  recover(): Promise<unknown>;
  stop(): Promise<unknown>;
}

/** Running servers of either engine, for programs and commands. */
export class Site {
  readonly engine: Engine;
  private readonly clients: KvClient[] = [];
  private readonly commands: RunningProgram[] = [];

  constructor(engine: Engine) {
    this.engine = engine;
  }

  client(options: Partial<KvClientOptions> = {}): KvClient {
    this.clients.push(new KvClient({ servers: this.engine.addresses, timeoutMs: 60_000, ...options }));
    return this.clients.at(-1)!;
  }

  /** Starts `kv_client`. */
  command(...args: readonly string[]): RunningProgram {
    const env = { SUNDIAL_SERVERS: this.engine.addresses.join() };
    this.commands.push(start([process.execPath, KV_CLIENT, ...args], { env }));
    return this.commands.at(-1)!;
  }

  /** Ends its clients and commands. */
  leave(): void {
    for (const client of this.clients) client.close();
    for (const command of this.commands) command.process.kill("SIGKILL");
  }
}

/** Waits until a command has printed this. */
export function printed(program: RunningProgram, pattern: RegExp): Promise<RegExpExecArray> {
  return eventually(
    `it prints ${pattern}`,
    () => pattern.exec(program.stdout() + program.stderr()) ?? undefined,
  );
}

async function sundial(): Promise<Engine> {
  const cluster = await RealCluster.start();
  return {
    addresses: cluster.addresses,
    fail: () => Promise.all(cluster.servers.map((server) => server.kill("SIGKILL"))),
    recover: async () => cluster.servers.map((server) => server.start()),
    stop: () => cluster.stop(),
  };
}

async function gateway(): Promise<Engine> {
  const etcd = await RealEtcd.start();
  const { address } = await etcd.gateway();
  return {
    addresses: [address],
    fail: () => etcd.kill(0),
    recover: async () => etcd.startMember(0),
    stop: () => etcd.stop(),
  };
}

/** The tests of an engine share its servers, one after the other. */
export function onBothEngines(tests: Readonly<Record<string, (site: Site) => Promise<void>>>): void {
  const all = Object.entries(tests);
  for (const [engine, lack, begin] of [
    ["sundial", undefined, sundial],
    ["etcd", ETCD_LACK, gateway],
  ] as const) {
    if (!isSelected(engine)) continue;
    let running: Promise<Engine> | undefined;
    for (const [at, [name, body]] of all.entries())
      testThatNeeds(lack, `${engine}: ${name}`, async () => {
        running ??= begin();
        const site = new Site(await running);
        try {
          await body(site);
        } finally {
          site.leave();
          if (at === all.length - 1) await site.engine.stop();
        }
      });
  }
}
