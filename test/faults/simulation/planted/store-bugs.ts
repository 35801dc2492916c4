import type { PlantedBug } from "./planted-bug.ts";

/** What can be got wrong with checkpoints, with the log that is discarded up to them, and with snapshots. */
export const STORE_BUGS: readonly PlantedBug[] = [
  {
    name: "checklist 5: the applied index follows its data in a transaction of its own",
    file: "src/kv/native/node/background/checkpointer.ts",
    find: "await machine.store.checkpoint(position, machine.sections.takeChanges());",
    replace: `const before = { appliedIndex: this.checkpointIndex, appliedTerm: log.termAt(this.checkpointIndex) };
      await machine.store.checkpoint({ ...position, ...before }, machine.sections.takeChanges());
      const { appliedIndex: index, appliedTerm: term, logTimeMs: timeMs } = machine;
      const later = { logId: log.id, appliedIndex: index, appliedTerm: term, logTimeMs: timeMs };
      await machine.store.checkpoint(later, machine.sections.takeChanges());`,
  },
  {
    name: "checklist 5: sessions are not in the checkpoint with the writes that they are about",
    file: "src/kv/native/node/background/checkpointer.ts",
    find: "await machine.store.checkpoint(position, machine.sections.takeChanges());",
    replace: "await machine.store.checkpoint(position, []);",
  },
  {
    name: "entries are discarded before the checkpoint that covers them is on disk",
    file: "src/kv/native/node/background/checkpointer.ts",
    find: "const { appliedIndex, appliedTerm, logTimeMs } = machine;",
    replace:
      "const { appliedIndex, appliedTerm, logTimeMs } = machine;\n    this.checkpointIndex = appliedIndex;",
  },
  {
    name: "a checkpoint holds what is not on disk in the log",
    file: "src/kv/native/node/background/log-wait.ts",
    find: "return index <= this.loggedIndex || (this.log.durableIndex >= index && this.log.isTermDurable);",
    replace: "return true;",
  },
  {
    name: "changes of sessions are lost with a checkpoint that failed",
    file: "src/kv/native/store/checkpoint-writer.ts",
    find: "for (const { id, state } of changes)\n",
    replace: "this.unsaved.clear();\n    for (const { id, state } of changes)\n",
  },
  {
    name: "checklist 9: the log begins anew before the snapshot is on disk",
    file: "src/kv/native/snapshots/installer.ts",
    find: "if (appliedIndex <= raft.commitIndex) return false;",
    replace:
      "if (appliedIndex <= raft.commitIndex) return false;\n" +
      "    const now = { index: offer.cluster.index, data: encodeConfiguration(offer.cluster) };\n" +
      "    raft.restore({ index: appliedIndex, term: appliedTerm }, now, term);\n    node.wake();",
  },
  {
    name: "checklist 9: a server that ended between snapshot and log does not begin its log anew",
    file: "src/kv/native/process/consistency.ts",
    find: "if (matchesLog && isAhead &&",
    replace: "if (false &&",
  },
  {
    name: "checklist 26: a snapshot has no sessions",
    file: "src/kv/native/snapshots/installer.ts",
    find: "machine.restore(position, await this.sectionsOf(stateItems));",
    replace: "machine.restore(position, machine.sections.successor());",
  },
  {
    name: "entries are applied while a snapshot is installed",
    file: "src/kv/native/node/applier.ts",
    find: "    this.isPaused = true;\n",
    replace: "",
  },
  {
    name: "what was read of the log before a snapshot is applied after it",
    file: "src/kv/native/node/applier.ts",
    find: "      if (this.reading !== reading) return;\n",
    replace: "",
  },
  {
    name: "a snapshot is installed though this server has come further by itself",
    file: "src/kv/native/snapshots/installer.ts",
    find: "    if (appliedIndex <= raft.commitIndex) return false;\n",
    replace: "",
  },
  {
    name: "sessions in the archive are not in the checkpoints",
    file: "src/kv/native/state/sessions.ts",
    find: "for (const number of this.archive.takeChanged()) taken.add(PAGE_ID + number);",
    replace: "",
  },
  {
    name: "a session in the archive is unknown",
    file: "src/kv/native/state/sessions.ts",
    find: "const session = this.latest?.session ?? this.archive.find(id);",
    replace: "const session = this.latest?.session;",
  },
  {
    name: "a restored archive holds the first write of a session instead of its last",
    file: "src/kv/native/store/index/ref-table.ts",
    find: "    else fill(part, known, hash, ref);\n",
    replace: "",
  },
  {
    name: "each slice of a range shows its keys as they are by then",
    file: "src/kv/native/store/list-search.ts",
    find: "const record = index.valueAt(ref, query.revision);",
    replace: "const record = index.valueAt(ref, index.revision);",
  },
  {
    name: "a range of the past lacks what was deleted since",
    file: "src/kv/native/store/index/key-index.ts",
    find: "revision < this.latest ? this.deleted.between(start, end, revision) : undefined;",
    replace: "undefined;",
  },
  {
    name: "a range of now shows keys that were deleted and came back as they were before",
    file: "src/kv/native/store/index/key-index.ts",
    find: "if (revision >= latest) return this.exists(ref)",
    replace: "if (revision > latest) return this.exists(ref)",
  },
  {
    name: "a write for which memory has no room is carried out, and told to be refused",
    file: "src/kv/native/handlers/routes.ts",
    find: "if (obstacle !== undefined) return answered(obstacle);",
    replace:
      "if (obstacle !== undefined) {\n" +
      "        void writes.submitFor(answered, call, argBytes, hasSession(args), rightsVersion);\n" +
      "        return answered(obstacle);\n      }",
  },
  {
    name: "compaction removes the last change of a key at the revision that can still be read",
    file: "src/kv/native/store/removal/cleaning-plan.ts",
    find: "replacedIn(ref, this.horizon, successor)",
    replace: "replacedIn(ref, this.horizon, successor + 1)",
  },
  {
    name: "compaction does not stop at the compacted revision",
    file: "src/kv/native/store/removal/history-cleaner.ts",
    find: "return Math.min(history.compacted, saved.revision);",
    replace: "return history.compacted === 0 ? 0 : saved.revision;",
  },
  {
    name: "compaction: the state of the hash is not that of the revision behind which all records are there",
    file: "src/kv/native/store/removal/cleaning-plan.ts",
    find: "...this.chain.hash.state",
    replace: "...new StoreHash().state",
  },
  {
    name: "a revision that was compacted is still read",
    file: "src/kv/native/handlers/pairs.ts",
    find: "if (revision >= oldestRevision)",
    replace: "if (revision >= 0)",
  },
  {
    name: "compaction counts as done before the disk has it",
    file: "src/kv/native/store/checkpoint-writer.ts",
    find: "await this.records.commit({ ...writes, removed, meta: seal(metaItemCodec, meta) });\n      this.savedMeta = meta;",
    replace:
      "await this.records.commit({ ...writes, removed: [], meta: seal(metaItemCodec, meta) });\n      this.savedMeta = meta;",
  },
  {
    name: "compaction at a deletion leaves the value before it",
    file: "src/kv/native/store/removal/cleaning-plan.ts",
    find: "successors.set(index.find(key), revision);",
    replace: "if (index.valueAt(index.find(key), revision) !== 0) successors.set(index.find(key), revision);",
  },
  {
    name: "compaction at a deletion purges the key while its history can be read",
    file: "src/kv/native/store/removal/deletion-purger.ts",
    find: "Math.min(known, history.cleaned, ",
    replace: "Math.min(known, ",
  },
  {
    name: "compaction with a crash in the middle: records go first, and the note of it later",
    file: "src/kv/native/store/checkpoint-writer.ts",
    find: "await this.records.commit({ ...writes, removed, meta:",
    replace:
      "await this.records.commit({ ...writes, removed, meta: seal(metaItemCodec, this.savedMeta) });\n      await this.records.commit({ ...writes, meta:",
  },
  {
    name: "compaction with a server behind: deletions that it lacks are purged",
    file: "src/kv/native/node/background/reclaim-schedule.ts",
    find: "Math.min(savedElsewhere(), ",
    replace: "Math.min(",
  },
  {
    name: "compaction with a snapshot: records are removed while it is read",
    file: "src/kv/native/node/background/reclaim-schedule.ts",
    find: " && !isBeingRead() && ",
    replace: " && ",
  },
  {
    name: "compaction with a snapshot: one taken meanwhile says that it is finished",
    file: "src/kv/native/store/outgoing-snapshot.ts",
    find: "this.missing = { compacted, gapsUntil, ",
    replace: "this.missing = { compacted, gapsUntil: compacted > 1 ? compacted : gapsUntil, ",
  },
  {
    name: "one server forgets with a restart that history was compacted",
    file: "src/kv/native/store/mvcc-store.ts",
    find: "this.compacted = recovered.meta.history.compacted;",
    replace: "this.compacted = 0;",
  },
  {
    name: "a server that starts again has forgotten the settings of the cluster",
    file: "src/kv/native/state/sections.ts",
    find: "restore: (_id, { content }) => state.restore(content),",
    replace: "restore: () => {},",
  },
  {
    name: "stores are compared at different revisions",
    file: "src/kv/native/node/background/hash-check.ts",
    find: "([, answer]) => answer.at === at",
    replace: "() => true",
  },
];
