/** What is new is used when every member understands it, and not before. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { RaftStanding, type RaftVersionOk } from "../../../../src/kv/gen/raft.ts";
import { foundingCluster } from "../../../../src/kv/native/members/cluster.ts";
import { FeatureLevels } from "../../../../src/kv/native/node/feature-levels.ts";
import { openStateMachine } from "../../../../src/kv/native/state/open-state-machine.ts";
import type { StateMachine } from "../../../../src/kv/native/state/state-machine.ts";
import { FEATURE_LEVEL, STAMP_LEVEL } from "../../../../src/kv/protocol/feature-level.ts";
import { EntryKind, type ProposeResult } from "../../../../src/raft/index.ts";
import { applyEntry } from "../../../support/entries.ts";
import { MemoryRecordStore } from "../../../support/memory-record-store.ts";
import { ProcessClock, SimulatedClock } from "../../../support/simulated/clock.ts";

const MEMBERS = [1, 2, 3].map((server) => ({ server, incarnation: server, address: `s${server}:9` }));
/** This member must not hold up any level. */
const NEVER_STARTED = { server: 4, incarnation: 0, address: "s4:9", standing: RaftStanding.RAFT_JOINING };

/** Server 1, which understands level 3, with what others say and what is committed in the hands of the test. */
class Bench {
  readonly clock = new SimulatedClock();
  readonly machine: StateMachine = openStateMachine(new MemoryRecordStore());
  readonly versions = new Map<number, RaftVersionOk>();
  readonly proposed: Uint8Array[] = [];
  role: "leader" | "follower" = "leader";
  leader = 1;
  term = 1;
  outcome: ProposeResult = { outcome: "accepted", firstIndex: 1, term: 1 };
  readonly levels: FeatureLevels;

  constructor(level: number = 3) {
    const bench = this;
    this.levels = new FeatureLevels({
      raft: {
        get role() {
          return bench.role;
        },
        get leader() {
          return bench.leader;
        },
        get term() {
          return bench.term;
        },
        propose: ([data], kind) => {
          assert.is(kind, EntryKind.LEVEL);
          this.proposed.push(data!);
          return this.outcome;
        },
      },
      machine: this.machine,
      membership: {
        members: [...foundingCluster(5, MEMBERS).members, NEVER_STARTED],
        self: MEMBERS[0]!,
        incarnationOf: (server) => (server === 4 ? 0 : server),
        versionOf: (server) => this.versions.get(server),
      },
      clock: new ProcessClock(this.clock, 0),
      wake: () => {},
      level,
      hold: undefined,
      onEvent: () => {},
    });
  }

  all(level: number): void {
    for (const server of [2, 3]) this.versions.set(server, { software: `sundial 0.${level}.0`, level });
  }

  /** What was proposed is committed. */
  commit(data: Uint8Array): void {
    applyEntry(this.machine, { index: this.machine.appliedIndex + 1, term: 1, kind: EntryKind.LEVEL, data });
  }
}

test("a level that the cluster has reached costs nothing", async () => {
  const bench = new Bench();
  assert.is(await bench.levels.reach(1), undefined);
  assert.equal(bench.proposed, []);
});

test("a leader puts the level into the log once, and goes on when that is applied", async () => {
  const bench = new Bench();
  bench.all(3);
  const reached = bench.levels.reach(2);
  await bench.clock.advance(50);
  assert.is(bench.proposed.length, 1);
  bench.commit(bench.proposed[0]!);
  await bench.clock.advance(50);
  assert.is(await reached, undefined);
  assert.is(bench.machine.featureLevel, 2);
});

test("a leader that stops before the level is applied stops waiting for it", async () => {
  const bench = new Bench();
  bench.all(3);
  let hasEnded = false;
  void bench.levels.reach(2).then(() => {
    hasEnded = true;
  });
  await bench.clock.advance(50);
  assert.not(hasEnded);
  bench.levels.stop();
  await bench.clock.advance(50);
  assert.ok(hasEnded);
});

test("servers that do not understand it are named, and nothing is put into the log", async () => {
  const bench = new Bench();
  bench.all(3);
  bench.versions.set(3, { software: "sundial 0.1.0", level: 1 });
  assert.is(await bench.levels.reach(2), "server 3 (s3:9) runs sundial 0.1.0: upgrade all servers first");
  assert.ok(bench.levels.isWaiting);
  bench.versions.delete(3);
  assert.match((await bench.levels.reach(2))!, "server 3 (s3:9) has not reported its version");
  assert.ok(bench.levels.isWaiting);
  assert.equal(bench.proposed, []);
  bench.all(3);
  assert.is(bench.levels.isWaiting, false);
});

test("at the level of a new cluster, a member of unknown version is not reported as older", () => {
  const bench = new Bench(FEATURE_LEVEL);
  bench.machine.sections.featureLevel.raise(STAMP_LEVEL);
  assert.not(bench.levels.isWaiting);
  bench.versions.set(3, { software: "sundial 1.0.0", level: STAMP_LEVEL });
  assert.ok(bench.levels.isWaiting);
});

test("a follower looks at the leader's version alone, which knows those of all", async () => {
  const bench = new Bench();
  bench.role = "follower";
  bench.leader = 2;
  assert.match(bench.levels.obstacleTo(2)!, "server 2 (s2:9) has not reported");
  bench.versions.set(2, { software: "sundial 0.2.0", level: 2 });
  assert.is(bench.levels.obstacleTo(2), undefined);
  assert.match(bench.levels.obstacleTo(3)!, "runs sundial 0.2.0");
  assert.is(await bench.levels.reach(2), undefined);
  assert.equal(bench.proposed, []);
});

test("all who ask share one entry; one that is lost with a term is proposed again in the next", async () => {
  const bench = new Bench();
  bench.all(3);
  bench.outcome = { outcome: "busy" };
  const asked = [bench.levels.reach(2), bench.levels.reach(2)];
  await bench.clock.advance(25);
  assert.ok(bench.proposed.length > 1, "a leader that takes nothing on is asked again");
  bench.outcome = { outcome: "accepted", firstIndex: 1, term: 1 };
  await bench.clock.advance(50);
  const { length } = bench.proposed;
  await bench.clock.advance(50);
  assert.is(bench.proposed.length, length);
  bench.term = 2;
  bench.outcome = { outcome: "accepted", firstIndex: 5, term: 2 };
  await bench.clock.advance(50);
  assert.is(bench.proposed.length, length + 1);
  bench.commit(bench.proposed.at(-1)!);
  await bench.clock.advance(20);
  assert.equal(await Promise.all(asked), [undefined, undefined]);
});

test("a server that finds the cluster at a level above its own does not go on", () => {
  const bench = new Bench();
  bench.commit(Uint8Array.of(0, 0, 0, 3));
  bench.levels.requireKnown();
  bench.commit(Uint8Array.of(0, 0, 0, 4));
  assert.throws(
    () => bench.levels.requireKnown(),
    /the cluster is at feature level 4, but sundial .* supports only level 3/,
  );
});

test("the level survives a checkpoint, and an older one behind it in the log changes nothing", async () => {
  const records = new MemoryRecordStore();
  const bench = openStateMachine(records);
  applyEntry(bench, { index: 1, term: 1, kind: EntryKind.LEVEL, data: Uint8Array.of(0, 0, 0, 2) });
  const changes = bench.sections.takeChanges();
  assert.is(changes.length, 1);
  await bench.store.checkpoint({ logId: 3, appliedIndex: 1, appliedTerm: 1, logTimeMs: 0 }, changes);
  const reopened = openStateMachine(records);
  assert.is(reopened.featureLevel, 2);
  assert.is(reopened.sessions.size, 0);
  applyEntry(reopened, { index: 2, term: 1, kind: EntryKind.LEVEL, data: Uint8Array.of(0, 0, 0, 1) });
  assert.is(reopened.featureLevel, 2);
});

test.run();
