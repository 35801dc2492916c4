/** New connections beside a client that always has work, on a simulated event loop. */
import { test } from "uvu";
import * as assert from "uvu/assert";
import { TurnBudget } from "../../../../src/kv/front/fairness/turn-budget.ts";
import { ACCEPT_MS } from "../../../../src/kv/front/policy.ts";

const STEP_MS = 25;
const CONNECTION_MS = 0.125;

function busyServer() {
  const state = { nowMs: 0, steps: 0 };
  const atEndOfTurn: (() => void)[] = [];
  const budget = new TurnBudget({
    nowMs: () => state.nowMs,
    endOfTurn: (callback) => void atEndOfTurn.push(callback),
  });
  const share = budget.newShare(() => {});
  for (let step = 0; step < 2_000; step++)
    void share.run(() => {
      state.nowMs += STEP_MS;
      state.steps += 1;
    });
  const endTurn = () => {
    for (const callback of atEndOfTurn.splice(0)) callback();
  };
  const accept = () => {
    state.nowMs += CONNECTION_MS;
    budget.noteConnection();
    endTurn();
  };
  return { state, endTurn, accept };
}

test("a crowd of connections alternates with the work of connected clients", () => {
  const { state, accept } = busyServer();
  const pauses = 10;
  for (let count = 0; count < (pauses * ACCEPT_MS) / CONNECTION_MS; count++) accept();
  assert.is(state.steps, pauses);
});

test("work continues after the first turn without a new connection", () => {
  const { state, endTurn, accept } = busyServer();
  accept();
  assert.is(state.steps, 1);
  endTurn();
  assert.is(state.steps, 2);
});

test.run();
