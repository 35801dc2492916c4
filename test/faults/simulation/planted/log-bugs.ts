import type { PlantedBug } from "./planted-bug.ts";

/** What can be got wrong between the consensus core and the disk. */
export const LOG_BUGS: readonly PlantedBug[] = [
  {
    name: "checklist 1: messages leave before what they say is on disk",
    file: "src/kv/native/node/outbox.ts",
    find: "held.after <= this.persistedId",
    replace: "true",
  },
  {
    name: "checklist 1: a write to the log counts as done when it is begun",
    file: "src/kv/native/node/node.ts",
    find: "if (ready.persist !== null) log.append(ready.persist);",
    replace: "if (ready.persist !== null) { log.append(ready.persist); this.persisted(ready.persist.id); }",
  },
  {
    name: "checklist 1: a new segment is opened without O_DSYNC",
    file: "src/kv/native/log/spare-segment.ts",
    find: "this.disk.openDurable(SPARE_NAME)",
    replace: "this.disk.open(SPARE_NAME)",
  },
  {
    name: "checklist 1: a recovered segment is opened without O_DSYNC",
    file: "src/kv/native/log/recovery.ts",
    find: "this.disk.openDurable(name)",
    replace: "this.disk.open(name)",
  },
  {
    name: "checklist 1: the first frame of a segment is written without O_DSYNC",
    file: "src/kv/native/log/segment-writer.ts",
    find: "() => file.write(0, beginning)",
    replace: "async () => (await this.disk.open(SPARE_NAME)).write(0, beginning)",
  },
  {
    name: "checklist 1: what was appended during a write counts as written with it",
    file: "src/kv/native/log/group-commit.ts",
    find: "this.report(frame.lastBatchId);",
    replace: "this.report(this.queue.at(-1)?.lastBatchId ?? frame.lastBatchId);",
  },
  {
    name: "a follower takes a commit index from an answer to its question before its log was compared",
    file: "src/raft/append-entries.ts",
    find: "    if (term !== this.verifiedTerm) return;\n",
    replace: "",
  },
  {
    name: "checklist 2: the vote is written with the frame after the one with its term",
    file: "src/kv/native/log/group-commit.ts",
    find: "const { currentTerm, votedFor } = this.newestHardState;",
    replace:
      "const { currentTerm } = this.newestHardState;\n" +
      "const votedFor = currentTerm === this.savedHardState.currentTerm ? this.newestHardState.votedFor : 0;",
  },
  {
    name: "checklist 4: the term is not written with the entries that come with it",
    file: "src/kv/native/log/group-commit.ts",
    find: "frame.finish(isSame(hardState, this.savedHardState) ?",
    replace: "frame.finish(isSame(hardState, this.savedHardState) || !frame.isWithoutEntries ?",
  },
  {
    name: "checklist 6: a sync is taken to repair a failed write",
    file: "src/kv/native/log/segment-writer.ts",
    find: "segment.file.write(at, written)",
    replace: "segment.file.write(at, written).catch(() => segment.file.sync())",
  },
  {
    name: "checklist 6: what a restart finds behind a failed write is taken to be on disk",
    file: "src/kv/native/log/recovery.ts",
    find: "    await segment.file.write(lastFrameAt, this.bytes.subarray(lastFrameAt, usedBytes));\n",
    replace: "",
  },
  {
    name: "checklist 7: damage in the middle of the log is taken for a torn end",
    file: "src/kv/native/log/recovery.ts",
    find: "if (later !== undefined) {",
    replace: "if (false) {",
  },
  {
    name: "checklist 8: a new segment's name is not synced",
    file: "src/kv/native/log/segment-writer.ts",
    find: "    await this.disk.syncDirectory();\n",
    replace: "",
  },
  {
    name: "checklist 8: segments are removed without syncing the directory in between",
    file: "src/kv/native/log/discarded-segments.ts",
    find: "      await this.disk.syncDirectory();\n",
    replace: "",
  },
  {
    name: "a later discarded segment is reused before an earlier one, which leaves a hole in the log",
    file: "src/kv/native/log/discarded-segments.ts",
    find: "    this.names.push(name);",
    replace: "    this.names.unshift(name);",
  },
  {
    name: "checklist 7: the old frames of a reused segment are taken for later ones",
    file: "src/kv/native/log/frame-search.ts",
    find: "lowestSequence: sequence };",
    replace: "lowestSequence: 1, lowestIndex: 1 };",
  },
  {
    name: "checklist 8: the name of the identity file is not synced",
    file: "src/kv/native/members/identity.ts",
    find: "  await disk.syncDirectory();\n",
    replace: "",
  },
  {
    name: "a server votes on though it has lost the end of its log",
    file: "src/kv/native/process/open-state.ts",
    find: "hasLostEnd ? await parts.renew() : parts.identity",
    replace: "parts.identity",
  },
  {
    name: "a server that has lost the end of its log and is killed then has forgotten that at the next start",
    file: "src/kv/native/members/identity.ts",
    find: "  const renewed = { ...identity, incarnation: random.identifier(), former: incarnation };\n  await saveIdentity(disk, renewed);\n",
    replace: "  const renewed = { ...identity, incarnation: random.identifier(), former: incarnation };\n",
  },
  {
    name: "a server that has lost the end of its log votes as soon as the leader has heard of it",
    file: "src/kv/native/members/changes.ts",
    find: "isVoter ? RaftStanding.RAFT_JOINING : member!.standing",
    replace: "member!.standing",
  },
  {
    name: "a server is readmitted before that is committed",
    file: "src/kv/native/members/changes.ts",
    find: "if (placed === raft.committedConfiguration) {",
    replace: "if (true) {",
  },
  {
    name: "a server that was readmitted goes on in the term that its log remembers",
    file: "src/kv/native/members/readmission.ts",
    find: "  await log.enterTerm(term, leader);\n",
    replace: "",
  },
  {
    name: "a server that was readmitted may vote in the term in which that was",
    file: "src/kv/native/members/readmission.ts",
    find: "log.enterTerm(term, leader)",
    replace: "log.enterTerm(term, 0)",
  },
  {
    name: "checklist 22: a server that has lost its log begins a new one under its old id",
    file: "src/kv/native/process/open-state.ts",
    find: "const isExpected = parts.identity.cluster !== null;",
    replace: "const isExpected = false;",
  },
  {
    name: "checklist 7: nobody misses the newest segment of the log",
    file: "src/kv/native/log/recovery.ts",
    find: "if (last.header.isFollowed)",
    replace: "if (false)",
  },
  {
    name: "the commit index is on disk before the entries that it was learned of",
    file: "src/kv/native/log/group-commit.ts",
    find: "votedFor, commitIndex: frame.commitIndex }",
    replace: "votedFor, commitIndex: this.newestHardState.commitIndex }",
  },
  {
    name: "after a restart all that the log holds counts as committed",
    file: "src/kv/native/log/recovery.ts",
    find: "const commitIndex = Math.min(this.hardState.commitIndex, this.table.lastIndex);",
    replace: "const commitIndex = this.table.lastIndex;",
  },
  {
    name: "entries that gave way to others are sent and applied as before",
    file: "src/kv/native/log/log.ts",
    find: "    this.tail.truncateFrom(index);\n    this.durable",
    replace: "    this.durable",
  },
];
