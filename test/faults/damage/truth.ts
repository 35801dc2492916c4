import { openStateMachine } from "../../../src/kv/native/state/open-state-machine.ts";
import { itemCodec } from "../../../src/kv/native/state/section.ts";
import type { StateMachine } from "../../../src/kv/native/state/state-machine.ts";
import { fromLatin1, toLatin1 } from "../../../src/kv/protocol/model/latin1.ts";
import type { Pair } from "../../../src/kv/protocol/model/pairs.ts";
import { type Entry, EntryKind, type HardState } from "../../../src/raft/index.ts";
import { encodeXdr } from "../../../src/xdr/index.ts";
import { applyEntry, commandIn } from "../../support/entries.ts";
import { MemoryRecordStore } from "../../support/memory-record-store.ts";

/** What the server knew before anything was damaged: its whole log, and what that comes to. */
export class Truth {
  readonly hardState: HardState;
  readonly lastIndex: number;
  /** With the history of all keys. */
  private readonly machine: StateMachine;
  private readonly hashes: number[];
  /** All that there ever were, as latin1. */
  private readonly keys = new Set<string>();
  private readonly sessionIds = new Set<string>();

  /** @param entries  from the first that there ever was */
  constructor(entries: readonly Entry[], hardState: HardState) {
    this.hardState = hardState;
    this.lastIndex = entries.length;
    this.machine = openStateMachine(new MemoryRecordStore());
    this.hashes = [this.machine.store.hash];
    for (const entry of entries) {
      applyEntry(this.machine, entry);
      this.hashes.push(this.machine.store.hash);
      if (entry.kind !== EntryKind.COMMAND) continue;
      const { args } = commandIn(entry.data);
      if (!("key" in args)) continue;
      const { key, session } = args;
      this.keys.add(toLatin1(key));
      this.sessionIds.add(toLatin1(session));
    }
  }

  /**
   * What is wrong with a state machine; null: all that it says is true, as of the entry that it has come to.
   * @throws what reading its store throws
   */
  problemOf(machine: StateMachine): string | null {
    const { appliedIndex, revision } = machine;
    if (appliedIndex > this.lastIndex) return `it has applied entry ${appliedIndex} of ${this.lastIndex}`;
    if (machine.store.hash !== this.hashes[appliedIndex])
      return `its store is another one at entry ${appliedIndex}`;
    for (const name of this.keys) {
      const key = fromLatin1(name);
      const said = machine.store.get(key);
      const was = revision === 0 ? undefined : this.machine.store.get(key, revision);
      if (textOf(said) !== textOf(was)) return `it has a wrong value for ${name}`;
    }
    const isAtEnd = appliedIndex === this.lastIndex;
    return isAtEnd && this.sessionsOf(machine) !== this.sessionsOf(this.machine)
      ? "its sessions are others"
      : null;
  }

  private sessionsOf({ sessions }: StateMachine): string {
    const states = [...this.sessionIds].map((id) => {
      const session = sessions.save(id);
      return session === undefined ? "none" : Buffer.from(encodeXdr(itemCodec, session)).toString("hex");
    });
    return [sessions.size, ...states].join();
  }
}

function textOf(pair: Pair | undefined): string {
  return pair === undefined ? "none" : `${pair.modRevision} ${Buffer.from(pair.value).toString("latin1")}`;
}
