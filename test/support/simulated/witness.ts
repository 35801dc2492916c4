import { crc32 } from "node:zlib";
import { type Command, CommandDecoder } from "../../../src/kv/native/state/command.ts";
import { type Item, itemCodec } from "../../../src/kv/native/state/section.ts";
import type { ArchivedWrite } from "../../../src/kv/native/state/session-archive.ts";
import type { StateMachine } from "../../../src/kv/native/state/state-machine.ts";
import { type WriteResult, writeOf } from "../../../src/kv/native/state/writes.ts";
import { BASE_LEVEL } from "../../../src/kv/protocol/feature-level.ts";
import type { ArgsOf } from "../../../src/kv/protocol/procedures.ts";
import { type Entry, EntryKind } from "../../../src/raft/index.ts";
import { encodeXdr } from "../../../src/xdr/index.ts";
import { WholeHistory } from "../whole-history.ts";
import { isTransaction, keysDeletedIn, revisionIn } from "../write-results.ts";

/**
 * Sees every entry that any server applies, and what it makes of it: the invariants of a replicated state machine,
 * checked at each step of a simulation.
 *
 *  - the same entry, and the same state after it, at each index on every server and in every life of it (§5.4.3)
 *  - entries are applied in order, without gaps
 *  - a write that changes the store gives it the next revision, a transaction a later one, any other entry none
 *  - every write follows the entry that raises the cluster to the lowest feature level at which servers write
 *  - no write of a session is carried out twice (dissertation §6.3)
 *  - who goes on from a snapshot, or from a checkpoint of its own, has the same state as whoever applied the entries,
 *    sessions included
 */
export class SimulatedWitness {
  readonly violations: string[] = [];
  /** What came of each entry, from whoever applied it first. */
  private readonly outcomes = new Map<number, string>();
  /** The results of each transaction's operations. A server that would have to wait for its disk leaves them out. */
  private readonly operationResults = new Map<number, string>();
  private readonly carriedOut = new Set<string>();
  /** What the state machine came to with each entry, but for single sessions … */
  private readonly states = new Map<number, string>();
  /** … and what each session was after the entries that used it, in order. */
  private readonly sessions = new Map<string, { readonly index: number; readonly session: string }[]>();
  /** What all of it comes to, as if nobody had ever compacted. */
  readonly whole: WholeHistory = new WholeHistory();
  /** How many committed entries grant each lease, by its id. */
  readonly grants: Map<string, number> = new Map();
  /** Snapshots that were gone on from. */
  snapshots = 0;

  get appliedIndex(): number {
    return this.outcomes.size;
  }

  /** Watches what is applied to `machine` from now on. */
  watch(server: number, machine: StateMachine): void {
    const apply = machine.apply.bind(machine);
    const restore = machine.restore.bind(machine);
    const decoder = new CommandDecoder();
    if (machine.appliedIndex > 0) this.compareWhole(server, machine);
    machine.restore = (position, sections) => {
      const { appliedIndex } = machine;
      restore(position, sections);
      if (machine.appliedIndex <= appliedIndex)
        this.violations.push(`server ${server} went back from entry ${appliedIndex} to a snapshot`);
      this.snapshots += 1;
      this.compareWhole(server, machine);
    };
    machine.apply = (run, index, mayWait) => {
      const { appliedIndex, revision } = machine;
      const outcome = apply(run, index, mayWait);
      const entry = run.entryAt(index);
      const command = entry.kind === EntryKind.COMMAND ? decoder.decode(run, index) : null;
      if (entry.index !== appliedIndex + 1)
        this.violations.push(`server ${server} applied entry ${entry.index} after ${appliedIndex}`);
      if (command !== null && machine.featureLevel < BASE_LEVEL)
        this.violations.push(`entry ${entry.index} is a write at feature level ${machine.featureLevel}`);
      if (!this.outcomes.has(entry.index) && machine.revision > revision) this.whole.follow(machine.store);
      this.compare(server, machine, entry, outcome, command);
      if (outcome !== null && hasOperations(outcome))
        this.compareOperations(server, entry, resultText(command!, outcome));
      this.checkRevision(server, entry, revision, machine.revision, outcome, command);
      return outcome;
    };
  }

  /** @throws Error with all that was seen */
  requireHarmony(): void {
    if (this.violations.length > 0) throw new Error(this.violations.slice(0, 10).join("\n"));
  }

  private compare(
    server: number,
    machine: StateMachine,
    entry: Entry,
    outcome: WriteResult | null,
    command: Command | null,
  ): void {
    const args = command?.args ?? null;
    const session = args !== null && "session" in args ? args.session : null;
    const id = session === null ? "" : Buffer.from(session).toString("latin1");
    const after = stateOf(machine);
    const result = outcome === null ? "no write" : resultText(command!, withoutOperations(outcome));
    const sessionAfter = sessionText(machine.sessions.save(id));
    const state = `term ${entry.term}, kind ${entry.kind}, data ${crc32(entry.data)}: ${result}; ${after}; ${sessionAfter}`;
    const known = this.outcomes.get(entry.index);
    if (known === undefined) {
      this.outcomes.set(entry.index, state);
      this.states.set(entry.index, after);
      // What is in the archive was not changed by a write that came again.
      if (machine.sessions["archive"].find(id) === undefined) this.noteSession(entry.index, id, sessionAfter);
      if (session !== null && outcome !== null) this.noteWrite(entry, command!, outcome);
      if (command?.name === "leaseGrant") this.noteGrant(command);
    } else if (known !== state) {
      this.violations.push(`entry ${entry.index} on server ${server}: ${state}, elsewhere ${known}`);
    }
  }

  private compareOperations(server: number, { index }: Entry, results: string): void {
    const known = this.operationResults.get(index) ?? results;
    this.operationResults.set(index, known);
    if (known !== results)
      this.violations.push(`transaction ${index} on server ${server}: ${results}, elsewhere ${known}`);
  }

  private noteGrant({ args }: Command): void {
    const id = Buffer.from((args as ArgsOf<"leaseGrant">).lease).toString("hex");
    this.grants.set(id, (this.grants.get(id) ?? 0) + 1);
  }

  private noteSession(index: number, id: string, session: string): void {
    if (id === "") return;
    const uses = this.sessions.get(id) ?? [];
    uses.push({ index, session });
    this.sessions.set(id, uses);
  }

  private compareWhole(server: number, machine: StateMachine): void {
    const { appliedIndex } = machine;
    const [found, expected] = [stateOf(machine), this.states.get(appliedIndex)];
    if (found !== expected)
      this.violations.push(`server ${server} at checkpoint ${appliedIndex}: ${found}, elsewhere ${expected}`);
    for (const [id, uses] of this.sessions) {
      const session = machine.sessions.save(id);
      const last = uses.findLast(({ index }) => index <= appliedIndex)?.session;
      const archived = machine.sessions["archive"].find(id);
      const isRight =
        session === undefined
          ? archived === undefined || isTextOf(archived, last)
          : sessionText(session) === last;
      if (!isRight)
        this.violations.push(
          `server ${server} at checkpoint ${appliedIndex} has another session than ${last}`,
        );
    }
  }

  private noteWrite(entry: Entry, { args }: Command, outcome: WriteResult): void {
    if (!("session" in args)) return;
    const { session, sequence } = args;
    const revision = revisionIn(outcome);
    if (session.every((byte) => byte === 0) || revision === undefined) return;
    // A retry is answered with the first one's result, and so with the same revision.
    const write = `session ${Buffer.from(session).toString("hex")}, sequence ${sequence}`;
    const result = `${write}: revision ${revision}`;
    if (this.carriedOut.has(write) && !this.carriedOut.has(result))
      this.violations.push(`carried out twice: ${result} at entry ${entry.index}`);
    this.carriedOut.add(write);
    this.carriedOut.add(result);
  }

  private checkRevision(
    server: number,
    { index }: Entry,
    before: number,
    after: number,
    outcome: WriteResult | null,
    command: Command | null,
  ): void {
    const series = command !== null && "values" in command.args ? command.args.values.length : undefined;
    const isRight =
      after === before ||
      (after - before === series && revisionIn(outcome) === before + 1) ||
      after === before + keysDeletedIn(outcome) ||
      (series === undefined &&
        (after === before + 1 || isTransaction(outcome)) &&
        revisionIn(outcome) === after);
    if (!isRight)
      this.violations.push(`server ${server} went from revision ${before} to ${after} at entry ${index}`);
  }
}

function hasOperations(result: WriteResult): boolean {
  return "ok" in result && "results" in result.ok && result.ok.results.length > 0;
}

function withoutOperations(result: WriteResult): WriteResult {
  return "ok" in result && "results" in result.ok ? { ...result, ok: { ...result.ok, results: [] } } : result;
}

/** Results may have megabytes. */
function resultText({ name }: Command, result: WriteResult): string {
  const bytes = encodeXdr(writeOf(name).remembered, result);
  return `status ${result.status} in ${bytes.length > 64 ? crc32(bytes) : Buffer.from(bytes).toString("hex")}`;
}

/** All that is replicated, in few words; that of the sessions only how many there are. */
function stateOf({
  store,
  revision,
  logTimeMs,
  sessions,
  featureLevel,
  settings,
  states,
  appliedIndex,
}: StateMachine): string {
  const { hash, keyCount, oldestRevision } = store;
  return `revision ${revision} with hash ${hash}, ${keyCount} keys, read from ${oldestRevision} on, ${sessions.size} sessions at ${logTimeMs}, level ${featureLevel}, settings ${crc32(settings.save())}, hashes ${states.at(appliedIndex)}`;
}

/** The archive does not keep when each session was used. */
function isTextOf({ sequence, last }: ArchivedWrite, text: string | undefined): boolean {
  const session = { number: sequence, lastUsedMs: 0, lastUsedIndex: 0, content: last };
  return text?.replace(/(?<=^session .{16}).{32}/, "0".repeat(32)) === sessionText(session);
}

function sessionText(session: Item | undefined): string {
  if (session === undefined) return "no session";
  return `session ${Buffer.from(encodeXdr(itemCodec, session)).toString("hex")}`;
}
