/** The product has entries in runs of bytes; tests mostly speak of single ones. */
import { type Command, CommandDecoder } from "../../src/kv/state/command.ts";
import type { StateMachine } from "../../src/kv/state/state-machine.ts";
import type { WriteResult } from "../../src/kv/state/writes.ts";
import { type Entry, EntryKind, EntryRun } from "../../src/raft/index.ts";

export function applyEntry(machine: StateMachine, entry: Entry): WriteResult | null {
  return machine.apply(EntryRun.of([entry]), entry.index);
}

/** The command that is the data of an entry. */
export function commandIn(data: Uint8Array, decoder: CommandDecoder = new CommandDecoder()): Command {
  return decoder.decode(EntryRun.of([{ index: 1, term: 1, kind: EntryKind.COMMAND, data }]), 1);
}

export function entriesIn(runs: readonly EntryRun[]): Entry[] {
  return runs.flatMap((run) => [...run]);
}
