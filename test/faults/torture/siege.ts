import { setTimeout as sleep } from "node:timers/promises";
import type { KvClient } from "../../../src/kv/index.ts";
import { eventually, HopelessError } from "../../support/eventually.ts";
import type { HistoryEvent } from "../../support/histories/event.ts";
import type { RealServer } from "../../support/real-server.ts";
import { seededRandom } from "../../support/seeded-random.ts";
import type { FaultKind } from "./faults/fault.ts";
import type { Equipment } from "./machine/equipment.ts";
import { calm, measure, type Vitals } from "./machine/vitals.ts";
import { Programs } from "./programs.ts";
import type { Span } from "./silence.ts";
import { findBrokenPromises } from "./verdict.ts";
import { type ServerChoice, Victims } from "./victims.ts";
import { type Pace, Workload } from "./workload.ts";

const CLIENTS = 12;
/** Some hundred operations a second of all clients together: the machine has other things to do. */
const PACE: Pace = { largeRounds: 64, pauseMs: 100 };
/** Every other client gives up early, and leaves writes of unknown outcome behind. */
const IMPATIENT_TIMEOUT_MS = 300;
/** The faults of a round begin within so long of each other, and each lasts longer than an election takes. */
const SPREAD_MS = 800;
/** A fault that is for the leader comes so long before the others. */
const LEAD_MS = 100;
const HOLD_MS = { least: 2_500, most: 4_500 } as const;
/** So many more writes must be acknowledged when all is healed. */
const WRITES_AFTER = 50;
/** What a server says when it has read its data. */
const UP = /: (cluster formed|joined the cluster|back in the cluster): /;
/** From the moment that all servers are up to servers that are equal, and at rest. */
const HEALING_LIMIT_MS = 30_000;
/** That time includes the clients' last steps, and reading all keys page by page. */
const HEALING_ROUND_TRIPS = 150;
const BROKEN_SHOWN = 20;

/** A fault that was done and put right again. */
export interface PastFault extends Span {
  readonly kind: FaultKind;
  /** See `Relief`. */
  readonly hasStruck: boolean;
}

export interface PastRound {
  readonly faults: readonly PastFault[];
  /** From the end of the last fault, when all servers are up, to servers that are equal. */
  readonly healingMs: number;
  /** All that the clients of this cluster were told so far. */
  readonly events: readonly HistoryEvent[];
  readonly vitals: readonly Vitals[];
}

/** A promise that was not kept. */
export class BrokenPromiseError extends HopelessError {
  override readonly name: string = "BrokenPromiseError";
}

/** One cluster under load, to which faults are done round by round. */
export class Siege {
  readonly victims: Victims;
  private readonly random: () => number;
  private readonly load: Workload;
  readonly programs: Programs | undefined;
  private readonly held = new Set<RealServer>();
  /** The most that any server held at first. One that was added later has no right to more. */
  private baseline: Vitals = { liveBytes: 0, descriptors: 0 };

  /** Starts a cluster, and takes the measure of its servers after a moment of work. */
  static async begin(
    equipment: Equipment,
    servers: ServerChoice,
    random: () => number,
    hasPrograms: boolean,
  ): Promise<Siege> {
    const siege = new Siege(await Victims.start(equipment, servers), random, hasPrograms);
    try {
      await siege.progress();
      await siege.rest();
      await siege.victims.cluster.settled();
      siege.baseline = mostOf(await Promise.all(siege.victims.cluster.servers.map(measure)));
      return siege;
    } catch (error) {
      await siege.end();
      throw siege.victims.cluster.explained(error);
    }
  }

  private constructor(victims: Victims, random: () => number, hasPrograms: boolean) {
    this.victims = victims;
    this.random = random;
    this.load = new Workload(this.clientsOf(victims.cluster.addresses), PACE);
    this.programs = hasPrograms ? new Programs(victims.cluster.client()) : undefined;
  }

  /** What the clients were told so far. */
  get events(): HistoryEvent[] {
    return this.load.events();
  }

  /**
   * Does these faults to the servers, puts them right, and holds the servers to what they promise.
   * @throws BrokenPromiseError
   */
  async round(kinds: readonly FaultKind[]): Promise<PastRound> {
    const { cluster } = this.victims;
    this.load.goOn();
    this.programs?.goOn();
    const faults = await this.sufferAll(kinds);
    await this.allUp();
    const healedMs = performance.now();
    await this.progress();
    const events = await this.rest();
    const finals = await cluster.settled();
    const healingMs = performance.now() - healedMs;
    const servers = finals.map(({ header, status }) => ({
      server: header.server,
      revision: header.revision,
      storeHash: status.storeHash,
    }));
    const { programs } = this;
    const broken = [
      ...findBrokenPromises(events, servers, undefined, programs === undefined),
      ...(programs?.broken ?? []),
    ];
    if (healingMs > this.healingLimitMs)
      broken.push(`the servers were equal only ${Math.round(healingMs)} ms after they were healed`);
    if (broken.length > 0) throw new BrokenPromiseError(broken.slice(0, BROKEN_SHOWN).join("\n"));
    await cluster.voting(...cluster.servers);
    const vitals = await Promise.all(
      cluster.servers.map((server) => calm(server, this.baseline, servers[0]!.revision)),
    );
    return { faults, healingMs, events, vitals };
  }

  async end(): Promise<void> {
    this.load.giveUp();
    this.programs?.giveUp();
    await this.victims.stop();
  }

  /** Each begins with another server. */
  private clientsOf(addresses: readonly string[]): KvClient[] {
    return Array.from({ length: CLIENTS }, (_, i) => {
      const first = i % addresses.length;
      const servers = [...addresses.slice(first), ...addresses.slice(0, first)];
      const patience = i % 2 === 0 ? {} : { timeoutMs: IMPATIENT_TIMEOUT_MS };
      return this.victims.cluster.client({ servers, ...patience });
    });
  }

  /** Stops the load. @returns all that the clients were told so far, and what is in the store then */
  private async rest(): Promise<HistoryEvent[]> {
    await this.programs?.stop();
    const reader = this.victims.cluster.client();
    return await this.load.stop(reader).finally(() => reader.close());
  }

  /** Large values may still have to reach each follower, and then the client that reads everything. */
  private get healingLimitMs(): number {
    const bytes = this.victims.cluster.servers.length * this.load.floodedBytes;
    return HEALING_LIMIT_MS + this.victims.networkMs(bytes, HEALING_ROUND_TRIPS);
  }

  /** When one of them goes wrong the others are put right all the same. */
  private async sufferAll(kinds: readonly FaultKind[]): Promise<PastFault[]> {
    const ends = await Promise.allSettled(kinds.map((kind) => this.suffer(kind)));
    return ends.map((end) => {
      if (end.status === "rejected") throw end.reason;
      return end.value;
    });
  }

  /** Does a fault to a server, and puts it right some seconds later. */
  private async suffer(kind: FaultKind): Promise<PastFault> {
    const { victims, load } = this;
    // All is drawn before anything is waited for, so that the same seed gives the same faults.
    const random = seededRandom(this.random() * 2 ** 32);
    // Who leads is known as long as nothing has happened.
    const delayMs = kind.target === "leader" ? 0 : LEAD_MS + random() * SPREAD_MS;
    const holdMs = HOLD_MS.least + random() * (HOLD_MS.most - HOLD_MS.least);
    const victim = this.chooseVictim(kind, random);
    if (delayMs > 0) await sleep(delayMs);
    const fromMs = performance.now();
    const tellClients = (addresses: readonly string[]): void => {
      load.goOnWith(this.clientsOf(addresses));
      this.programs?.goOnWith(victims.cluster.client({ servers: addresses }));
    };
    const relieve = await kind.strike({ victims, victim, load, tellClients, random });
    await sleep(holdMs);
    const hasStruck = await relieve();
    if (kind.target === "free") this.held.delete(victim);
    return { kind, hasStruck, fromMs, toMs: performance.now() };
  }

  /** Every other one is the leader, if it may be. */
  private chooseVictim({ target, wantsOldest }: FaultKind, random: () => number): RealServer {
    const { cluster, leader } = this.victims;
    if (target === "leader") return leader;
    const free = cluster.servers.filter((server) => target === "any" || !this.held.has(server));
    const wantsLeader = random() < 0.5;
    const chance = free[Math.floor(random() * free.length)]!;
    const anyone = wantsLeader && free.includes(leader) ? leader : chance;
    const victim = wantsOldest ? free[0]! : anyone;
    if (target === "free") this.held.add(victim);
    return victim;
  }

  /** Waits for the servers that faults have started again. No other one may have ended. */
  private async allUp(): Promise<void> {
    for (const server of this.victims.cluster.servers) {
      await eventually(`server ${server.id} is up`, () => {
        if (server.isRunning) return UP.test(server.stderr) ? true : undefined;
        const last = server.stderr.trimEnd().split("\n").at(-1);
        throw new BrokenPromiseError(`server ${server.id} has ended, and no fault was to end it: ${last}`);
      });
    }
  }

  private async progress(): Promise<void> {
    const wanted = this.load.acknowledged + WRITES_AFTER;
    await eventually(
      `${WRITES_AFTER} more writes are acknowledged`,
      () => (this.load.acknowledged >= wanted ? true : undefined),
      2 * this.healingLimitMs,
    );
  }
}

function mostOf(all: readonly Vitals[]): Vitals {
  return {
    liveBytes: Math.max(...all.map(({ liveBytes }) => liveBytes)),
    descriptors: Math.max(...all.map(({ descriptors }) => descriptors)),
  };
}
