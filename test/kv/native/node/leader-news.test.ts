import { test } from "uvu";
import * as assert from "uvu/assert";
import type { ServerEvent } from "../../../../src/kv/events/events.ts";
import { LeaderNews } from "../../../../src/kv/native/node/leader-news.ts";
import { ProcessClock, SimulatedClock } from "../../../support/simulated/clock.ts";

function makeNews(): { clock: SimulatedClock; news: LeaderNews; events: ServerEvent[] } {
  const clock = new SimulatedClock();
  const events: ServerEvent[] = [];
  return {
    clock,
    events,
    news: new LeaderNews(new ProcessClock(clock, 0), { follows() {} }, (event) => events.push(event)),
  };
}

test("an election is told by its result alone", async () => {
  const { clock, news, events } = makeNews();
  news.changed("follower", 2, 1);
  news.changed("candidate", 0, 1);
  await clock.advance(1_500);
  news.changed("leader", 1, 2);
  await clock.advance(60_000);
  assert.equal(events, [
    { kind: "following", leader: 2, term: 1 },
    { kind: "elected", term: 2 },
  ]);
});

test("when nobody leads for long it is said once, however many elections there are", async () => {
  const { clock, news, events } = makeNews();
  for (let term = 1; term <= 20; term++) {
    news.changed(term % 2 === 0 ? "candidate" : "follower", 0, term);
    await clock.advance(1_000);
  }
  assert.equal(events, [{ kind: "leaderless" }]);
});

test("a server that stops does not complain any more", async () => {
  const { clock, news, events } = makeNews();
  news.changed("follower", 0, 1);
  news.stop();
  await clock.advance(60_000);
  assert.equal(events, []);
});

test.run();
