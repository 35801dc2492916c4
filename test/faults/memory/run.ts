import type { Clients } from "./clients.ts";
import { Essentials } from "./essentials.ts";
import { fillKeys, fillLeases, fillSessions } from "./fill.ts";
import type { LimitedServer, Subject } from "./limited-server.ts";
import { runMix } from "./mix.ts";
import { describeStep, type KeyFill, type Plan, type Role, type Step } from "./plan.ts";
import { deleteSomeKeys, putAndGet, requireService, restartAll, verifyWrites } from "./recovery.ts";
import { Site } from "./site.ts";
import { Store } from "./store.ts";
import { Tally } from "./tally.ts";

export interface RunOptions {
  /** Names the directory with the logs of a failed run. */
  readonly label: string;
  readonly plan: Plan;
  readonly subject: Subject;
  readonly print: (line: string) => void;
}

/** Runs a plan on new servers. Returns a description of the failure, or undefined if the run passed. */
export async function runPlan({ label, plan, subject, print }: RunOptions): Promise<string | undefined> {
  const site = new Site(subject);
  const run = new Run(site, print);
  try {
    await run.carryOut(plan);
    await site.requireNoFailure();
    return undefined;
  } catch (error) {
    const reason = explain(await site.blame(error));
    return `in the step "${run.currentStep}": ${reason} (logs: ${site.saveLogs(label)})`;
  } finally {
    print(`peak anonymous memory: ${site.peaks}`);
    await site.close();
  }
}

/** Returns the messages of an error and its causes. */
export function explain(error: unknown): string {
  if (!(error instanceof Error)) return String(error);
  return error.cause === undefined ? error.message : `${error.message}: ${explain(error.cause)}`;
}

/** Carries out the steps of a plan, and then the recovery. It prints a line after each step. */
class Run {
  currentStep = "";
  private readonly site: Site;
  private readonly print: (line: string) => void;
  private readonly essentials: Essentials;
  private readonly cluster: Store;
  /** The cluster, and then the gateway's store if there is one. */
  private readonly stores: Store[];
  private readonly startMs = performance.now();

  constructor(site: Site, print: (line: string) => void) {
    this.site = site;
    this.print = print;
    this.essentials = new Essentials(site);
    this.cluster = new Store(site.members);
    this.stores = [this.cluster];
  }

  async carryOut({ hasGateway, steps, finalSignal }: Plan): Promise<void> {
    const { site, cluster, stores, essentials } = this;
    await this.step("start the servers", (clients) => this.setUp(hasGateway, clients));
    for (const step of steps) await this.step(describeStep(step), (clients) => this.perform(step, clients));
    await this.step("release the locks and leases", () =>
      essentials.check().then(() => essentials.release()),
    );
    await this.step(`restart all servers with ${finalSignal}`, () => restartAll(site, finalSignal));
    await this.step("delete a third of the keys", (clients) =>
      deleteSomeKeys(clients.kv(cluster.servers), cluster),
    );
    await this.step("wait for the service", () => requireService(site));
    await this.step("put and get", async (clients) => {
      for (const store of stores) await putAndGet(clients.kv(store.servers), store);
    });
    await this.step("verify the acknowledged writes", async () => {
      for (const store of stores) await verifyWrites(site, store);
    });
    await this.step("kill the leader, and put and get", async (clients) => {
      await (await site.leader()).stop("SIGKILL");
      await putAndGet(clients.kv(cluster.servers), cluster);
    });
  }

  /** Gives `work` clients that last for the step. If `work` returns text, it is printed as the step's summary. */
  private async step(name: string, work: (clients: Clients) => Promise<unknown>): Promise<void> {
    this.currentStep = name;
    const clients = this.site.newClients();
    const summary = await this.site.guard(work(clients));
    const seconds = ((performance.now() - this.startMs) / 1000).toFixed(1).padStart(5);
    const memory = this.site.servers.map(({ anonymousMib }) => String(anonymousMib).padStart(3)).join(" ");
    this.print(
      `${seconds} s  [${memory} MiB]  ${name}${typeof summary === "string" ? ` -> ${summary}` : ""}`,
    );
    clients.close();
  }

  private async setUp(hasGateway: boolean, clients: Clients): Promise<void> {
    await this.site.start({ members: 3, hasGateway, hasTls: true });
    if (this.site.gateway !== undefined) this.stores.push(new Store([this.site.gateway]));
    for (const store of this.stores) {
      await store.prepare(clients.kv(store.servers));
      await this.essentials.hold(store);
    }
  }

  private async perform(step: Step, clients: Clients): Promise<string | undefined> {
    const servers = await this.serversByRole();
    const { ledger } = this.cluster;
    const grow = ({ mib, keyBytes }: KeyFill): Promise<string> =>
      fillKeys(clients.kv([servers.leader]), ledger, mib, keyBytes);
    switch (step.kind) {
      case "keys":
        return grow(step);
      case "leases":
        return fillLeases(clients.stub(servers.leader), ledger, step.count);
      case "sessions":
        return fillSessions(clients.stub(servers.leader), step.count);
      case "mix": {
        const loads = step.loads.map(({ name, clients: count, role }) => {
          const server = servers[role];
          const store = this.stores.find((store) => store.servers.includes(server))!;
          return { name, count, server, store, clients, tally: new Tally() };
        });
        const { growth } = step;
        return runMix(loads, this.essentials, growth && (() => grow(growth)));
      }
      case "stop":
        await servers[step.role].stop(step.signal);
        return servers[step.role].name;
      case "start":
        await this.site.startStopped();
        return undefined;
    }
  }

  /** While a member is stopped, the remaining follower has both followers' roles. */
  private async serversByRole(): Promise<Record<Role, LimitedServer>> {
    const leader = await this.site.leader();
    const followers = this.site.members.filter((member) => member.isRunning && member !== leader);
    const gateway = this.site.gateway ?? leader;
    return { leader, follower: followers[0]!, "other follower": followers.at(-1)!, gateway };
  }
}
