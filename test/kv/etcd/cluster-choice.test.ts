import { test } from "uvu";
import * as assert from "uvu/assert";
import {
  belongsTo,
  firstCluster,
  type ReportedCluster,
  replacementOf,
} from "../../../src/kv/etcd/cluster-choice.ts";

function cluster(id: string, voters: string, more: Partial<ReportedCluster> = {}): ReportedCluster {
  return { id, voters: [...voters], hasLeader: true, isEmpty: false, ...more };
}

const REAL = cluster("1", "abc");
const STRAY = cluster("2", "x");
const SPLIT_OFF = cluster("1", "a");
const RESTORED = cluster("3", "def");

test("a member belongs to the cluster if it has the same id and knows most of the voters", () => {
  for (const voters of ["abc", "ab", "abd", "abcde"]) assert.ok(belongsTo(REAL, cluster("1", voters)));
  assert.ok(belongsTo(REAL, { id: "1", voters: undefined }));
  for (const other of [STRAY, SPLIT_OFF, cluster("2", "abc"), cluster("1", "axy")])
    assert.not(belongsTo(REAL, other));
});

test("a new gateway chooses the cluster that accounts for its endpoints, or waits", () => {
  for (const stray of [STRAY, SPLIT_OFF]) {
    assert.is(firstCluster([stray, REAL, REAL], 3), REAL);
    assert.is(firstCluster([stray, REAL], 3), REAL);
    assert.is(firstCluster([stray], 3), undefined);
  }
  assert.is(firstCluster([REAL], 3), REAL);
  assert.is(firstCluster([REAL, RESTORED], 2), undefined);
  assert.is(firstCluster([STRAY], 1), STRAY);
});

test("a new gateway does not choose an empty one-member cluster at one of two endpoints", () => {
  const empty = { ...STRAY, isEmpty: true };
  assert.is(firstCluster([empty], 2), undefined);
  assert.is(firstCluster([empty, REAL], 2), REAL);
  assert.is(firstCluster([empty, empty], 2), empty);
  assert.is(firstCluster([STRAY], 2), STRAY);
});

test("a new gateway waits if an empty majority may have replaced the members of a cluster with data", () => {
  const empty = { ...RESTORED, isEmpty: true };
  assert.is(firstCluster([empty, empty, REAL], 3), undefined);
  assert.is(firstCluster([empty, empty, STRAY], 3), empty);
  assert.is(firstCluster([empty, empty], 3), empty);
});

test("a replacement needs a leader, most endpoints and enough voters; an empty cluster needs all endpoints", () => {
  assert.is(replacementOf(REAL, [RESTORED, RESTORED], 3), RESTORED);
  assert.is(replacementOf(REAL, [RESTORED], 1), RESTORED);
  assert.is(replacementOf(REAL, [RESTORED, STRAY], 3), undefined);
  assert.is(replacementOf(REAL, [STRAY], 1), undefined);
  assert.is(replacementOf(REAL, [{ ...RESTORED, hasLeader: false }], 1), undefined);
  const empty = { ...RESTORED, isEmpty: true };
  assert.is(replacementOf(REAL, [empty, empty], 3), undefined);
  assert.is(replacementOf(REAL, [empty, empty, empty], 3), empty);
});

test.run();
