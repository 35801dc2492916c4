import type { ThrottleReason } from "../../events/phrases.ts";
import type { Clock, Network } from "../../platform/ports.ts";
import { type KvName, PROCEDURES } from "../../protocol/procedures.ts";
import { CallCounter, type SlowListener } from "./call-counter.ts";
import { Histogram } from "./histogram.ts";
import { measuredNetwork, PeerMeter } from "./peer-meter.ts";
import { TimeSpent } from "./time-spent.ts";
import { TurnClock } from "./turn-clock.ts";
import { WriteWaitMeter } from "./write-wait-meter.ts";

/** A server's counters and histograms, accumulated since it started. */
export class Meters {
  readonly calls: readonly CallCounter[];
  /** The latency of syncing the log to disk. */
  readonly logSyncs: Histogram = new Histogram();
  /** How often clients were delayed or refused to protect other clients. */
  readonly throttled: Record<ThrottleReason, number> = { cpu: 0, memory: 0, queue: 0, refused: 0 };
  readonly checkpoints: Histogram = new Histogram();
  readonly writeWaits: WriteWaitMeter;
  /** The measurements of the link to each other server, by address. */
  readonly peers: ReadonlyMap<string, PeerMeter>;
  /** How often the leader has changed. */
  leaderChanges = 0;
  droppedAuditLines = 0;
  private leader = 0;
  /** The number of log syncs, and of reads that wait for the disk. */
  private readonly diskWaits = { disk: 0, diskReads: 0 };
  readonly startedMs: number;
  private readonly peerMeters = new Map<string, PeerMeter>();
  private readonly clock: Clock;
  private readonly timeSpent: TimeSpent;

  constructor(clock: Clock, timeSpent: TimeSpent = new TimeSpent(), onSlow: SlowListener = () => {}) {
    this.clock = clock;
    this.timeSpent = timeSpent;
    this.writeWaits = new WriteWaitMeter(clock, timeSpent);
    this.startedMs = clock.timeOfDayMs();
    this.peers = this.peerMeters;
    const names = Object.keys(PROCEDURES) as KvName[];
    const turns = new TurnClock(clock, timeSpent);
    this.calls = names.map((name) => new CallCounter(name, turns, onSlow));
  }

  /** Returns the counter for a procedure's calls. */
  readonly counterOf = (name: KvName): CallCounter => this.calls.find((counter) => counter.name === name)!;

  /** Marks the start of a log sync. Call the returned function when the sync ends. */
  readonly onLogSync = (): (() => void) => {
    const beganMs = this.clock.nowMs();
    this.countDiskWait("disk", 1, beganMs);
    return () => {
      const nowMs = this.clock.nowMs();
      this.logSyncs.observe(nowMs - beganMs);
      this.countDiskWait("disk", -1, nowMs);
    };
  };

  /** Marks the start (1) or the end (-1) of a read's wait for the disk. */
  readonly onDiskWait = (change: number): void => this.countDiskWait("diskReads", change, this.clock.nowMs());

  /** Records the current leader's id, which is 0 if no leader is known. */
  follows(leader: number): void {
    const nowMs = this.clock.nowMs();
    if (leader === 0) {
      this.timeSpent.begins("leaderless", nowMs);
      return;
    }
    this.timeSpent.ends("leaderless", nowMs);
    if (this.leader !== 0 && this.leader !== leader) this.leaderChanges += 1;
    this.leader = leader;
  }

  network(network: Network): Network {
    return measuredNetwork(network, this.clock, (address) => this.peer(address));
  }

  private countDiskWait(reason: "disk" | "diskReads", change: number, nowMs: number): void {
    this.diskWaits[reason] += change;
    if (change > 0) this.timeSpent.begins(reason, nowMs);
    else if (this.diskWaits[reason] === 0) this.timeSpent.ends(reason, nowMs);
  }

  private peer(address: string): PeerMeter {
    const known = this.peerMeters.get(address);
    if (known !== undefined) return known;
    const meter = new PeerMeter();
    this.peerMeters.set(address, meter);
    return meter;
  }
}
