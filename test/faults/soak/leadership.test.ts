import { test } from "uvu";
import * as assert from "uvu/assert";
import { requireLeadershipMoves } from "./leadership.ts";

const LEADS = "elected leader in term 2\n";
const FOLLOWS = "following server 2 in term 3\n";

test("only a change of the server's role is a move", () => {
  const log = [LEADS, LEADS, FOLLOWS, FOLLOWS, LEADS, FOLLOWS, LEADS, FOLLOWS].join("");
  assert.equal(requireLeadershipMoves(log), { to: 2, from: 3 });
});

test("too few moves are an error", () => {
  assert.throws(() => requireLeadershipMoves(LEADS.repeat(9)), /got 0 to it and 0 from it/);
  assert.throws(() => requireLeadershipMoves((LEADS + FOLLOWS).repeat(2)), /got 1 to it and 2 from it/);
});

test.run();
