import type { LockWitness } from "../../support/locking-program.ts";
import type { SimulatedClient } from "../../support/simulated/client.ts";
import type { SimulatedCluster } from "../../support/simulated/cluster.ts";
import type { SimulatedHistory } from "../../support/simulated/history.ts";
import type { WatchingProgram } from "../../support/watching-program.ts";
import { compactNowAndThen, limitHistory } from "./compactions.ts";
import { Dice } from "./dice.ts";
import type { Model } from "./extremes/model.ts";
import { endLeases } from "./lease-ends.ts";
import { readThroughFilter, writeAmongEntries } from "./lock-filter.ts";
import { beginLocking } from "./lockers.ts";
import { Program } from "./program.ts";
import { readRanges } from "./read-ranges.ts";
import type { Scenario } from "./scenario.ts";
import type { Sightings } from "./sightings.ts";
import { beginTrading } from "./traders.ts";
import type { Violations } from "./violations.ts";
import { beginWatching } from "./watchers.ts";

const TRY_TIMEOUTS_MS = [300, 1_000, 3_000] as const;
/** After so many on average a client is gone, and its session is never used again. Another one takes its place. */
const OPERATIONS_OF_A_CLIENT = 30;
/** Of `KvClient`, for a call and for one try of it. The shortest are over before a new leader is elected. */
const CALL_TIMEOUTS_MS = [400, 2_000, 10_000] as const;
const CALL_TRY_TIMEOUTS_MS = [150, 1_000, 3_500] as const;
/** Histories tell clients apart by numbers; those of programs begin here. */
const PROGRAM_NUMBERS = 1_000;

export interface WorkloadParts {
  readonly cluster: SimulatedCluster;
  readonly scenario: Scenario;
  readonly sightings: Sightings;
  readonly history: SimulatedHistory;
  readonly model: Model;
  readonly violations: Violations;
}

/** Whoever asks something of the cluster, again and again. */
interface Asker {
  operate(): Promise<void>;
  end(): void;
}

/**
 * Clients that read and write a few keys through all servers, each with dice of its own. Half of them are programs that use
 * `KvClient`; the others do what it never would.
 */
export class Workload {
  private readonly history: SimulatedHistory;
  readonly watchers: readonly WatchingProgram[];
  readonly locks: LockWitness;
  private readonly cluster: SimulatedCluster;
  private readonly scenario: Scenario;
  private readonly sightings: Sightings;
  private readonly clients: Promise<void>[];
  private isOver = false;
  private values = 0;
  private programs = 0;

  constructor({ cluster, scenario, sightings, history, model, violations }: WorkloadParts) {
    this.sightings = sightings;
    this.cluster = cluster;
    this.scenario = scenario;
    this.history = history;
    this.clients = Array.from({ length: scenario.clients }, (_, at) =>
      this.run(new Dice(scenario.seed, `client ${at}`)),
    );
    for (const upkeep of [compactNowAndThen, limitHistory])
      this.clients.push(upkeep(cluster, scenario, () => this.isOver));
    const { programs, ended } = beginWatching(cluster, scenario, () => this.isOver);
    this.watchers = programs;
    this.clients.push(
      ...beginTrading(
        cluster,
        scenario,
        this.history.transactions,
        () => this.nextValue(),
        () => this.isOver,
      ),
    );
    this.clients.push(...ended);
    const lockers = beginLocking(cluster, scenario, () => this.isOver);
    this.locks = lockers.witness;
    this.clients.push(
      ...lockers.ended,
      endLeases(cluster, scenario, () => this.isOver),
    );
    if (lockers.ended.length === 0) return;
    const { seed } = scenario;
    const filter = { cluster, model, violations, seed, lock: this.locks.name, isOver: () => this.isOver };
    this.clients.push(writeAmongEntries(filter), readThroughFilter(filter));
  }

  /** Resolves when all have an answer to what they asked last. */
  async stop(): Promise<void> {
    this.isOver = true;
    await Promise.all(this.clients);
  }

  private async run(dice: Dice): Promise<void> {
    let asker = this.newAsker(dice);
    for (let done = 0; done < this.scenario.operations && !this.isOver; done++) {
      if (dice.oneIn(OPERATIONS_OF_A_CLIENT)) {
        asker.end();
        asker = this.newAsker(dice);
      }
      await asker.operate();
      await new Promise<void>((resolve) => {
        this.cluster.clock.after(dice.fraction(0, this.scenario.pauseMs), resolve);
      });
    }
    asker.end();
  }

  private newAsker(dice: Dice): Asker {
    if (dice.oneIn(2)) return this.newProgram(dice);
    const client = this.cluster.client();
    client.history = this.history;
    client.tryTimeoutMs = dice.pick(TRY_TIMEOUTS_MS);
    return { operate: () => this.operate(client, dice), end() {} };
  }

  private newProgram(dice: Dice): Program {
    const { cluster, scenario, history } = this;
    const addresses = cluster.servers.filter(({ isRemoved }) => !isRemoved).map(({ address }) => address);
    const first = dice.between(0, addresses.length - 1);
    // Some know one server only.
    const servers = [...addresses.slice(first), ...addresses.slice(0, dice.oneIn(4) ? 0 : first)];
    const times = { timeoutMs: dice.pick(CALL_TIMEOUTS_MS), tryTimeoutMs: dice.pick(CALL_TRY_TIMEOUTS_MS) };
    this.programs += 1;
    return new Program({
      client: cluster.kvClient(dice.random, { servers, ...times }),
      recorder: history.recorder,
      number: PROGRAM_NUMBERS + this.programs,
      clock: cluster.clock,
      dice,
      mix: scenario.programMix,
      keys: scenario.keys,
      nextValue: () => this.nextValue(),
      onBackup: () => this.sightings.saw("a backup is complete"),
      isOver: () => this.isOver,
    });
  }

  private async operate(client: SimulatedClient, dice: Dice): Promise<void> {
    const { keys } = this.scenario;
    const key = `k${dice.between(1, keys)}`;
    const at = dice.pick(this.cluster.servers.filter(({ isRemoved }) => !isRemoved)).id;
    switch (dice.weigh(this.scenario.mix)) {
      case "put":
        await client.put(key, this.nextValue());
        break;
      case "putWithoutSession":
        await client.put(key, this.nextValue(), { session: false });
        break;
      case "delete":
        await client.delete(key);
        break;
      case "conditionalPut": {
        const seen = await client.get(key, { at });
        if (seen.kind === "ok") await client.put(key, this.nextValue(), { ifRevision: seen.modRevision });
        break;
      }
      case "get":
        await client.get(key, { at });
        break;
      case "serializableGet":
        await client.get(key, { at, serializable: true });
        break;
      case "ranges":
        await readRanges(client, { history: this.history, clock: this.cluster.clock, at }, dice);
    }
  }

  /** Never the same twice, so that a value tells the write it came from. */
  private nextValue(): string {
    this.values += 1;
    return `v${this.values}`.padEnd(this.scenario.valueBytes, ".");
  }
}
