import { encodeCommand, stampCommand } from "../../src/kv/native/state/command.ts";
import { openStateMachine } from "../../src/kv/native/state/open-state-machine.ts";
import type { StateMachine } from "../../src/kv/native/state/state-machine.ts";
import { type KvName, PROCEDURES, type WriteName } from "../../src/kv/protocol/procedures.ts";
import { EntryKind } from "../../src/raft/index.ts";
import { encodeXdr } from "../../src/xdr/index.ts";
import { applyEntry } from "./entries.ts";
import { MemoryRecordStore } from "./memory-record-store.ts";
import { rangeOf } from "./store-calls.ts";
import { withoutStamp } from "./unstamped-command.ts";

// biome-ignore lint/suspicious/noExplicitAny: what a write comes to depends on its name, and tests look at what they expect
export type AnyResult = any;

/** A state machine, and writes that the log brings to it, each at a time of the test's choice. */
export class LogOfWrites {
  readonly records: MemoryRecordStore;
  machine: StateMachine;
  nowMs = 1000;
  /** The leader's wall clock, which a write carries if it has a `user`. */
  clockMs = 0;

  constructor(records: MemoryRecordStore = new MemoryRecordStore()) {
    this.records = records;
    this.machine = openStateMachine(records);
  }

  /** @param user  the author; without one, the command has the format from below feature level 12 */
  apply(name: WriteName, args: object, user?: string): AnyResult {
    const { call } = PROCEDURES[name as KvName];
    const command = encodeCommand(
      call,
      encodeXdr(call.args as never, args),
      this.machine.access.version,
      user,
    );
    stampCommand(command, this.nowMs, this.clockMs);
    const data = user === undefined ? withoutStamp(command) : command;
    const index = this.machine.appliedIndex + 1;
    return applyEntry(this.machine, { index, term: 1, kind: EntryKind.COMMAND, data });
  }

  /** The keys that there are, one behind the other. */
  get keys(): string {
    const query = {
      start: new Uint8Array(0),
      end: new Uint8Array(0),
      limit: 1000,
      limitBytes: 1e9,
      revision: 0,
    };
    return rangeOf(this.machine.store, query)
      .pairs.map(({ key }) => Buffer.from(key))
      .join(" ");
  }

  /** The server ends behind a checkpoint, and starts again from that. */
  async restart(): Promise<void> {
    const { machine } = this;
    const { appliedIndex, appliedTerm, logTimeMs } = machine;
    const position = { logId: 1, appliedIndex, appliedTerm, logTimeMs };
    await machine.store.checkpoint(position, machine.sections.takeChanges());
    this.machine = openStateMachine(this.records);
  }
}
