import { KvStatus } from "../../../src/kv/gen/kv.ts";
import type { SimulatedClient } from "../../support/simulated/client.ts";
import type { SimulatedCluster } from "../../support/simulated/cluster.ts";
import type { SimulatedServer } from "../../support/simulated/server.ts";
import type { Scenario } from "./scenario.ts";
import type { Sightings } from "./sightings.ts";
import { Violation } from "./violations.ts";

/** The log segments that fit on each volume besides the reserve. */
const ROOM_SEGMENTS = 3;
const PUTS_PER_SEGMENT = 4;
/** Within this time, a leader that has had a write asks its voters for their room again. */
const REPORT_MS = 1_500;
const RETRY_MS = 1_000;
/** Space is freed only after a checkpoint, which can take 10 s to become due. */
const PATIENCE_MS = 60_000;

/**
 * Fills the disks of a healthy cluster with puts, and checks that it can still free space:
 *
 * 1. The reserve refuses puts before any disk is full.
 * 2. Every key can then be deleted.
 * 3. After a compaction, puts succeed again.
 */
export class ReserveCheck {
  private readonly cluster: SimulatedCluster;
  private readonly servers: readonly SimulatedServer[];
  private readonly sightings: Sightings;
  private readonly client: SimulatedClient;
  private readonly segmentBytes: number;
  private readonly value: string;
  private readonly keys: string[] = [];

  /** @param servers  all members, whose disks must be undamaged */
  constructor(
    cluster: SimulatedCluster,
    servers: readonly SimulatedServer[],
    scenario: Scenario,
    sightings: Sightings,
  ) {
    this.cluster = cluster;
    this.servers = servers;
    this.sightings = sightings;
    this.client = cluster.client();
    this.segmentBytes = scenario.cluster.log!.segmentBytes!;
    this.value = "x".repeat(this.segmentBytes / PUTS_PER_SEGMENT);
  }

  /** @throws Violation */
  async run(): Promise<void> {
    const { cluster, sightings } = this;
    await this.shrinkVolumes();
    // A burst can be refused while the log still holds its copies, so continue until a pause makes no difference.
    while ((await this.putUntilRefused()) > 0) await cluster.advance(REPORT_MS);
    for (const key of this.keys) await this.delete(key);
    sightings.saw("deletes succeed after the reserve has refused puts");
    await this.repeatUntil("history is compacted on nearly full disks", () => this.compact());
    await this.repeatUntil("puts succeed again after deletes and a compaction", () => this.put());
  }

  /** Leaves each server a few segments of room. The reserve does not cover writes that were accepted before that. */
  private async shrinkVolumes(): Promise<void> {
    const { cluster, servers } = this;
    for (const { node, machine } of cluster.running)
      void node["checkpointer"].reach(machine.appliedIndex, PATIENCE_MS);
    const isSaved = (server: SimulatedServer): boolean =>
      server.isUp && server.machine.store.savedRevision === server.machine.revision;
    await cluster.until(() => servers.every(isSaved), "all changes are in checkpoints", PATIENCE_MS);
    // A server that is short of space trims its log, which would leave far more room than intended.
    for (const server of servers) server.leaveRoom(0);
    await cluster.advance(REPORT_MS);
    for (const server of servers) server.leaveRoom(ROOM_SEGMENTS * this.segmentBytes);
    await this.put();
    await cluster.advance(REPORT_MS);
  }

  /** Returns the number of puts that were accepted. */
  private async putUntilRefused(): Promise<number> {
    let count = 0;
    while (await this.put()) count += 1;
    return count;
  }

  /** Puts a new key, and returns whether that succeeded. */
  private async put(): Promise<boolean> {
    const key = `fill/${this.keys.length}`;
    const end = await this.cluster.complete(this.client.put(key, this.value), "a put ends", PATIENCE_MS);
    if (end.kind === "ok") this.keys.push(key);
    const isDiskFull =
      end.kind === "refused" && end.status === KvStatus.KV_NO_SPACE && !end.message.includes("almost full");
    if (isDiskFull) throw new Violation(`puts have used up the disk reserve: ${end.message}`);
    return end.kind === "ok";
  }

  private async delete(key: string): Promise<void> {
    await this.repeatUntil(`${key} is deleted on nearly full disks`, async () => {
      const end = await this.cluster.complete(this.client.delete(key), "a delete ends", PATIENCE_MS);
      if (end.kind === "refused" && end.status === KvStatus.KV_NO_SPACE)
        throw new Violation(`a delete is refused after puts have filled the disks: ${end.message}`);
      return end.kind === "ok" || end.kind === "notFound";
    });
  }

  private async compact(): Promise<boolean> {
    const { leader } = this.cluster;
    if (leader === undefined) return false;
    const compacting = this.client.compact(leader.id, leader.machine.revision).catch(() => undefined);
    return (await this.cluster.complete(compacting, "a compaction ends"))?.result.status === KvStatus.KV_OK;
  }

  /** A disk error that the storm has prepared may still stop a server, so one failed attempt proves nothing. */
  private async repeatUntil(what: string, attempt: () => Promise<boolean>): Promise<void> {
    const { clock } = this.cluster;
    const deadlineMs = clock.nowMs + PATIENCE_MS;
    while (!(await attempt())) {
      if (clock.nowMs > deadlineMs) throw new Violation(`not within ${PATIENCE_MS} ms: ${what}`);
      await clock.advance(RETRY_MS);
    }
  }
}
