import type { PlantedBug } from "./planted-bug.ts";

/** Bugs that an assertion of the engine finds. Each is also looked for without that assertion. */
const BUGS: readonly PlantedBug[] = [
  {
    name: "of the entries that are read from the disk, only the last is applied",
    rule: "entries are applied in order, without gaps",
    file: "src/kv/native/node/applier.ts",
    find: "      this.applyEntries(entries);\n    } catch",
    replace: "      this.applyEntries(entries.map((run) => run.slice(run.lastIndex)));\n    } catch",
  },
  {
    name: "a follower applies one entry more than is committed",
    rule: "only committed entries are applied",
    file: "src/kv/native/node/applier.ts",
    find: "machine.appliedIndex + 1, lastIndex, APPLY",
    replace:
      'machine.appliedIndex + 1, Math.min(log.lastIndex, lastIndex + Number(this.parts.raft.role === "follower")), APPLY',
  },
  {
    name: "the log is discarded up to the applied index, instead of the checkpoint's",
    rule: "a checkpoint covers every discarded entry",
    file: "src/kv/native/node/background/checkpointer.ts",
    find: "const limit = Math.min(this.checkpointIndex, ",
    replace: "const limit = Math.min(machine.appliedIndex, ",
  },
  {
    name: "a checkpoint does not wait for the log's last entry",
    rule: "a checkpoint contains only entries that are durable in the log",
    file: "src/kv/native/node/background/log-wait.ts",
    find: "this.log.durableIndex >= index &&",
    replace: "this.log.durableIndex >= index - 1 &&",
  },
  {
    name: "an idle server saves a commit index that is one too high",
    rule: "the log contains the commit index that it saves",
    file: "src/kv/native/node/commit-saver.ts",
    find: "log.saveCommitIndex(commitIndex);",
    replace: "log.saveCommitIndex(commitIndex + 1);",
  },
  {
    name: "a write with an old sequence number counts as new",
    rule: "the sequence of a session increases",
    file: "src/kv/native/state/sessions.ts",
    find: "if (sequence > session.sequence) return APPLY;",
    replace: "if (sequence !== session.sequence) return APPLY;",
  },
  {
    name: "a lease is revoked although it was renewed after its expiry was proposed",
    rule: "a lease never expires before its deadline",
    file: "src/kv/native/state/leases.ts",
    find: "lease !== undefined && nowMs >= lease.deadlineMs)",
    replace: "lease !== undefined)",
    isExtreme: true,
  },
  {
    name: "a transaction writes a deletion for a key that it has created and deleted",
    rule: "only an existing key is deleted",
    file: "src/kv/protocol/model/draft.ts",
    find: "({ at, value }) => value !== null || at.modRevision !== 0,",
    replace: "() => true,",
    isExtreme: true,
  },
];

export const ASSERTION_BUGS: readonly PlantedBug[] = BUGS.map((bug) => ({
  ...bug,
  name: `assertion${bug.isExtreme ? ", extremes" : ""}: ${bug.name}`,
}));
