import type { Raft } from "../../../raft/index.ts";
import { violated } from "../../platform/invariant.ts";
import type { Clock } from "../../platform/ports.ts";
import type { Log } from "../log/log.ts";
import { encodeConfiguration } from "../members/cluster.ts";
import type { Membership } from "../members/membership.ts";
import type { Checkpointer } from "../node/background/checkpointer.ts";
import type { Node } from "../node/node.ts";
import type { Item } from "../state/section.ts";
import type { Sections } from "../state/sections.ts";
import type { StateMachine } from "../state/state-machine.ts";
import { CheckpointError } from "../store/format/errors.ts";
import type { FetchedSnapshot } from "./fetcher.ts";

/**
 * How many bytes of state items are restored in one turn of the event loop: some thousand sessions, or a page of the
 * archive.
 */
const SLICE_BYTES = 60_000;
/** The approximate size of a state item without its content. */
const STATE_ITEM_BYTES = 30;

export interface SnapshotInstallerParts {
  readonly raft: Pick<Raft, "restore" | "commitIndex">;
  readonly log: Pick<Log, "id" | "durableSequence">;
  readonly machine: StateMachine;
  readonly membership: Pick<Membership, "hear" | "cluster" | "secure">;
  readonly checkpointer: Pick<Checkpointer, "suspend" | "resume" | "restored">;
  readonly node: Pick<Node, "pauseApplying" | "resumeApplying" | "wake">;
  readonly clock: Clock;
  /** How many bytes of records are loaded in one turn of the event loop. */
  readonly pieceBytes: number;
}

/**
 * Replaces this server's state with a snapshot, in an order that is safe against crashes (checklist 9):
 *
 * 1. The records are already on disk, but do not count yet. The snapshot's configuration is saved too,
 * because the log may restart after the entry that holds it.
 *
 * 2. One transaction makes the records, state items and position the last checkpoint (`idl/store.x`). A server
 * that starts from here restarts its log after that position, unless the log holds it (`consistency.ts`).
 *
 * 3. The consensus core treats the position as committed, and restarts the log if necessary. This is an
 * ordinary batch, which is on disk before anything after it is acknowledged.
 *
 * 4. The state machine catches up in memory, a few records each turn.
 *
 * Meanwhile no entry is applied, no checkpoint is made and the log is not trimmed. Voting, and answers about
 * the log, continue as usual.
 */
export class SnapshotInstaller {
  private readonly parts: SnapshotInstallerParts;

  constructor(parts: SnapshotInstallerParts) {
    this.parts = parts;
  }

  /**
   * Installs a complete, verified snapshot. Rejects with CheckpointError `ENOSPC` if nothing has changed and it can be
   * retried later. It can also reject with StoreDamagedError or RaftInvariantError.
   * @returns false if this server has already caught up without the snapshot
   */
  async install(snapshot: FetchedSnapshot): Promise<boolean> {
    const { checkpointer, node } = this.parts;
    await checkpointer.suspend();
    node.pauseApplying();
    let isInstalled = false;
    try {
      isInstalled = await this.switchTo(snapshot);
    } catch (error) {
      // Resume only after a CheckpointError. After any other failure, the state in memory may be partly replaced.
      if (error instanceof CheckpointError) this.resume();
      throw error;
    }
    this.resume();
    return isInstalled;
  }

  private resume(): void {
    this.parts.checkpointer.resume();
    this.parts.node.resumeApplying();
  }

  private async switchTo({ offer, incoming, stateItems }: FetchedSnapshot): Promise<boolean> {
    const { raft, log, machine, membership, checkpointer, node, pieceBytes } = this.parts;
    const { appliedIndex, appliedTerm, logTimeMs, term } = offer;
    if (appliedIndex <= raft.commitIndex) return false;
    if (!incoming.matches(offer))
      violated("only a complete and verified snapshot is installed", {
        appliedIndex,
        revision: offer.revision,
      });
    if (appliedIndex <= machine.appliedIndex)
      violated("a snapshot is ahead of the state that it replaces", {
        snapshotIndex: appliedIndex,
        appliedIndex: machine.appliedIndex,
      });
    membership.hear(offer.cluster);
    if (!(await membership.secure()))
      throw new CheckpointError("ENOSPC", "the member list could not be saved");
    const position = { appliedIndex, appliedTerm, logTimeMs };
    const origin = { term, logSequence: log.durableSequence };
    const pause = (): Promise<void> => this.pause();
    await machine.store.install(incoming, { logId: log.id, ...position }, origin, pause);
    machine.isInstalling = true;
    const configuration = { index: membership.cluster.index, data: encodeConfiguration(membership.cluster) };
    raft.restore({ index: appliedIndex, term: appliedTerm }, configuration, term);
    node.wake();
    while (machine.store.catchUp(pieceBytes)) {
      await this.pause();
      await machine.store.prepareCatchUp();
    }
    machine.restore(position, await this.sectionsOf(stateItems));
    checkpointer.restored(appliedIndex);
    return true;
  }

  /** Rebuilds the sections. Items must be added in order of last use, so the pieces are merged. */
  private async sectionsOf(pieces: FetchedSnapshot["stateItems"]): Promise<Sections> {
    const sections = this.parts.machine.sections.successor();
    let slice: (readonly [string, Item])[] = [];
    let bytes = 0;
    for (const named of mergeOrdered(pieces, ([, { lastUsedIndex }]) => lastUsedIndex)) {
      slice.push(named);
      bytes += STATE_ITEM_BYTES + named[1].content.length;
      if (bytes < SLICE_BYTES) continue;
      sections.restore(slice);
      slice = [];
      bytes = 0;
      await this.pause();
    }
    sections.restore(slice);
    return sections;
  }

  private pause(): Promise<void> {
    return new Promise((resolve) => this.parts.clock.endOfTurn(resolve));
  }
}

/**
 * Lazily merges pieces that are each sorted by rank. It scans all pieces for each item, so it suits at most a few
 * hundred pieces.
 */
export function* mergeOrdered<T>(
  pieces: readonly (readonly T[])[],
  rankOf: (item: T) => number,
): Generator<T> {
  const places = pieces.map(() => 0);
  for (;;) {
    let lowest = -1;
    let lowestRank = Number.POSITIVE_INFINITY;
    for (let at = 0; at < pieces.length; at++) {
      const next = pieces[at]![places[at]!];
      if (next === undefined || rankOf(next) >= lowestRank) continue;
      lowest = at;
      lowestRank = rankOf(next);
    }
    if (lowest === -1) return;
    yield pieces[lowest]![places[lowest]!]!;
    places[lowest] = places[lowest]! + 1;
  }
}
