// test-computes
/** The simulator itself: its runs can be repeated, and it does find what is wrong (issue 4). */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { Outbox } from "../../../src/kv/native/node/outbox.ts";
import { parseCommandLine, replayCommand } from "./command-line.ts";
import { runSeed } from "./run-seed.ts";
import { drawScenario } from "./scenario.ts";
import { shrink } from "./shrink.ts";

/** While `act` runs, servers answer before what they say is on their disks (checklist 1). */
async function withHastyServers(act: () => Promise<void>): Promise<void> {
  const { post } = Outbox.prototype;
  Outbox.prototype.post = function (messages) {
    post.call(
      this,
      messages.map(({ message }) => ({ message, after: 0 })),
    );
  };
  try {
    await act();
  } finally {
    Outbox.prototype.post = post;
  }
}

test("the same seed is the same run, event for event, and another seed is another one", async () => {
  const [first, again, other] = [await runSeed(5), await runSeed(5), await runSeed(6)];
  assert.equal(first, again);
  assert.is.not(first.traceHash, other.traceHash);
  assert.ok(first.operations > 0 && first.steps > 1_000);
});

test("a bug is found, cut down to a small run, and found again by the command that is printed", async () => {
  await withHastyServers(async () => {
    const { violation } = await runSeed(3);
    assert.match(violation ?? "", /with .* on disk/);
    const small = (await shrink(3, {}))!;
    const drawn = drawScenario(3);
    assert.ok(small.limits.operations! < drawn.operations);
    assert.equal([small.limits.faults, small.limits.strikes], [[], 0]);
    const { from, limits } = parseCommandLine(replayCommand(3, small.limits).split(" ").slice(5));
    assert.equal(await runSeed(from, limits), small.report);
  });
  assert.is((await runSeed(3)).violation, undefined);
});

test("what a run does can be read", async () => {
  const lines: string[] = [];
  const { traceHash } = await runSeed(91244, {}, (line) => lines.push(line));
  assert.ok(lines.some((line) => /^\d+\.\d s\d:9000 → s\d:9000: RAFT_APPEND \{/.test(line)));
  assert.ok(lines.some((line) => /^\d+\.\d program\d+ → s\d:9000: KV_WATCH \{/.test(line)));
  assert.is((await runSeed(91244)).traceHash, traceHash, "to read it does not change it");
});

test("a mistake on the command line is named", () => {
  assert.throws(() => parseCommandLine(["--seeds", "many"]), /--seeds many: not a number/);
  assert.throws(() => parseCommandLine(["--faults", "rain"]), /--faults rain: there are only lateMessages/);
  assert.throws(() => parseCommandLine(["--sede", "1"]), /Unknown option '--sede'/);
});

test.run();
