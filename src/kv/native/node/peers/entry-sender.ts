import { type AppendDirective, EntryRun, type Raft, type ServerId } from "../../../../raft/index.ts";
import { EntriesGoneError } from "../../log/errors.ts";
import type { Log } from "../../log/log.ts";
import type { Peers } from "./peers.ts";
import { appendRequestOf } from "./raft-wire.ts";

export interface EntrySenderParts {
  readonly raft: Pick<Raft, "role" | "term">;
  readonly log: Pick<Log, "entriesFrom" | "firstIndex">;
  readonly peers: Pick<Peers, "send" | "isBlocked">;
  readonly isStopped: () => boolean;
  readonly onLost: (server: ServerId) => void;
  readonly onFailure: (error: unknown) => void;
}

/**
 * Adds the entries to the leader's AppendEntries, and sends them to each follower in order. A message that overtook
 * a disk read would be rejected, and the whole window would be sent again.
 */
export class EntrySender {
  private readonly parts: EntrySenderParts;
  /** For each follower whose entries are being read from disk, a promise that its last queued message has been sent. */
  private readonly lastSends = new Map<ServerId, Promise<void>>();

  constructor(parts: EntrySenderParts) {
    this.parts = parts;
  }

  send(directive: AppendDirective): void {
    const { log, peers, onLost } = this.parts;
    const { to, term, prevIndex, lastIndex } = directive;
    const previous = this.lastSends.get(to);
    if (lastIndex === prevIndex) {
      peers.send(appendRequestOf(directive, EntryRun.NONE));
    } else if (peers.isBlocked(to, term)) {
      // Resending entries that will be refused would take the link from the other followers.
      onLost(to);
    } else if (previous !== undefined) {
      this.track(
        to,
        previous.then(() => this.readAndSend(directive, [])),
      );
    } else {
      const entries = log.entriesFrom(prevIndex + 1, lastIndex, Number.POSITIVE_INFINITY);
      if (entries instanceof Promise) this.track(to, this.readAndSend(directive, entries));
      else peers.send(appendRequestOf(directive, EntryRun.join(entries)));
    }
  }

  private track(follower: ServerId, sending: Promise<void>): void {
    this.lastSends.set(follower, sending);
    void sending.then(() => {
      if (this.lastSends.get(follower) === sending) this.lastSends.delete(follower);
    });
  }

  /**
   * Reads entries from disk and sends them to a follower. It sends nothing if leadership is lost meanwhile, because the
   * entries may have been replaced.
   */
  private async readAndSend(
    directive: AppendDirective,
    firstRuns: ReturnType<Log["entriesFrom"]>,
  ): Promise<void> {
    const { log, raft, peers, isStopped, onLost, onFailure } = this.parts;
    try {
      const runs = [...(await firstRuns)];
      while (raft.role === "leader" && raft.term === directive.term && !isStopped()) {
        const from = (runs.at(-1)?.lastIndex ?? directive.prevIndex) + 1;
        if (from > directive.lastIndex) return peers.send(appendRequestOf(directive, EntryRun.join(runs)));
        if (from < log.firstIndex) throw new EntriesGoneError(`entry ${from} was discarded`);
        runs.push(...(await log.entriesFrom(from, directive.lastIndex, Number.POSITIVE_INFINITY)));
      }
    } catch (error) {
      // Treat entries that were removed during the read as a lost message, not as a fatal error. Either this server has
      // stepped down, or the follower now needs a snapshot.
      if (error instanceof EntriesGoneError) onLost(directive.to);
      else onFailure(error);
    }
  }
}
