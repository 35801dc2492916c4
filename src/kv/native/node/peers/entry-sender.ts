import {
  type Allocate,
  type AppendDirective,
  EntryRun,
  type Raft,
  type ServerId,
} from "../../../../raft/index.ts";
import type { Drain } from "../../../platform/ports.ts";
import { EntriesGoneError } from "../../log/errors.ts";
import type { Log } from "../../log/log.ts";
import { MessageMemory } from "./message-memory.ts";
import type { Peers } from "./peers.ts";
import { appendRequestOf } from "./raft-wire.ts";

export interface EntrySenderParts {
  readonly raft: Pick<Raft, "role" | "term">;
  readonly log: Pick<Log, "entriesFrom" | "isCached" | "cachedEntries" | "firstIndex">;
  readonly peers: Pick<Peers, "send" | "isBlocked">;
  readonly isStopped: () => boolean;
  readonly onLost: (server: ServerId) => void;
  readonly onFailure: (error: unknown) => void;
}

/**
 * Adds the entries to the leader's AppendEntries, and sends them to each follower in order. A message that overtook
 * a disk read would be rejected, and the whole window would be sent again.
 *
 * A message gets its entries only when the connection has room for it. A follower therefore costs the memory of about one
 * message, however far behind it is.
 */
export class EntrySender {
  private readonly parts: EntrySenderParts;
  /** For each follower whose messages wait for the disk or the connection, those messages, oldest first. */
  private readonly queues = new Map<ServerId, AppendDirective[]>();
  private readonly memories = new Map<ServerId, MessageMemory>();

  constructor(parts: EntrySenderParts) {
    this.parts = parts;
  }

  send(directive: AppendDirective): void {
    const { log, peers, onLost } = this.parts;
    const { to, term, prevIndex, lastIndex } = directive;
    const queue = this.queues.get(to);
    if (lastIndex === prevIndex) {
      peers.send(appendRequestOf(directive, EntryRun.NONE));
    } else if (peers.isBlocked(to, term)) {
      // Resending entries that will be refused would take the link from the other followers.
      onLost(to);
    } else if (queue !== undefined) {
      queue.push(directive);
    } else if (!log.isCached(prevIndex + 1)) {
      void this.sendQueue(to, [directive]);
    } else {
      const runs = log.cachedEntries(prevIndex + 1, lastIndex);
      const entries = runs.length === 1 ? runs[0]! : EntryRun.join(runs, this.memoryForNextMessage(to));
      const drain = peers.send(appendRequestOf(directive, entries));
      if (drain !== undefined) void this.sendQueue(to, [], drain);
    }
  }

  /** Sends the messages of a queue until it is empty. If one is lost, the follower would reject the rest, so they are dropped. */
  private async sendQueue(to: ServerId, queue: AppendDirective[], drain?: Drain): Promise<void> {
    const { onLost, onFailure } = this.parts;
    this.queues.set(to, queue);
    try {
      let isConnected = drain === undefined || (await drain);
      while (isConnected && queue.length > 0) isConnected = await this.readAndSend(queue.shift()!);
      if (queue.length > 0) onLost(to);
    } catch (error) {
      // Treat entries that were removed during the read as a lost message, not as a fatal error. Either this server has
      // stepped down, or the follower now needs a snapshot.
      if (error instanceof EntriesGoneError) onLost(to);
      else onFailure(error);
    } finally {
      this.queues.delete(to);
    }
  }

  /**
   * Reads entries and sends them to a follower. It sends nothing if leadership is lost meanwhile, because the
   * entries may have been replaced.
   * @returns true when the connection has room for the next message, or false if it has ended
   */
  private async readAndSend(directive: AppendDirective): Promise<boolean> {
    const { log, raft, peers, isStopped } = this.parts;
    const { to, term, prevIndex, lastIndex } = directive;
    const allocate = this.memoryForNextMessage(to);
    const runs: EntryRun[] = [];
    while (raft.role === "leader" && raft.term === term && !isStopped()) {
      const from = (runs.at(-1)?.lastIndex ?? prevIndex) + 1;
      if (from > lastIndex)
        return peers.send(appendRequestOf(directive, EntryRun.join(runs, allocate))) ?? true;
      if (from < log.firstIndex) throw new EntriesGoneError(`entry ${from} was discarded`);
      runs.push(...(await log.entriesFrom(from, lastIndex, Number.POSITIVE_INFINITY, allocate)));
    }
    return true;
  }

  private memoryForNextMessage(follower: ServerId): Allocate {
    const memory = this.memories.get(follower) ?? new MessageMemory();
    this.memories.set(follower, memory);
    memory.clear();
    return memory.allocate;
  }
}
