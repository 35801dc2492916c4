import { test } from "uvu";
import * as assert from "uvu/assert";
import { DEFAULT_LIMITS, LogPositions } from "../../src/raft/index.ts";
import { ServerState } from "../../src/raft/server-state.ts";
import { firstConfiguration, readConfiguration } from "./support/sim-configuration.ts";
import { entriesOf } from "./support/solo.ts";

/** A server with three entries, of which two are committed. */
function serverState(): ServerState {
  const config = { id: 1, readConfiguration, heartbeatTicks: 2, electionTicks: 10, firstTerm: 0, seed: 1 };
  const hardState = { currentTerm: 2, votedFor: 0, commitIndex: 2 };
  const log = new LogPositions();
  log.appendAll(entriesOf([1, 1, 1]));
  return new ServerState({ ...config, ...DEFAULT_LIMITS }, hardState, log, [firstConfiguration([1, 2, 3])]);
}

test("the last committed entry cannot be replaced, and the next entry can", () => {
  const state = serverState();
  assert.throws(() => state.writeEntries(entriesOf([2], 2)), /entry 2 is committed/);
  state.writeEntries(entriesOf([2], 3));
  assert.equal([state.log.termAt(2), state.log.termAt(3)], [1, 2]);
});

test("entries that would leave a gap in the log are rejected", () => {
  assert.throws(
    () => serverState().writeEntries(entriesOf([2], 5)),
    (error: unknown) => String(error) === "RaftInvariantError: entry 5 does not follow 3",
  );
});

test.run();
