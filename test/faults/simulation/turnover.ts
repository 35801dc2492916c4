import { KvRefusedError } from "../../../src/kv/client/errors.ts";
import { type KvChange, KvChangeKind, type KvChangeMembersOk, KvStatus } from "../../../src/kv/gen/kv.ts";
import { RaftStanding } from "../../../src/kv/gen/raft.ts";
import type { SimulatedClient } from "../../support/simulated/client.ts";
import type { SimulatedCluster } from "../../support/simulated/cluster.ts";
import type { SimulatedServer } from "../../support/simulated/server.ts";
import type { ConsensusWitness } from "./consensus-witness.ts";
import type { DiskPace } from "./disk-pace.ts";
import type { Sightings } from "./sightings.ts";
import type { Violations } from "./violations.ts";

/** So many members at most: with more of them a run takes longer, and shows no more. */
const MEMBERS_MAX = 6;
/** Before an operator tries again what would have cost the majority. */
const PATIENCE_MS = 300;

const REFUSALS: ReadonlySet<KvStatus | undefined> = new Set([KvStatus.KV_UNSAFE, KvStatus.KV_NOT_FOUND]);

export interface TurnoverParts {
  readonly cluster: SimulatedCluster;
  readonly consensus: ConsensusWitness;
  readonly violations: Violations;
  readonly sightings: Sightings;
  /** Of new servers, as of all others. */
  readonly pace: Readonly<DiskPace>;
}

/**
 * Servers come and go, by the calls that `kv_client member` makes (docs/operations/cluster.md). Whatever has no clear
 * answer is asked for again until it has one. Any number of changes may be asked for at a time, but for additions: the
 * simulation gives each server an address after its id, and who adds two at once cannot know which is which.
 */
export class Turnover {
  private readonly parts: TurnoverParts;
  /** Undefined: nothing was asked for yet. */
  private asker: SimulatedClient | undefined;
  private open = 0;
  private isAdding = false;

  constructor(parts: TurnoverParts) {
    this.parts = parts;
  }

  /** Nothing that was asked for waits for its answer. */
  get isOver(): boolean {
    return this.open === 0;
  }

  get learners(): SimulatedServer[] {
    const { cluster, consensus } = this.parts;
    const { members } = consensus.configurations.latest;
    const learners = members.filter(({ standing }) => standing === RaftStanding.RAFT_LEARNER);
    return cluster.servers.filter(({ id }) => learners.some(({ server }) => server === id));
  }

  /**
   * Adds a server. Unless it is to stay a learner it votes when it has caught up.
   * @param asked  the server that is asked first
   */
  add(learner: boolean, asked?: SimulatedServer): void {
    this.begin(() => this.addNext(learner, asked));
  }

  promote({ id }: SimulatedServer): void {
    this.begin(() => this.change({ kind: KvChangeKind.KV_PROMOTE_MEMBER, promote: id }));
  }

  remove(server: SimulatedServer, asked?: SimulatedServer): void {
    if (server.isLeader) this.parts.sightings.saw("a leader is removed");
    this.begin(async () => {
      const done = await this.change({ kind: KvChangeKind.KV_REMOVE_MEMBER, remove: server.id }, asked);
      const isRemoved = typeof done === "object" && !server.isRemoved;
      if (isRemoved && !server.hasProcess) this.parts.sightings.saw("a server is removed while it is down");
    });
  }

  /** The server is lost: it is removed, as soon as that can be done, and another one added. */
  replace({ id }: SimulatedServer): void {
    const { clock } = this.parts.cluster;
    this.begin(async () => {
      while ((await this.change({ kind: KvChangeKind.KV_REMOVE_MEMBER, remove: id })) === KvStatus.KV_UNSAFE)
        await new Promise<void>((resolve) => {
          clock.after(PATIENCE_MS, resolve);
        });
      await this.addNext(false);
    });
  }

  moveLeader({ id }: SimulatedServer): void {
    this.begin(() => this.client.moveLeader(id));
  }

  private get client(): SimulatedClient {
    this.asker ??= this.parts.cluster.client();
    return this.asker;
  }

  private begin(act: () => Promise<unknown>): void {
    this.open += 1;
    act()
      .catch((error: Error) => this.parts.violations.add(`a change of the members fails: ${error.message}`))
      .finally(() => {
        this.open -= 1;
      });
  }

  private async addNext(learner: boolean, asked?: SimulatedServer): Promise<void> {
    const { cluster, consensus, sightings, pace } = this.parts;
    const { members } = consensus.configurations.latest;
    if (this.isAdding || members.length >= MEMBERS_MAX) return;
    this.isAdding = true;
    const add = { address: cluster.nextAddress, learner };
    const done = await this.change({ kind: KvChangeKind.KV_ADD_MEMBER, add }, asked);
    this.isAdding = false;
    if (typeof done !== "object") throw new Error(`no server can be added: status ${done}`);
    if (
      cluster.servers.some((server) => !server.isUp && members.some((member) => member.server === server.id))
    )
      sightings.saw("a server is added while another one is down");
    const server = cluster.install(done);
    server.diskDelayMs = pace.diskMs;
    server.checkpointDelayMs = pace.checkpointMs;
    consensus.meet(server);
  }

  /** Returns why it was refused, where that may be. */
  private async change(change: KvChange, asked?: SimulatedServer): Promise<KvChangeMembersOk | KvStatus> {
    const { sightings } = this.parts;
    try {
      return await this.client.changeMembers(change, asked?.id);
    } catch (error) {
      if (!(error instanceof KvRefusedError) || !REFUSALS.has(error.status)) throw error;
      if (error.status === KvStatus.KV_UNSAFE)
        sightings.saw("a change of the members is refused, since it would cost the majority");
      return error.status!;
    }
  }
}
