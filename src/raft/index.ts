/**
 * The Raft consensus algorithm as a pure state machine. Start reading at `raft.ts`, after the outline below.
 *
 * Sources: D. Ongaro and J. Ousterhout, "In Search of an Understandable Consensus Algorithm (Extended
 * Version)" (sections are cited as §n) and D. Ongaro's dissertation "Consensus: Bridging Theory and Practice"
 * (cited as such).
 *
 * ## Driving the core
 *
 * The core performs no I/O and reads no clock. Its owner passes inputs to it, and then does the work that
 * `takeReady` returns. `src/kv/native/node/node.ts` is the real owner. This is its loop in outline:
 *
 * ```ts
 * const raft = new Raft(config, hardState, logPositions, configurations); // as found on disk
 *
 * // Each input schedules one call of `step` at the end of the current turn of the event loop.
 * onTimer(() => raft.tick());
 * onMessage((message) => raft.receive(message));
 * onSendFailure((peer) => raft.unreachable(peer));
 * onClientWrite((payload) => raft.propose([payload]));
 * onClientRead((id) => raft.readIndex(id));
 * onSynced((batchId) => {
 *   raft.persisted(batchId);
 *   outbox.persisted(batchId); // sends the messages that waited for this batch
 * });
 *
 * function step(): void {
 *   const ready = raft.takeReady();
 *   if (ready.persist !== null) log.append(ready.persist); // does not wait for the disk
 *   outbox.post(ready.messages); // holds each message until the batch in its `after` is on disk
 *   applyThrough(ready.commitIndex);
 *   for (const read of ready.confirmedReads) respondWhenApplied(read.id, read.index);
 *   for (const id of ready.refusedReads) retryAtLeader(id);
 *   if (ready.snapshotFrom !== 0) fetchSnapshot(ready.snapshotFrom); // then calls `raft.restore`
 * }
 * ```
 *
 * Safety depends on two rules for the owner: write the batches in order, and never send a message before its batch
 * is on disk. The core keeps only the terms and sizes of entries, so an outgoing AppendEntries names a range of the
 * log, and the owner attaches the entries.
 *
 * ## Files
 *
 * A map of the files, in the order in which to read them:
 *
 *     types, messages, ready   the vocabulary: entries, messages between servers, and the owner's work
 *     entry-run                consecutive entries in their encoded form
 *     raft                     the entry point: takes inputs and returns a Ready
 *     server-state             the state that all roles share (figure 2)
 *     election                 leader election (§5.2, §5.4.1; pre-vote)
 *     leadership, progress     the leader: replication, commits (§5.3, §5.4) and quorum checks
 *     append-entries           the follower: appending entries, and detecting that it needs a snapshot (§7)
 *     read-index               reads without log entries (dissertation §6.4)
 *     leader-transfer          leadership transfer (dissertation §3.10)
 *     configuration            membership changes (dissertation §4)
 *     durability               which disk write each message has to wait for
 *     log-positions            terms and sizes of the log, which is all that the core needs of it
 */
export { DEFAULT_LIMITS, type RaftConfig } from "./config.ts";
export type { Configuration, ConfigurationEntry, PlacedConfiguration } from "./configuration.ts";
export { type Allocate, ENTRY_FIXED_BYTES, EntryRun } from "./entry-run.ts";
export { LostCommitError, RaftInvariantError } from "./invariant.ts";
export { LogPositions } from "./log-positions.ts";
export type {
  AppendDirective,
  AppendRequest,
  AppendResponse,
  Message,
  OutgoingMessage,
  TimeoutNow,
  VoteRequest,
  VoteResponse,
} from "./messages.ts";
export { Raft } from "./raft.ts";
export type {
  ConfigurationResult,
  ConfirmedRead,
  HeldMessage,
  PersistBatch,
  ProposeResult,
  RaftStatus,
  Ready,
  Role,
} from "./ready.ts";
export {
  type Entry,
  EntryKind,
  type HardState,
  type LogIndex,
  type LogPosition,
  type ServerId,
  type Term,
} from "./types.ts";
