/** A leader raises the cluster to its own level, unless that would stop a peer. */

import { test } from "uvu";
import * as assert from "uvu/assert";
import { RaftStanding } from "../../../../src/kv/gen/raft.ts";
import { FeatureLevels } from "../../../../src/kv/native/node/feature-levels.ts";
import { openStateMachine } from "../../../../src/kv/native/state/open-state-machine.ts";
import { BASE_LEVEL, FEATURE_LEVEL } from "../../../../src/kv/protocol/feature-level.ts";
import { EntryKind } from "../../../../src/raft/index.ts";
import { decodeXdr, encodeXdr, uint32Codec } from "../../../../src/xdr/index.ts";
import { applyEntry } from "../../../support/entries.ts";
import { MemoryRecordStore } from "../../../support/memory-record-store.ts";

const OLD = { software: "sundial 1.1.0", level: 15 };
const BASELINE = { software: "sundial 2.0.0", level: BASE_LEVEL };
const CURRENT = { software: "sundial 2.1.0", level: FEATURE_LEVEL };

function report(server: number, version: typeof OLD, wasDown = false) {
  return { server, address: `s${server}:9`, version, wasDown };
}

/** The leader of term 1 in a cluster at level 1. The test decides what is accepted and applied. */
class Bench {
  readonly machine = openStateMachine(new MemoryRecordStore());
  readonly proposed: number[] = [];
  readonly failures: string[] = [];
  isBusy = false;
  isFull = false;
  readonly raft = {
    role: "leader" as "leader" | "follower",
    term: 1,
    configuration: { voters: [1, 2, 3], learners: [4], index: 0, data: new Uint8Array(0) },
    propose: ([data]: readonly Uint8Array[], kind?: EntryKind) => {
      if (this.isBusy) return { outcome: "busy" } as const;
      assert.is(kind, EntryKind.LEVEL);
      this.proposed.push(decodeXdr(uint32Codec, data!));
      return { outcome: "accepted", firstIndex: 1, term: this.raft.term } as const;
    },
  };
  /** The last reports of the members. Server 4 is a learner, and server 5 has never started. */
  readonly versions = new Map([2, 3, 4].map((server) => [server, CURRENT]));
  readonly levels: FeatureLevels;

  constructor(hold?: { release: string; level: number }) {
    const members = [1, 2, 3, 4, 5].map((server) => ({
      server,
      address: `s${server}:9`,
      incarnation: server === 5 ? 0 : server,
      standing: server > 3 ? RaftStanding.RAFT_LEARNER : RaftStanding.RAFT_VOTER,
    }));
    this.levels = new FeatureLevels({
      membership: {
        members,
        incarnationOf: (server) => members[server - 1]!.incarnation,
        versionOf: (server) => this.versions.get(server),
      },
      raft: this.raft,
      self: 1,
      machine: this.machine,
      health: { lackFor: () => (this.isFull ? "memory" : null) },
      wake: () => {},
      hold,
      onEvent: () => {},
      onFailure: (error) => this.failures.push(error.message),
    });
  }

  apply(kind: EntryKind, data: Uint8Array = new Uint8Array(0)): void {
    applyEntry(this.machine, { index: this.machine.appliedIndex + 1, term: 1, kind, data });
  }

  applyLevel(level: number): void {
    this.apply(EntryKind.LEVEL, encodeXdr(uint32Codec, level));
  }
}

test("the level is proposed once in each term, until it is applied", () => {
  const bench = new Bench();
  bench.isBusy = true;
  assert.is(bench.levels.raise(), false);
  bench.isBusy = false;
  assert.equal([bench.levels.raise(), bench.levels.raise()], [true, true]);
  assert.equal(bench.proposed, [FEATURE_LEVEL]);
  bench.raft.term = 3;
  bench.levels.raise();
  assert.equal(bench.proposed, [FEATURE_LEVEL, FEATURE_LEVEL]);
  bench.applyLevel(FEATURE_LEVEL);
  bench.raft.term = 5;
  assert.is(bench.levels.raise(), true);
  assert.is(bench.proposed.length, 2);
});

test("the level stays at that of the previous release until every member that has started reports the new one", () => {
  for (const report of [BASELINE, undefined]) {
    const bench = new Bench();
    if (report === undefined) bench.versions.delete(4);
    else bench.versions.set(4, report);
    assert.equal([bench.levels.raise(), bench.levels.raise()], [true, true]);
    assert.equal(bench.proposed, [BASE_LEVEL]);
    bench.versions.set(4, CURRENT);
    bench.levels.raise();
    assert.equal(bench.proposed, [BASE_LEVEL, FEATURE_LEVEL]);
  }
});

test("a leader with --compatible-with reports and keeps that release's level", () => {
  const bench = new Bench({ release: "2.0.0", level: BASE_LEVEL });
  bench.levels.raise();
  bench.applyLevel(BASE_LEVEL);
  bench.levels.raise();
  assert.equal([bench.proposed, bench.levels.ownVersion.level], [[BASE_LEVEL], BASE_LEVEL]);
});

test("without a write, only a leader with an applied entry of its term and with room for it raises the level", () => {
  const bench = new Bench();
  bench.levels.raiseWhenReady();
  bench.apply(EntryKind.NOOP);
  bench.isFull = true;
  bench.levels.raiseWhenReady();
  bench.isFull = false;
  bench.raft.role = "follower";
  bench.levels.raiseWhenReady();
  assert.equal(bench.proposed, []);
  bench.raft.role = "leader";
  bench.levels.raiseWhenReady();
  assert.equal(bench.proposed, [FEATURE_LEVEL]);
});

test("a peer that cannot run the level stops this server, which names the peer and the remedy", () => {
  const { levels, failures } = new Bench();
  levels.checkPeer(report(3, BASELINE));
  levels.checkPeer(report(3, { software: "sundial 9.0.0", level: FEATURE_LEVEL + 1 }));
  assert.equal(failures, []);
  levels.checkPeer(report(3, OLD));
  assert.match(
    failures[0]!,
    /^server 3 \(s3:9\) runs sundial 1\.1\.0, .*: upgrade all servers to the previous release first/,
  );
});

test("an old peer that returns after the level has risen does not stop this server", () => {
  const bench = new Bench();
  bench.levels.raise();
  bench.levels.checkPeer(report(3, OLD));
  bench.applyLevel(FEATURE_LEVEL);
  bench.raft.role = "follower";
  bench.levels.checkPeer(report(3, OLD));
  assert.equal(bench.failures, []);
});

test("an old peer that was down stops this server only if a quorum needs it", () => {
  const { levels, failures } = new Bench();
  levels.checkPeer(report(4, BASELINE));
  levels.checkPeer(report(3, OLD, true));
  assert.is(failures.length, 1, "a learner is no part of a quorum");
  levels.checkPeer(report(2, BASELINE));
  levels.checkPeer(report(3, OLD, true));
  assert.is(failures.length, 1);
  levels.checkPeer(report(3, OLD));
  assert.is(failures.length, 2, "this peer was running when the server started");
  levels.checkPeer(report(2, OLD, true));
  assert.is(failures.length, 3, "this peer was downgraded");
});

test("a server that finds the cluster at a level above its own does not go on", () => {
  const bench = new Bench();
  bench.applyLevel(FEATURE_LEVEL);
  bench.levels.requireKnown();
  bench.applyLevel(FEATURE_LEVEL + 1);
  assert.throws(
    () => bench.levels.requireKnown(),
    /the cluster is at feature level 18, but sundial .* supports only level 17/,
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
