/** The product has entries in runs of bytes; tests mostly speak of single ones. */

import type { KvTxnArgs } from "../../src/kv/gen/kv.ts";
import { type Command, CommandDecoder } from "../../src/kv/native/state/command.ts";
import type { StateMachine } from "../../src/kv/native/state/state-machine.ts";
import type { UnreadResult } from "../../src/kv/native/state/transactions.ts";
import { TxnResults } from "../../src/kv/native/state/txn-results.ts";
import type { WriteResult } from "../../src/kv/native/state/writes.ts";
import { type Entry, EntryKind, EntryRun } from "../../src/raft/index.ts";

/** Returns what the client gets: for a transaction that is sent again, with the results of its replay. */
export function applyEntry(machine: StateMachine, entry: Entry): WriteResult | null {
  const result = machine.apply(EntryRun.of([entry]), entry.index);
  if (result === null || !("before" in result)) return result;
  const replay = new TxnResults(machine, commandIn(entry.data).args as KvTxnArgs, result as UnreadResult);
  while (!replay.isDone) replay.advance(3);
  return replay.result;
}

/** The command that is the data of an entry. */
export function commandIn(data: Uint8Array, decoder: CommandDecoder = new CommandDecoder()): Command {
  return decoder.decode(EntryRun.of([{ index: 1, term: 1, kind: EntryKind.COMMAND, data }]), 1);
}

export function entriesIn(runs: readonly EntryRun[]): Entry[] {
  return runs.flatMap((run) => [...run]);
}
