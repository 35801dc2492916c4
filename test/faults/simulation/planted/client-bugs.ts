import type { PlantedBug } from "./planted-bug.ts";

/** What clients would notice: writes that are carried out twice or told wrong, reads that are old. */
export const CLIENT_BUGS: readonly PlantedBug[] = [
  {
    name: "checklist 19: a follower answers a read before it has applied what was committed",
    file: "src/kv/native/node/read-barriers.ts",
    find: "if (index <= this.options.machine.appliedIndex)",
    replace: "if (true)",
  },
  {
    name: "checklist 17: a follower takes its own word for what is committed",
    file: "src/kv/native/node/read-barriers.ts",
    find: "void this.ask({ leader: raft.leader, readers: this.takeWaiting() });",
    replace: "this.releaseWhenApplied(this.takeWaiting(), this.options.machine.appliedIndex);",
  },
  {
    name: "checklist 17: who does not lead any more still lets its readers pass",
    file: "src/kv/native/node/read-barriers.ts",
    find: "else if (confirmation !== undefined) this.waitAgain(confirmation.readers);",
    replace: "else if (confirmation !== undefined) settle(confirmation.readers, true);",
  },
  {
    name: "checklist 26: a write that comes again is carried out again",
    file: "src/kv/native/state/sessions.ts",
    find: "return sequence === session.sequence ? session.last :",
    replace: "return sequence === session.sequence ? APPLY :",
  },
  {
    name: "checklist 26: an old write of a session that comes late is carried out",
    file: "src/kv/native/state/sessions.ts",
    find: "session.last : KvStatus.KV_SEQUENCE_OLD",
    replace: "session.last : APPLY",
  },
  {
    name: "checklist 26: a write without session is sent to the next leader, too",
    file: "src/kv/native/node/forwarded-writes.ts",
    find: "if (!write.exactlyOnce) giveUpUncertain(write);\n    else this.parts.tryAgainUncertain(write);",
    replace: "this.parts.tryAgainUncertain(write);",
  },
  {
    name: "checklist 26: a deposed leader proposes a write without session again",
    file: "src/kv/native/node/write-queue.ts",
    find: "if (write.exactlyOnce) {",
    replace: "if (true) {",
  },
  {
    name: "checklist 27: what may have been applied is told to have failed",
    file: "src/kv/native/node/pending-write.ts",
    find: "return write.uncertain ? KvStatus.KV_UNCERTAIN : status;",
    replace: "return status;",
  },
  {
    name: "checklist 27: a write whose time is over is told to have failed, though it is in the log",
    file: "src/kv/native/node/pending-write.ts",
    find: "  write.uncertain = true;\n  giveUp(write, cause);",
    replace: "  giveUp(write, cause);",
  },
  {
    name: "a write is told what became of the entry that took its place",
    file: "src/kv/native/node/write-queue.ts",
    find: "write.term !== term || result === null",
    replace: "result === null",
  },
  {
    name: "a write is answered when it is in the log, not when it is committed",
    file: "src/kv/native/node/applier.ts",
    find: "const entries = log.entriesFrom(machine.appliedIndex + 1, lastIndex, APPLY_SLICE_BYTES);",
    replace: "const entries = log.entriesFrom(machine.appliedIndex + 1, log.lastIndex, APPLY_SLICE_BYTES);",
  },
  {
    name: "checklist 27: KvClient forgets that an earlier try of a write may have been applied",
    file: "src/kv/client/calls/delivery.ts",
    find: "if (this.limits.isWrite && failure.mayBeApplied) this.wasMayBeApplied = true;",
    replace: "this.wasMayBeApplied = this.limits.isWrite && failure.mayBeApplied;",
  },
  {
    name: "answers of learners confirm a read",
    file: "src/raft/read-index.ts",
    find: "const { voters, config } = this.state;",
    replace: "const { config } = this.state;\n    const voters = [config.id, ...this.state.peers];",
  },
  {
    name: "checklist 28: a new leader's time is that of its own clock",
    file: "src/kv/native/node/log-time.ts",
    find: "this.baseMs = logTimeMs;",
    replace: "this.baseMs = this.clock.nowMs();",
  },
  {
    name: "a conditional write does not look at the condition",
    file: "src/kv/native/state/writes.ts",
    find: "condition.when === KvWhen.KV_ALWAYS ||",
    replace: "true ||",
  },
];
