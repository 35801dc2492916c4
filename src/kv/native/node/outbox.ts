import type { HeldMessage, OutgoingMessage } from "../../../raft/index.ts";
import { violated } from "../../platform/invariant.ts";

/**
 * Holds each outgoing Raft message until the log batch that it depends on is on disk. A held message does not delay
 * other messages.
 */
export class Outbox {
  private readonly send: (message: OutgoingMessage) => void;
  private held: HeldMessage[] = [];
  private persistedId = 0;

  constructor(send: (message: OutgoingMessage) => void) {
    this.send = send;
  }

  post(messages: readonly HeldMessage[]): void {
    for (const held of messages) {
      if (held.after <= this.persistedId) this.send(held.message);
      else this.held.push(held);
    }
  }

  /** Sends the messages that were waiting for batches up to `batchId`, which are now on disk. */
  persisted(batchId: number): void {
    if (batchId < this.persistedId)
      violated("the ids of durable batches never decrease", { batchId, previous: this.persistedId });
    this.persistedId = batchId;
    if (this.held.length === 0) return;
    const waiting = this.held;
    this.held = [];
    this.post(waiting);
  }
}
