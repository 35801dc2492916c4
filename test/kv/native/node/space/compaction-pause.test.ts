import { setImmediate } from "node:timers/promises";
import { test } from "uvu";
import * as assert from "uvu/assert";
import type { Reached } from "../../../../../src/kv/native/node/background/checkpointer.ts";
import { CompactionPause } from "../../../../../src/kv/native/node/space/compaction-pause.ts";
import type { Role } from "../../../../../src/raft/index.ts";

function follower() {
  const attempts: { index: number; end: (outcome: Reached) => void }[] = [];
  const parts = {
    raft: { role: "follower" as Role },
    machine: { appliedIndex: 7, store: { oldestRevision: 3 } },
    checkpointer: {
      reach: (index: number) => new Promise<Reached>((end) => attempts.push({ index, end })),
      reclaiming: { hasWork: false },
    },
    room: { mayBeTight: true },
    wakes: 0,
    wake: () => void parts.wakes++,
  };
  const pause = new CompactionPause(parts);
  const compact = () => {
    parts.machine.store.oldestRevision += 1;
    pause.applied();
  };
  const endAttempt = (outcome: Reached) => {
    attempts.shift()!.end(outcome);
    return setImmediate();
  };
  return { parts, pause, attempts, compact, endAttempt };
}

test("a follower pauses after a compaction until its checkpoint, and only on a nearly full disk", async () => {
  const { parts, pause, attempts, compact, endAttempt } = follower();
  pause.applied();
  parts.room.mayBeTight = false;
  compact();
  assert.equal([pause.isActive, attempts.length], [false, 0]);
  parts.room.mayBeTight = true;
  compact();
  assert.equal([pause.isActive, attempts[0]?.index], [true, 7]);
  await endAttempt("reached");
  assert.equal([pause.isActive, parts.wakes], [false, 1]);
});

test("a leader requests the checkpoint, but does not pause", () => {
  const { parts, pause, attempts, compact } = follower();
  parts.raft.role = "leader";
  compact();
  assert.equal([pause.isActive, attempts.length], [false, 1]);
});

test("a full disk ends the pause only after an earlier compaction has freed its space", async () => {
  const { parts, pause, compact, endAttempt } = follower();
  parts.checkpointer.reclaiming.hasWork = true;
  compact();
  parts.checkpointer.reclaiming.hasWork = false;
  await endAttempt("full");
  assert.is(pause.isActive, true);
  await endAttempt("full");
  assert.is(pause.isActive, false);
});

test("a server that stops makes no further attempt", async () => {
  const { parts, pause, attempts, compact, endAttempt } = follower();
  parts.checkpointer.reclaiming.hasWork = true;
  compact();
  pause.stop();
  await endAttempt("late");
  assert.is(attempts.length, 0);
});

test.run();
