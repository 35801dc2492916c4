/** Runs one situation on one build, and records what its users would notice. */
import { setTimeout as sleep } from "node:timers/promises";
import { waitAtMost } from "../../test/faults/memory/pool.ts";
import { explain } from "../../test/faults/memory/run.ts";
import { cpuMicroseconds, cpuSeconds } from "../harness/machine.ts";
import type { Clients, SeparateClient, Site } from "./site.ts";
import type { Situation } from "./situation.ts";
import type { Failure, Outcome } from "./verdict.ts";

/** Loads are sized for a few seconds. */
const LOAD_LIMIT_MS = 45_000;
const PROBE_PAUSE_MS = 100;
/** After the load, the separate client goes on for this time, and then until all its calls succeed. */
const AFTERMATH_MS = 2_000;
const RECOVERY_LIMIT_MS = 30_000;

export async function observe(site: Site, situation: Situation): Promise<Outcome> {
  const observation = new Observation(site, situation);
  try {
    await observation.run();
  } finally {
    await observation.close();
  }
  return observation;
}

class Observation implements Outcome {
  readonly failures = new Map<Failure, string>();
  slowestMs = 0;
  loadMs = 0;
  cpuMs = 0;
  private readonly site: Site;
  private readonly situation: Situation;
  private readonly clients: Clients[] = [];
  private loadEndMs = Infinity;

  constructor(site: Site, situation: Situation) {
    this.site = site;
    this.situation = situation;
  }

  async run(): Promise<void> {
    let separate: SeparateClient;
    const crowds: Clients[] = [];
    try {
      await this.site.prepare();
      if (this.situation.idleClients > 0)
        await this.connect(this.site.idleClients(), this.situation.idleClients);
      separate = await this.connect(this.site.separateClient(), 1);
      for (const crowd of this.situation.crowds) crowds.push(await this.connect(this.site.crowd(crowd), 0));
    } catch (error) {
      this.note("the preparation failed", this.site.loss() ?? explain(error));
      return;
    }
    await Promise.all([this.runLoad(crowds), this.probe(separate)]);
    if (await separate.hasLostLock()) this.note("a lock was lost", "the separate client's");
    this.note("a server was killed or exited", this.site.loss());
  }

  async close(): Promise<void> {
    for (const clients of this.clients) clients.close();
    await this.site.close();
  }

  /** Waits until the clients' program has started, and so many of them have made a call. */
  private async connect<Started extends Clients>(
    starting: Promise<Started>,
    count: number,
  ): Promise<Started> {
    const clients = await starting;
    this.clients.push(clients);
    const error = await clients.run({
      clients: count,
      calls: 1,
      operation: "get",
      bytes: this.site.probeBytes[0]!,
    });
    if (error !== undefined) throw new Error(error);
    return clients;
  }

  private async runLoad(crowds: readonly Clients[]): Promise<void> {
    const runCrowds = async (): Promise<void> => {
      const beganMs = performance.now();
      const cpuBeforeMs = this.cpuSoFarMs();
      const errors: (string | undefined)[] = crowds.map(
        () => `not finished after ${LOAD_LIMIT_MS / 1_000} s`,
      );
      const runs = crowds.map(async (clients, at) => {
        errors[at] = await clients.run(this.situation.crowds[at]!);
      });
      await waitAtMost(LOAD_LIMIT_MS, Promise.all(runs));
      this.loadMs = performance.now() - beganMs;
      this.cpuMs = this.cpuSoFarMs() - cpuBeforeMs;
      this.note("a call of the load failed", errors.find(Boolean));
      for (const clients of crowds) clients.close();
    };
    await this.site.during(runCrowds).finally(() => {
      this.loadEndMs = performance.now();
    });
  }

  /** A process that has ended counts among this process's children. */
  private cpuSoFarMs(): number {
    const pids = [...this.site.pids, ...this.clients.flatMap(({ pids }) => pids)];
    return cpuMicroseconds(pids) / 1_000 + cpuSeconds("self").children * 1_000;
  }

  private async probe(client: SeparateClient): Promise<void> {
    while (this.site.loss() === undefined) {
      const error = await this.probeOnce(client);
      this.note("a call of the separate client failed", error);
      const sinceLoadMs = performance.now() - this.loadEndMs;
      if (sinceLoadMs > RECOVERY_LIMIT_MS) return this.note("the service did not come back", error);
      if (sinceLoadMs > AFTERMATH_MS && error === undefined) return;
      await sleep(PROBE_PAUSE_MS);
    }
    this.note("a call of the separate client failed", "its server has ended");
    this.note("the service did not come back", "a server has ended");
  }

  /** Writes and reads each size, and returns the first error. */
  private async probeOnce(client: SeparateClient): Promise<string | undefined> {
    for (const bytes of this.site.probeBytes)
      for (const operation of ["put", "get"] as const) {
        const beganMs = performance.now();
        const error = await client.run({ clients: 1, calls: 1, operation, bytes });
        this.slowestMs = Math.max(this.slowestMs, performance.now() - beganMs);
        if (error !== undefined) return `a ${operation} of ${bytes} bytes: ${error}`;
      }
    return undefined;
  }

  private note(failure: Failure, details: string | undefined): void {
    if (details !== undefined && !this.failures.has(failure))
      this.failures.set(failure, details.slice(0, 200));
  }
}
