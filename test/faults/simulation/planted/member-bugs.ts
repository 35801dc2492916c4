import { CONFIGURATION_BUGS } from "../../../raft/support/configuration-bugs.ts";
import type { PlantedBug } from "./planted-bug.ts";

/**
 * Those of the core's own bugs that operators can bring about. The others would show only if voters changed by more than one, or
 * a leader took itself out: `plan-change.ts` asks the core for neither.
 */
const OF_THE_CORE: readonly string[] = [
  "checklist 21: a change is proposed while another is uncommitted",
  "checklist 21: a change is proposed before the leader has committed in its own term",
  "dissertation §4.1: a change that is truncated stays in force",
  "dissertation §4.1: a change is in force only when it is committed",
  "checklist 24: learners count for the majority",
  "checklist 14: a server that was taken out stands for election",
  "a server that is added is never asked where its log ends",
  "a learner receives uncommitted entries, and then blocks every election",
];

/** What can be got wrong when servers come and go. */
export const MEMBER_BUGS: readonly PlantedBug[] = [
  ...CONFIGURATION_BUGS.filter(({ name }) => OF_THE_CORE.includes(name)).map(
    ({ name, file, find, replace }) => ({ name, file: `src/raft/${file}`, find, replace }),
  ),
  {
    name: "checklist 25: the disk of a server that was removed still counts",
    file: "src/raft/leadership.ts",
    find: "if (!peers.includes(id)) progress.delete(id);",
    replace: "",
  },
  {
    name: "checklist 22: the id of a server that was removed is given to the next one",
    file: "src/kv/native/members/cluster.ts",
    find: "const server = lastServer + 1;",
    replace: "const server = Math.max(...members.map((member) => member.server)) + 1;",
  },
  {
    name: "checklist 22: any data directory may speak for a server that was added",
    file: "src/kv/native/members/changes.ts",
    find: "const changes = { standing: RaftStanding.RAFT_VOTER, incarnation };",
    replace: "const changes = { standing: RaftStanding.RAFT_VOTER };",
  },
  {
    name: "checklist 24: a server that was added votes before it has the log",
    file: "src/kv/native/members/changes.ts",
    find: "if (!hasCaughtUp || incarnation === 0) continue;",
    replace: "if (incarnation === 0) continue;",
  },
  {
    name: "dissertation §4.1: a restart forgets a change that is not committed yet",
    file: "src/kv/native/node/start-raft.ts",
    find: "return [base, ...log.recovered.configurations.filter(({ index }) => index > base.index)];",
    replace: "return [base];",
  },
  {
    name: "checklist 9: a snapshot does not say who the members are",
    file: "src/kv/native/snapshots/installer.ts",
    find: "    membership.hear(offer.cluster);\n",
    replace: "",
  },
  {
    name: "the log is discarded up to a change of the members that is on disk nowhere else",
    file: "src/kv/native/members/membership.ts",
    find: "return this.committed.index > this.savedIndex ? this.savedIndex : Number.POSITIVE_INFINITY;",
    replace: "return Number.POSITIVE_INFINITY;",
  },
  {
    name: "§7: a snapshot leaves the members as they were",
    file: "src/raft/server-state.ts",
    find: "      this.configurations.restart(configuration);\n",
    replace: "",
  },
  {
    name: "checklist 14: a server that hears no leader does not ask whether it was removed",
    file: "src/kv/native/node/peers/peers.ts",
    find: "if (peer.isConnected && isLeaderless()) peer.askForMembers();",
    replace: "",
  },
  {
    name: "a newcomer is told that it is a stranger by a server that may have missed how it was added",
    file: "src/kv/native/handlers/raft-service.ts",
    find: "if (isCurrent) return",
    replace: "if (true) return",
  },
  {
    name: "a leader writes without raising the feature level",
    file: "src/kv/native/node/feature-levels.ts",
    find: "    if (level === undefined) return true;\n",
    replace: "    if (level === undefined || this.proposed.term === 0) return true;\n",
  },
  {
    name: "a restart forgets what the cluster uses",
    file: "src/kv/native/state/cluster-level.ts",
    find: "    this.isChanged = true;\n",
    replace: "",
  },
  {
    name: "a leader without space waits as long to hand over as a leader that is not preferred",
    file: "src/kv/native/node/health/handover.ts",
    find: "RANKS[own.state] >= RANKS.short || ",
    replace: "",
  },
];
